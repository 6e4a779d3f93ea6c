//! Moves idle producers to disk if memory is short, and maintains their files (PID-4).

use std::sync::atomic::Ordering::Relaxed;
use std::time::Duration;

use super::ReplicaManager;
use crate::client_memory::{Pressure, StateKind};

/// How often the memory is checked. New producers may wait that long.
pub(super) const STORE_ROUND: Duration = Duration::from_secs(1);
/// While no producer waits, only one in this many rounds visits the replicas.
const ROUNDS_PER_VISIT: usize = 10;
/// How often files are merged and expired.
pub(super) const MERGE_ROUND: Duration = Duration::from_secs(10);

/// Blocks on the disk.
pub(super) fn store_idle_producers(replicas: &ReplicaManager, directory: usize, round: usize) {
    let memory = replicas.shared().client_memory();
    let pressure = memory.pressure(StateKind::Producers);
    let may_have_work = pressure >= Pressure::HalfFull || memory.any_crowded_replica.load(Relaxed);
    if pressure >= Pressure::Full || (may_have_work && round.is_multiple_of(ROUNDS_PER_VISIT)) {
        for partition in replicas.partitions_in(directory) {
            partition.store_idle_producers(pressure);
        }
    }
}

/// Blocks on the disk.
pub(super) fn merge_stored_producers(replicas: &ReplicaManager, directory: usize) {
    if replicas.shared().client_memory().any_crowded_replica.load(Relaxed) {
        for partition in replicas.partitions_in(directory) {
            partition.merge_stored_producers();
        }
    }
}
