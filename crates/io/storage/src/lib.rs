//! The log of one partition on disk, and the log directories that partitions are in.
//!
//! Files and formats are Kafka's: `kafka-dump-log.sh` reads them. The rules of replication, such as the high watermark,
//! are in the crate `partition`.
//!
//! The crate is synchronous, and has neither tasks nor a clock. The *owner* of a [`Log`] is the code that uses it, such
//! as the broker. The owner supplies the current time. It holds a lock per log, and runs slow work ([`PreparedRead`],
//! [`FlushTask`], [`DeletionTask`]) outside that lock. A [`LogWriter`] releases it for each call to the disk. All I/O goes
//! through [`FileSystem`], so that tests can simulate a power cut.

mod atomic_file;
mod backlog;
mod checked_copy;
mod checkpoint_file;
mod descriptors;
mod directory;
mod directory_health;
mod file_age;
mod file_names;
mod file_system;
mod guarded_file_system;
mod home_volume;
mod journal;
mod log;
mod log_config;
mod log_error;
mod log_files;
mod no_disk_calls;
mod offset_file;
mod real_file_system;
mod rewrite;
mod room;
mod segment;
mod suspect_segments;
pub mod testing;

pub use self::journal::{Erasure, Journal, JournalLink, LogTail};
pub use atomic_file::{create_dir_durably, read_file, read_text, write_file_atomically};
pub use backlog::{Backlog, InFlight};
pub use descriptors::{waiting_for_descriptors, with_file_budget};
pub use directory::{
    Checkpoint, CheckpointEntry, CheckpointedOffsets, DirectoryError, DirectoryRemoval, Incarnation, KeptNote,
    LogDirectory, MetaProperties, PartitionDirectory, RetiredPartition, ScrubPosition, SeenMetadata, SetAsideLog,
    SetAsideNote, Summaries,
};
pub use directory_health::{DirectoryHealth, DirectoryStatus, PendingCall, STALLED_AFTER};
pub use file_system::{File, FileLock, FileRoom, FileStat, FileSystem, OpenMode};
pub use home_volume::HomeVolume;
pub use log::Searched;
pub use log::{
    AgeCheck, CachedRead, CleanedGroup, Cleaning, CleaningInput, CleaningStep, Deferral, DeferredRead, DeletionTask,
    EpochEntry, FileRead, FlushTask, Flushed, FlushesEnd, IndexCheck, Log, LogContent, LogCopy, OpenInput,
    PendingAppend, PreparedRead, ReadOutcome, ReadRequest, RebuiltIndexes, Retired, SegmentInfo, SharedPieces,
    TailBudget, TimeLookup, TruncateOutcome,
};
pub use log::{CleaningBacklog, LastPage, LogSummary, RetentionPoint, SummaryTask};
pub use log::{LogLock, LogWriter, Remains, RepairStep, RepairedSegment, SegmentCheck, SegmentRepair};
pub use log::{
    MergedProducers, OpenMerge, PageTask, ProducersMerge, ProducersPage, RecallTask, StoreTask, StoredProducers,
};
pub use log_config::{CompactionConfig, LogConfig, Retention};
pub use log_error::LogError;
pub use no_disk_calls::NoDiskCalls;
pub use real_file_system::RealFileSystem;
pub use rewrite::{drop_small_file, rewrite};
pub use room::{Reserve, is_full};
pub use segment::{AbortedTransaction, Damage};
