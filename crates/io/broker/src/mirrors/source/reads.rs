//! Reads one partition of a source, beside the sessions that copy it.

use std::time::Duration;

use bytes::Bytes;
use mirror::{Problem, SourceLeader, SourceOffsets};
use tokio::time::sleep;
use types::{Offset, TopicPartition};
use wire::messages::FetchRequest;
use wire::messages::fetch_request::{FetchPartition, FetchTopic};

use super::{Source, checked, wire_name};

/// The last version of Fetch that names topics by name.
pub(in crate::mirrors) const LAST_WITH_NAMES: i16 = 12;
/// The longest throttle time of the source that is obeyed.
pub(in crate::mirrors) const THROTTLE_MAX: Duration = Duration::from_secs(30);
/// The source has no batch at an offset below its end if this many responses lack one, with this pause between them.
const EMPTY_ANSWERS: (usize, Duration) = (3, Duration::from_millis(300));

impl Source {
    /// The batches from the offset `from` on. There are no bytes only if the source has none.
    pub(in crate::mirrors) async fn read(
        &self,
        (name, leader): (&TopicPartition, &SourceLeader),
        from: Offset,
        max_bytes: i32,
    ) -> Result<(SourceOffsets, Bytes), Problem> {
        let partition = FetchPartition::default()
            .with_partition(name.partition.0)
            .with_current_leader_epoch(leader.epoch.0)
            .with_fetch_offset(from.0)
            .with_partition_max_bytes(max_bytes);
        let topic = FetchTopic::default()
            .with_topic(wire_name(name.topic.as_str()))
            .with_partitions(vec![partition]);
        let request = FetchRequest::default()
            .with_max_bytes(max_bytes)
            .with_topics(vec![topic]);
        let mut empty = 0;
        loop {
            let response = self.call(&leader.address, &request, LAST_WITH_NAMES).await;
            let response = response.map_err(|refusal| Problem::Unreachable(refusal.message))?;
            checked(response.error_code).map_err(Problem::Refused)?;
            let found = response.responses.into_iter().flat_map(|topic| topic.partitions).next();
            let records = found
                .as_ref()
                .and_then(|found| found.records.clone())
                .unwrap_or_default();
            if let Ok(pause @ 1..) = u64::try_from(response.throttle_time_ms) {
                sleep(Duration::from_millis(pause).min(THROTTLE_MAX)).await;
                if records.is_empty() {
                    continue;
                }
            }
            let found = found.ok_or(Problem::NoLeader)?;
            checked(found.error_code).map_err(Problem::Refused)?;
            let (start, end) = (Offset(found.log_start_offset), Offset(found.high_watermark));
            empty += 1;
            if !records.is_empty() || from >= end || empty == EMPTY_ANSWERS.0 {
                return Ok((SourceOffsets { start, end }, records));
            }
            sleep(EMPTY_ANSWERS.1).await;
        }
    }
}
