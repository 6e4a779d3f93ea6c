//! The throttle of the balancer's moves (`klamm.balance.bytes.per.second`), for each direction of this broker.
//!
//! THR-2: the throttle limits how fast a new replica catches up. For each record that producers add meanwhile, one
//! record passes uncounted. So a move also ends if its partition is written faster than the throttle.

use std::collections::BTreeMap;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use metadata::MetadataImage;
use metadata::balance::settings::{BYTES_PER_SECOND, BalanceSettings};
use parking_lot::Mutex;
use quota::Windows;
use rpc::proto::Push;
use types::{BrokerId, TopicIdPartition};

use super::Throttle;

/// A partition, and the broker that gets a new replica of it.
type NewReplica = (TopicIdPartition, BrokerId);

/// Decides which pushes to one new replica count towards the throttle.
#[derive(Debug, Clone, Copy, Default)]
struct Pace {
    /// The base offset of the last push.
    base_offset: Option<i64>,
    /// The high watermark at the first push, plus the offsets that have passed uncounted.
    matched: i64,
    /// Whether the last push has passed uncounted.
    is_free: bool,
}

impl Pace {
    fn on_push(&mut self, push: &Push) {
        let Some(before) = self.base_offset.replace(push.base_offset) else {
            self.matched = push.high_watermark;
            return;
        };
        // A push doesn't carry its last offset, so it is taken to be as long as the one before.
        let offsets = push.base_offset.saturating_sub(before);
        self.is_free = offsets > 0 && push.high_watermark.saturating_sub(self.matched) >= offsets;
        if self.is_free {
            self.matched += offsets;
        }
    }
}

/// The throttle of the moves that this broker sends, or of those that it receives.
#[derive(Debug)]
pub(super) struct MoveThrottle {
    throttle: Throttle,
    paces: Mutex<BTreeMap<NewReplica, Pace>>,
    /// Whether `paces` has entries. Without moves, replication takes no lock here.
    has_moves: AtomicBool,
}

impl MoveThrottle {
    pub(super) fn new(burst: Windows) -> Self {
        Self {
            throttle: Throttle::with_burst(BYTES_PER_SECOND, burst),
            paces: Mutex::default(),
            has_moves: AtomicBool::new(false),
        }
    }

    /// Takes the rate from the image, and the new replicas whose leader and broker `is_own` accepts.
    pub(super) fn follow(&self, image: &MetadataImage, is_own: impl Fn(Option<BrokerId>, BrokerId) -> bool) {
        let (mut file, mut own) = (BalanceSettings::default(), Vec::new());
        for (id, moved) in image.running_moves() {
            let Some(partition) = image.partition(id) else { continue };
            file.bytes_per_second = moved.bytes_per_second;
            let copying = partition.adding.iter().filter(|broker| !partition.isr.contains(broker));
            own.extend(
                copying
                    .filter(|broker| is_own(partition.leader, **broker))
                    .map(|broker| (id, *broker)),
            );
        }
        self.throttle.set_rate(image.balance_settings(&file).bytes_per_second);
        let mut paces = self.paces.lock();
        *paces = own
            .into_iter()
            .map(|new| (new, paces.get(&new).copied().unwrap_or_default()))
            .collect();
        self.has_moves.store(!paces.is_empty(), Ordering::Release);
    }

    /// Whether the replica's next push must wait for the throttle. `None` if the balancer doesn't move the replica.
    pub(super) fn applies_to(&self, replica: NewReplica) -> Option<bool> {
        if !self.has_moves.load(Ordering::Acquire) {
            return None;
        }
        self.paces.lock().get(&replica).map(|pace| !pace.is_free)
    }

    pub(super) fn wait(&self) -> Option<Duration> {
        self.throttle.wait()
    }

    pub(super) fn count(&self, replica: NewReplica, push: &Push) {
        if let Some(pace) = self.paces.lock().get_mut(&replica).filter(|_| !push.records.is_empty()) {
            pace.on_push(push);
            if !pace.is_free {
                self.throttle.take(push.records.len());
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use metadata::proto::{BrokerIds, MoveNote, PartitionChange};
    use metadata::record::uuid_bytes;
    use tokio::time::{Instant, sleep};
    use types::PartitionIndex;

    use super::*;
    use crate::replication::throttle::MOVE_BURST;
    use crate::testing::{image, topic_id_of};

    /// A throttle of 1,000 bytes a second, for a move to broker 2.
    fn moving(is_the_balancers: bool) -> (MoveThrottle, NewReplica) {
        let (mut image, topic_id) = (image(&["t"]), topic_id_of("t"));
        let change = PartitionChange {
            topic_id: uuid_bytes(topic_id.0),
            partition_epoch: 1,
            replicas: Some(BrokerIds { ids: vec![2, 1] }),
            adding: Some(BrokerIds { ids: vec![2] }),
            ..PartitionChange::default()
        };
        let note = MoveNote {
            topic_id: uuid_bytes(topic_id.0),
            is_running: is_the_balancers,
            bytes_per_second: 1_000,
            ..MoveNote::default()
        };
        image.replay_all(&[change.into(), note.into()]).unwrap();
        let (throttle, partition) = (MoveThrottle::new(MOVE_BURST), PartitionIndex(0));
        throttle.follow(&image, |_, _| true);
        (throttle, (TopicIdPartition { topic_id, partition }, BrokerId(2)))
    }

    #[tokio::test(start_paused = true)]
    async fn a_move_takes_its_size_over_the_rate_however_fast_the_partition_is_written() {
        for written_per_second in [0, 10, 990, 20_000] {
            let ((throttle, replica), begin) = (moving(true), Instant::now());
            let end = || 60_000 + written_per_second * i64::try_from(begin.elapsed().as_millis()).unwrap() / 1_000;
            let mut push = Push {
                records: vec![0; 500].into(),
                ..Push::default()
            };
            while push.base_offset < end() && begin.elapsed().as_secs() < 100 {
                while let Some(wait) = throttle.wait().filter(|_| throttle.applies_to(replica).unwrap()) {
                    sleep(wait).await;
                }
                push.high_watermark = end();
                throttle.count(replica, &push);
                push.base_offset += 500;
            }
            assert!(
                (57..=61).contains(&begin.elapsed().as_secs()),
                "{written_per_second}: {:?}",
                begin.elapsed()
            );
        }
    }

    #[tokio::test(start_paused = true)]
    async fn a_move_keeps_its_rate_from_the_first_push() {
        let (throttle, replica) = moving(true);
        let push = Push {
            records: vec![0; 100].into(),
            ..Push::default()
        };
        throttle.count(replica, &push);
        assert_eq!(throttle.wait(), Some(Duration::from_millis(80)));
    }

    #[test]
    fn old_replicas_and_an_operators_moves_are_not_throttled() {
        let (throttle, (id, _)) = moving(true);
        assert_eq!(throttle.applies_to((id, BrokerId(1))), None);
        let (throttle, replica) = moving(false);
        assert_eq!(throttle.applies_to(replica), None);
    }
}
