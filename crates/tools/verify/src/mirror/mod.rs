//! `klamm verify --mirror`: a second cluster mirrors the first, and all clients move to it.
//!
//! A client keeps its number in the history when it moves. So the usual checks treat both clusters as one.
//!
//! * `stage`: the three parts of a run, and which clients each cluster has in them.
//! * `cutover`: the operator's steps between the stages. `calls`: the requests of `klamm mirror` for them.
//! * `moves`: stops a client's thread, and lets it start again.

mod calls;
mod cutover;
mod moves;
mod stage;

pub(super) use cutover::Mirror;
pub(super) use moves::{Mover, Moves};
pub(super) use stage::{Side, Stage};
