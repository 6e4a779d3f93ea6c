//! A member's share sessions, and its ShareFetch and ShareAcknowledge requests.

use std::collections::{BTreeMap, BTreeSet};
use std::ops::Range;
use std::time::Duration;

use rand::RngExt;
use records::{Tail, batches};
use types::{ErrorCode, Offset, Uuid};
use wire::messages::share_fetch_response::PartitionData;
use wire::messages::{
    GroupId, ShareAcknowledgeRequest, ShareFetchRequest, share_acknowledge_request as acknowledge,
    share_fetch_request as fetch,
};
use wire::protocol::StrBytes;

use super::ledger::{Ack, AckType, BlindFetch, Delivery, MemberNumber, Outcome, Position, SharedQueue};
use super::story::records_of;
use crate::clients::{Client, GROUP};
use crate::epochs::Exchange;
use crate::fabric::NodeId;

/// The request timeout. It is longer than a record's lock, and shorter than many faults.
const ANSWER: Duration = Duration::from_millis(1_500);
const MAX_WAIT_MS: i32 = 60;
/// The session epoch that closes a session.
const CLOSE: i32 = -1;

/// The acknowledgements of one request.
pub(super) type Acks = BTreeMap<Position, AckType>;

#[derive(Debug)]
struct Session {
    /// An index into the ledger's sessions.
    number: usize,
    /// The epoch of the next request.
    epoch: i32,
    partitions: BTreeSet<i32>,
}

/// A member's connections and share sessions.
#[derive(Debug)]
pub(super) struct Sessions {
    pub(super) client: Client,
    queue: SharedQueue,
    member: MemberNumber,
    version: i16,
    /// 0 is `batch_optimized`, and 1 `record_limit`.
    acquire_mode: i8,
    open: BTreeMap<NodeId, Session>,
}

/// A request that is under way.
struct Sent {
    node: NodeId,
    sent_ms: u64,
    /// The indexes of its acknowledgements in the ledger.
    acks: Range<usize>,
}

pub(super) fn member_id(member: MemberNumber) -> StrBytes {
    format!("member-{member}").into()
}

impl Sessions {
    pub(super) fn new(mut client: Client, queue: SharedQueue, member: MemberNumber) -> Self {
        let (version, acquire_mode) = [(1, 0), (2, 0), (2, 1)][client.dice.random_range(0..3)];
        Self {
            client,
            queue,
            member,
            version,
            acquire_mode,
            open: BTreeMap::new(),
        }
    }

    pub(super) fn can_renew(&self) -> bool {
        self.version >= 2
    }

    /// The nodes on which the member has a session.
    pub(super) fn nodes(&self) -> Vec<NodeId> {
        self.open.keys().copied().collect()
    }

    /// Fetches from these partitions, and returns the acquired offsets. Opens a session if there is none. `acks` must
    /// then be empty.
    pub(super) async fn fetch(&mut self, node: NodeId, partitions: &BTreeSet<i32>, acks: &Acks) -> Vec<Delivery> {
        let Some(topic_id) = self.client.topic_id() else {
            return Vec::new();
        };
        // A request that finds no connection can't have acquired anything.
        if self.client.connection(node).await.is_err() {
            self.open.remove(&node);
            self.recover().await;
            return Vec::new();
        }
        let (session, request) = self.fetch_request(node, topic_id, partitions, acks);
        let sent = self.begin(node, acks);
        let (member, sent_ms) = (self.member, sent.sent_ms);
        let blind = BlindFetch { member, node, sent_ms };
        let response = self.client.call(node, self.version, &request, ANSWER).await;
        let Ok(response) = response else {
            self.queue.lock().blind_fetches.push(blind);
            self.end(&sent, None, &BTreeMap::new()).await;
            return Vec::new();
        };
        let answers = || response.responses.iter().flat_map(|topic| &topic.partitions);
        let exchange = self.exchange(&sent);
        let deliveries: Vec<Delivery> = answers()
            .flat_map(|data| deliveries(data, member, session, exchange))
            .collect();
        self.queue.lock().deliveries.extend(deliveries.iter().cloned());
        let is_ordered = self.queue.lock().settings.is_ordered;
        if let Some(data) = answers().find(|data| is_ordered && !is_exact(data)) {
            let what = format!("member {member} got other records than it has acquired: {data:?}");
            self.client.clients.history.odd("ORD-4", what);
        }
        if self.acquire_mode == 1 || is_ordered {
            self.check_limit(&deliveries, request.max_records);
        }
        let codes = answers().map(|data| (data.partition_index, data.acknowledge_error_code));
        self.end(&sent, Some(response.error_code), &codes.collect()).await;
        if answers().any(|data| self.outcome(data.error_code) != Outcome::Confirmed) {
            self.recover().await;
        }
        deliveries
    }

    /// Sends a ShareAcknowledge, which may close the session. Does nothing without a session.
    pub(super) async fn acknowledge(&mut self, node: NodeId, acks: &Acks, closes: bool) {
        let (Some(topic_id), Some(session)) = (self.client.topic_id(), self.open.get(&node)) else {
            return;
        };
        let partitions = ranges(acks).into_iter().map(|(partition, ranges)| {
            let batches = ranges.into_iter().map(|(first, last, types)| {
                acknowledge::AcknowledgementBatch::default()
                    .with_first_offset(first)
                    .with_last_offset(last)
                    .with_acknowledge_types(types)
            });
            acknowledge::AcknowledgePartition::default()
                .with_partition_index(partition)
                .with_acknowledgement_batches(batches.collect())
        });
        let topic = acknowledge::AcknowledgeTopic::default()
            .with_topic_id(topic_id)
            .with_partitions(partitions.collect());
        let request = ShareAcknowledgeRequest::default()
            .with_group_id(Some(GroupId(GROUP.into())))
            .with_member_id(Some(member_id(self.member)))
            .with_share_session_epoch(if closes { CLOSE } else { session.epoch })
            .with_is_renew_ack(acks.values().any(|it| *it == AckType::Renew))
            .with_topics(if acks.is_empty() { Vec::new() } else { vec![topic] });
        if closes {
            // From now on the session proves nothing about the records that the member holds.
            self.open.remove(&node);
        }
        let sent = self.begin(node, acks);
        let response = self.client.call(node, self.version, &request, ANSWER).await.ok();
        let answers = response
            .iter()
            .flat_map(|it| &it.responses)
            .flat_map(|it| &it.partitions);
        let codes = answers.map(|data| (data.partition_index, data.error_code)).collect();
        self.end(&sent, response.map(|it| it.error_code), &codes).await;
    }

    /// Builds a request that names only the session's changes, and the partitions with acknowledgements.
    fn fetch_request(
        &mut self,
        node: NodeId,
        topic_id: Uuid,
        wanted: &BTreeSet<i32>,
        acks: &Acks,
    ) -> (usize, ShareFetchRequest) {
        let session = self.open.entry(node).or_insert_with(|| {
            let sessions = &mut self.queue.lock().sessions;
            sessions.push(0);
            Session {
                number: sessions.len() - 1,
                epoch: 0,
                partitions: BTreeSet::new(),
            }
        });
        let mut named = ranges(acks);
        for added in wanted.difference(&session.partitions) {
            named.entry(*added).or_default();
        }
        session.partitions.extend(named.keys());
        let forgotten = fetch::ForgottenTopic::default()
            .with_topic_id(topic_id)
            .with_partitions(session.partitions.difference(wanted).copied().collect());
        session.partitions.clone_from(wanted);
        let topics = named.into_iter().map(|(partition, ranges)| {
            let batches = ranges.into_iter().map(|(first, last, types)| {
                fetch::AcknowledgementBatch::default()
                    .with_first_offset(first)
                    .with_last_offset(last)
                    .with_acknowledge_types(types)
            });
            let partition = fetch::FetchPartition::default()
                .with_partition_index(partition)
                .with_acknowledgement_batches(batches.collect());
            // Each partition gets an entry of its own, as in librdkafka's requests.
            fetch::FetchTopic::default()
                .with_topic_id(topic_id)
                .with_partitions(vec![partition])
        });
        let dice = &mut self.client.dice;
        let request = ShareFetchRequest::default()
            .with_group_id(Some(GroupId(GROUP.into())))
            .with_member_id(Some(member_id(self.member)))
            .with_share_session_epoch(session.epoch)
            .with_max_wait_ms(MAX_WAIT_MS)
            .with_min_bytes(1)
            .with_max_bytes(if dice.random_ratio(1, 8) { 500 } else { 1 << 20 })
            .with_max_records([1, 2, 7, 30, 500][dice.random_range(0..5)])
            .with_batch_size([1, 5, 500][dice.random_range(0..3)])
            .with_share_acquire_mode(self.acquire_mode)
            .with_topics(topics.collect())
            .with_forgotten_topics_data([forgotten].into_iter().filter(|it| !it.partitions.is_empty()).collect());
        (session.number, request)
    }

    /// Notes a request's acknowledgements before it is sent.
    fn begin(&self, node: NodeId, acks: &Acks) -> Sent {
        let sent_ms = self.client.clients.now_ms();
        let noted = &mut self.queue.lock().acks;
        let first = noted.len();
        noted.extend(acks.iter().map(|(position, ack_type)| Ack {
            position: *position,
            member: self.member,
            ack_type: *ack_type,
            outcome: Outcome::Unknown,
            exchange: Exchange {
                node,
                sent_ms,
                ended_ms: u64::MAX,
            },
        }));
        let acks = first..noted.len();
        Sent { node, sent_ms, acks }
    }

    fn exchange(&self, sent: &Sent) -> Exchange {
        Exchange {
            node: sent.node,
            sent_ms: sent.sent_ms,
            ended_ms: self.client.clients.now_ms(),
        }
    }

    /// Notes the outcome of a request. `code` is its error code, and `codes` are those of its acknowledgements.
    async fn end(&mut self, sent: &Sent, code: Option<i16>, codes: &BTreeMap<i32, i16>) {
        let whole = code.map_or(Outcome::Unknown, |code| self.outcome(code));
        let exchange = self.exchange(sent);
        for ack in &mut self.queue.lock().acks[sent.acks.clone()] {
            ack.exchange = exchange;
            ack.outcome = match (whole, codes.get(&ack.position.0)) {
                (Outcome::Confirmed, Some(code)) => self.outcome(*code),
                (Outcome::Confirmed, None) => {
                    self.odd(format!("the response lacks the partition of {ack:?}"));
                    Outcome::Unknown
                }
                (whole, _) => whole,
            };
        }
        if whole != Outcome::Confirmed {
            self.open.remove(&sent.node);
            self.recover().await;
        } else if let Some(session) = self.open.get_mut(&sent.node) {
            session.epoch += 1;
            self.queue.lock().sessions[session.number] = sent.sent_ms;
        }
    }

    /// Interprets an error code. Java's consumer fails on the codes that aren't listed.
    fn outcome(&self, code: i16) -> Outcome {
        match ErrorCode::from_code(code) {
            ErrorCode::None => Outcome::Confirmed,
            ErrorCode::InvalidRecordState
            | ErrorCode::InvalidRequest
            | ErrorCode::ShareSessionNotFound
            | ErrorCode::InvalidShareSessionEpoch => Outcome::Refused,
            ErrorCode::NotLeaderOrFollower
            | ErrorCode::FencedLeaderEpoch
            | ErrorCode::UnknownTopicOrPartition
            | ErrorCode::UnknownTopicId
            | ErrorCode::CoordinatorNotAvailable
            | ErrorCode::RequestTimedOut
            | ErrorCode::KafkaStorageError => Outcome::Unknown,
            other => {
                self.odd(format!("a share request was answered with {other}"));
                Outcome::Unknown
            }
        }
    }

    fn check_limit(&self, deliveries: &[Delivery], max_records: i32) {
        if deliveries.len() > max_records.unsigned_abs() as usize {
            self.odd(format!("record_limit {max_records} has acquired {deliveries:?}"));
        }
    }

    fn odd(&self, what: String) {
        let history = &self.client.clients.history;
        history.odd("FAULT", format!("member {}: {what}", self.member));
    }

    async fn recover(&mut self) {
        self.client.back_off().await;
        self.client.refresh().await;
    }
}

/// The consecutive acknowledgements of each partition, as first offset, last offset and types.
fn ranges(acks: &Acks) -> BTreeMap<i32, Vec<(i64, i64, Vec<i8>)>> {
    let mut partitions: BTreeMap<i32, Vec<(i64, i64, Vec<i8>)>> = BTreeMap::new();
    for (&(partition, Offset(offset)), ack_type) in acks {
        let ranges = partitions.entry(partition).or_default();
        match ranges.last_mut().filter(|(_, last, _)| last + 1 == offset) {
            Some((_, last, types)) => {
                *last = offset;
                types.push(*ack_type as i8);
            }
            None => ranges.push((offset, offset, vec![*ack_type as i8])),
        }
    }
    for (_, _, types) in partitions.values_mut().flatten() {
        if types.iter().all(|it| *it == types[0]) {
            types.truncate(1);
        }
    }
    partitions
}

/// Whether a response has exactly its acquired records, ascending, in whole batches with the right checksums.
fn is_exact(data: &PartitionData) -> bool {
    let bytes = data.records.clone().unwrap_or_default();
    let acquired = || {
        data.acquired_records
            .iter()
            .flat_map(|it| it.first_offset..=it.last_offset)
    };
    batches(&bytes, Tail::Whole).all(|it| it.is_ok_and(|it| !it.header.is_control() && it.check_crc().is_ok()))
        && acquired().is_sorted_by(|one, next| one < next)
        && acquired().eq(records_of(&bytes).iter().map(|it| it.offset.0))
}

fn deliveries(data: &PartitionData, member: MemberNumber, session: usize, exchange: Exchange) -> Vec<Delivery> {
    let records = records_of(&data.records.clone().unwrap_or_default());
    let acquired = data.acquired_records.iter();
    let offsets = acquired.flat_map(|it| (it.first_offset..=it.last_offset).map(|at| (Offset(at), it.delivery_count)));
    let deliveries = offsets.map(|(offset, count)| Delivery {
        position: (data.partition_index, offset),
        member,
        session,
        count,
        record: records.iter().find(|it| it.offset == offset).cloned(),
        exchange,
    });
    deliveries.collect()
}
