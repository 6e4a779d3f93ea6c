//! Checks the promise HEAL after a replica was damaged: a consumer gets only good batches, and the replica becomes equal
//! to the others again.

use std::time::Duration;

use anyhow::{Context as _, Result, ensure};
use history::Property;

use super::damage::Damaged;
use crate::probe::{Probe, Violation, until};
use crate::replica_files::ReplicaFiles;

/// Reads the damaged partition from its leader, and then waits for the repair. Each step has the time `within`.
///
/// The run's consumers have usually read the damaged batch before the fault, so only this read can meet it.
pub(super) fn wait_for_repair(
    probe: &mut Probe,
    files: &ReplicaFiles,
    damaged: &Damaged,
    within: Duration,
    mut stop: impl FnMut() -> bool,
) -> Result<()> {
    let place = &damaged.place;
    let (replicas, end) = until(within, &mut stop, || {
        Ok((probe.partition(place)?.replicas, probe.offsets(place)?.end))
    })?;
    // Nothing deletes records of the damaged topics, so the leader's own log start offset isn't trusted.
    let offsets = 0..end;
    let spared = replicas.iter().find(|node| **node != damaged.node);
    let spared = *spared.context("the partition has no other replica")?;
    let good = until(within, &mut stop, || files.batches(spared, place, &offsets))?;
    let mut unread = good.iter().peekable();
    until(within, &mut stop, || {
        while let Some(next) = unread.peek() {
            let fetched = probe.fetch(place, next.header.base_offset.0)?;
            for (batch, expected) in fetched.iter().zip(&mut unread) {
                let ((topic, index), offset) = (place, expected.header.base_offset.0);
                let words = || {
                    format!(
                        "a consumer of {topic}-{index} gets another batch at offset {offset} than node {spared} has"
                    )
                };
                ensure!(batch.bytes == expected.bytes, Violation(Property::Ack4, words()));
            }
        }
        Ok(())
    })?;
    until(within, &mut stop, || files.compare(&replicas, place, &offsets)).context("the damage isn't repaired")
}
