//! Loads the restore point's records into the replicas that this broker is elected to lead. Followers copy them later.
//!
//! RESTORE-6: a replica leads only after all its records of the point are synced. If an object is lost, its partitions
//! wait and have a finding, and the others go on. After a kill, the load begins again. After `klamm log skip`, it
//! begins again, too, and leaves out what is lost.

mod losses;
mod missed;
mod replica;
mod requests;
mod room;
mod skips;
mod task;
mod wave;

pub(super) use missed::report_missed;
pub(super) use skips::Skips;
pub(super) use task::run;
