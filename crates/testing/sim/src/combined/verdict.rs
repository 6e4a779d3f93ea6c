//! Brings the clients' cluster to rest, and runs the checks that need the whole history.

use std::collections::BTreeSet;
use std::sync::Arc;

use types::{ErrorCode, Offset};

use super::course::{Course, TOPICS};
use crate::clients::values_of;
use crate::features::Feature;
use crate::mirror::{Actor, Crew, LATE, Outcome, Written, ensure};
use crate::queues::{self, Conduct};
use crate::schemas::Phase;
use crate::transactions::Place;
use crate::world::fault;

impl Course<'_, '_> {
    /// Stops the clients, and judges. `conduct` says whether the share group first finishes its backlog.
    pub(super) fn judge_at_rest(&mut self, conduct: Conduct) -> Outcome {
        let site = self.home;
        self.calm()?;
        self.producers = Crew::default();
        self.readers.clear();
        self.world().queue.lock().conduct = conduct;
        self.world().schemas.lock().begin(Phase::Audit);
        if let Some((site, broker)) = self.drained.take() {
            self.sites.wait("BAL-5", "the drained broker is empty", |sites| {
                sites.image(site).replicas_on(broker) == 0
            })?;
        }
        if self.has(Feature::Schemas) {
            self.judge_schemas()?;
        }
        self.wait_until_stable()?;
        self.sites.read_all(site)?;
        self.sites.perform(site, |mut actor| async move {
            for place in Place::ALL {
                actor.committed(LATE, place).await;
            }
        })?;
        self.world().invariants.compare_whole_logs();
        self.sites.finish_checks()?;
        self.judge_transactions()?;
        self.judge_duplicates()?;
        if self.has(Feature::Queue) {
            self.judge_queue(conduct)?;
        }
        self.judge_people()?;
        self.note_traces();
        Ok(())
    }

    pub(super) fn wait_until_stable(&mut self) -> Outcome {
        let site = self.home;
        self.sites.finish_checks()?;
        self.sites
            .wait("TXN-5", "all transactions have ended on all replicas", |sites| {
                let (replicas, committed) = (&sites.worlds[site].replicas, sites.worlds[site].invariants.committed());
                committed.saw_everything()
                    && replicas
                        .iter()
                        .all(|it| it.last_stable_offset >= it.log_end.max(committed.end(it.id)))
            })
    }

    pub(super) fn written(&self, place: Place) -> Outcome<Written<'_>> {
        let id = self
            .sites
            .id(self.home, place)
            .ok_or_else(|| fault(format!("{place:?} doesn't exist")))?;
        Ok(self.sites.written((self.home, id)))
    }

    /// A client outside the history of the others. Its records have no schema.
    pub(super) fn stranger(&mut self) -> Actor {
        let mut actor = self.sites.actor(self.home);
        actor.journal = Arc::default();
        actor
    }

    /// TXN-1: all batches of a transaction have one outcome, which is the one that its producer was told.
    fn judge_transactions(&self) -> Outcome {
        for transaction in &self.sites.journal.lock().transactions {
            let mut outcome = transaction.is_committed;
            for &(place, offset) in &transaction.batches {
                let written = self.written(place)?;
                let is_deleted = offset < written.0.deletable(written.1);
                let batch = written.batches(offset).next();
                // ACK and MIR-1 judge whether a batch may be missing.
                if let Some(batch) =
                    batch.filter(|it| it.header.base_offset == offset && it.header.record_count > 0 && !is_deleted)
                {
                    let is_visible = written.is_visible(&batch);
                    ensure(*outcome.get_or_insert(is_visible) == is_visible, "TXN-1", || {
                        format!("{transaction:?} has another outcome in {place:?}: {:?}", batch.header)
                    })?;
                }
            }
        }
        Ok(())
    }

    /// IDEM: no record is stored twice.
    fn judge_duplicates(&self) -> Outcome {
        for place in Place::ALL {
            let (written, mut values) = (self.written(place)?, BTreeSet::new());
            let produced = written.batches(Offset::ZERO).filter(|it| !it.header.is_control());
            for (offset, value) in produced.flat_map(|batch| values_of(&batch.bytes)) {
                ensure(value.is_empty() || values.insert(value), "IDEM", || {
                    format!("the record at {offset} of {place:?} is a duplicate")
                })?;
            }
        }
        Ok(())
    }

    /// Every broker finds every schema (SCH-2), and both topics still refuse a record without one (SCH-5).
    fn judge_schemas(&mut self) -> Outcome {
        let site = self.home;
        for place in TOPICS {
            let mut actor = self.stranger();
            actor.router = actor.router.expecting(&[ErrorCode::InvalidRecord]);
            let sent = self.sites.perform(site, |_| async move {
                let mut producer = actor.init(None, 0).await?;
                actor.send(&mut producer, place, 2).await
            })?;
            ensure(sent == Err(ErrorCode::InvalidRecord), "SCH-5", || {
                format!("a record without a schema got {sent:?} in {place:?}")
            })?;
            self.note_action(place, Feature::Schemas);
        }
        self.sites
            .wait("LIVE", "all brokers have looked up all schemas", |sites| {
                sites.worlds[site].schemas.lock().audited.len() == sites.worlds[site].hosts.len()
            })?;
        self.world().schemas.lock().begin(Phase::Idle);
        Ok(())
    }

    fn judge_queue(&mut self, conduct: Conduct) -> Outcome {
        let (queue, since_ms) = (Arc::clone(&self.world().queue), self.sites.now_ms());
        if conduct == Conduct::Draining {
            let drained = self
                .sites
                .wait("LIVE", "the queue is empty", |_| queue.lock().is_drained(since_ms));
            drained.map_err(|it| if it.id == "LIVE" { queue.lock().stuck() } else { it })?;
            queue.lock().conduct = Conduct::Away;
        } else {
            self.sites.wait("LIVE", "the members have left", |sites| {
                queue.lock().is_quiet(sites.now_ms())
            })?;
        }
        // The response that shows an empty queue may be newer than the checks' last look at the stored states.
        self.sites.finish_checks()?;
        queues::judge(self.world())
    }
}
