//! The overview. It answers "is all well, and what do I do?".
//!
//! * `health`: one sentence, and each problem with its command. `overload`: scarce resources. `figures`: rate, size and lag.
//! * `picture`, `replicas`: a card for each broker, with a square for each replica. `events`: what has happened.

mod events;
mod figures;
mod health;
mod overload;
mod page;
mod picture;
mod replicas;

pub(crate) use page::page;
