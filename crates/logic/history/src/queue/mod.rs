//! The history of a share group that works through the run's topic.

mod event;
#[cfg(test)]
pub(crate) mod script;
mod state;

pub use event::{AckOutcome, AckType, Delivery, QueueEvent, Receipt};
pub(crate) use state::{Finish, Queue, Slot};
