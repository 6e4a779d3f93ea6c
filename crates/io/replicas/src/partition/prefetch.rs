//! Lets the appends of one request or message wait for a slow disk together.
//!
//! An append extends the last page of its log. If other traffic has evicted that page, the kernel first reads it, and that
//! takes a whole turn in the disk's queue. With hundreds of partitions, a request would take seconds. Each log would then be
//! written so rarely that its page is evicted again, so the slowness would keep itself up.
//!
//! So after a slow write, the reads for all logs of the request start at once. That is only a hint to the kernel: the
//! appends stay in their order, and the simulation doesn't depend on it.
//!
//! A disk's queue may be too short for all these reads. The threads that wait for a place in it get one in turn, so the
//! readers of a replay would leave the prefetch only a few. They therefore start no new read while it runs.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use tokio::sync::watch;
use tokio::time::timeout;

use super::partition::Partition;
use super::writer::handed_over;

/// A read waits at most this long, so that a series of prefetches can't stop the readers.
const READ_DELAY_MAX: Duration = Duration::from_secs(1);

/// Counts the prefetches that run in one log directory.
#[derive(Debug, Default)]
pub(crate) struct RunningPrefetches {
    count: watch::Sender<usize>,
}

/// Counts one prefetch while it lives.
pub(super) struct Running<'a>(&'a RunningPrefetches);

impl Drop for Running<'_> {
    fn drop(&mut self) {
        self.0.count.send_modify(|count| *count -= 1);
    }
}

impl RunningPrefetches {
    pub(super) fn begin(&self) -> Running<'_> {
        self.count.send_modify(|count| *count += 1);
        Running(self)
    }

    /// Call it before a read of old records from the disk.
    pub(super) async fn give_way(&self) {
        if *self.count.borrow() > 0 {
            let _ = timeout(READ_DELAY_MAX, self.count.subscribe().wait_for(|count| *count == 0)).await;
        }
    }
}

/// Prefetches the last pages of a request's logs, at most once for each log directory.
#[derive(Debug, Default)]
pub struct Prefetch {
    done_directories: Vec<usize>,
}

impl Prefetch {
    /// Call it before each append. `all` are the request's partitions, and is only read if the disk of `next` is slow.
    pub fn before_append(&mut self, next: &Partition, all: impl Iterator<Item = Arc<Partition>>) {
        let (directory, health) = (next.directory(), next.health.load());
        // An append that will be refused must not wait for the disk.
        if !health.is_slow() || health.is_stalled() || health.is_full() || self.done_directories.contains(&directory) {
            return;
        }
        self.done_directories.push(directory);
        let on_this_disk = all.filter(|it| it.directory() == directory);
        let partitions: BTreeMap<_, _> = on_this_disk.map(|it| (it.id(), it)).collect();
        if partitions.len() < 2 {
            return;
        }
        let prefetch = || {
            for partition in partitions.values() {
                let page = partition.lock().log.last_page();
                if let Some(page) = page {
                    page.prefetch();
                }
            }
        };
        let _running = next.gate().prefetches.begin();
        next.gate().occupy(|| handed_over(prefetch));
    }
}
