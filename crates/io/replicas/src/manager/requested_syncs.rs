//! The syncs that `flush.messages` and `flush.ms` ask for. Producers may be waiting for them.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use futures::stream::FuturesUnordered;
use futures::{FutureExt as _, StreamExt as _};
use tokio::sync::mpsc;
use tokio::time::{Instant, sleep_until};
use types::TopicIdPartition;

use super::ReplicaManager;
use super::maintenance::SYNC_ROUND;
use crate::broker_shared::FlushRequest;
use crate::partition::Partition;

/// Maximum number of partitions in one directory's queue of requested fsyncs.
const FLUSHES_DEPTH: usize = 16_384;

/// Passes each partition's fsync request to the task of its data directory. A request caused by `flush.ms` is delayed
/// until it is due.
pub(super) async fn flush_on_demand(replicas: Arc<ReplicaManager>, mut flushes: mpsc::Receiver<FlushRequest>) {
    let tasks: Vec<_> = (0..replicas.logs().directory_count())
        .map(|directory| {
            let (tx, rx) = mpsc::channel(FLUSHES_DEPTH);
            let replicas = Arc::clone(&replicas);
            tokio::spawn(serve(rx, move |id| flush(Arc::clone(&replicas), directory, id)));
            tx
        })
        .collect();
    let hand_over = |partition: &Partition| {
        if let Some(task) = tasks.get(partition.directory()) {
            // If the queue is full, the request is dropped. The next periodic sync flushes the partition instead.
            let _ = task.try_send(partition.id());
        }
    };
    // The timers of the delayed fsync requests, at most one for each partition.
    let mut timers = BTreeSet::new();
    loop {
        let next = timers.first().map(|(at, _)| *at);
        tokio::select! {
            request = flushes.recv() => {
                let Some(FlushRequest { partition: id, within }) = request else { return };
                if !within.is_zero() {
                    timers.insert((Instant::now() + within.min(SYNC_ROUND), id));
                } else if let Some(partition) = replicas.partition(id) {
                    hand_over(&partition);
                }
            }
            () = sleep_until(next.unwrap_or_else(Instant::now)), if next.is_some() => {
                let partition = timers.pop_first().and_then(|(_, id)| replicas.partition(id));
                if let Some(partition) = partition {
                    partition.end_flush_timer();
                    hand_over(&partition);
                }
            }
        }
    }
}

async fn flush(replicas: Arc<ReplicaManager>, directory: usize, id: TopicIdPartition) {
    if let Some(partition) = replicas.partition(id) {
        // A failed sync takes the directory offline. If the disk is full, the periodic sync retries.
        replicas.pool_of(directory).run(move || drop(partition.flush())).await;
    }
}

/// Starts the sync of each requested log, without waiting for other logs. Requests that arrive during a log's sync share
/// its next one (group commit).
async fn serve<Id: Ord + Copy, F: Future<Output = ()>>(mut requests: mpsc::Receiver<Id>, sync: impl Fn(Id) -> F) {
    let mut running = FuturesUnordered::new();
    // For each running sync: whether another one must follow.
    let mut repeats = BTreeMap::new();
    loop {
        let id = tokio::select! {
            request = requests.recv() => match request {
                Some(id) => id,
                None => return,
            },
            Some(id) = running.next() => match repeats.remove(&id) {
                Some(true) => id,
                Some(false) | None => continue,
            },
        };
        let is_running = repeats.contains_key(&id);
        repeats.insert(id, is_running);
        if !is_running {
            running.push(sync(id).map(move |()| id));
        }
    }
}

#[cfg(test)]
mod tests {
    use tokio::sync::oneshot;
    use tokio::time::timeout;

    use super::*;

    #[tokio::test(start_paused = true)]
    async fn a_slow_sync_holds_up_only_its_own_log_whose_requests_share_the_next() {
        let ((requests, queue), (starts, mut started)) = (mpsc::channel(8), mpsc::channel(8));
        tokio::spawn(serve(queue, move |id: char| {
            let (end, ended) = oneshot::channel::<()>();
            starts.try_send((id, end)).unwrap();
            ended.map(drop)
        }));
        let mut next = async || timeout(SYNC_ROUND, started.recv()).await.ok().flatten();
        requests.try_send('a').unwrap();
        let slow = next().await.unwrap();
        for id in ['a', 'a', 'b'] {
            requests.try_send(id).unwrap();
        }
        assert_eq!(next().await.unwrap().0, 'b');
        assert!(next().await.is_none());
        drop(slow);
        assert_eq!(next().await.unwrap().0, 'a');
        assert!(next().await.is_none());
    }
}
