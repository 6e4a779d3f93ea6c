//! The clusters of a run, and their ordinary faults. Node 1 is the only controller.

use std::collections::BTreeMap;
use std::ops::RangeInclusive;
use std::sync::Arc;
use std::time::Duration;

use bucket::Bucket;
use bytes::Bytes;
use rand::RngExt;
use storage::testing::{Operation, Step};
use types::{BrokerId, TimestampMs};
use wire::messages::ElectLeadersRequest;

use super::course::{Plan, Story};
use super::ledger::Ledger;
use super::restores::Restore;
use crate::clients::{CREATE_MS, Client, UNCLEAN_ELECTION};
use crate::dialer::Site;
use crate::fabric::NodeId;
use crate::faults::{Crash, Fault};
use crate::hosts::End;
use crate::mirror::{Crew, Outcome};
use crate::tiering::KEEP_MS;
use crate::view::newest_image;
use crate::world::World;
use crate::{mirror, queues};

const SETTINGS: &str = "min.insync.replicas=1\n\
    transaction.state.log.min.isr=1\n\
    share.coordinator.state.topic.min.isr=1\n\
    num.replica.fetchers=1\n\
    log.cleaner.backoff.ms=200\n\
    authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer\n\
    super.users=User:ANONYMOUS\n\
    klamm.balance=new-brokers\n\
    klamm.balance.new.broker.delay.ms=100\n\
    leader.imbalance.check.interval.seconds=1\n\
    klamm.bucket.url=file:///bucket\n\
    klamm.bucket.copy=true\n\
    klamm.bucket.point.interval.ms=250\n\
    remote.log.manager.task.interval.ms=200\n\
    remote.fetch.max.wait.ms=200\n";
const DRILL: &str = "klamm.bucket.drill.interval.ms=500\nklamm.bucket.drill.bytes.per.second=1000000000\n";
/// A process may crash at a write to a file whose path contains one of these.
const WRITES: [&str; 5] = [
    "events-",
    "table-",
    "__consumer_offsets",
    "__transaction_state",
    "__cluster_metadata",
];

#[derive(Debug, Clone, Copy, Default)]
pub(super) struct Shape {
    /// 2 if the controller is no broker.
    pub(super) first_broker: NodeId,
    /// The replication factor, and the number of brokers at first.
    pub(super) replicas: i16,
    /// Whether one more broker has joined.
    pub(super) has_grown: bool,
}

/// One site's state in this workload.
#[derive(Debug, Default)]
pub(crate) struct Trusting {
    pub(super) plan: Plan,
    pub(super) shape: Shape,
    /// Empty while the clients use another site.
    pub(super) ledger: Ledger,
    /// The time from which points are judged. `None` while the cluster can't know of a loss, or the ledger doesn't.
    pub(super) judged_from: Option<TimestampMs>,
    /// The objects that the bucket has lost or damaged since the last sweep, as they were. The cluster had seen each of them
    /// there. Until it looks again, nothing can show that the backup's only copy is gone.
    pub(super) lost_since_sweep: BTreeMap<String, Bytes>,
    /// The lines that the operator has added to the nodes' settings.
    pub(super) added: String,
    /// A broker whose bucket isn't the cluster's.
    pub(super) stray: Option<(NodeId, Arc<dyn Bucket>)>,
}

impl Shape {
    pub(super) fn last_node(self) -> NodeId {
        self.first_broker + NodeId::from(self.replicas) - NodeId::from(!self.has_grown)
    }

    pub(super) fn brokers(self) -> RangeInclusive<NodeId> {
        self.first_broker..=self.last_node()
    }
}

impl Trusting {
    pub(crate) fn settings(&self) -> String {
        let (replicas, brokers) = (self.shape.replicas, self.shape.brokers().count());
        // The sweep alone must find a cut piece.
        let drill = match self.plan.restore {
            Some(Restore::CutPiece) => "klamm.bucket.drill.bytes.per.second=0\n",
            Some(Restore::FlippedBit) => DRILL,
            _ => "",
        };
        format!(
            "{}{}{SETTINGS}{drill}\
             default.replication.factor={replicas}\n\
             offsets.topic.replication.factor={replicas}\n\
             transaction.state.log.replication.factor={replicas}\n\
             share.coordinator.state.topic.replication.factor={replicas}\n\
             klamm.bucket.restore.brokers={brokers}\n\
             klamm.bucket.keep.ms={KEEP_MS}\n{}",
            queues::settings(),
            mirror::SETTINGS,
            self.added
        )
    }

    pub(crate) fn other_bucket(&self, node: NodeId) -> Option<Arc<dyn Bucket>> {
        self.stray.clone().filter(|it| it.0 == node).map(|it| it.1)
    }
}

impl World {
    /// Whether all brokers are registered with their present processes, and all partitions are led and in sync.
    pub(super) fn is_calm(&self) -> bool {
        let views = self.views();
        let Some(image) = newest_image(&views) else {
            return false;
        };
        let view = |node: NodeId| views.iter().find(|view| view.node == node);
        let is_up = |node: NodeId| {
            let known = image.broker(BrokerId(node)).filter(|it| it.is_active());
            known.is_some_and(|known| view(node).and_then(|it| it.broker_epoch) == Some(known.epoch))
        };
        let mut partitions = image.topics().flat_map(|topic| topic.partitions_with_ids());
        self.hosts
            .values()
            .all(|it| it.stopping.is_none() && it.crash.is_none())
            && self.trusting.shape.brokers().all(is_up)
            && partitions.all(|(id, partition)| {
                let leader = partition.leader.and_then(|leader| view(leader.0)?.replicas.get(&id));
                leader.is_some_and(|it| it.is_leader) && !partition.is_under_replicated() && !partition.is_reassigning()
            })
    }
}

impl Story<'_, '_> {
    pub(super) fn shape(&self, site: Site) -> Shape {
        self.sites.worlds[site].trusting.shape
    }

    /// Starts the nodes that don't run.
    pub(super) fn boot(&mut self, site: Site) {
        let (shape, world) = (self.shape(site), self.world(site));
        world.note(format_args!("{shape:?} {:?}", world.trusting.added));
        world.clients.first_broker = shape.first_broker;
        world.clients.nodes = shape.last_node();
        world.clients.replication_factor = shape.replicas;
        for (node, host) in world.hosts.range_mut(..=shape.last_node()) {
            host.has_broker = *node >= shape.first_broker;
            host.start_at = host.running.is_none().then_some(world.now_ms);
        }
    }

    /// Ends all nodes until [`Self::boot`].
    pub(super) fn shut(&mut self, site: Site, how: End) -> Outcome {
        let (shape, world) = (self.shape(site), self.world(site));
        world.end_chaos();
        world.look()?;
        world.note(format_args!("all nodes end ({how:?})"));
        for node in 1..=shape.last_node() {
            world.end(node, how, 0);
        }
        world.hosts.values_mut().for_each(|host| host.start_at = None);
        world.tiering.store.lock().in_flight.clear();
        world.tiering.store.lock().troubles.clear();
        if how == End::Wipe {
            world.invariants.on_lost_cluster();
            world.trusting.judged_from = None;
        }
        world.look()
    }

    /// All brokers return at once, as `how` has left them.
    pub(super) fn restart_brokers(&mut self, site: Site, how: End) -> Outcome {
        self.world(site).note(format_args!("all brokers end ({how:?})"));
        for node in self.shape(site).brokers() {
            self.world(site).end(node, how, 20);
        }
        self.world(site).look()
    }

    /// The partitions of blank brokers wait for their disks. The operator accepts the loss with unclean elections.
    pub(super) fn give_up_disks(&mut self, site: Site) -> Outcome {
        let world = self.world(site);
        let mut client = Client::new(world.clients.clone(), world.scenario.seed);
        let request = ElectLeadersRequest::default()
            .with_election_type(UNCLEAN_ELECTION)
            .with_topic_partitions(None)
            .with_timeout_ms(CREATE_MS);
        let task = world.client_handle().spawn(async move {
            loop {
                let node = client.any_broker();
                let _ = client.call(node, 2, &request, Duration::from_millis(500)).await;
                client.rest(50..200).await;
            }
        });
        let _elections = Crew(vec![task.abort_handle()]);
        self.within(3_000, |sites| sites.worlds[site].is_calm()).map(drop)
    }

    /// Ends the faults, and waits until the cluster has recovered.
    pub(super) fn calm(&mut self, site: Site) -> Outcome {
        self.world(site).end_chaos();
        self.world(site).tiering.store.lock().troubles.clear();
        let what = format!("site {site} has recovered");
        self.sites.wait("LIVE", &what, |sites| sites.worlds[site].is_calm())?;
        self.world(site).look()
    }

    /// May cause a fault that loses nothing, or give the balancer work. The next step runs into it.
    pub(super) fn stir(&mut self, site: Site) -> Outcome {
        if !self.plan.is_rough || !self.one_in(4) {
            return Ok(());
        }
        self.calm(site)?;
        let (shape, world) = (self.shape(site), self.world(site));
        let node = world.dice.random_range(1..=shape.last_node());
        let again_ms = world.dice.random_range(20..200);
        match world.dice.random_range(0..8) {
            0 if !shape.has_grown => self.grow(site),
            1 | 2 if shape.replicas > 1 && node > 1 => {
                world.count_event("blank broker");
                world.end(node, End::Wipe, again_ms);
                Ok(())
            }
            2 => world.inflict(Fault::Kill(vec![(node, again_ms)])),
            3 => world.inflict(Fault::Reset(node)),
            4 | 5 => {
                let step = Step {
                    operation: Operation::Write,
                    path_part: WRITES[world.dice.random_range(0..WRITES.len())],
                    skip: world.dice.random_range(0..3),
                    after: world.dice.random_bool(0.5),
                };
                let crash = Crash {
                    step,
                    with_power: false,
                    again_ms,
                };
                world.inflict(Fault::Crash(node, crash))
            }
            _ => {
                world.trouble_bucket();
                Ok(())
            }
        }
    }

    /// Adds a broker, and returns when the balancer begins to fill it.
    fn grow(&mut self, site: Site) -> Outcome {
        self.world(site).trusting.shape.has_grown = true;
        self.boot(site);
        let new = BrokerId(self.shape(site).last_node());
        if self.within(2_000, |sites| sites.image(site).replicas_on(new) > 0)? {
            self.sites.count(site, "move to a new broker");
        }
        Ok(())
    }
}
