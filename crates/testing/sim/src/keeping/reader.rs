//! A consumer that reads from any replica (KIP-392) at any offset, and searches by time. `watch` judges the responses.

use std::collections::BTreeSet;
use std::time::Duration;

use metadata::levels::Level;
use rand::RngExt;
use rand::seq::IndexedRandom;
use records::{BatchError, Tail, batches};
use types::{ErrorCode, LeaderEpoch, Offset, TimestampMs, TopicIdPartition};
use wire::messages::fetch_request::{FetchPartition, FetchTopic};
use wire::messages::fetch_response::PartitionData;
use wire::messages::list_offsets_request::{ListOffsetsPartition, ListOffsetsTopic};
use wire::messages::{FetchRequest, ListOffsetsRequest, TopicName};

use super::ledger::{Fetched, Ledger, Searched, SharedLedger};
use crate::clients::{Client, Clients};
use crate::fabric::NodeId;

const ANSWER: Duration = Duration::from_millis(500);
const FETCH_VERSION: i16 = 16;
const LIST_VERSION: i16 = 7;
const EARLIEST: TimestampMs = TimestampMs(-2);

#[derive(Debug)]
pub(super) struct Reader {
    client: Client,
    ledger: SharedLedger,
}

impl Reader {
    pub(super) fn new(clients: Clients, ledger: SharedLedger, seed: u64) -> Self {
        Self {
            client: Client::new(clients, seed),
            ledger,
        }
    }

    /// Reads at random offsets until the clients stop.
    pub(super) async fn run(mut self) {
        while !self.client.clients.stopping() {
            if let Some((id, from)) = self.any_offset() {
                let leader = self.ledger.lock().leader(id);
                match self.client.dice.random_range(0..9) {
                    0 => self.search(id, from).await,
                    8 => _ = self.list_start(id).await,
                    drawn => {
                        let node = leader.filter(|_| drawn < 4).unwrap_or(self.client.any_broker());
                        self.fetch(node, id, from, drawn != 1).await;
                    }
                }
            }
            self.client.rest(1..120).await;
        }
    }

    fn any_offset(&mut self) -> Option<(TopicIdPartition, Offset)> {
        let ledger = self.ledger.lock();
        let id = *ledger.partitions().choose(&mut self.client.dice)?;
        let log = ledger.logs.get(&id)?;
        let last = log.end().max(log.start);
        Some((id, Offset(self.client.dice.random_range(log.start.0..=last.0))))
    }

    /// Reads a replica with `read_committed`, from the log's start to `end`.
    pub(super) async fn read_replica(mut self, node: NodeId, id: TopicIdPartition, end: Offset) {
        let mut from = Offset::ZERO;
        loop {
            // Retention may advance the start meanwhile.
            from = from.max(self.ledger.lock().logs.get(&id).map_or(end, |log| log.start));
            if from >= end {
                return;
            }
            match self.fetch(node, id, from, true).await {
                Some(next) if next > from => from = next,
                _ => self.client.back_off().await,
            }
        }
    }

    /// Sends one Fetch request. Returns the next position, or `None` after an error.
    async fn fetch(
        &mut self,
        node: NodeId,
        id: TopicIdPartition,
        from: Offset,
        read_committed: bool,
    ) -> Option<Offset> {
        let partition = FetchPartition::default()
            .with_partition(id.partition.0)
            .with_fetch_offset(from.0)
            .with_partition_max_bytes(self.client.dice.random_range(1..8_000));
        let topic_id = *self.ledger.lock().rescued.get(&id.topic_id).unwrap_or(&id.topic_id);
        let topic = FetchTopic::default()
            .with_topic_id(topic_id.0)
            .with_partitions(vec![partition]);
        let request = FetchRequest::default()
            .with_isolation_level(read_committed.into())
            .with_topics(vec![topic]);
        let response = self.client.call(node, FETCH_VERSION, &request, ANSWER).await.ok()?;
        let data = response.responses.first()?.partitions.first()?;
        let odd = |what: String| {
            let name = self.ledger.lock().name(id);
            let why = format!("a fetch of {name} at {from} on node {node} got {what}");
            self.client.clients.history.odd("HEAL", why);
        };
        match ErrorCode::from_code(data.error_code) {
            ErrorCode::None => {}
            // Java's consumer throws on these errors.
            code @ (ErrorCode::CorruptMessage | ErrorCode::UnknownServerError) => {
                odd(code.to_string());
                return None;
            }
            _ => return None,
        }
        let mut fetched = Fetched {
            node,
            partition: id,
            read_committed,
            from,
            end: from,
            records: Vec::new(),
        };
        if let Err(error) = take_records(data, &mut fetched) {
            odd(format!("a damaged batch: {error}"));
            return None;
        }
        let end = fetched.end;
        self.ledger.lock().fetched.push(fetched);
        Some(end)
    }

    /// Searches for the time of the first record from `near` on.
    pub(super) async fn search(&mut self, id: TopicIdPartition, near: Offset) {
        let Some((leader, timestamp, request)) = self.search_request(id, near) else {
            return;
        };
        let Ok(response) = self.client.call(leader, LIST_VERSION, &request, ANSWER).await else {
            return;
        };
        let found = response.topics.first().and_then(|topic| topic.partitions.first());
        let mut ledger = self.ledger.lock();
        // ListOffsets names its topic, so the response may be about another topic if this one is being deleted.
        if let Some(found) = found.filter(|found| found.error_code == 0 && !ledger.proofs.may_be_gone(id.topic_id)) {
            ledger.searched.push(Searched {
                partition: id,
                timestamp,
                offset: Offset(found.offset),
            });
        }
    }

    fn search_request(&self, id: TopicIdPartition, near: Offset) -> Option<(NodeId, TimestampMs, ListOffsetsRequest)> {
        let ledger = self.ledger.lock();
        let (_, number) = ledger.logs.get(&id)?.at.range(near..).next()?;
        let timestamp = ledger.sent[*number].timestamp;
        let request = listing(&ledger, id, timestamp, LeaderEpoch::NONE);
        Some((ledger.leader(id)?, timestamp, request))
    }

    /// Checks DEL-4: the log start offset that the newest leader lists never goes back. Returns whether it has listed one.
    pub(super) async fn list_start(&mut self, id: TopicIdPartition) -> bool {
        let asked = {
            let ledger = self.ledger.lock();
            let image = ledger.image.as_ref().filter(|image| image.level() >= Level::ELECTIONS);
            image.and_then(|image| {
                let known = image.partition(id)?;
                let request = listing(&ledger, id, EARLIEST, known.leader_epoch);
                Some((known.leader?.0, request, ledger.logs.get(&id)?.listed_start))
            })
        };
        let Some((leader, request, earlier)) = asked else {
            self.client.back_off().await;
            return false;
        };
        let response = self.client.call(leader, LIST_VERSION, &request, ANSWER).await.ok();
        let found = response.as_ref().and_then(|it| it.topics.first()?.partitions.first());
        let mut ledger = self.ledger.lock();
        let Some(found) = found.filter(|found| found.error_code == 0 && !ledger.proofs.may_be_gone(id.topic_id)) else {
            return false;
        };
        let start = Offset(found.offset);
        if start < earlier {
            let why = format!(
                "{} has started at {earlier}, and starts at {start} on node {leader}",
                ledger.name(id)
            );
            self.client.clients.history.odd("DEL-4", why);
        }
        let known = ledger.logs.entry(id).or_default();
        known.listed_start = known.listed_start.max(start);
        true
    }
}

fn listing(ledger: &Ledger, id: TopicIdPartition, timestamp: TimestampMs, epoch: LeaderEpoch) -> ListOffsetsRequest {
    let partition = ListOffsetsPartition::default()
        .with_partition_index(id.partition.0)
        .with_current_leader_epoch(epoch.0)
        .with_timestamp(timestamp.0);
    let topic = ListOffsetsTopic::default()
        .with_name(TopicName(ledger.topic_name(id).to_owned().into()))
        .with_partitions(vec![partition]);
    ListOffsetsRequest::default()
        .with_replica_id((-1).into())
        .with_topics(vec![topic])
}

/// Checks the batches and drops the records of aborted transactions, as Java's consumer does.
fn take_records(data: &PartitionData, fetched: &mut Fetched) -> Result<(), BatchError> {
    let mut ahead = data.aborted_transactions.clone().unwrap_or_default();
    let mut aborting = BTreeSet::new();
    for batch in batches(&data.records.clone().unwrap_or_default(), Tail::MayBeTruncated) {
        let batch = batch?;
        batch.check_crc()?;
        let (producer, next) = (batch.header.producer_id.0, batch.header.next_offset());
        fetched.end = fetched.end.max(next);
        let begun = ahead.extract_if(.., |aborted| aborted.first_offset < next.0);
        aborting.extend(begun.map(|aborted| aborted.producer_id.0));
        if batch.end_transaction_marker()?.is_some_and(|marker| !marker.committed) {
            aborting.remove(&producer);
        } else if !batch.header.is_control() && !aborting.contains(&producer) {
            for record in batch.records()? {
                fetched
                    .records
                    .extend(Some(record?).filter(|it| it.offset >= fetched.from));
            }
        }
    }
    Ok(())
}
