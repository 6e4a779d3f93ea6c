//! Disks with a finite speed.
//!
//! A call to the simulated disk can't block, because its node has only one thread. So the call returns at once, and its
//! time is spent afterwards. Meanwhile the call counts as running, its bytes are in the backlog, and the node's other disk
//! work waits. A sync of the metadata log takes as long as a small step.

use std::time::Duration;

use tokio::time::sleep;

use crate::fabric::{NodeId, SLICE_MS};
use crate::world::World;

const SMALL_STEP_BYTES: u64 = 256 << 10;

/// Lets the tasks run that are ready now. `yield_now` would also wait for those that they wake.
async fn after_woken_tasks() {
    let _ = tokio::spawn(async {}).await;
}

impl World {
    /// Limits the speed of a host's disk until `until_ms`. With a speed of 0, the disk's next call lasts until then.
    pub(super) fn slow_disk(&self, node: NodeId, bytes_per_ms: u64, until_ms: u64) -> Option<()> {
        let host = self.hosts.get(&node)?;
        let running = host.running.as_ref()?;
        let health = running.parts.lock().context.as_ref()?.replicas.logs().health(0).clone();
        let (sync_time, clock) = (host.sync_time.clone(), running.scope.clock().clone());
        running.scope.handle().spawn(async move {
            let sync_ms = SMALL_STEP_BYTES.checked_div(bytes_per_ms).unwrap_or(until_ms);
            sync_time.send_replace(Duration::from_millis(sync_ms));
            clock.sleep_until(until_ms).await;
            sync_time.send_replace(Duration::ZERO);
        });
        let is_synced = self.scenario.synced;
        let (disk, answers, clock) = (host.disk.clone(), host.gate.clone(), running.scope.clock().clone());
        running.scope.handle().spawn(async move {
            while clock.now_ms() < until_ms {
                let (writes, backlog) = (disk.take_device_writes(), health.backlog());
                let in_flight = Vec::from_iter(writes.iter().map(|write| backlog.hold(write.bytes)));
                for (write, _in_flight) in writes.iter().zip(in_flight) {
                    answers.send_replace(false);
                    let _call = health.begin();
                    let takes_ms = write.bytes.checked_div(bytes_per_ms);
                    let ends_ms = takes_ms.map_or(until_ms, |ms| until_ms.min(clock.now_ms() + ms));
                    clock.sleep_until(ends_ms).await;
                    if !write.is_sync {
                        backlog.on_step(write.bytes);
                    }
                }
                answers.send_replace(true);
                if is_synced {
                    // Otherwise syncs that wait for each other would all end at once, before any time is spent.
                    after_woken_tasks().await;
                    answers.send_replace(false);
                }
                sleep(Duration::from_millis(SLICE_MS)).await;
            }
            answers.send_replace(true);
        });
        Some(())
    }
}
