//! Asks a source's leaders for offsets.

use std::collections::BTreeMap;

use bytes::Bytes;
use client::{EARLIEST, Isolation, LATEST, checked, epoch_ends_request, offsets_in, offsets_request};
use coordinators::milliseconds;
use futures::future::join_all;
use mirror::{Problem, SourceLeader};
use types::{EpochEnd, ErrorCode, LeaderEpoch, Offset, PartitionIndex, TopicName, TopicPartition};
use wire::HORIZON_TAG;
use wire::messages::{ListOffsetsRequest, ListOffsetsResponse};

use super::{CALL_TIMEOUT, Source};

/// An answer for each partition that was asked for.
type Answers<T> = BTreeMap<TopicPartition, Result<T, Problem>>;

impl Source {
    /// The offset of each partition at `timestamp`.
    pub(crate) async fn list_offsets(
        &self,
        leaders: &BTreeMap<TopicPartition, SourceLeader>,
        timestamp: i64,
    ) -> Answers<Offset> {
        let mut calls = Vec::new();
        for (address, asked) in by_leader(leaders) {
            calls.push(async move {
                match self
                    .call(address, &list_offsets_request(&asked, timestamp), i16::MAX)
                    .await
                {
                    Ok(response) => listed_offsets(&asked, &response),
                    Err(refusal) => unanswered(&asked, &Problem::Unreachable(refusal.message)),
                }
            });
        }
        join_all(calls).await.into_iter().flatten().collect()
    }

    /// The offset from which on the leader has all markers. `None` from a source that doesn't tell it, such as Kafka.
    pub(crate) async fn removal_horizon(
        &self,
        name: &TopicPartition,
        leader: &SourceLeader,
    ) -> Result<Option<Offset>, Problem> {
        let request = list_offsets_request(&[(name.clone(), leader.epoch)], EARLIEST)
            .with_unknown_tagged_field(HORIZON_TAG, Bytes::new());
        let response = self.call(&leader.address, &request, i16::MAX).await;
        let response = response.map_err(|refusal| Problem::Unreachable(refusal.message))?;
        let (_, found) = offsets_in(&response).next().ok_or(Problem::NoLeader)?;
        checked(found.error_code).map_err(Problem::Refused)?;
        let value = found.unknown_tagged_fields.get(&HORIZON_TAG);
        Ok(value.and_then(|value| Some(Offset(i64::from_be_bytes(value.as_ref().try_into().ok()?)))))
    }

    /// The log end offset of each partition, which is the end of its leader's epoch (MIR-7). The high watermark stands
    /// still while a follower hangs, or below the min ISR (KIP-966). The leader still acknowledges `acks=1` then.
    pub(crate) async fn log_ends(&self, leaders: &BTreeMap<TopicPartition, SourceLeader>) -> Answers<Offset> {
        let mut ends = self.list_offsets(leaders, LATEST).await;
        if bugs::is_planted(bugs::Bug::StopBelowMinIsr) {
            return ends;
        }
        let mut answering = leaders.clone();
        answering.retain(|name, _| matches!(ends.get(name), Some(Ok(_))));
        let epochs: BTreeMap<_, _> = answering
            .iter()
            .map(|(name, leader)| (name.clone(), leader.epoch))
            .collect();
        for (name, answer) in self.epoch_ends(&answering, &epochs).await {
            match (ends.get_mut(&name), answer) {
                (Some(Ok(end)), Ok(found)) => *end = found.end_offset.max(*end),
                // The log has no record of this epoch. A listed high watermark covers the earlier ones (KIP-207).
                (_, Ok(_) | Err(Problem::Refused(ErrorCode::OffsetNotAvailable))) | (None, _) => {}
                (Some(end), Err(problem)) => *end = Err(problem),
            }
        }
        ends
    }

    /// Where each partition's epoch in `epochs` ends.
    pub(crate) async fn epoch_ends(
        &self,
        leaders: &BTreeMap<TopicPartition, SourceLeader>,
        epochs: &BTreeMap<TopicPartition, LeaderEpoch>,
    ) -> Answers<EpochEnd> {
        let mut all = Answers::new();
        for (address, mut asked) in by_leader(leaders) {
            asked.retain(|(name, _)| epochs.contains_key(name));
            let response = match self.call(address, &epoch_ends_request(&asked, epochs), i16::MAX).await {
                Ok(response) => response,
                Err(refusal) => {
                    all.extend(unanswered(&asked, &Problem::Unreachable(refusal.message)));
                    continue;
                }
            };
            let mut answers = unanswered(&asked, &Problem::NoLeader);
            for topic in &response.topics {
                for found in &topic.partitions {
                    let end = EpochEnd {
                        epoch: LeaderEpoch(found.leader_epoch),
                        end_offset: Offset(found.end_offset),
                    };
                    let end = offset_of(found.error_code, found.end_offset).map(|_| end);
                    note(&mut answers, (topic.topic.as_str(), found.partition), end);
                }
            }
            all.extend(answers);
        }
        all
    }
}

/// Each partition comes with the epoch of its leader, so that a deposed leader doesn't answer.
pub(crate) fn list_offsets_request(asked: &[(TopicPartition, LeaderEpoch)], timestamp: i64) -> ListOffsetsRequest {
    let partitions = asked
        .iter()
        .map(|(name, epoch)| (name.topic.as_str(), name.partition.0, Some(*epoch)));
    offsets_request(partitions, timestamp, Isolation::Uncommitted).with_timeout_ms(milliseconds(CALL_TIMEOUT))
}

pub(crate) fn listed_offsets(
    asked: &[(TopicPartition, LeaderEpoch)],
    response: &ListOffsetsResponse,
) -> Answers<Offset> {
    let mut answers = unanswered(asked, &Problem::NoLeader);
    for (topic, found) in offsets_in(response) {
        let offset = offset_of(found.error_code, found.offset);
        note(&mut answers, (topic, found.partition_index), offset);
    }
    answers
}

fn by_leader(leaders: &BTreeMap<TopicPartition, SourceLeader>) -> BTreeMap<&str, Vec<(TopicPartition, LeaderEpoch)>> {
    let mut asked: BTreeMap<&str, Vec<_>> = BTreeMap::new();
    for (name, leader) in leaders {
        asked
            .entry(&leader.address)
            .or_default()
            .push((name.clone(), leader.epoch));
    }
    asked
}

fn unanswered<T>(asked: &[(TopicPartition, LeaderEpoch)], problem: &Problem) -> Answers<T> {
    asked
        .iter()
        .map(|(name, _)| (name.clone(), Err(problem.clone())))
        .collect()
}

fn note<T>(answers: &mut Answers<T>, (topic, index): (&str, i32), answer: Result<T, Problem>) {
    let name = TopicPartition {
        topic: TopicName::new(topic),
        partition: PartitionIndex(index),
    };
    answers.entry(name).and_modify(|known| *known = answer);
}

fn offset_of(code: i16, offset: i64) -> Result<Offset, Problem> {
    checked(code).map_err(Problem::Refused)?;
    (offset >= 0)
        .then_some(Offset(offset))
        .ok_or(Problem::Refused(ErrorCode::OffsetNotAvailable))
}
