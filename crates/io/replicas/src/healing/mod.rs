//! Finds damaged records, and repairs them from other replicas (promise HEAL).
//!
//! 1. A read that fails its checks, or the `scrub`, makes a segment suspect (`reports`).
//! 2. The `healer` checks the segment. If it is damaged, the replica *steps back*: it stops following, and the controller
//!    takes it out of the ISR.
//! 3. `repair` writes the segment anew. `peer_copies` gets the damaged offsets from any replica that has them.
//! 4. The replica follows again, and rejoins the ISR.
//!
//! HEAL-1: if the leader has no good copy either, the replica follows again with its damage, and keeps asking. The
//! damage is a finding until a copy turns up, retention deletes the segment, or an operator skips it.

mod healer;
mod peer_copies;
mod repair;
mod reports;
mod scrub;
mod scrub_pace;
mod seams;
mod skip;
mod tasks;
mod vanished;

pub(crate) use peer_copies::PeerCopies;
pub(crate) use reports::DamageReports;
pub(crate) use tasks::start;
