//! Asks the current leader about one tiered record: by its offset, its time and its leader epoch. Whatever the bucket does,
//! the answer must be right or an error that a consumer retries.

use std::sync::Arc;
use std::time::Duration;

use rand::RngExt;
use records::BatchHeader;
use types::{ErrorCode, LeaderEpoch, Offset};
use wire::messages::fetch_request::{FetchPartition, FetchTopic};
use wire::messages::list_offsets_request::{ListOffsetsPartition, ListOffsetsTopic};
use wire::messages::offset_for_leader_epoch_request::{OffsetForLeaderPartition, OffsetForLeaderTopic};
use wire::messages::{FetchRequest, ListOffsetsRequest, OffsetForLeaderEpochRequest, TopicName};

use crate::clients::{Client, TOPIC};
use crate::fabric::NodeId;
use crate::mirror::{Outcome, ensure, records_of};
use crate::transactions::Place;
use crate::world::World;

const ANSWER: Duration = Duration::from_millis(600);

/// The responses that the mirror's journal doesn't know.
#[derive(Debug, Default)]
pub(super) struct Answers {
    unjudged: Vec<(Probe, Answer)>,
    /// The highest offset of a confirmed DeleteRecords.
    pub(super) deleted_below: Offset,
}

#[derive(Debug, Clone, Copy)]
struct Probe {
    place: Place,
    leader: NodeId,
    epoch: LeaderEpoch,
    batch: BatchHeader,
}

#[derive(Debug)]
enum Answer {
    Fetch(ErrorCode),
    FirstOfTime(Offset),
    EndOfEpoch(Offset),
}

impl World {
    pub(super) fn send_probe(&mut self) -> Option<()> {
        let place = Place::ALL[self.dice.random_range(0..2)];
        let offsets = self.deletable(self.id_of(place)).0..self.tiered_end(place).0;
        let registration = self.registration_of(place).filter(|_| !offsets.is_empty())?;
        let offset = Offset(self.dice.random_range(offsets));
        let probe = Probe {
            place,
            leader: registration.leader?.0,
            epoch: registration.leader_epoch,
            batch: self
                .written(place)
                .batches(offset)
                .next()
                .filter(|it| !it.header.is_control())?
                .header,
        };
        let mut client = Client::new(self.clients.clone(), self.seed());
        let answers = Arc::clone(&self.tiering.answers);
        self.spawn(async move {
            let answer = match client.dice.random_range(0..3) {
                0 => probe.fetch(client).await,
                1 => probe.search(client).await,
                _ => probe.end_of_epoch(client).await,
            };
            answers.lock().unjudged.extend(answer.map(|answer| (probe, answer)));
        });
        Some(())
    }

    pub(super) fn judge_probes(&self) -> Outcome {
        let answers = std::mem::take(&mut self.tiering.answers.lock().unjudged);
        for (probe, answer) in answers {
            let (start, written) = (self.deletable(self.id_of(probe.place)), self.written(probe.place));
            let mut kept = written.batches(start).map(|batch| batch.header);
            let is_late = |header: &BatchHeader| header.max_timestamp >= probe.batch.max_timestamp;
            let is_right = match answer {
                _ if probe.batch.base_offset < start => true,
                Answer::Fetch(code) => !matches!(
                    code,
                    ErrorCode::OffsetOutOfRange | ErrorCode::CorruptMessage | ErrorCode::UnknownServerError
                ),
                Answer::FirstOfTime(found) => {
                    let batches = written
                        .batches(start)
                        .filter(|it| is_late(&it.header) && !it.header.is_control());
                    let first = batches
                        .flat_map(|it| records_of(&it))
                        .find(|it| it.offset >= start && it.timestamp >= probe.batch.max_timestamp);
                    // `first` skips the markers, and the records that may be deleted by now.
                    let is_skipped = |header: &BatchHeader| is_late(header) && (found < start || header.is_control());
                    let may_be_earlier = written.batches(found).next().is_some_and(|it| is_skipped(&it.header));
                    first.is_some_and(|first| {
                        found == first.offset || (may_be_earlier && (Offset::ZERO..first.offset).contains(&found))
                    })
                }
                Answer::EndOfEpoch(end) => {
                    let next = kept.find(|header| header.leader_epoch > probe.batch.leader_epoch);
                    let next = next.filter(|next| next.leader_epoch <= probe.epoch);
                    next.map_or(end >= probe.batch.next_offset(), |next| end == next.base_offset)
                }
            };
            ensure(is_right, "TIER-3", || {
                format!("{answer:?} is the wrong answer to {probe:?}")
            })?;
        }
        Ok(())
    }
}

impl Probe {
    async fn fetch(self, mut client: Client) -> Option<Answer> {
        let partition = FetchPartition::default()
            .with_partition(self.place.index())
            .with_current_leader_epoch(self.epoch.0)
            .with_fetch_offset(self.batch.base_offset.0)
            .with_partition_max_bytes(1);
        let topic = FetchTopic::default()
            .with_topic(TopicName(TOPIC.into()))
            .with_partitions(vec![partition]);
        let request = FetchRequest::default().with_topics(vec![topic]);
        let response = client.call(self.leader, 12, &request, ANSWER).await.ok()?;
        let data = response.responses.first()?.partitions.first()?;
        Some(Answer::Fetch(ErrorCode::from_code(data.error_code)))
    }

    async fn search(self, mut client: Client) -> Option<Answer> {
        let partition = ListOffsetsPartition::default()
            .with_partition_index(self.place.index())
            .with_current_leader_epoch(self.epoch.0)
            .with_timestamp(self.batch.max_timestamp.0);
        let topic = ListOffsetsTopic::default()
            .with_name(TopicName(TOPIC.into()))
            .with_partitions(vec![partition]);
        let request = ListOffsetsRequest::default()
            .with_replica_id((-1).into())
            .with_topics(vec![topic]);
        let response = client.call(self.leader, 7, &request, ANSWER).await.ok()?;
        let found = response.topics.first()?.partitions.first()?;
        (found.error_code == 0).then_some(Answer::FirstOfTime(Offset(found.offset)))
    }

    async fn end_of_epoch(self, mut client: Client) -> Option<Answer> {
        let partition = OffsetForLeaderPartition::default()
            .with_partition(self.place.index())
            .with_current_leader_epoch(self.epoch.0)
            .with_leader_epoch(self.batch.leader_epoch.0);
        let topic = OffsetForLeaderTopic::default()
            .with_topic(TopicName(TOPIC.into()))
            .with_partitions(vec![partition]);
        let request = OffsetForLeaderEpochRequest::default()
            .with_replica_id((-1).into())
            .with_topics(vec![topic]);
        let response = client.call(self.leader, 4, &request, ANSWER).await.ok()?;
        let found = response.topics.first()?.partitions.first()?;
        (found.error_code == 0).then_some(Answer::EndOfEpoch(Offset(found.end_offset)))
    }
}
