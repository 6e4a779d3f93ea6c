//! An operator who deletes a topic, creates it again, and takes that back with the calls of `klamm topic undelete`.

use std::collections::BTreeMap;
use std::time::Duration;

use metadata::proto::kept_call::Call;
use metadata::proto::{ClaimKept, KeptCall, KeptReply, KeptTopic, PurgeTopicRequest, UndeleteTopicRequest};
use metadata::record::uuid_bytes;
use metadata::undelete_plan::{Doubt, UndeletePlan, plan_undelete};
use rand::Rng;
use rand::seq::SliceRandom;
use types::{Offset, PartitionIndex, TopicId, TopicIdPartition};
use wire::OwnCall as _;

use super::administrator::{Action, Administrator, Configs};
use super::ledger::SharedLedger;
use crate::fabric::NodeId;
use crate::transactions::Router;

/// The topic that is deleted and created again.
pub(super) const SCRATCH: &str = "scratch";
/// Its configs. They keep it for the whole run, for a part of it, for the brokers' 300 ms, or not at all.
pub(super) const KINDS: [Configs; 5] = [
    &[("segment.ms", "700"), ("file.delete.delay.ms", "600000")],
    &[
        ("cleanup.policy", "compact"),
        ("segment.ms", "300"),
        ("flush.ms", "300"),
        ("delete.retention.ms", "300"),
        ("file.delete.delay.ms", "500000"),
    ],
    &[("segment.ms", "700"), ("file.delete.delay.ms", "3000")],
    &[("segment.ms", "700")],
    &[("segment.ms", "700"), ("file.delete.delay.ms", "0")],
];
const ANSWER: Duration = Duration::from_millis(1_500);

#[derive(Debug)]
pub(super) struct Undoer {
    pub(super) router: Router,
    pub(super) administrator: Administrator,
    pub(super) ledger: SharedLedger,
}

impl Undoer {
    /// Acts at random until the clients stop.
    pub(super) async fn run(mut self) {
        while !self.router.client.clients.stopping() {
            self.set_bookmark().await;
            self.router.client.rest(200..2_000).await;
            if self.one_in(2) {
                self.delete().await;
                self.router.client.rest(1..1_200).await;
            }
            let Some(id) = self.kept().pop() else { continue };
            if self.one_in(10) {
                self.purge(id).await;
            } else if self.one_in(8) {
                self.claim(id).await;
                self.ledger.lock().undo.is_running = false;
            } else {
                self.undelete(id).await;
            }
        }
    }

    /// The topics that can be undeleted, the oldest deletion first.
    pub(super) fn kept(&self) -> Vec<TopicId> {
        let ledger = self.ledger.lock();
        let all = ledger.image.iter().flat_map(|image| image.kept_topics());
        let mut open: Vec<_> = all.filter(|kept| !kept.is_undeleted).collect();
        open.sort_by_key(|kept| kept.deleted_ms);
        open.into_iter().map(KeptTopic::id).collect()
    }

    /// The topic that has the name now.
    pub(super) fn current(&self) -> Option<TopicId> {
        Some(self.ledger.lock().image.as_ref()?.topic(SCRATCH)?.id)
    }

    /// Runs `klamm topic undelete --replace`. Returns whether the topic is back.
    pub(super) async fn undelete(&mut self, id: TopicId) -> bool {
        let plan = self.claim(id).await;
        while let Some(plan) = plan.as_ref().filter(|_| self.kept().contains(&id)) {
            let replaced = self.current();
            self.ledger.lock().undo.may_stay.extend(replaced);
            self.ledger.lock().proofs.on_deletion(SCRATCH, None);
            let request = UndeleteTopicRequest {
                topic_id: uuid_bytes(id.0),
                name: SCRATCH.to_owned(),
                replaced_id: replaced.map(|id| uuid_bytes(id.0)).unwrap_or_default(),
                partitions: plan.partitions.clone(),
                ..UndeleteTopicRequest::default()
            };
            let node = self.router.client.any_broker();
            self.call(node, Call::Undelete(request)).await;
            self.router.client.back_off().await;
        }
        let undo = &mut self.ledger.lock().undo;
        undo.is_running = false;
        undo.latest(id) != id
    }

    pub(super) async fn purge(&mut self, id: TopicId) {
        let (node, topic_id) = (self.router.client.any_broker(), uuid_bytes(id.0));
        if self
            .call(node, Call::Purge(PurgeTopicRequest { topic_id }))
            .await
            .is_some()
        {
            self.ledger.lock().undo.count("purged topic");
        }
        self.router.client.rest(20..60).await;
    }

    async fn delete(&mut self) {
        let node = self.router.client.any_broker();
        self.administrator.act(node, SCRATCH, &Action::Delete).await;
        if !self.one_in(4) {
            let client = &mut self.router.client;
            let mut replicas: Vec<NodeId> = (1..=client.clients.nodes).collect();
            replicas.shuffle(&mut client.dice);
            replicas.truncate(client.dice.random_range(2..=3));
            let create = Action::Create(vec![replicas], KINDS[client.dice.random_range(0..KINDS.len())]);
            self.administrator.act(node, SCRATCH, &create).await;
        }
    }

    /// Inspects and claims the logs. `None` if the undelete is refused or interrupted.
    async fn claim(&mut self, id: TopicId) -> Option<UndeletePlan> {
        let (mut topic, mut answers) = (None, BTreeMap::new());
        for node in 1..=self.router.client.clients.nodes {
            if let Some(reply) = self.call(node, Call::Inspect(uuid_bytes(id.0))).await {
                topic = reply.topic;
                answers.insert(node, reply.logs);
            }
        }
        let topic = topic?;
        let plan = plan_undelete(&topic, &answers);
        tracing::info!(%id, ?topic.partitions, ?answers, ?plan, "the operator has planned an undelete");
        if let Err(reason) = self.accept(&topic, &plan) {
            self.ledger.lock().undo.count(reason);
            return None;
        }
        for (node, partitions) in plan.claims.clone() {
            let topic_id = uuid_bytes(id.0);
            self.call(node, Call::Claim(ClaimKept { topic_id, partitions })).await?;
        }
        Some(plan)
    }

    /// Accepts no loss but the outcomes of the transactions that the plan calls unknown.
    /// The error is a name for the run's statistics.
    fn accept(&self, topic: &KeptTopic, plan: &UndeletePlan) -> Result<(), &'static str> {
        let (mut ledger, topic_id) = (self.ledger.lock(), topic.id());
        match plan.doubts.first() {
            Some((_, Doubt::BrokerDown(_))) => return Err("undelete refused for a broker"),
            Some(_) => return Err("undelete refused for a log"),
            None => {}
        }
        for (before, logs) in topic.partitions.iter().zip(&plan.partitions) {
            let is_keeper =
                |node: &NodeId| !ledger.undo.harmed.contains(&(*node, topic_id)) && !before.removing.contains(node);
            if !logs.holders.iter().any(is_keeper) {
                return Err("undelete left out without a good copy");
            }
        }
        for open in &plan.transactions {
            if open.is_in_doubt() {
                let partition = PartitionIndex(open.partition);
                ledger.give_up_outcomes(
                    TopicIdPartition { topic_id, partition },
                    Offset(open.transaction.first_offset),
                );
                ledger.undo.count("unknown outcome in an undelete");
            }
            ledger.undo.count("open transaction in an undelete");
        }
        ledger.undo.may_stay.insert(topic_id);
        ledger.undo.is_running = true;
        Ok(())
    }

    async fn call(&mut self, node: NodeId, call: Call) -> Option<KeptReply> {
        let request = KeptCall {
            call: Some(call),
            configs: Vec::new(),
        }
        .request();
        let response = self.router.client.call(node, 0, &request, ANSWER).await.ok()?;
        KeptCall::reply_in(&response)
            .ok()?
            .filter(|reply| reply.error_code == 0)
    }

    fn one_in(&mut self, cases: u32) -> bool {
        self.router.client.dice.random_ratio(1, cases)
    }
}
