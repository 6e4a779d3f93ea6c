//! Why a group that commits offsets is behind. A share group's problems are in `queue`.
//!
//! The caller describes each `subject`. The `survey` gathers more `evidence` with the requests of `questions`, and the
//! `rules` make the `verdict`. A cause is named only on evidence, and missing evidence is listed (TRUE).

mod evidence;
mod questions;
mod rules;
mod subject;
mod survey;
#[cfg(test)]
mod tests;
mod verdict;

pub use subject::{Patience, Subject, SubjectPartition, unread_topics};
pub use survey::diagnose;
pub use verdict::{Cause, CauseKind, Diagnosis, RecordPlace};
