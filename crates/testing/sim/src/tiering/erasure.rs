//! ERASE: the compacted topic falls quiet. Its old values leave every disk, the next restore point, and in the end the bucket.

use std::collections::{BTreeMap, BTreeSet};

use bytes::Bytes;
use records::{Record, Tail, batches};
use tier::proto::Snapshot;
use types::Offset;

use super::plan::KEEP_MS;
use crate::faults::Fault;
use crate::keeping::{Action, stored_batches};
use crate::mirror::{Crew, Outcome, ensure, records_of};
use crate::transactions::{Place, TABLE};
use crate::world::World;

const DEADLINE: [(&str, &str); 1] = [("max.compaction.lag.ms", "600")];
/// The cluster gets this many seconds for a step that takes about three.
const PATIENCE: usize = 30;

impl World {
    pub(super) fn fall_quiet(&mut self) -> Outcome {
        self.calm_down()?;
        self.count_event("quiet topic");
        self.tiering.producers = Crew::default();
        self.expect("TXN-5", "all transactions end", |world| {
            world.replicas.iter().all(|it| it.last_stable_offset == it.log_end)
        })?;
        let (removed, mut operator, node) = (self.replaced_values(), self.operator(), self.any_node());
        self.perform("the change of the topic", async move {
            while !operator.act(node, TABLE, &Action::Configure(&DEADLINE)).await {
                operator.client.back_off().await;
            }
        })?;
        // A process that ends between its pass and its upload forgets what it has rewritten.
        self.trouble_bucket();
        self.inflict(Fault::Kill(vec![(node, 300)]))?;
        self.until_erased("a replica", 0, |world| world.leftover_on_disks(&removed))?;
        self.check_next_point(&removed)?;
        self.hire_producers();
        self.wait_for_writes("LIVE")?;
        self.pass_hours()?;
        self.outlast_in_bucket(&removed)
    }

    /// Lets time pass until the bucket has none of these values.
    pub(crate) fn outlast_in_bucket(&mut self, removed: &BTreeSet<Bytes>) -> Outcome {
        self.until_erased("the bucket", KEEP_MS * 2 / 5, |world| world.leftover_in_bucket(removed))
    }

    /// The values that are aborted, or that a later record has replaced. No two records have the same value.
    fn replaced_values(&self) -> BTreeSet<Bytes> {
        let (written, mut all, mut last) = (self.written(Place::Table), BTreeSet::new(), BTreeMap::new());
        for batch in written.batches(Offset::ZERO).filter(|it| !it.header.is_control()) {
            for record in records_of(&batch) {
                all.extend(record.value.clone());
                if written.is_visible(&batch) {
                    last.insert(record.key, record.value);
                }
            }
        }
        &all - &BTreeSet::from_iter(last.into_values().flatten())
    }

    /// Lets the clocks jump by `jump_ms` each second, until `find` has nothing.
    fn until_erased(&mut self, place: &str, jump_ms: i64, find: impl Fn(&Self) -> Option<String>) -> Outcome {
        for _ in 0..PATIENCE {
            if find(self).is_none() {
                return Ok(());
            }
            if jump_ms > 0 {
                self.jump_clocks(jump_ms);
            }
            self.run_for(1_000)?;
        }
        let left = find(self);
        ensure(left.is_none(), "ERASE", || format!("{place} still has {left:?}"))
    }

    /// A replaced value or a tombstone.
    fn leftover_on_disks(&self, removed: &BTreeSet<Bytes>) -> Option<String> {
        let replicas = self.registration_of(Place::Table)?.replicas.clone();
        replicas.into_iter().find_map(|node| {
            let stored = stored_batches(&self.hosts.get(&node.0)?.disk, &format!("{TABLE}-0"));
            let mut records = stored.iter().filter(|it| !it.header.is_control()).flat_map(records_of);
            let left = records.find(|it| it.value.as_ref().is_none_or(|value| removed.contains(value)))?;
            Some(format!("{left:?} on node {node}"))
        })
    }

    fn check_next_point(&mut self, removed: &BTreeSet<Bytes>) -> Outcome {
        let (now, id) = (self.latest_wall_time(), self.id_of(Place::Table));
        self.expect("LIVE", "there is a new restore point", |world| {
            world.tiering.newest_point().is_some_and(|point| point.time_ms > now.0)
        })?;
        let Some(point) = self.tiering.newest_point() else {
            return Ok(());
        };
        let manifests = self.load::<Snapshot>(&point.snapshot)?.manifests;
        let is_used = point.partition(id).is_some_and(|entry| entry.has_manifest);
        for manifest in manifests.iter().filter(|it| is_used && it.id() == id) {
            for piece in self.pieces_from(&manifest.name, 0)? {
                let left = leftover_in(&self.needed(&piece.name)?, removed);
                ensure(left.is_none(), "ERASE", || {
                    format!("{piece:?} of a new point has {left:?}")
                })?;
            }
        }
        Ok(())
    }

    /// A restored cluster deletes nothing in the generations before it.
    fn leftover_in_bucket(&self, removed: &BTreeSet<Bytes>) -> Option<String> {
        let generation = &self.invariants.newest()?.bucket()?.generation;
        let store = self.tiering.store.lock();
        let mut own = store.objects.iter().filter(|(name, _)| name.starts_with(generation));
        own.find_map(|(name, (content, _))| Some(format!("{:?} in {name}", leftover_in(content, removed)?)))
    }
}

/// Pieces and journals begin with their batches.
fn leftover_in(object: &Bytes, removed: &BTreeSet<Bytes>) -> Option<Record> {
    let whole = batches(object, Tail::Whole).map_while(Result::ok);
    let mut records = whole.filter(|it| it.check_crc().is_ok()).flat_map(|it| records_of(&it));
    records.find(|it| it.value.as_ref().is_some_and(|value| removed.contains(value)))
}
