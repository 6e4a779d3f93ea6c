//! Where a topic has its keys. Clients hash keys in different ways, and compaction works within one partition. So a
//! record replaces or deletes a key's earlier records only if it is written beside them.
//!
//! `survey` reads the keys, `places` chooses partitions from them, and `partitioner` has the clients' hashes.

mod partitioner;
mod places;
mod survey;

pub use partitioner::Partitioner;
pub use places::KeyPlaces;
pub use survey::{Effort, survey};
