//! The episodes in which no record may be lost.

use bytes::Bytes;
use rand::RngExt;
use rand::seq::SliceRandom;
use records::Batch;
use types::Offset;

use super::plan::{KEEP_MS, TIERED};
use super::store::Trouble;
use crate::clients::{Client, TOPIC};
use crate::fabric::NodeId;
use crate::faults::Fault;
use crate::keeping::{Action, Administrator};
use crate::mirror::{Outcome, ensure};
use crate::transactions::Place;
use crate::world::World;

/// A process may crash at a write to a file whose path contains one of these.
const WRITES: [&str; 4] = ["events-", "table-", "-checkpoint", "snapshot"];

impl World {
    /// Faults of nodes, network and bucket, and reassignments.
    pub(super) fn storm(&mut self) -> Outcome {
        for _ in 0..2 {
            self.trouble_bucket();
            if self.scenario.nodes > 3 {
                self.reassign();
            }
            self.bursts(&WRITES, |world| world.tiering.journal.lock().next_value)?;
        }
        Ok(())
    }

    /// Gives the bucket a random fault for a while, for all nodes or for one.
    pub(crate) fn trouble_bucket(&mut self) {
        let (trouble, kind) = Trouble::ALL[self.dice.random_range(0..Trouble::ALL.len())];
        let until = self.now_ms + self.dice.random_range(100..2_500);
        let only = self.dice.random_ratio(1, 3).then(|| self.any_node());
        self.count_event(kind);
        let nodes = self.hosts.keys().filter(|node| only.is_none_or(|only| only == **node));
        self.tiering
            .store
            .lock()
            .troubles
            .extend(nodes.map(|node| (*node, (trouble, until))));
    }

    pub(crate) fn any_node(&mut self) -> NodeId {
        self.dice.random_range(1..=self.scenario.nodes)
    }

    pub(super) fn operator(&mut self) -> Administrator {
        Administrator::without_ledger(Client::new(self.clients.clone(), self.seed()))
    }

    fn reassign(&mut self) {
        let place = Place::ALL[self.dice.random_range(0..Place::ALL.len())];
        let mut nodes: Vec<NodeId> = self.hosts.keys().copied().collect();
        nodes.shuffle(&mut self.dice);
        self.assign(place.topic(), place.index(), nodes[..3].to_vec());
    }

    /// Sends one request for a reassignment.
    pub(super) fn assign(&mut self, topic: &'static str, index: i32, nodes: Vec<NodeId>) {
        let (node, action) = (nodes[0], Action::Reassign(index, Some(nodes)));
        let mut administrator = self.operator();
        self.count_event("reassignment");
        self.spawn(async move {
            administrator.act(node, topic, &action).await;
        });
    }

    /// Tiers a topic of which the bucket has only a copy so far.
    pub(super) fn enable_tier(&mut self) -> Outcome {
        self.count_event("tier turned on");
        self.tiering.plan.is_tiered = true;
        let (mut administrator, node) = (self.operator(), self.any_node());
        self.perform("the change of the topic", async move {
            while !administrator.act(node, TOPIC, &Action::Configure(&TIERED)).await {
                administrator.client.back_off().await;
            }
        })?;
        self.wait_for_uploads()
    }

    /// TIER-5: without the bucket, nodes start, leaders change, a blank replica catches up, and new records are read.
    pub(super) fn lose_bucket(&mut self) -> Outcome {
        self.calm_down()?;
        self.count_event("dead bucket");
        let trouble = [Trouble::Busy, Trouble::Silent, Trouble::Denied][self.dice.random_range(0..3)];
        self.tiering.store.lock().troubles = self.hosts.keys().map(|node| (*node, (trouble, u64::MAX))).collect();
        let node = self.any_node();
        self.inflict(Fault::Wipe(node, 100))?;
        self.wait_for_writes("TIER-5")?;
        self.inflict(Fault::Kill(self.hosts.keys().map(|node| (*node, 100)).collect()))?;
        self.run_for(100)?;
        self.wait_for_writes("TIER-5")?;
        let consumed = self.tiering.journal.lock().counts.consumed;
        self.expect("TIER-5", "local records are read", |world| {
            world.tiering.journal.lock().counts.consumed > consumed
        })?;
        self.calm_down()
    }

    /// TIER-1: the bucket confirms a piece, and loses it. No replica drops the records before they are uploaded again.
    pub(super) fn lose_piece(&mut self) -> Outcome {
        self.calm_down()?;
        let id = self.id_of(Place::Input);
        let from = self.invariants.committed().end(id);
        self.expect("LIVE", "a piece is uploaded", |world| world.piece_after(from).is_some())?;
        let Some((name, start)) = self.piece_after(from) else {
            return Ok(());
        };
        self.count_event("lost piece");
        self.tiering.store.lock().objects.remove(&name);
        self.tiering.seen.lost.insert(name);
        self.expect("LIVE", "the records of a lost piece leave a disk", |world| {
            world.replicas.iter().any(|it| it.id == id && it.log_start > start)
        })?;
        let mark = self
            .registration_of(Place::Input)
            .and_then(|it| it.tier.clone())
            .unwrap_or_default();
        for piece in self.pieces_from(&mark.manifest, mark.start_offset)? {
            let exists = self.tiering.store.lock().objects.contains_key(&piece.name);
            ensure(exists, "TIER-1", || {
                format!("a replica has dropped the records of the lost {piece:?}")
            })?;
        }
        self.wait_for_uploads()
    }

    /// The name and the start of a piece of the first partition that begins at `from` or later.
    fn piece_after(&self, from: Offset) -> Option<(String, Offset)> {
        let store = self.tiering.store.lock();
        let mut pieces = store.objects.iter().filter(|(name, _)| name.contains("/pieces/"));
        pieces.find_map(|(name, (content, _))| {
            let first = Batch::parse(content).ok()?;
            let is_it = self
                .written(Place::Input)
                .batches(from)
                .any(|batch| batch.bytes == first.bytes);
            is_it.then(|| (name.clone(), first.header.base_offset))
        })
    }

    /// TIER-4: hours pass in jumps, under faults. The sweeper must delete the rest of a crashed upload.
    pub(super) fn pass_hours(&mut self) -> Outcome {
        let state = self.invariants.newest().and_then(|image| image.bucket());
        let orphan = format!("{}/pieces/0", state.map_or("", |state| &state.generation));
        self.tiering
            .store
            .lock()
            .objects
            .insert(orphan.clone(), (Bytes::new(), self.wall_time()));
        for _ in 0..2 {
            self.trouble_bucket();
            self.count_event("jump of the clocks");
            self.jump_clocks(KEEP_MS * 2 / 3);
            self.bursts(&WRITES, |world| world.tiering.journal.lock().next_value)?;
        }
        self.calm_down()?;
        // While the bucket denied having the points with the acceptance, their maker may have continued an earlier one.
        if ["unclean election", "bucket with 404"]
            .iter()
            .all(|kind| self.faults.contains_key(kind))
        {
            self.accept_loss()?;
        }
        let is_swept = |world: &Self| !world.tiering.store.lock().objects.contains_key(&orphan);
        for _ in 0..12 {
            self.jump_clocks(KEEP_MS * 2 / 5);
            if self.run_until(1_500, is_swept)? {
                break;
            }
        }
        ensure(is_swept(self), "LIVE", || {
            "the sweeper keeps an object that nothing needs".to_owned()
        })
    }
}
