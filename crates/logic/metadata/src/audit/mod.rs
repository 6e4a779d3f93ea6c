//! The audit trail. Every record passes through the metadata log, so it is durable also while its topic is offline.
//!
//! ```text
//! a decision of the controller ───────────────┐
//!                                             ├─▶ the outbox in the image ─▶ the topic's leader ─▶ __klamm_audit
//! a node: logins, denials, sums, own changes ─┘
//! ```
//!
//! - AUDITING-1: the record of a metadata change is committed with the change. A broker answers a change of its own after
//!   its record is committed, unless the controller doesn't respond in time.
//! - AUDITING-2: each record has a sequence. The leader continues after the last one in its log, so none is written twice.
//! - AUDITING-3: every loss leaves a gap record. A broker's registration opens its source, and only its last report closes
//!   it. So a source that is open at the next registration proves that the process may have lost something.
//! - AUDITING-4: no request is refused because of the trail. The outbox is bounded, and counts what it can't take.
//! - AUDITING-5: only the topic's leader writes to it, and no setting lets it forget the last day.

mod ocsf;
mod outbox;
mod record;
mod topic;

pub use access::AUDIT_TOPIC;
pub use ocsf::{KINDS, OcsfRecord};
pub use outbox::{OUTBOX_RECORDS_MAX, Outbox};
pub use record::{CLIENT_ID_BYTES_MAX, OTHERS};
pub use topic::{RESCUED_TOPIC, needs_topic, reporting_feature, topic_item};
pub(crate) use topic::{keep_records, reports};
