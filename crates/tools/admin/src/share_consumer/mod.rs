//! A member of a share group (KIP-932), for Klamm and Apache Kafka.
//!
//! [`ShareConsumer`] keeps one `session` on each leader of its partitions, with at most one `call` in flight. Two tasks
//! run beside it: `membership` sends the heartbeats, and `routes` follows the leaders.
//!
//! - SHARE-MEMBER-1: a record is only acknowledged on the caller's request. Only offsets that certainly have no
//!   record are acknowledged as gaps.
//! - SHARE-MEMBER-2: each acknowledgement is sent at most once, in the session that acquired its record. It appears in
//!   exactly one [`AckOutcome`].
//! - SHARE-MEMBER-3: an acknowledgement is reported as refused only if it certainly had no effect.

mod acks;
mod acquired;
mod any_broker;
mod backoff;
mod call;
mod consumer;
mod membership;
mod options;
mod routes;
mod session;

pub use acks::{Ack, AckOutcome, AckResult};
pub use acquired::ShareRecord;
pub use consumer::{Polled, ShareConsumer};
pub use options::{AcquireMode, ShareOptions};
