//! The leader's messages that a follower handles between two acknowledgements.
//!
//! A leader pushes each partition as soon as it has appended to it, so one wide request reaches the follower as many small
//! messages. The follower takes those that have arrived in advance, so that one prefetch covers the logs of all of them.

use std::collections::VecDeque;
use std::sync::Arc;

use rpc::proto::leader_to_follower::Message as FromLeader;
use rpc::proto::{LeaderToFollower, Push};

use crate::partition::{Partition, Prefetch};

/// Maximum number of the leader's messages that the follower handles before it sends its acknowledgements.
const ACK_EVERY: usize = 16;
/// No further message is taken in advance once the taken ones have this many bytes of records.
const AHEAD_BYTES: usize = 256 << 10;

#[derive(Debug)]
pub(super) struct Arrivals {
    first: Option<LeaderToFollower>,
    ahead: VecDeque<LeaderToFollower>,
    taken: usize,
    prefetch: Prefetch,
}

fn pushes_of(message: &LeaderToFollower) -> &[Push] {
    match &message.message {
        Some(FromLeader::Pushes(batch)) => &batch.pushes,
        _ => &[],
    }
}

fn record_bytes(message: &LeaderToFollower) -> usize {
    pushes_of(message).iter().map(|push| push.records.len()).sum()
}

impl Arrivals {
    pub(super) fn new(first: LeaderToFollower) -> Self {
        Self {
            first: Some(first),
            ahead: VecDeque::new(),
            taken: 0,
            prefetch: Prefetch::default(),
        }
    }

    /// The next message to handle, or `None` if it is time to acknowledge. `arrived` reads the stream without waiting.
    pub(super) fn next(&mut self, mut arrived: impl FnMut() -> Option<LeaderToFollower>) -> Option<LeaderToFollower> {
        if self.ahead.is_empty() {
            self.prefetch = Prefetch::default();
            let mut bytes = 0;
            while self.taken < ACK_EVERY
                && bytes < AHEAD_BYTES
                && let Some(message) = self.first.take().or_else(&mut arrived)
            {
                self.taken += 1;
                bytes += record_bytes(&message);
                self.ahead.push_back(message);
            }
        }
        self.ahead.pop_front()
    }

    /// Call it before each append. `current` are the pushes of the message that is being handled.
    pub(super) fn prefetch(
        &mut self,
        next: &Partition,
        current: &[Push],
        appended_by: impl FnMut(&Push) -> Option<Arc<Partition>>,
    ) {
        let pushes = current.iter().chain(self.ahead.iter().flat_map(pushes_of));
        self.prefetch.before_append(next, pushes.filter_map(appended_by));
    }
}

#[cfg(test)]
mod tests {
    use std::iter::from_fn;
    use std::path::PathBuf;

    use partition::Acks;
    use records::{Batch, BatchBuilder, NewRecord};
    use rpc::proto::PushBatch;
    use storage::testing::MemoryFileSystem;
    use types::{PartitionIndex, TimestampMs};

    use super::*;
    use crate::BlockingPool;
    use crate::testing::LoneReplicas;

    fn message(follow_id: u64, bytes: usize) -> LeaderToFollower {
        let pushes = vec![Push {
            follow_id,
            records: vec![0; bytes].into(),
            ..Push::default()
        }];
        LeaderToFollower {
            message: Some(FromLeader::Pushes(PushBatch { pushes })),
        }
    }

    #[test]
    fn messages_keep_their_order_and_only_small_ones_are_taken_in_advance() {
        for (bytes, taken_at_first) in [(1, ACK_EVERY), (AHEAD_BYTES / 3 + 1, 3), (AHEAD_BYTES, 1)] {
            let mut stream = (0..20).map(|id| message(id, bytes));
            let mut arrivals = Arrivals::new(stream.next().unwrap());
            assert_eq!(arrivals.next(|| stream.next()), Some(message(0, bytes)));
            assert_eq!(arrivals.taken, taken_at_first);
            let rest = from_fn(|| arrivals.next(|| stream.next())).map(|it| pushes_of(&it)[0].follow_id);
            assert_eq!(Vec::from_iter(rest), Vec::from_iter(1..16));
            assert_eq!(stream.next(), Some(message(16, bytes)));
        }
    }

    #[tokio::test]
    async fn one_prefetch_covers_all_messages_that_have_arrived() {
        let (disk, topics) = (MemoryFileSystem::new(), ["a", "b", "c", "d", "e"]);
        let lone = LoneReplicas::on_disk(&topics, &["/data"], Arc::new(disk.clone()), BlockingPool::Inline).await;
        let partitions = topics.map(|topic| lone.replicas.partition_by_name(topic, PartitionIndex(0)).unwrap());
        let batch = BatchBuilder::new().with(NewRecord::new(TimestampMs(1), "k", "v"));
        let batch = batch.finish().unwrap();
        for partition in &partitions {
            let batch = Batch::parse(&batch).unwrap();
            partition.append(batch, Acks::Leader, None).unwrap();
        }
        disk.take_prefetches();
        lone.replicas.logs().health(0).note_slow(true);
        let appended_by = |push: &Push| partitions.get(usize::try_from(push.follow_id).unwrap()).cloned();

        // The last two messages arrive while the first three are handled.
        let mut stream = [Some(1), Some(2), None, Some(3), Some(4)].into_iter();
        let (mut arrivals, mut prefetched) = (Arrivals::new(message(0, 1)), Vec::new());
        while let Some(current) = arrivals.next(|| stream.next()?.map(|id| message(id, 1))) {
            let pushes = pushes_of(&current);
            arrivals.prefetch(&appended_by(&pushes[0]).unwrap(), pushes, appended_by);
            let mut files = disk.take_prefetches();
            files.sort();
            prefetched.push(files);
        }
        let segment = |topic: &&str| PathBuf::from(format!("/data/{topic}-0/{:020}.log", 0));
        let expected = [&topics[..3], &[], &[], &topics[3..], &[]];
        assert_eq!(prefetched, expected.map(|it| Vec::from_iter(it.iter().map(segment))));
    }
}
