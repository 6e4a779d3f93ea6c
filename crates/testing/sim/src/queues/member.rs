//! The members of the share group. Besides all that a real consumer does, they acknowledge too late, to the wrong
//! leader, and for records of other members.

use std::collections::{BTreeMap, BTreeSet};
use std::convert::Infallible;

use parking_lot::Mutex;
use rand::rngs::StdRng;
use rand::{RngExt, SeedableRng};
use types::ErrorCode;
use wire::messages::{GroupId, ShareGroupHeartbeatRequest, TopicName};

use super::course::{DELIVERY_LIMIT, LOCK_MS};
use super::ledger::{AckType, Conduct, Delivery, MemberNumber, Position, SharedQueue};
use super::session::{Acks, Sessions, member_id};
use crate::clients::{Client, Clients, GROUP, TOPIC};
use crate::fabric::NodeId;
use crate::transactions::{Router, Target};

const HEARTBEAT_VERSION: i16 = 1;
/// After these errors a member joins anew.
const FENCED: &[ErrorCode] = &[ErrorCode::UnknownMemberId, ErrorCode::FencedMemberEpoch];
/// No member accepts the records at multiples of this offset, so that they reach the delivery limit.
const POISON_EVERY: i64 = 23;

/// How a member ends.
#[derive(Debug, Clone, Copy)]
enum End {
    /// It closes its sessions and leaves the group.
    Leave,
    /// Its connections close.
    Crash,
    /// It sends nothing more, but its connections stay open.
    Vanish,
    /// It leaves the group, and acknowledges its records afterwards.
    Straggle,
}

/// An acquired record, and what the member will do with it.
#[derive(Debug, Clone, Copy)]
struct Held {
    node: NodeId,
    ack_type: AckType,
    due_ms: u64,
    /// How often the member renews the lock before it acknowledges the record.
    renewals: u8,
}

struct Member {
    number: MemberNumber,
    queue: SharedQueue,
    sessions: Sessions,
    held: BTreeMap<Position, Held>,
}

/// Runs one member after the other, until the run ends.
pub(super) async fn run(clients: Clients, queue: SharedQueue, seed: u64) {
    let mut dice = StdRng::seed_from_u64(seed);
    loop {
        let mut router = Router::new(clients.clone(), dice.random()).expecting(FENCED);
        while queue.lock().conduct == Conduct::Away {
            router.client.back_off().await;
        }
        let mut member = Member::new(Client::new(clients.clone(), dice.random()), &queue);
        let (number, assignment) = (member.number, Mutex::new(BTreeSet::new()));
        let end = tokio::select! {
            biased;
            end = member.work(&assignment) => end,
            never = heartbeats(&mut router, number, &assignment) => match never {},
        };
        // The last heartbeat may still be under way, so the member leaves on a new connection.
        // If no member has joined yet, the group doesn't exist, as in Kafka.
        let expected = &[
            ErrorCode::UnknownMemberId,
            ErrorCode::FencedMemberEpoch,
            ErrorCode::GroupIdNotFound,
        ];
        let router = Router::new(clients.clone(), dice.random()).expecting(expected);
        tokio::spawn(member.end(end, router));
    }
}

fn heartbeat(number: MemberNumber, epoch: i32) -> ShareGroupHeartbeatRequest {
    ShareGroupHeartbeatRequest::default()
        .with_group_id(GroupId(GROUP.into()))
        .with_member_id(member_id(number))
        .with_member_epoch(epoch)
}

/// Keeps the member in the group. As in Java's consumer, a heartbeat names the topics only when it joins or is
/// repeated.
async fn heartbeats(router: &mut Router, number: MemberNumber, assignment: &Mutex<BTreeSet<i32>>) -> Infallible {
    let (mut epoch, mut is_full) = (0, true);
    loop {
        let topics = is_full.then(|| vec![TopicName(TOPIC.into())]);
        let request = heartbeat(number, epoch).with_subscribed_topic_names(topics);
        let sent = router.attempt(Target::Group, HEARTBEAT_VERSION, &request, |it| Some(it.error_code));
        is_full = true;
        match sent.await {
            Some((_, Ok(response))) => {
                (epoch, is_full) = (response.member_epoch, false);
                if let Some(assigned) = response.assignment {
                    let topics = assigned.topic_partitions.into_iter();
                    *assignment.lock() = topics.flat_map(|topic| topic.partitions).collect();
                }
                let interval = u64::from(response.heartbeat_interval_ms.unsigned_abs());
                router.client.rest(interval..interval + 10).await;
            }
            Some((_, Err(_))) => {
                epoch = 0;
                assignment.lock().clear();
            }
            None => {}
        }
    }
}

impl Member {
    fn new(client: Client, queue: &SharedQueue) -> Self {
        queue.lock().members += 1;
        let number = queue.lock().members;
        Self {
            number,
            queue: queue.clone(),
            sessions: Sessions::new(client, queue.clone(), number),
            held: BTreeMap::new(),
        }
    }

    async fn work(&mut self, assignment: &Mutex<BTreeSet<i32>>) -> End {
        let is_prompt = self.queue.lock().settings.has_prompt_members;
        let ends_ms = self.now_ms() + self.dice().random_range(300..6_000);
        loop {
            let conduct = self.queue.lock().conduct;
            match conduct {
                Conduct::Away => return [End::Leave, End::Straggle][self.dice().random_range(0..2)],
                Conduct::Unruly if is_prompt && self.now_ms() > ends_ms => return End::Leave,
                Conduct::Unruly if self.now_ms() > ends_ms => {
                    return [End::Leave, End::Crash, End::Crash, End::Vanish][self.dice().random_range(0..4)];
                }
                Conduct::Unruly if self.dice().random_ratio(1, 12) => self.acknowledge_foreign_record().await,
                Conduct::Unruly | Conduct::Draining => {}
            }
            let assigned = assignment.lock().clone();
            let nodes = self.sessions.nodes().into_iter();
            let mut leaders: BTreeMap<NodeId, BTreeSet<i32>> = nodes.map(|node| (node, BTreeSet::new())).collect();
            for partition in assigned {
                if let Some(leader) = self.sessions.client.find_leader(partition).await {
                    leaders.entry(leader.node).or_default().insert(partition);
                }
            }
            for (node, partitions) in leaders {
                self.poll(node, &partitions, conduct).await;
            }
            self.sessions.client.rest(1..40).await;
        }
    }

    /// Sends the acknowledgements that are due, and fetches from the partitions that the node leads.
    async fn poll(&mut self, node: NodeId, partitions: &BTreeSet<i32>, conduct: Conduct) {
        let mut acks = Acks::new();
        if self.sessions.nodes().contains(&node) {
            acks = self.take_due(node, partitions, self.now_ms());
        }
        let renews = acks.values().any(|it| *it == AckType::Renew);
        if !acks.is_empty() && (renews || partitions.is_empty() || self.dice().random_ratio(1, 3)) {
            self.sessions.acknowledge(node, &std::mem::take(&mut acks), false).await;
        }
        if !partitions.is_empty() {
            for delivery in self.sessions.fetch(node, partitions, &acks).await {
                let held = self.plan(&delivery, conduct);
                self.held.insert(delivery.position, held);
            }
        }
    }

    /// Takes the acknowledgements for a node that are due at `at_ms`. If the node now leads one of `led`, it also gets
    /// those that were meant for the former leader.
    fn take_due(&mut self, node: NodeId, led: &BTreeSet<i32>, at_ms: u64) -> Acks {
        let (now_ms, mut acks) = (self.now_ms(), Acks::new());
        self.held.retain(|position, held| {
            if held.due_ms > at_ms || (held.node != node && !led.contains(&position.0)) {
                return true;
            }
            let renews = held.renewals > 0;
            acks.insert(*position, if renews { AckType::Renew } else { held.ack_type });
            held.renewals = held.renewals.saturating_sub(1);
            held.due_ms = now_ms + LOCK_MS / 2;
            renews
        });
        acks
    }

    fn plan(&mut self, delivery: &Delivery, conduct: Conduct) -> Held {
        let settings = self.queue.lock().settings;
        // Without a limit, poison would soon stop all keys.
        let is_cured = !settings.has_limit() && delivery.count >= DELIVERY_LIMIT && self.dice().random_bool(0.5);
        let is_poison = delivery.position.1.0 % POISON_EVERY == 0 && !is_cured;
        let can_renew = self.sessions.can_renew();
        let dice = self.dice();
        let (ack_type, after_ms, renewals) = match dice.random_range(0..200) {
            _ if delivery.record.is_none() => (AckType::Gap, 0, 0),
            _ if conduct == Conduct::Draining => (AckType::Accept, 0, 0),
            0..20 if is_poison && !settings.has_prompt_members => (AckType::Release, 2 * LOCK_MS, 0),
            _ if is_poison => (AckType::Release, dice.random_range(0..200), 0),
            0..16 => (AckType::Release, 0, 0),
            16..24 => (AckType::Reject, 0, 0),
            24..40 => (AckType::Accept, dice.random_range(50..LOCK_MS / 2), 0),
            _ if settings.has_prompt_members => (AckType::Accept, 0, 0),
            40..43 => (AckType::Accept, dice.random_range(LOCK_MS - 100..LOCK_MS + 400), 0),
            43..46 if can_renew => (AckType::Accept, LOCK_MS / 2, dice.random_range(1..6)),
            _ => (AckType::Accept, 0, 0),
        };
        Held {
            node: delivery.exchange.node,
            ack_type,
            due_ms: delivery.exchange.ended_ms + after_ms,
            renewals,
        }
    }

    /// Accepts the record that another member has acquired last.
    async fn acknowledge_foreign_record(&mut self) {
        let last = self.queue.lock().deliveries.last().cloned();
        if let Some(delivery) = last.filter(|it| it.member != self.number && it.record.is_some()) {
            self.count("foreign acknowledgement");
            let acks = Acks::from([(delivery.position, AckType::Accept)]);
            self.sessions.acknowledge(delivery.exchange.node, &acks, false).await;
        }
    }

    async fn end(mut self, end: End, mut router: Router) {
        let leave = heartbeat(self.number, -1);
        let leave = router.ask(Target::Group, HEARTBEAT_VERSION, &leave, |it| Some(it.error_code));
        match end {
            End::Crash => self.count("crashed member"),
            End::Vanish => {
                self.count("vanished member");
                self.sessions.client.rest(2 * LOCK_MS..4 * LOCK_MS).await;
            }
            End::Leave => {
                self.close(self.now_ms()).await;
                let _ = leave.await;
            }
            End::Straggle => {
                let _ = leave.await;
                self.sessions.client.rest(0..LOCK_MS).await;
                self.close(u64::MAX).await;
            }
        }
    }

    /// Closes the sessions, with the acknowledgements that are due at `at_ms`.
    async fn close(&mut self, at_ms: u64) {
        self.queue.lock().closed_ms.insert(self.number, self.now_ms());
        self.held.values_mut().for_each(|held| held.renewals = 0);
        for node in self.sessions.nodes() {
            let acks = self.take_due(node, &BTreeSet::new(), at_ms);
            self.sessions.acknowledge(node, &acks, true).await;
        }
    }

    fn count(&self, kind: &'static str) {
        self.sessions.client.clients.count_fault(kind);
    }

    fn dice(&mut self) -> &mut StdRng {
        &mut self.sessions.client.dice
    }

    fn now_ms(&self) -> u64 {
        self.sessions.client.clients.now_ms()
    }
}
