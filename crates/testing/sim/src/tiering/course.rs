//! The phases of a simulation with a bucket: the start, a few random episodes, and the final checks.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use bucket::Bucket;
use metadata::PartitionRegistration;
use parking_lot::Mutex;
use rand::RngExt;
use records::Batch;
use tier::proto::Point;
use types::{Offset, PartitionIndex, TopicIdPartition};

use super::plan::{Plan, Retention};
use super::probes::Answers;
use super::store::{MemoryBucket, Store};
use super::watch::Seen;
use crate::clients::{TOPIC, values_of};
use crate::fabric::NodeId;
use crate::mirror::{Crew, Journal, Outcome, Written, ensure};
use crate::transactions::{Place, TABLE};
use crate::world::World;

const EPISODES: usize = 4;

/// The state of this workload.
#[derive(Debug)]
pub(crate) struct Tiering {
    pub(super) plan: Plan,
    pub(crate) store: Arc<Mutex<Store>>,
    pub(super) journal: Arc<Mutex<Journal>>,
    pub(super) answers: Arc<Mutex<Answers>>,
    pub(super) producers: Crew,
    /// The clients that hold offsets. They end when records are given up.
    pub(super) readers: Crew,
    pub(super) seen: Seen,
    /// The partitions so far. They keep their ids in a restore.
    pub(super) ids: BTreeMap<(&'static str, i32), TopicIdPartition>,
    /// The batches that restores have given up.
    pub(super) given_up: Vec<Batch>,
    /// `klamm.bucket.restore`, once the operator has had to name a point.
    pub(super) restore: Option<String>,
}

impl Tiering {
    pub(crate) fn new(seed: u64) -> Self {
        Self {
            plan: Plan::from_seed(seed),
            store: Arc::new(Mutex::new(Store::new(seed))),
            journal: Arc::default(),
            answers: Arc::default(),
            producers: Crew::default(),
            readers: Crew::default(),
            seen: Seen::default(),
            ids: BTreeMap::new(),
            given_up: Vec::new(),
            restore: None,
        }
    }

    /// Prepares for the clients of another workload, which write to `journal`.
    pub(crate) fn serve(&mut self, journal: Arc<Mutex<Journal>>, is_tiered: bool) {
        self.journal = journal;
        self.plan = Plan {
            copies: true,
            is_tiered,
            retention: Retention::Endless,
            has_transactions: true,
        };
    }

    /// The newest complete point.
    pub(crate) fn newest_point(&self) -> Option<&Point> {
        self.seen.newest_point.as_ref().map(|(_, point)| point)
    }

    pub(crate) fn settings(&self) -> String {
        self.plan.settings(self.restore.as_deref().unwrap_or("latest"))
    }

    pub(crate) fn bucket(&self, node: NodeId) -> Arc<dyn Bucket> {
        let store = Arc::clone(&self.store);
        Arc::new(MemoryBucket { node, store })
    }
}

/// `middle` begins the run itself, so that a test can change the plan first.
pub(crate) fn live(world: &mut World, middle: fn(&mut World) -> Outcome) -> Outcome {
    let outcome = middle(world).and_then(|()| world.finish_tiering());
    world.counts = world.tiering.journal.lock().counts;
    outcome
}

/// Runs random episodes that fit the plan.
pub(crate) fn chaos(world: &mut World) -> Outcome {
    world.begin_tiering()?;
    for _ in 0..EPISODES {
        let plan = world.tiering.plan;
        match world.dice.random_range(0..14) {
            0 => world.lose_bucket()?,
            1 if plan.is_tiered => world.lose_piece()?,
            1 | 2 if !plan.is_tiered => world.enable_tier()?,
            3 => world.pass_hours()?,
            4..8 if !plan.has_transactions => world.elect_uncleanly()?,
            8..12 if plan.copies => world.lose_all_disks()?,
            12 if plan.copies => world.fall_quiet()?,
            _ => world.storm()?,
        }
    }
    Ok(())
}

impl World {
    /// Creates the topics, and lets the clients write until the bucket has records.
    pub(super) fn begin_tiering(&mut self) -> Outcome {
        let (clients, seed, plan) = (self.clients.clone(), self.seed(), self.tiering.plan);
        self.note(format_args!("{plan:?}"));
        self.perform("the creation of the topics", async move {
            clients.create_topic(seed, TOPIC, 2, &plan.events(), None).await;
            clients.create_topic(seed, TABLE, 1, &Plan::table(), None).await;
        })?;
        self.invariants.allow_tombstone_removal(self.id_of(Place::Table));
        self.hire_producers();
        self.hire_readers();
        self.wait_for_writes("LIVE")?;
        self.wait_for_uploads()
    }

    fn finish_tiering(&mut self) -> Outcome {
        self.calm_down()?;
        self.wait_for_uploads()?;
        self.tiering.producers = Crew::default();
        self.tiering.readers = Crew::default();
        self.expect("TXN-5", "all transactions end, and all replicas catch up", |world| {
            world.replicas.iter().all(|it| it.last_stable_offset == it.log_end) && world.is_settled()
        })?;
        self.read_all_replicas()?;
        self.invariants.compare_whole_logs();
        self.look()?;
        self.expect("HEAL", "all replicas can be read", |world| {
            world.invariants.committed().saw_everything()
        })?;
        self.check_duplicates()?;
        self.check_transactions()
    }

    /// IDEM: no record is stored twice, although replicas have started without the producers' earlier batches.
    fn check_duplicates(&self) -> Outcome {
        let mut values = BTreeSet::new();
        for place in Place::ALL {
            let batches = self.written(place).batches(Offset::ZERO);
            let produced = batches.filter(|batch| !batch.header.is_control());
            for (offset, value) in produced.flat_map(|batch| values_of(&batch.bytes)) {
                ensure(value.is_empty() || values.insert(value), "IDEM", || {
                    format!("the record at {offset} of {place:?} is a duplicate")
                })?;
            }
        }
        Ok(())
    }

    /// Runs the cluster until `done` is true. If that takes too long, `promise` is violated.
    pub(super) fn expect(&mut self, promise: &'static str, what: &str, done: impl FnMut(&Self) -> bool) -> Outcome {
        let is_done = self.run_until(crate::run::SETTLE_MS, done)?;
        ensure(is_done, promise, || format!("waited in vain until {what}"))
    }

    /// Ends all faults, and waits until the cluster has recovered.
    pub(super) fn calm_down(&mut self) -> Outcome {
        self.end_chaos();
        self.tiering.store.lock().troubles.clear();
        self.wait_for_writes("LIVE")
    }

    pub(super) fn wait_for_writes(&mut self, promise: &'static str) -> Outcome {
        self.tiering.journal.lock().acked.clear();
        self.expect(promise, "all partitions are in sync and take writes", |world| {
            world.tiering.journal.lock().acked.len() == Place::ALL.len()
                && world.hosts.values().all(|host| host.running.is_some() && !host.dirty)
                && world.all_in_sync()
        })
    }

    /// Waits until the records so far have left the disks if they are tiered, and are in a point if they are copied.
    pub(super) fn wait_for_uploads(&mut self) -> Outcome {
        let (id, plan) = (self.id_of(Place::Input), self.tiering.plan);
        let (end, now) = (self.invariants.committed().end(id), self.latest_wall_time());
        self.expect("LIVE", "tiered records leave the disks", |world| {
            !plan.is_tiered || world.replicas.iter().all(|it| it.id != id || it.log_start >= end)
        })?;
        self.expect("LIVE", "there is a new restore point", |world| {
            let newest = world.tiering.seen.newest_point.as_ref();
            !plan.copies || newest.is_some_and(|(_, point)| point.time_ms > now.0)
        })
    }

    /// The partition's id, or one that no partition has before the topic exists.
    pub(super) fn id_of(&self, place: Place) -> TopicIdPartition {
        let known = self.tiering.ids.get(&(place.topic(), place.index()));
        known.copied().unwrap_or(TopicIdPartition {
            topic_id: types::TopicId(types::Uuid::nil()),
            partition: PartitionIndex(-1),
        })
    }

    pub(super) fn registration_of(&self, place: Place) -> Option<Arc<PartitionRegistration>> {
        self.invariants.newest()?.partition(self.id_of(place)).cloned()
    }

    /// The offset below which only the bucket may have the partition's records.
    pub(super) fn tiered_end(&self, place: Place) -> Offset {
        let mark = self.registration_of(place).and_then(|it| it.tier.clone());
        Offset(mark.filter(|mark| mark.has_remote()).map_or(0, |mark| mark.tiered_end))
    }

    pub(super) fn written(&self, place: Place) -> Written<'_> {
        Written(self.invariants.committed(), self.id_of(place))
    }

    /// Adds an event to the trace and to the run's statistics.
    pub(crate) fn count_event(&mut self, kind: &'static str) {
        self.note(format_args!("{kind}"));
        *self.faults.entry(kind).or_default() += 1;
    }
}
