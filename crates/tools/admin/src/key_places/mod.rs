//! Where a topic has its keys. Clients hash keys in different ways, and compaction works within one partition. So a
//! record replaces or deletes a key's earlier records only if it is written beside them.
//!
//! `survey` reads the keys, `places` chooses partitions from them, and `partitioner` has the clients' hashes.
//! `latest` finds the latest record of one key, and `last_in` scans a response for it.

mod last_in;
mod latest;
mod partitioner;
mod places;
mod survey;

pub use latest::{KeySearch, search_key};
pub use partitioner::Partitioner;
pub use places::KeyPlaces;
pub use records::Record;
pub use survey::{Effort, survey};
