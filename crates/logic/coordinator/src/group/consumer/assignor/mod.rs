//! The server-side assignors.
//!
//! ASG-1: every partition of a subscribed topic is assigned to exactly one of the topic's subscribers.

mod kind;
mod range;
mod uniform;

pub use kind::AssignorKind;
pub(super) use kind::Subscriber;
