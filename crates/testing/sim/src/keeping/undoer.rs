//! An operator who deletes a topic, creates it again, and takes that back with `klamm topic undelete`.

use std::time::Duration;

use admin::connection::Connection;
use admin::topics::{Accepted, UndeleteOptions, Undeletion};
use metadata::proto::kept_call::Call;
use metadata::proto::{KeptCall, KeptReply, KeptTopic, PurgeTopicRequest};
use metadata::record::uuid_bytes;
use rand::RngExt;
use rand::seq::SliceRandom;
use types::{Offset, PartitionIndex, TopicId, TopicIdPartition};
use wire::OwnCall as _;

use super::administrator::{Action, Administrator, Configs};
use super::ledger::SharedLedger;
use crate::fabric::NodeId;
use crate::procedures::{Interruption, plan_undelete};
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
/// About how often the two halves of an undelete wait.
const PLAN_AWAITS: u32 = 25;
const APPLY_AWAITS: u32 = 12;
/// The operator accepts no loss but the outcomes of the transactions that the plan calls unknown.
const ACCEPTED: Accepted = Accepted {
    loss: false,
    open_transactions: true,
    new_readers: false,
    running_groups: false,
};
/// The name of a dropped run in the statistics.
pub(super) const INTERRUPTED: &str = "interrupted undelete";

/// How one run of the command has ended.
#[derive(Debug, PartialEq, Eq)]
enum Ended {
    Done,
    Refused,
    /// It has failed or was interrupted, and must be repeated.
    Unfinished,
}

#[derive(Debug)]
pub(super) struct Undoer {
    pub(super) connection: Connection,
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
                // The operator gives up after one run, which may leave claimed logs behind.
                self.attempt(id).await;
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

    /// Repeats `klamm topic undelete --replace` until it succeeds or refuses, or the topic expires. Returns whether it has
    /// succeeded.
    pub(super) async fn undelete(&mut self, id: TopicId) -> bool {
        let mut ended = self.attempt(id).await;
        while ended == Ended::Unfinished && self.can_return(id) {
            self.router.client.rest(1..150).await;
            ended = self.attempt(id).await;
        }
        ended == Ended::Done
    }

    /// Whether the topic is still kept. After its undelete, the successor must still exist.
    fn can_return(&self, id: TopicId) -> bool {
        let (current, ledger) = (self.current(), self.ledger.lock());
        let kept = ledger.image.as_ref().and_then(|image| image.kept_topic(id));
        kept.is_some_and(|kept| !kept.is_undeleted || current == Some(kept.successor()))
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

    async fn attempt(&mut self, id: TopicId) -> Ended {
        let options = UndeleteOptions {
            name: SCRATCH.to_owned(),
            replace: true,
            configs: Vec::new(),
        };
        // Most interruptions hit the half that changes something.
        let planning = if self.one_in(4) {
            Interruption::draw(&mut self.router.client.dice, PLAN_AWAITS)
        } else {
            Interruption::NEVER
        };
        let Some(Ok(planned)) = planning.run(plan_undelete(self.connection.clone(), id, options)).await else {
            return Ended::Unfinished;
        };
        tracing::info!(%id, ?planned.undeletion, "the operator has planned an undelete");
        if let Err(reason) = self.accept(id, &planned.undeletion) {
            self.ledger.lock().undo.count(reason);
            return Ended::Refused;
        }
        let applying = Interruption::draw(&mut self.router.client.dice, APPLY_AWAITS);
        match applying.run(planned.apply(ACCEPTED)).await {
            Some(Ok(done)) if done.unfinished.is_empty() => return Ended::Done,
            Some(_) => {}
            None => self.ledger.lock().undo.count(INTERRUPTED),
        }
        Ended::Unfinished
    }

    /// Notes in the ledger what the operator consents to. The error is a name for the run's statistics.
    fn accept(&self, topic_id: TopicId, undeletion: &Undeletion) -> Result<(), &'static str> {
        undeletion.plan.doubts.check(ACCEPTED).map_err(|_| "refused undelete")?;
        let (mut ledger, plan) = (self.ledger.lock(), undeletion.steps());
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
        if let Some(replaced) = undeletion.plan.replaced_id.as_deref().and_then(TopicId::parse) {
            ledger.undo.may_stay.insert(replaced);
            ledger.proofs.on_deletion(SCRATCH, None);
        }
        let end = plan.spans.first().map(|span| (topic_id, span.end_offset));
        ledger.undo.planned_ends.extend(end);
        ledger.undo.may_stay.insert(topic_id);
        let logs = plan.partitions.iter().map(|it| [&it.holders[..], &it.others].concat());
        ledger.undo.rely_on(topic_id, logs.collect(), true);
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
