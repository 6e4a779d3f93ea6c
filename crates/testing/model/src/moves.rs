//! The steps that are possible in a state, and their effects.

use std::sync::Arc;

use metadata::proto::control_request::Request;
use metadata::proto::control_response::Response;
use metadata::proto::{
    AlterPartitionItem, AlterPartitionRequest, ElectLeadersRequest, FenceBrokerRequest, IsrMember, UnfenceBrokerRequest,
};
use types::TimestampMs;

use crate::checks::Violation;
use crate::controller::decide;
use crate::log::{Record, offset};
use crate::node::NOW;
use crate::world::{Budget, World};

/// One event in the model. For `Follow`, `Ack` and `Alter`, the number is the message's index among the in-flight
/// messages of its kind. All other numbers are node indexes, from 0 to 2.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Step {
    /// A leader appends a record.
    Append(usize),
    /// A replica's log is synced.
    Sync(usize),
    /// A replication message from the first node (the leader) reaches the second, with records or only a high
    /// watermark.
    Push(usize, usize),
    /// A follower's request to start replicating reaches the leader.
    Follow(usize),
    /// A follower's acknowledgement reaches the leader.
    Ack(usize),
    /// A leader's ISR proposal arrives at the controller, and the response at the leader.
    Alter(usize),
    /// A leader sends its ISR proposal to the controller again.
    AlterAgain(usize),
    /// A leader runs its periodic ISR check after the lag limit has passed, and proposes to remove lagging followers
    /// from the ISR.
    Tick(usize),
    /// A node applies all committed metadata.
    Learn(usize),
    /// A node applies one metadata record.
    LearnOne(usize),
    /// A follower's replication connection breaks, and the follower opens a new one.
    Refollow(usize),
    /// The controller fences a broker. If the flag is set, only the first of the resulting metadata records is
    /// committed.
    Fence(usize, bool),
    /// The controller unfences a broker.
    Unfence(usize),
    /// The node's process is killed. Its log survives.
    Kill(usize),
    /// The host loses power.
    PowerCut(usize),
    /// The node restarts and registers. If the flag is set, only the first of the resulting metadata records is
    /// committed.
    Restart(usize, bool),
    /// The preferred leader is elected.
    ElectPreferred,
    /// All hosts lose their power.
    Blackout,
    /// The node stops, and gets an empty disk.
    NewDisk(usize),
    /// The node learns that the topic has started or stopped syncing.
    Switch(usize),
    /// The node writes or removes its promise to sync.
    StorePromise(usize),
    /// The controller compares the logs of the replicas that have reported. The report of this node, if any, is late.
    Compare(Option<usize>),
    /// All committed records of a replica expire.
    Expire(usize),
    /// A leader starts a DeleteRecords up to its high watermark.
    Delete(usize),
    /// A leader answers its DeleteRecords.
    AnswerDelete(usize),
    /// A follower copies its leader's log and acknowledges it, in one step (`prompt`).
    CatchUp(usize),
}

impl World {
    /// All steps that are possible in this state.
    pub(crate) fn steps(&self) -> Vec<Step> {
        let mut steps = Vec::with_capacity(24);
        let (budget, is_prompt) = (self.budget, self.settings.variant.is_prompt);
        for at in 0..3 {
            let node = &self.nodes[at];
            let behind = self.views.len() - 1 - self.learned[at];
            let mut offer = |possible: bool, step: Step| {
                if possible {
                    steps.push(step);
                }
            };
            offer(!node.alive, Step::Restart(at, false));
            offer(!node.alive && budget.cuts > 0, Step::Restart(at, true));
            let registered = self.latest().image.broker(node.id);
            let fenced = registered.is_some_and(|broker| broker.fenced);
            offer(
                !fenced && (budget.fences > 0 || self.is_fence_free(at)),
                Step::Fence(at, false),
            );
            offer(!fenced && budget.fences > 0 && budget.cuts > 0, Step::Fence(at, true));
            offer(budget.new_disks > 0, Step::NewDisk(at));
            offer(
                budget.power_cuts > 0 && node.disk.shutdown.kept_writes(),
                Step::PowerCut(at),
            );
            if !node.alive {
                continue;
            }
            offer(!is_prompt && behind > 0, Step::Learn(at));
            offer(!is_prompt && behind > 1, Step::LearnOne(at));
            offer(is_prompt, Step::CatchUp(at));
            offer(fenced, Step::Unfence(at));
            offer(budget.kills > 0, Step::Kill(at));
            offer(budget.switches > 0, Step::Switch(at));
            offer(node.has_promise_to_store(), Step::StorePromise(at));
            let is_deletable = offset(node.log.start) < node.high_watermark();
            offer(budget.expiries > 0 && is_deletable, Step::Expire(at));
            let unsynced = node.log.synced < node.log.records.len();
            offer(
                unsynced && (node.promise.is_binding() || budget.syncs > 0),
                Step::Sync(at),
            );
            if node.leader().is_some() {
                offer(budget.appends > 0, Step::Append(at));
                offer(budget.ticks > 0, Step::Tick(at));
                offer(budget.resends > 0 && node.proposal.is_some(), Step::AlterAgain(at));
                offer(budget.deletions > 0 && is_deletable, Step::Delete(at));
                offer(node.deleting.is_some(), Step::AnswerDelete(at));
                for slot in &node.slots {
                    offer(!is_prompt, Step::Push(at, slot.replica));
                }
            }
            let follows = node.follower().is_some_and(|follower| follower.leader.is_some());
            offer(budget.breaks > 0 && follows, Step::Refollow(at));
        }
        steps.extend((0..self.flight.follows.len()).map(Step::Follow));
        steps.extend((0..self.flight.acks.len()).map(Step::Ack));
        steps.extend((0..self.flight.alters.len()).map(Step::Alter));
        if budget.elections > 0 {
            steps.push(Step::ElectPreferred);
        }
        if budget.blackouts > 0 {
            steps.push(Step::Blackout);
        }
        if self.latest().partition().is_some_and(|it| it.leader.is_none()) {
            steps.extend([None, Some(0), Some(1), Some(2)].map(Step::Compare));
        }
        steps
    }

    /// The state after a step. `None` when the step changes nothing.
    pub(crate) fn after(&self, step: Step) -> Result<Option<Self>, Violation> {
        let mut world = self.clone();
        if !world.take(step)? {
            return Ok(None);
        }
        if world.settings.variant.is_prompt {
            world.come_to_rest(step)?;
        }
        world.tidy();
        world.check(self)?;
        Ok(Some(world))
    }

    fn take(&mut self, step: Step) -> Result<bool, Violation> {
        match step {
            Step::Append(at) => self.append(at),
            Step::Sync(at) => {
                self.budget.syncs -= u8::from(!self.nodes[at].promise.is_binding());
                self.sync(at)
            }
            Step::Push(from, to) => Ok(self.push(from, to)),
            Step::Follow(message) => self.take_follow(message),
            Step::Ack(message) => self.take_ack(message),
            Step::Alter(message) => self.take_alter(message),
            Step::AlterAgain(at) => {
                self.budget.resends -= 1;
                self.send_proposal(at);
                Ok(true)
            }
            Step::Tick(at) => self.tick(at),
            Step::Learn(at) => self.learn(at, self.views.len() - 1).map(|()| true),
            Step::LearnOne(at) => self.learn(at, self.learned[at] + 1).map(|()| true),
            Step::Refollow(at) => {
                self.budget.breaks -= 1;
                self.follow(at);
                Ok(true)
            }
            Step::Fence(at, cut) => self.fence(at, cut),
            Step::Unfence(at) => self.unfence(at),
            Step::Kill(at) => Ok(self.kill(at)),
            Step::PowerCut(at) => Ok(self.power_cut(at)),
            Step::Blackout => Ok(self.blackout()),
            Step::NewDisk(at) => Ok(self.new_disk(at)),
            Step::Switch(at) => Ok(self.switch(at)),
            Step::StorePromise(at) => self.store_promise(at),
            Step::Compare(late) => self.compare(late),
            Step::Expire(at) => Ok(self.expire(at)),
            Step::Delete(at) => Ok(self.delete(at)),
            Step::AnswerDelete(at) => self.answer_delete(at),
            Step::CatchUp(at) => self.catch_up(at),
            Step::Restart(at, cut) => self.restart(at, cut),
            Step::ElectPreferred => {
                Budget::spend(&mut self.budget.elections);
                let elect = ElectLeadersRequest {
                    unclean: false,
                    all: true,
                    ..Default::default()
                };
                Ok(self.decide(Request::ElectLeaders(elect), false)?.1)
            }
        }
    }

    fn append(&mut self, at: usize) -> Result<bool, Violation> {
        self.budget.appends -= 1;
        self.appended += 1;
        let value = self.appended;
        let node = self.node_mut(at);
        let Some(epoch) = node.leader().map(|leader| leader.leader_epoch()) else {
            return Ok(false);
        };
        node.log.append(Record { epoch, value });
        self.on_new_end(at)
    }

    pub(crate) fn sync(&mut self, at: usize) -> Result<bool, Violation> {
        let node = self.node_mut(at);
        node.log.synced = node.log.records.len();
        self.on_new_end(at)
    }

    /// Passes on the end that a replica may acknowledge.
    pub(crate) fn on_new_end(&mut self, at: usize) -> Result<bool, Violation> {
        let node = self.node_mut(at);
        let (end, acknowledgeable) = (node.log.end(), node.acknowledgeable_end());
        let Some(leader) = node.leader_mut() else {
            self.acknowledge(at);
            return Ok(true);
        };
        let effects = leader.on_local_append(end, acknowledgeable);
        self.settle(at, effects).map(|()| true)
    }

    fn tick(&mut self, at: usize) -> Result<bool, Violation> {
        self.budget.ticks -= 1;
        let view = Arc::clone(&self.views[self.learned[at]]);
        let Some(leader) = self.node_mut(at).leader_mut() else {
            return Ok(false);
        };
        let latest = leader
            .remotes()
            .map(|(_, remote)| remote.caught_up_at)
            .max()
            .unwrap_or(NOW);
        let later = TimestampMs(latest.0 + 1);
        let effects = leader.on_tick(&|id| view.eligible(id), later);
        let proposes = effects.isr_proposal.is_some();
        self.settle(at, effects).map(|()| proposes)
    }

    /// Lets the controller handle a request and commit its records. Returns the response, and whether there were
    /// records.
    pub(crate) fn decide(&mut self, request: Request, cut: bool) -> Result<(Option<Response>, bool), Violation> {
        let (mut views, response) = decide(self.latest(), request, self.settings.min_isr)?;
        if cut {
            if views.len() < 2 {
                return Ok((None, false));
            }
            self.budget.cuts -= 1;
            views.truncate(1);
        }
        let some = !views.is_empty();
        self.views.extend(views);
        Ok((response.response.filter(|_| response.error_code == 0), some))
    }

    pub(crate) fn take_alter(&mut self, message: usize) -> Result<bool, Violation> {
        let alter = self.flight_mut().alters.remove(message);
        let Some(id) = self.latest().id else { return Ok(false) };
        let proposal = &alter.proposal;
        let member = |(id, epoch): &(types::BrokerId, types::BrokerEpoch)| IsrMember {
            broker_id: id.0,
            broker_epoch: epoch.0,
        };
        let item = AlterPartitionItem {
            partition: Some(id.into()),
            leader_epoch: proposal.leader_epoch.0,
            partition_epoch: proposal.partition_epoch.0,
            new_isr: proposal.new_isr.iter().map(member).collect(),
            recovering: false,
        };
        let request = AlterPartitionRequest {
            broker_id: self.nodes[alter.from].id.0,
            broker_epoch: alter.broker_epoch.0,
            partitions: vec![item],
        };
        let (response, _) = self.decide(Request::AlterPartition(request), false)?;
        let Some(Response::AlterPartition(answer)) = response else {
            return Ok(true);
        };
        let code = answer.partitions.first().map_or(0, |result| result.error_code);
        let sender = &self.nodes[alter.from];
        if code == 0 || !alter.awaited || !sender.alive || sender.epoch != alter.broker_epoch {
            return Ok(true);
        }
        // The controller refused the ISR change, so the node stops resending the proposal, as the broker's
        // `isr_reporter` does.
        let refused = alter.proposal.partition_epoch;
        let node = self.node_mut(alter.from);
        node.proposal = node.proposal.take().filter(|made| made.partition_epoch != refused);
        Ok(true)
    }

    fn fence(&mut self, at: usize, cut: bool) -> Result<bool, Violation> {
        if !self.is_fence_free(at) {
            Budget::spend(&mut self.budget.fences);
        }
        let id = self.nodes[at].id;
        let epoch = self.latest().image.broker(id).map_or(-1, |broker| broker.epoch.0);
        let fence = FenceBrokerRequest {
            broker_id: id.0,
            broker_epoch: epoch,
            port_refuses: false,
        };
        Ok(self.decide(Request::FenceBroker(fence), cut)?.1)
    }

    pub(crate) fn unfence(&mut self, at: usize) -> Result<bool, Violation> {
        let node = &self.nodes[at];
        let unfence = UnfenceBrokerRequest {
            broker_id: node.id.0,
            broker_epoch: node.epoch.0,
            metadata_offset: self.views[self.learned[at]].image.offset().0,
        };
        Ok(self.decide(Request::UnfenceBroker(unfence), false)?.1)
    }
}
