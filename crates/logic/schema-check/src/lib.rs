//! Checks a producer's records against the schema registry, in two steps.
//!
//! 1. [`NamedIds`] collects the ids during the walk that every batch gets. For most batches, the ids decide.
//! 2. [`Inspection`] walks the batch again, with the registry's answers. It reads the content, and names the faults.
//!
//! SCH-5: with `refuse`, no client's record that fails the check is appended. A fault of the registry never rejects a
//! good record for good: such a record is [`Reason::Unchecked`].

mod inspection;
mod named_ids;

pub use inspection::{Answer, Fault, Inspection, Reason, Registered};
pub use named_ids::NamedIds;
