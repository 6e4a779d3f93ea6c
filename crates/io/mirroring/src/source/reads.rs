//! Reads one partition of a source, beside the sessions that copy it.

use std::collections::{BTreeMap, BTreeSet};
use std::ops::Range;
use std::time::Duration;

use bytes::Bytes;
use client::{FETCH_WITH_NAMES, Isolation, checked, fetch_partition, fetch_request, fetched_in, obey_throttle};
use futures::StreamExt;
use futures::stream::FuturesUnordered;
use mirror::{OnlyAborts, Problem, SourceLeader, SourceOffsets};
use records::{Tail, batches};
use tokio::time::{Instant, sleep, timeout_at};
use types::{Offset, TopicPartition};

use super::{CALL_TIMEOUT, Source};

/// The longest throttle time of the source that is obeyed.
pub(crate) const THROTTLE_MAX: Duration = Duration::from_secs(30);
/// The source has no batch at an offset below its end if this many responses lack one, with this pause between them.
const EMPTY_ANSWERS: (usize, Duration) = (3, Duration::from_millis(300));
/// The bytes of one read beyond a stop, and the partitions that are read at a time.
const LATE_READS: (i32, usize) = (64 << 10, 8);

impl Source {
    /// The partitions whose `offsets` hold only aborted transactions. Offsets that can't be read in time count as records.
    pub(crate) async fn with_only_aborts(
        &self,
        leaders: &BTreeMap<TopicPartition, SourceLeader>,
        mut offsets: BTreeMap<TopicPartition, Range<Offset>>,
    ) -> BTreeSet<TopicPartition> {
        let (deadline, mut reads, mut found) = (
            Instant::now() + CALL_TIMEOUT,
            FuturesUnordered::new(),
            BTreeSet::<TopicPartition>::new(),
        );
        loop {
            while reads.len() < LATE_READS.1
                && let Some((name, offsets)) = offsets.pop_first()
            {
                if let Some(leader) = leaders.get(&name).filter(|_| !offsets.is_empty()) {
                    reads.push(self.if_only_aborts(name, leader, offsets));
                }
            }
            match timeout_at(deadline, reads.next()).await {
                Ok(Some(name)) => found.extend(name),
                Ok(None) | Err(_) => return found,
            }
        }
    }

    async fn if_only_aborts(
        &self,
        name: TopicPartition,
        leader: &SourceLeader,
        mut left: Range<Offset>,
    ) -> Option<TopicPartition> {
        let mut aborts = OnlyAborts::default();
        while !left.is_empty() {
            let from = left.start;
            let (_, bytes) = self.read((&name, leader), from, LATE_READS.0).await.ok()?;
            for batch in batches(&bytes, Tail::MayBeTruncated) {
                left.start = batch.ok().filter(|batch| aborts.note(batch))?.header.next_offset();
            }
            if left.start <= from {
                return None;
            }
        }
        aborts.is_decided().then_some(name)
    }

    /// The batches from the offset `from` on. There are no bytes only if the source has none.
    pub(crate) async fn read(
        &self,
        (name, leader): (&TopicPartition, &SourceLeader),
        from: Offset,
        max_bytes: i32,
    ) -> Result<(SourceOffsets, Bytes), Problem> {
        let partition = fetch_partition(name.partition.0, from.0, max_bytes).with_current_leader_epoch(leader.epoch.0);
        let request = fetch_request(name.topic.as_str(), vec![partition], Isolation::Uncommitted);
        let mut empty = 0;
        loop {
            let response = self.call(&leader.address, &request, FETCH_WITH_NAMES).await;
            let response = response.map_err(|refusal| Problem::Unreachable(refusal.message))?;
            checked(response.error_code).map_err(Problem::Refused)?;
            if obey_throttle(&response, THROTTLE_MAX).await {
                continue;
            }
            let found = fetched_in(response).next().ok_or(Problem::NoLeader)?;
            checked(found.error_code).map_err(Problem::Refused)?;
            let (start, end) = (Offset(found.log_start_offset), Offset(found.high_watermark));
            let records = found.records.unwrap_or_default();
            empty += 1;
            if !records.is_empty() || from >= end || empty == EMPTY_ANSWERS.0 {
                return Ok((SourceOffsets { start, end }, records));
            }
            sleep(EMPTY_ANSWERS.1).await;
        }
    }
}
