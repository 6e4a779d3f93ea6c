//! One partition's log. Each submodule holds either one component of a [`Log`] with its invariants, or one operation on
//! the log.

mod aborted_transactions;
mod append;
mod cached_file;
mod checked_read;
mod compaction;
mod damage;
mod deferred_read;
mod deleted_producers;
mod derived;
mod durability;
mod epoch_cache;
mod flush;
mod journaled;
mod lazy_file;
mod listed_directory;
mod missing_segments;
mod open;
mod open_files;
mod partition_log;
mod partition_metadata;
mod piece_starts;
mod prefetch;
mod producers;
mod read;
mod read_cache;
mod read_only_file;
mod read_outcome;
mod recovery;
mod relocation;
mod repair;
mod retention;
mod scanned_epochs;
mod segment_ages;
mod segments;
mod shared_pieces;
mod snapshots;
mod stored_producers;
mod summary;
mod tail_budget;
mod tail_cache;
mod timestamps;
mod truncate;
mod writer;

pub use append::PendingAppend;
pub use compaction::cleaned_group::CleanedGroup;
pub use compaction::cleaning::{Cleaning, CleaningStep};
pub use compaction::cleaning_plan::{CleaningBacklog, CleaningInput};
pub use compaction::erasure::Searched;
pub use damage::SegmentCheck;
pub use deferred_read::{Deferral, DeferredRead};
pub use derived::index_check::{IndexCheck, RebuiltIndexes};
pub use epoch_cache::EpochEntry;
pub use flush::{FlushTask, Flushed, FlushesEnd};
pub use open::OpenInput;
pub use partition_log::Log;
pub(crate) use partition_metadata::{read_topic_id, text as topic_id_text};
pub use prefetch::LastPage;
pub use read::{CachedRead, FileRead, PreparedRead};
pub use read_outcome::{ReadOutcome, ReadRequest};
pub use relocation::{LogContent, LogCopy};
pub use repair::{Remains, RepairStep, RepairedSegment, SegmentRepair};
pub use retention::{DeletionTask, RetentionPoint, Retired};
pub(crate) use scanned_epochs::EpochRun;
pub use segment_ages::AgeCheck;
pub use segments::SegmentInfo;
pub use shared_pieces::SharedPieces;
pub use stored_producers::{
    MergedProducers, OpenMerge, PageTask, ProducersMerge, ProducersPage, RecallTask, StoreTask, StoredProducers,
};
pub use summary::{LogSummary, SummaryTask};
pub use tail_budget::TailBudget;
pub use timestamps::TimeLookup;
pub use truncate::TruncateOutcome;
pub use writer::{LogLock, LogWriter};

#[cfg(test)]
mod tests;
