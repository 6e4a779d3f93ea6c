//! A client of one site. Its responses go into the journal.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use metadata::proto::{MirrorCall, MirrorReply};
use parking_lot::Mutex;
use rand::RngExt;
use records::{BatchBuilder, NewRecord, RecordHeader};
use types::{ErrorCode, Offset, ProducerIdAndEpoch};
use wire::OwnCall as _;
use wire::messages::delete_topics_request::DeleteTopicState;
use wire::messages::fetch_request::{FetchPartition, FetchTopic};
use wire::messages::list_offsets_request::{ListOffsetsPartition, ListOffsetsTopic};
use wire::messages::offset_commit_request::{OffsetCommitRequestPartition, OffsetCommitRequestTopic};
use wire::messages::offset_fetch_request::OffsetFetchRequestTopic;
use wire::messages::produce_request::{PartitionProduceData, TopicProduceData};
use wire::messages::{
    DeleteTopicsRequest, EndTxnRequest, FetchRequest, GroupId, InitProducerIdRequest, ListOffsetsRequest,
    OffsetCommitRequest, OffsetFetchRequest, ProduceRequest, TopicName, TransactionalId,
};

use super::journal::{Journal, Response, Transaction};
use super::sites::NAMES;
use crate::clients::{COMMIT_MS, CREATE_MS, Clients, configuration, deletion};
use crate::dialer::Site;
use crate::fabric::NodeId;
use crate::transactions::{Place, Router, Target, without_aborted};

const EXPECTED: [ErrorCode; 3] = [
    ErrorCode::OffsetOutOfRange,
    ErrorCode::OffsetNotAvailable,
    ErrorCode::PolicyViolation,
];
/// A producer that runs through an undelete also gets UNKNOWN_PRODUCER_ID.
pub(super) const EXPECTED_WITH_UNDO: [ErrorCode; 4] =
    [EXPECTED[0], EXPECTED[1], EXPECTED[2], ErrorCode::UnknownProducerId];
const TOPIC_RESOURCE: i8 = 2;
const FETCH_ANSWER: Duration = Duration::from_millis(500);
const OPERATOR_ANSWER: Duration = Duration::from_secs(12);
/// The number of keys. With so few, compaction soon removes records.
pub(crate) const KEYS: usize = 16;
/// With [`Actor::writes_tombstones`], the multiples of this number are tombstones.
pub(crate) const TOMBSTONE_EVERY: usize = 5;

/// The state of a producer.
#[derive(Debug, Clone)]
pub(crate) struct Producer {
    id: Option<&'static str>,
    pub(super) identity: ProducerIdAndEpoch,
    sequences: BTreeMap<Place, i32>,
    /// The open transaction, as an index into [`Journal::transactions`].
    transaction: Option<usize>,
    /// The bytes that are added to each key.
    pub(super) padding: usize,
}

#[derive(Debug)]
pub(crate) struct Actor {
    pub(crate) router: Router,
    pub(super) site: Site,
    pub(crate) journal: Arc<Mutex<Journal>>,
    /// Whether some records of the compacted topic have no value.
    pub(crate) writes_tombstones: bool,
    pub(crate) acks: i16,
}

fn name(place: Place) -> TopicName {
    TopicName(place.topic().into())
}

impl Actor {
    pub(crate) fn new(clients: Clients, seed: u64, site: Site, journal: Arc<Mutex<Journal>>) -> Self {
        let router = Router::new(clients, seed).expecting(&EXPECTED);
        Self {
            router,
            site,
            journal,
            writes_tombstones: false,
            acks: -1,
        }
    }

    fn note(&self, place: Place, response: Response) {
        self.journal.lock().unjudged.push((self.site, place, response));
    }

    fn odd(&self, promise: &'static str, what: String) {
        self.router.client.clients.history.odd(promise, what);
    }

    /// Starts a producer. With a transactional id, it uses the protocol of KIP-890.
    pub(crate) async fn init(&mut self, id: Option<&'static str>, timeout_ms: i32) -> Result<Producer, ErrorCode> {
        let request = InitProducerIdRequest::default()
            .with_transactional_id(id.map(|id| TransactionalId(id.into())))
            .with_transaction_timeout_ms(timeout_ms);
        let target = id.map_or(Target::Leader(Place::Input), Target::Coordinator);
        let response = self.router.ask(target, 4, &request, |it| Some(it.error_code)).await?;
        let identity = ProducerIdAndEpoch::new(response.producer_id.0, response.producer_epoch);
        let first = *self.journal.lock().producers.entry(identity.id).or_insert(self.site);
        if first != self.site {
            self.odd(
                "MIR-6",
                format!("{} has handed out producer id {}, too", NAMES[first], identity.id),
            );
        }
        Ok(Producer {
            id,
            identity,
            sequences: BTreeMap::new(),
            transaction: None,
            padding: 0,
        })
    }

    /// Sends a batch with `count` records, and returns its offset.
    pub(crate) async fn send(&mut self, producer: &mut Producer, place: Place, count: u8) -> Result<Offset, ErrorCode> {
        let first = self.journal.lock().next_value;
        let values = first..first + usize::from(count);
        self.journal.lock().next_value = values.end;
        let sequence = producer.sequences.entry(place).or_default();
        let mut batch = BatchBuilder::new()
            .producer(producer.identity.id, producer.identity.epoch, *sequence)
            .transactional(producer.id.is_some());
        let now = self.router.client.clients.network.now();
        let has_tombstones = self.writes_tombstones && place == Place::Table;
        let is_tombstone = |value: usize| has_tombstones && value.is_multiple_of(TOMBSTONE_EVERY);
        for value in values.clone() {
            let key = (value % KEYS).to_string() + &" ".repeat(producer.padding);
            let mut record = NewRecord::new(now, key, value.to_string());
            record.value.take_if(|_| is_tombstone(value));
            record
                .headers
                .extend(self.journal.lock().schema_id.map(|id| RecordHeader {
                    key: "__value_schema_id".into(),
                    value: Some(schema::framing::with_prefix(id, &[]).into()),
                }));
            batch.append(record);
        }
        let partition = PartitionProduceData::default()
            .with_index(place.index())
            .with_records(batch.finish().ok());
        let topic = TopicProduceData::default()
            .with_name(name(place))
            .with_partition_data(vec![partition]);
        let request = ProduceRequest::default()
            .with_transactional_id(producer.id.map(|id| TransactionalId(id.into())))
            .with_acks(self.acks)
            .with_timeout_ms(COMMIT_MS)
            .with_topic_data(vec![topic]);
        let sent = self.router.ask(Target::Leader(place), 12, &request, |it| {
            Some(it.responses.first()?.partition_responses.first()?.error_code)
        });
        let base = Offset(sent.await?.responses[0].partition_responses[0].base_offset);
        *sequence += i32::from(count);
        for (offset, value) in (base.0..).zip(values).filter(|(_, value)| !is_tombstone(*value)) {
            self.note(place, Response::Acked(Offset(offset), value));
        }
        let mut journal = self.journal.lock();
        journal.counts.acked += u64::from(count);
        journal.acked.insert((self.site, place), base.plus(count.into()));
        if producer.id.is_some() {
            let at = *producer.transaction.get_or_insert_with(|| {
                journal.transactions.push(Transaction {
                    batches: Vec::new(),
                    is_committed: Some(false),
                });
                journal.transactions.len() - 1
            });
            journal.transactions[at].batches.push((place, base));
        }
        Ok(base)
    }

    pub(crate) async fn end(&mut self, producer: &mut Producer, commit: bool) -> Result<(), ErrorCode> {
        let id = producer.id.unwrap_or_default();
        let committing = producer.transaction.take().filter(|_| commit);
        if let Some(at) = committing {
            self.journal.lock().transactions[at].is_committed = None;
        }
        let request = EndTxnRequest::default()
            .with_transactional_id(TransactionalId(id.into()))
            .with_producer_id(producer.identity.id.0.into())
            .with_producer_epoch(producer.identity.epoch.0)
            .with_committed(commit);
        let response = self
            .router
            .ask(Target::Coordinator(id), 5, &request, |it| Some(it.error_code))
            .await?;
        producer.identity = ProducerIdAndEpoch::new(response.producer_id.0, response.producer_epoch);
        producer.sequences.clear();
        if let Some(at) = committing {
            self.journal.lock().transactions[at].is_committed = Some(true);
        }
        let counts = &mut self.journal.lock().counts;
        counts.commits += usize::from(commit);
        counts.aborts += usize::from(!commit);
        Ok(())
    }

    /// Fetches once from a replica with `read_committed`, and returns the next position. A position that is out of range
    /// moves up to the log start offset.
    pub(crate) async fn read(&mut self, node: NodeId, place: Place, from: Offset) -> Option<Offset> {
        let partition = FetchPartition::default()
            .with_partition(place.index())
            .with_fetch_offset(from.0)
            .with_partition_max_bytes(self.router.client.dice.random_range(1..6_000));
        let topic = FetchTopic::default()
            .with_topic(name(place))
            .with_partitions(vec![partition]);
        let request = FetchRequest::default().with_isolation_level(1).with_topics(vec![topic]);
        let response = self.router.client.call(node, 12, &request, FETCH_ANSWER).await.ok()?;
        let data = response.responses.first()?.partitions.first()?;
        match ErrorCode::from_code(data.error_code) {
            ErrorCode::None => {}
            ErrorCode::OffsetOutOfRange => return self.log_start(place).await.filter(|start| *start > from),
            _ => return None,
        }
        let (values, next) = without_aborted(data, from);
        self.journal.lock().counts.consumed += values.len();
        self.note(
            place,
            Response::Read {
                range: from..next,
                high_watermark: Offset(data.high_watermark),
                values,
            },
        );
        Some(next)
    }

    async fn log_start(&mut self, place: Place) -> Option<Offset> {
        let partition = ListOffsetsPartition::default()
            .with_partition_index(place.index())
            .with_timestamp(-2);
        let topic = ListOffsetsTopic::default()
            .with_name(name(place))
            .with_partitions(vec![partition]);
        let request = ListOffsetsRequest::default()
            .with_replica_id((-1).into())
            .with_topics(vec![topic]);
        let sent = self.router.ask(Target::Leader(place), 7, &request, |it| {
            Some(it.topics.first()?.partitions.first()?.error_code)
        });
        Some(Offset(sent.await.ok()?.topics[0].partitions[0].offset))
    }

    /// Commits as a consumer with assigned partitions. Such a group has no members, so only its commits protect it.
    pub(crate) async fn commit(&mut self, group: &'static str, place: Place, offset: Offset) {
        let partition = OffsetCommitRequestPartition::default()
            .with_partition_index(place.index())
            .with_committed_offset(offset.0);
        let topic = OffsetCommitRequestTopic::default()
            .with_name(name(place))
            .with_partitions(vec![partition]);
        let request = OffsetCommitRequest::default()
            .with_group_id(GroupId(group.into()))
            .with_topics(vec![topic]);
        self.journal.lock().commits(self.site, group, place).sent.insert(offset);
        let sent = self.router.ask(Target::OtherGroup(group), 8, &request, |it| {
            Some(it.topics.first()?.partitions.first()?.error_code)
        });
        if let Err(code) = sent.await {
            self.odd("MIR-5", format!("a commit of {group} was refused with {code}"));
        }
        self.journal.lock().commits(self.site, group, place).acked = Some(offset);
    }

    /// Fetches a group's offset, without a check. `None` means that the group has none.
    pub(crate) async fn fetch_offset(
        &mut self,
        group: &'static str,
        place: Place,
    ) -> Result<Option<Offset>, ErrorCode> {
        let topic = OffsetFetchRequestTopic::default()
            .with_name(name(place))
            .with_partition_indexes(vec![place.index()]);
        let request = OffsetFetchRequest::default()
            .with_group_id(GroupId(group.into()))
            .with_topics(Some(vec![topic]));
        let sent = self
            .router
            .ask(Target::OtherGroup(group), 7, &request, |it| match it.error_code {
                0 => Some(it.topics.first()?.partitions.first()?.error_code),
                code => Some(code),
            });
        let offset = Offset(sent.await?.topics[0].partitions[0].committed_offset);
        Ok(Some(offset).filter(|offset| offset.0 >= 0))
    }

    /// Fetches a group's offset. It must not be below a commit in this site, or above the commits in all sites (MIR-5).
    pub(crate) async fn committed(&mut self, group: &'static str, place: Place) -> Option<Offset> {
        let floor = self.journal.lock().commits(self.site, group, place).acked;
        let offset = self.fetch_offset(group, place).await.ok()?;
        let furthest = self.journal.lock().furthest(group, place);
        let commits = self.journal.lock().commits(self.site, group, place).clone();
        if !(floor..=furthest).contains(&offset) {
            self.odd(
                "MIR-5",
                format!("{group} is at {offset:?} of {place:?}, outside of {floor:?} to {furthest:?}"),
            );
        }
        if let Some(offset) = offset.filter(|offset| !commits.sent.contains(offset)) {
            self.note(
                place,
                Response::MirroredOffset(offset, self.router.client.clients.now_ms()),
            );
        }
        offset
    }

    pub(crate) async fn delete_records(&mut self, place: Place, below: Offset) -> Result<(), ErrorCode> {
        self.journal
            .lock()
            .deleted
            .entry((self.site, place))
            .and_modify(|known| *known = below.max(*known))
            .or_insert(below);
        // The invariants learn of the deletion at their next check.
        self.router.client.rest(20..21).await;
        let request = deletion(name(place), place.index(), below);
        let sent = self.router.ask(Target::Leader(place), 2, &request, |it| {
            Some(it.topics.first()?.partitions.first()?.error_code)
        });
        sent.await?;
        let history = &self.router.client.clients.history;
        history.deleted(name(place).as_str(), place.index(), below);
        Ok(())
    }

    /// Sends DeleteTopics once. It names the id, because a mirror soon creates the topic again.
    pub(super) async fn delete_topic(mut self, id: types::TopicId) {
        let topic = DeleteTopicState::default().with_name(None).with_topic_id(id.0);
        let request = DeleteTopicsRequest::default()
            .with_topics(vec![topic])
            .with_timeout_ms(CREATE_MS);
        let node = self.router.client.any_broker();
        let _ = self.router.client.call(node, 6, &request, OPERATOR_ANSWER).await;
    }

    /// Tries once to set a topic's config.
    pub(super) async fn configure(mut self, topic: &'static str, config: (&str, &str)) {
        let request = configuration(TOPIC_RESOURCE, topic.into(), &[config]);
        let node = self.router.client.any_broker();
        let _ = self.router.client.call(node, 1, &request, OPERATOR_ANSWER).await;
    }

    pub(super) async fn call(mut self, node: NodeId, call: MirrorCall) -> Option<MirrorReply> {
        let request = call.request();
        let response = self.router.client.call(node, 0, &request, OPERATOR_ANSWER).await.ok()?;
        MirrorCall::reply_in(&response).ok()?
    }
}
