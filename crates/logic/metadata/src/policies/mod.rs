//! Policies: the rules for all topics whose names have one prefix. Every policy that matches a name applies.
//!
//! - POLICY-1: no change makes a topic break a rule, or break it further. So a topic that is older than a rule can still be
//!   repaired in steps, and moved. A new policy changes no topic.
//! - POLICY-2: while a policy's topics store its `max_bytes`, producers add no records to them. Nothing is deleted for that.

mod check;
mod rules;
mod sizes;
mod words;

pub(crate) use check::PolicyCheck;
pub use check::{PlannedTopic, PolicyViolation, statuses, violations};
pub use rules::Shape;
pub use sizes::{PolicySizes, limited_topics};
