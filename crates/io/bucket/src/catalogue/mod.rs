//! Reads what a bucket holds, without a cluster: generations, restore points and their objects. Only the metadata
//! records of a sealed snapshot need the seal key.

mod adoption;
mod journals;
mod lineages;
mod listing;
mod point_check;
mod point_reading;
mod seal;
#[cfg(test)]
mod tests;

pub use self::adoption::{ADOPTION_QUIET, AdoptionError, adopt};
pub use self::journals::{JournalBatches, load_journal_block, plan_journals};
pub use self::lineages::{lineages, newest_whole};
pub use self::listing::{Generation, generations, points};
pub use self::point_check::{NeededObject, PointCheck, check_point};
pub use self::point_reading::StoredBlock;
pub use self::seal::{SealError, encode_snapshot, open_snapshot};
pub use tier::points::PointName;
