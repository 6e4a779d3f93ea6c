//! The state of the replication model: three replicas, the committed metadata, the messages in flight, and the steps
//! that are still allowed.

use std::hash::{Hash, Hasher};
use std::sync::Arc;

use partition::LeaderEffects;
use types::BrokerId;

use crate::checks::Violation;
use crate::controller::{View, form};
use crate::fingerprint::Fingerprint;
use crate::log::Record;
use crate::messages::{Alter, Follow, InFlight};
use crate::node::{Node, Settings};

/// The number of times that each kind of step may happen.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash, Default)]
pub struct Budget {
    /// How many records may be appended, by any node that believes it is the leader.
    pub appends: u8,
    /// How often a process may be killed. Its log survives.
    pub kills: u8,
    /// How often a host may lose its power, and with it its unsynced records.
    pub power_cuts: u8,
    /// How often the controller may fence a broker.
    pub fences: u8,
    /// How often a replication connection may break. The follower opens a new one while messages of the old one are
    /// still in flight.
    pub breaks: u8,
    /// How often a leader's clock may advance, so that lagging followers leave the ISR.
    pub ticks: u8,
    /// How often a leader may repeat an ISR change request while the first one is still in flight.
    pub resends: u8,
    /// How often the controller may die after committing only the first metadata record of a change.
    pub cuts: u8,
    /// How often the preferred leader may be elected.
    pub elections: u8,
    /// How often all hosts may lose their power together.
    pub blackouts: u8,
    /// How often a node may get a new, empty disk.
    pub new_disks: u8,
    /// How often a replica may sync records although its topic doesn't ask for that.
    pub syncs: u8,
    /// How often a node may learn that the topic has started or stopped syncing.
    pub switches: u8,
    /// How often all committed records of a replica may expire.
    pub expiries: u8,
    /// How often DeleteRecords may delete all committed records.
    pub deletions: u8,
}

impl Budget {
    /// A count that is never used up. It is for the fencings, kills, power cuts and elections of a prompt search.
    pub const ANY: u8 = u8::MAX;

    pub(crate) fn spend(count: &mut u8) {
        *count -= u8::from(*count != Self::ANY);
    }
}

/// One state of the modelled cluster.
#[derive(Debug, Clone)]
pub struct World {
    pub(crate) settings: Settings,
    pub(crate) nodes: [Arc<Node>; 3],
    /// The committed metadata after each record.
    pub(crate) views: Vec<Arc<View>>,
    /// For each node, the index in `views` of the metadata that it has applied.
    pub(crate) learned: [usize; 3],
    pub(crate) flight: Arc<InFlight>,
    /// The records that were ever below a high watermark, unless all their copies are lost.
    pub(crate) visible: Vec<Record>,
    /// The offset of the last DeleteRecords that was answered.
    pub(crate) deleted: usize,
    /// Whether a replica has lost records that it may have acknowledged: with its disk, or because the topic doesn't sync.
    pub(crate) lost: bool,
    pub(crate) budget: Budget,
    pub(crate) appended: u8,
}

impl World {
    pub(crate) fn new(settings: Settings, budget: Budget) -> Result<Self, Violation> {
        let view = form(settings.min_isr, metadata::levels::Level::NEWEST)?;
        let node = |id: i32| {
            let mut node = Node::new(BrokerId(id), settings.flush);
            node.alive = true;
            node.epoch = view
                .image
                .broker(BrokerId(id))
                .map_or(node.epoch, |broker| broker.epoch);
            Arc::new(node)
        };
        let nodes = [node(1), node(2), node(3)];
        let mut world = Self {
            settings,
            nodes,
            views: vec![view],
            learned: [0; 3],
            flight: Arc::default(),
            visible: Vec::new(),
            deleted: 0,
            lost: false,
            budget,
            appended: 0,
        };
        for at in 0..3 {
            world.learn(at, 0)?;
        }
        Ok(world)
    }

    pub(crate) fn latest(&self) -> &Arc<View> {
        &self.views[self.views.len() - 1]
    }

    pub(crate) fn node_mut(&mut self, at: usize) -> &mut Node {
        Arc::make_mut(&mut self.nodes[at])
    }

    pub(crate) fn flight_mut(&mut self) -> &mut InFlight {
        Arc::make_mut(&mut self.flight)
    }

    /// Makes node `at` apply the metadata in `views[view]`.
    pub(crate) fn learn(&mut self, at: usize, view: usize) -> Result<(), Violation> {
        self.learned[at] = view;
        let view = Arc::clone(&self.views[view]);
        let Some(partition) = view.partition() else {
            return Ok(());
        };
        let settings = self.settings;
        let (effects, leader) = self.node_mut(at).apply(partition, &view, settings);
        self.settle(at, effects)?;
        if leader.is_some() {
            self.follow(at);
        }
        Ok(())
    }

    /// Sends the node's request to replicate from its leader. Calling this again models a retry after a lost request.
    pub(crate) fn follow(&mut self, at: usize) {
        let leader = self.nodes[at].follower().and_then(|follower| follower.leader);
        let to = leader.and_then(|leader| self.nodes.iter().position(|node| node.id == leader));
        if let Some(to) = to
            && let Some(request) = self.node_mut(at).begin_follow()
        {
            self.flight_mut().follows.push(Follow { from: at, to, request });
        }
    }

    /// Carries out the actions that a leader's replication logic has returned.
    pub(crate) fn settle(&mut self, at: usize, effects: LeaderEffects) -> Result<(), Violation> {
        if effects.high_watermark.is_some() {
            self.on_visible(at)?;
        }
        if let Some(proposal) = effects.isr_proposal {
            self.node_mut(at).proposal = Some(proposal);
            self.send_proposal(at);
        }
        Ok(())
    }

    /// Sends the leader's ISR proposal. The leader waits only for the response to this request, but its earlier
    /// requests may still reach the controller.
    pub(crate) fn send_proposal(&mut self, at: usize) {
        let broker_epoch = self.nodes[at].epoch;
        let Some(proposal) = self.nodes[at].proposal.clone() else {
            return;
        };
        let flight = self.flight_mut();
        for sent in flight.alters.iter_mut().filter(|sent| sent.from == at) {
            sent.awaited = false;
        }
        flight.alters.push(Alter {
            from: at,
            broker_epoch,
            proposal,
            awaited: true,
        });
    }

    /// Removes the messages that can no longer have an effect. The search then treats states that differ only in those
    /// messages as equal.
    pub(crate) fn tidy(&mut self) {
        let nodes = &self.nodes;
        let views = &self.views;
        let learned = self.learned;
        let epoch_at = |at: usize| views[learned[at]].partition().map(|partition| partition.leader_epoch);
        let follow_lives =
            |follow: &Follow| epoch_at(follow.to).is_none_or(|epoch| epoch <= follow.request.leader_epoch);
        let stale = self.flight.follows.iter().any(|follow| !follow_lives(follow))
            || self
                .flight
                .acks
                .iter()
                .any(|ack| !nodes[ack.to].alive || nodes[ack.to].epoch != ack.to_epoch);
        if stale {
            let flight = Arc::make_mut(&mut self.flight);
            flight.follows.retain(follow_lives);
            flight
                .acks
                .retain(|ack| nodes[ack.to].alive && nodes[ack.to].epoch == ack.to_epoch);
        }
    }

    /// A hash of the state. The search treats states with equal hashes as the same state.
    pub(crate) fn fingerprint(&self) -> u64 {
        let mut hasher = Fingerprint::default();
        (self.deleted, self.lost, self.budget).hash(&mut hasher);
        if self.settings.variant.is_prompt {
            self.hash_at_rest(&mut hasher);
            return hasher.finish();
        }
        self.nodes.hash(&mut hasher);
        let oldest = self.learned.iter().copied().min().unwrap_or(0);
        for view in self.views.iter().skip(oldest) {
            view.hash.hash(&mut hasher);
        }
        self.learned.map(|view| view - oldest).hash(&mut hasher);
        // The order in which messages were sent doesn't matter.
        let each = |message: &dyn Fn(&mut Fingerprint)| {
            let mut hasher = Fingerprint::default();
            message(&mut hasher);
            hasher.finish()
        };
        let mut sum = 0_u64;
        for follow in &self.flight.follows {
            sum = sum.wrapping_add(each(&|hasher| follow.hash(hasher)));
        }
        for ack in &self.flight.acks {
            sum = sum.wrapping_add(each(&|hasher| ack.hash(hasher)));
        }
        for alter in &self.flight.alters {
            sum = sum.wrapping_add(each(&|hasher| alter.hash(hasher)));
        }
        (sum, &self.visible, self.appended).hash(&mut hasher);
        hasher.finish()
    }
}
