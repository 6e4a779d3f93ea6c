//! The scrub reads all segments slowly, to find damage that no reader has met, on followers too.
//!
//! A pass goes through a directory in the order of partitions and offsets. So one stored position is enough to resume it
//! after a restart. Segments that appear behind the position wait for the next pass.

use std::sync::Arc;
use std::time::Duration;

use parking_lot::Mutex;
use storage::ScrubPosition;
use tokio::time::{Instant, sleep};
use types::{Offset, TimestampMs};

use super::scrub_pace::{RATE, ScrubPace};
use crate::manager::ReplicaManager;
use crate::partition::Partition;

/// Bytes that one job on the directory's thread pool checks.
const STEP_BYTES: u64 = 1 << 20;
/// What a segment counts towards the rate in addition to its batches. It stands for the seeks and the indexes.
const SEGMENT_BYTES: u64 = 32 << 10;
/// The position is stored at the end of a segment, after this time or the pause between passes, whichever is shorter.
const SAVE_AFTER: Duration = Duration::from_secs(30);
/// How often the metric of the age is set.
const AGE_INTERVAL: Duration = Duration::from_secs(1);

/// The scrub of one log directory.
struct Scrub {
    replicas: Arc<ReplicaManager>,
    directory: usize,
    interval: Duration,
    /// When the current pass began. The pause before a pass is a part of it.
    began: Mutex<TimestampMs>,
}

/// Starts a scrub for each log directory, unless the scrub is turned off.
pub(super) fn start(replicas: &Arc<ReplicaManager>, interval: Duration) {
    if replicas.defaults().number(RATE) == Some(0) {
        return;
    }
    let mut scrubs = Vec::new();
    for directory in 0..replicas.logs().directory_count() {
        let scrub = Arc::new(Scrub {
            replicas: Arc::clone(replicas),
            directory,
            interval,
            began: Mutex::new(replicas.shared().clock.now()),
        });
        tokio::spawn(Arc::clone(&scrub).run());
        scrubs.push(scrub);
    }
    tokio::spawn(report_age(Arc::clone(replicas), scrubs));
}

/// This is a separate task, so that the age also grows while a scrub hangs.
async fn report_age(replicas: Arc<ReplicaManager>, scrubs: Vec<Arc<Scrub>>) {
    let (logs, shared) = (replicas.logs(), replicas.shared());
    loop {
        sleep(AGE_INTERVAL).await;
        let online = scrubs.iter().filter(|scrub| !logs.health(scrub.directory).is_offline());
        let oldest = online.map(|scrub| *scrub.began.lock()).min();
        let age_ms = oldest.map_or(0, |began| shared.clock.now().since(began));
        shared.metrics.scrub_pass_age_seconds.set(age_ms / 1_000);
    }
}

impl Scrub {
    async fn run(self: Arc<Self>) {
        let (replicas, directory) = (&self.replicas, self.directory);
        let reader = Arc::clone(replicas);
        let read = move || reader.logs().scrub_position(directory);
        let mut stored = replicas.pool_of(directory).run(read).await.flatten();
        if let Some(position) = stored {
            *self.began.lock() = position.began;
        }
        let mut pace = ScrubPace::new(replicas.defaults());
        for pass in 0..usize::MAX {
            sleep(self.interval).await;
            // Before the broker has its replicas, a pass would end at once, and lose the stored position.
            if stored.is_some() && !self.is_broker_active() {
                continue;
            }
            // The logs take turns, because the rate doesn't limit these checks.
            for partition in replicas.partitions_in_turn(directory, pass) {
                replicas.on_disk_of(&partition, Partition::restore_small_files).await;
            }
            self.check_segments(stored.take(), &mut pace).await;
            *self.began.lock() = replicas.shared().clock.now();
        }
    }

    /// Checks the segments after the `stored` position, or all of them.
    async fn check_segments(&self, mut stored: Option<ScrubPosition>, pace: &mut ScrubPace) {
        let (replicas, began) = (&self.replicas, *self.began.lock());
        let (mut segments, mut size_bytes) = (Vec::new(), 0);
        for partition in replicas.partitions_in(self.directory) {
            size_bytes += partition.gauges().size_bytes;
            segments.extend(partition.filled_segments().into_iter().map(|it| (partition.id(), it)));
        }
        pace.plan_pass(size_bytes + segments.len() as u64 * SEGMENT_BYTES);
        segments.retain(|segment| stored.is_none_or(|last| *segment > (last.partition, last.segment)));
        segments.sort_unstable();
        let mut saved = Instant::now();
        for (id, segment) in segments {
            let Some(partition) = replicas.partition(id) else {
                continue;
            };
            replicas.check_segment(&partition, segment, Some(&*pace)).await;
            if partition.needs_healing() {
                replicas.shared().damage.suspect(id, None);
            }
            pace.on_read(SEGMENT_BYTES, replicas.is_disk_busy(self.directory));
            if saved.elapsed() >= SAVE_AFTER.min(self.interval) && self.may_store() {
                stored = Some(ScrubPosition {
                    began,
                    partition: id,
                    segment,
                });
                self.store(stored).await;
                saved = Instant::now();
            }
        }
        if stored.is_some() {
            self.store(None).await;
        }
    }

    fn is_broker_active(&self) -> bool {
        let shared = self.replicas.shared();
        let image = shared.image.load();
        image
            .broker(shared.local)
            .is_some_and(|own| !own.fenced && own.epoch == shared.broker_epoch())
    }

    fn may_store(&self) -> bool {
        !self.replicas.logs().health(self.directory).is_full()
    }

    async fn store(&self, position: Option<ScrubPosition>) {
        let (replicas, directory) = (Arc::clone(&self.replicas), self.directory);
        let write = move || replicas.logs().write_scrub_position(directory, position);
        self.replicas.pool_of(directory).run(write).await;
    }
}

impl ReplicaManager {
    /// Whether a read, write or sync is running in the directory.
    fn is_disk_busy(&self, directory: usize) -> bool {
        self.reads_of(directory).running() > 0 || self.logs().health(directory).oldest_pending().is_some()
    }

    /// Checks the batches of one segment, and rebuilds its indexes if they are wrong. Returns `None` if the disk fails.
    pub(super) async fn check_segment(
        &self,
        partition: &Arc<Partition>,
        segment: Offset,
        pace: Option<&ScrubPace>,
    ) -> Option<()> {
        let Some(mut check) = partition.check_segment(segment) else {
            return Some(());
        };
        loop {
            // Clients may wait for a check without a pace.
            let mut turn = None;
            if let Some(pace) = pace {
                pace.wait().await;
                turn = Some(partition.repair_turns().take(STEP_BYTES).await);
            }
            let step = move |partition: &Partition| (partition.check_on(&mut check, STEP_BYTES), check);
            let (stepped, back) = self.on_disk_of(partition, step).await?;
            drop(turn);
            let (bytes, is_done) = stepped.ok()?;
            if let Some(pace) = pace {
                pace.on_read(bytes, self.is_disk_busy(partition.directory()));
                self.shared().metrics.scrubbed_bytes.inc_by(bytes);
            }
            if is_done {
                return self.on_disk_of(partition, |partition| partition.on_checked(back)).await;
            }
            check = back;
        }
    }
}
