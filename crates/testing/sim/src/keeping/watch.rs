//! Checks the running cluster: every response to a consumer, and the first and last offset of every replica.

use std::collections::BTreeSet;
use std::sync::Arc;

use types::{BrokerId, Offset};

use super::ledger::{Fetched, Ledger, Searched, Stage};
use crate::clock::wall_time;
use crate::invariants::Violation;
use crate::view::{NodeView, ReplicaView};
use crate::world::World;

impl World {
    /// Updates the proofs from the newest metadata, and then judges what has happened since the last call.
    pub(crate) fn watch(&mut self, views: &[NodeView]) -> Result<(), Violation> {
        let shared = Arc::clone(&self.keeping.ledger);
        let mut ledger = shared.lock();
        ledger.proofs.now = wall_time(self.now_ms);
        if let Some(newest) = self.invariants.newest().cloned()
            && ledger.image.as_ref().is_none_or(|image| !Arc::ptr_eq(image, &newest))
        {
            self.watch_undo(&mut ledger, &newest)?;
            ledger.proofs.on_image(&newest);
            ledger.image = Some(newest);
            ledger.check_topics()?;
        }
        for (number, offset) in std::mem::take(&mut ledger.acknowledged) {
            ledger.acked += 1;
            ledger.place(number, offset)?;
        }
        for replica in views.iter().flat_map(|view| view.replicas.values()) {
            let leads = ledger.is_leader(replica);
            if leads || !self.is_harmed(replica.node, replica.id) {
                ledger.check_start(replica)?;
            }
            if leads {
                ledger.check_end(replica)?;
            }
        }
        ledger.judge_responses()
    }
}

impl Ledger {
    /// Judges the responses that consumers have got since the last call.
    pub(super) fn judge_responses(&mut self) -> Result<(), Violation> {
        for mut fetched in std::mem::take(&mut self.fetched) {
            fetched.partition.topic_id = self.undo.latest(fetched.partition.topic_id);
            self.judge_fetch(&fetched)?;
        }
        let searches = std::mem::take(&mut self.searched);
        searches.iter().try_for_each(|searched| self.judge_search(searched))
    }

    /// Whether the replica leads in the newest leader epoch.
    fn is_leader(&self, replica: &ReplicaView) -> bool {
        let registration = self.image.as_ref().and_then(|image| image.partition(replica.id));
        replica.is_leader
            && registration.is_some_and(|registration| {
                registration.leader == Some(BrokerId(replica.node)) && registration.leader_epoch == replica.leader_epoch
            })
    }

    /// Checks that proofs cover all records below a replica's log start offset.
    fn check_start(&mut self, replica: &ReplicaView) -> Result<(), Violation> {
        let Some(log) = self.logs.get(&replica.id).filter(|log| log.start < replica.log_start) else {
            return Ok(());
        };
        let mut deleted = log.at.range(log.start..replica.log_start);
        if let Some((offset, _)) = deleted.find(|(offset, number)| !self.may_be_deleted(**number, **offset)) {
            let name = self.name(replica.id);
            let why = format!("{name}: the record at {offset} was deleted without a proof: {replica:?}");
            return Err(Violation::new("KEEP", why));
        }
        self.logs.entry(replica.id).or_default().start = replica.log_start;
        Ok(())
    }

    /// Checks that the leader's log reaches the last record that was acknowledged or read.
    fn check_end(&self, leader: &ReplicaView) -> Result<(), Violation> {
        let end = self.logs.get(&leader.id).map_or(Offset::ZERO, |log| log.end());
        if leader.log_end < end {
            let name = self.name(leader.id);
            let why = format!("{name}: the leader's log ends before the acknowledged offset {end}: {leader:?}");
            return Err(Violation::new("ACK", why));
        }
        Ok(())
    }

    /// Checks that a consumer got no wrong or aborted record, and skipped no record.
    fn judge_fetch(&mut self, fetched: &Fetched) -> Result<(), Violation> {
        let (id, from, end) = (fetched.partition, fetched.from, fetched.end);
        let fetch = format!(
            "a fetch of {} from {from} to {end} on node {}",
            self.name(id),
            fetched.node
        );
        let mut offsets = BTreeSet::new();
        for record in &fetched.records {
            let Some(number) = self.identify(record).filter(|at| self.sent[*at].partition == id) else {
                let why = format!("{fetch} has a record that no producer sent: {record:?}");
                return Err(Violation::new("HEAL", why));
            };
            self.place(number, record.offset)
                .map_err(|broken| Violation::new(broken.id, format!("{fetch}: {}", broken.why)))?;
            offsets.insert(record.offset);
            if let Some(transaction) = self.sent[number].transaction.filter(|_| fetched.read_committed) {
                if self.transactions[transaction] == Stage::Uncommitted {
                    let why = format!("{fetch} has the uncommitted record at {}", record.offset);
                    return Err(Violation::new("TXN-2", why));
                }
                self.transactions[transaction] = Stage::Committed;
            }
        }
        self.consumed += offsets.len();
        match self.lacking(id, from..end, |at, _| offsets.contains(&at)).next() {
            Some((offset, _)) => Err(Violation::new("KEEP", format!("{fetch} lacks the record at {offset}"))),
            None => Ok(()),
        }
    }

    /// Checks that a search by time found no older record, and skipped none.
    fn judge_search(&self, searched: &Searched) -> Result<(), Violation> {
        let log = self.logs.get(&searched.partition);
        let found = log.and_then(|log| log.at.get(&searched.offset));
        if found.is_some_and(|number| self.sent[*number].timestamp < searched.timestamp) {
            let why = format!("{}: {searched:?} finds an older record", self.name(searched.partition));
            return Err(Violation::new("HEAL", why));
        }
        let mut below = self.due(searched.partition, Offset::ZERO..searched.offset);
        match below.find(|(_, number)| self.sent[*number].timestamp >= searched.timestamp) {
            Some((offset, _)) => Err(Violation::new(
                "HEAL",
                format!(
                    "{}: {searched:?} skips the record at {offset}",
                    self.name(searched.partition)
                ),
            )),
            None => Ok(()),
        }
    }
}
