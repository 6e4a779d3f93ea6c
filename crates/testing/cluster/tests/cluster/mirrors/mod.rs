//! `klamm mirror` between two clusters. The simulation has the faults and leader changes.

pub(crate) mod clients;
mod compacted;
mod copy_back;
mod cutover;
mod groups;
mod logins;
mod queues;
mod schemas;
pub(crate) mod sites;
mod start;
mod tiered;
mod undo;
