//! The workload of the audit trail. Clients change metadata, delete records and write while nodes fail.
//!
//! At the end, `klamm audit` must show each acknowledged change of metadata exactly once (AUDITING-1, AUDITING-2). Each
//! acknowledged deletion of records and each write needs its record, or a gap over its time (AUDITING-3).

mod course;
#[cfg(test)]
mod tests;

pub(crate) use course::{SETTINGS, chaos, live};
