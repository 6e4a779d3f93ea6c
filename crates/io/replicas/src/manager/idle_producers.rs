//! Removes producers before `producer.id.expiration.ms` if memory is short, but never within the retry window (PID-4).

use std::sync::Arc;
use std::sync::atomic::Ordering::Relaxed;
use std::time::Duration;

use partition::producer_state::RetryWindow;
use tokio::time::sleep;
use types::TimestampMs;

use super::ReplicaManager;
use crate::client_memory::{Pressure, StateKind};

const ROUNDS_PER_WINDOW: u32 = 10;

/// Serves one directory until the runtime ends.
pub(super) async fn remove_idle_producers(replicas: Arc<ReplicaManager>, directory: usize, window: Duration) {
    let (shared, mut readings) = (replicas.shared(), RetryWindow::default());
    let window_ms = i64::try_from(window.as_millis()).unwrap_or(i64::MAX);
    loop {
        sleep(window / ROUNDS_PER_WINDOW).await;
        let memory = shared.client_memory();
        let is_short = memory.pressure(StateKind::Producers) >= Pressure::HalfFull;
        let until = readings.advance(shared.steady.now(), shared.clock.time().agreed, window_ms);
        // Nothing is old in the first window, but the replicas that have shed states need their snapshots.
        let until = until.unwrap_or(TimestampMs(0));
        if is_short || memory.any_crowded_replica.load(Relaxed) {
            let partitions = replicas.partitions_in(directory);
            let remove = move || {
                for partition in partitions {
                    partition.remove_idle_producers(until, is_short);
                }
            };
            replicas.pool_of(directory).run(remove).await;
        }
    }
}
