//! Checks the files that are derived from a log's batches, and rebuilds them when they are missing or wrong (promise
//! HEAL in `docs/reference/promises.md`).
//!
//! - DERIVED-1: no answer depends on a derived file without evidence that the file is right. For indexes the evidence is
//!   in `segment::checksums`, for `leader-epoch-checkpoint` it is a checked copy, and a snapshot has its own CRC.
//! - DERIVED-2: startup reads only the batches that no evidence covers. A log that Kafka or an earlier release has
//!   written is therefore read once.
//! - DERIVED-3: startup checks `.txnindex` files whole, because their entries stay in memory. Of a closed segment's
//!   other indexes it checks only the length. Their content is checked by each use, and by an `IndexCheck`.
//! - DERIVED-4: a rebuild that meets a damaged batch changes no file of that segment. The segment stays *unproven*:
//!   searches by time scan it, and the last stable offset stays below the transactions whose end is unknown.

mod abort_scan;
mod epochs;
pub(super) mod index_check;
mod restore;
mod segment_proof;

pub(super) use restore::Proofs;
