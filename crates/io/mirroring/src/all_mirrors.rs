//! Starts and ends the tasks of each mirror, as the metadata changes.

use std::collections::BTreeMap;
use std::sync::{Arc, OnceLock, Weak};

use client::{Connector, Dialer, Router};
use config::ServerConfig;
use coordinators::GroupCoordinator;
use futures::future::BoxFuture;
use metadata::{ImageDelta, MetadataImage};
use parking_lot::Mutex;
use queues::{ShareGroups, ShareLeaders};
use registry::Registry;
use replicas::{BrokerShared, ControllerClient, ImageListener, LogReader, ReplicaManager};
use tokio::sync::watch;
use tokio::task::JoinSet;
use tokio::time::Instant;
use types::TimestampMs;

use super::aborts::{Aborts, abort_open_transactions};
use super::running::Running;
use super::source::CALL_TIMEOUT;
use super::{fetch, sync};

/// The broker's way to `__consumer_offsets`, which FindCoordinator takes too.
pub trait OffsetsTopic: Send + Sync {
    /// Creates `__consumer_offsets` if it is missing, and waits until this broker has it. The error is the reason.
    fn ensure(&self) -> BoxFuture<'_, Result<(), String>>;
}

/// This broker's part in all mirrors.
#[derive(Debug)]
pub struct Mirrors {
    pub(super) config: Arc<ServerConfig>,
    pub(super) shared: Arc<BrokerShared>,
    pub(super) replicas: Arc<ReplicaManager>,
    pub(super) reader: Arc<LogReader>,
    pub(super) controllers: Arc<ControllerClient>,
    pub(super) groups: Arc<GroupCoordinator>,
    pub(super) share_groups: Arc<ShareGroups>,
    pub(super) share_leaders: Arc<ShareLeaders>,
    pub(super) registry: Arc<Registry>,
    /// Set at the start. It is weak, because the broker holds the mirrors.
    pub(super) offsets_topic: OnceLock<Weak<dyn OffsetsTopic>>,
    /// The connections to the other brokers of this cluster.
    pub(super) peers: Router,
    /// The metadata that the replicas have applied.
    pub(super) images: watch::Sender<Arc<MetadataImage>>,
    pub(super) aborts: Aborts,
    running: Mutex<BTreeMap<String, Arc<Running>>>,
    /// The first reading of the clock. At the broker's start, the clock isn't compared with the others yet.
    started: OnceLock<(Instant, TimestampMs)>,
}

impl Mirrors {
    /// The mirrors of one broker. `connector` logs in to the other brokers of its cluster.
    pub fn new(
        config: &Arc<ServerConfig>,
        replicas: &Arc<ReplicaManager>,
        reader: &Arc<LogReader>,
        controllers: &Arc<ControllerClient>,
        (groups, registry): (&Arc<GroupCoordinator>, &Arc<Registry>),
        (share_groups, share_leaders): (&Arc<ShareGroups>, &Arc<ShareLeaders>),
        (dialer, connector): (&Arc<dyn Dialer>, &Connector),
    ) -> Arc<Self> {
        Arc::new(Self {
            config: Arc::clone(config),
            shared: Arc::clone(replicas.shared()),
            replicas: Arc::clone(replicas),
            reader: Arc::clone(reader),
            controllers: Arc::clone(controllers),
            groups: Arc::clone(groups),
            share_groups: Arc::clone(share_groups),
            share_leaders: Arc::clone(share_leaders),
            registry: Arc::clone(registry),
            offsets_topic: OnceLock::new(),
            peers: Router::new(
                Arc::clone(dialer),
                connector.clone(),
                "klamm-mirrors",
                Vec::new(),
                CALL_TIMEOUT,
            )
            .expiring(),
            images: watch::Sender::default(),
            aborts: Aborts::default(),
            running: Mutex::default(),
            started: OnceLock::new(),
        })
    }

    /// Starts to follow the sources of the mirrors in the metadata.
    pub fn start(self: &Arc<Self>, offsets_topic: &Arc<dyn OffsetsTopic>) {
        self.offsets_topic.get_or_init(|| Arc::downgrade(offsets_topic));
        tokio::spawn(run(Arc::clone(self)));
        tokio::spawn(abort_open_transactions(Arc::clone(self)));
    }

    /// The metadata that the replicas have applied.
    pub(super) fn image(&self) -> Arc<MetadataImage> {
        Arc::clone(&self.images.borrow())
    }

    /// The mirrors, ordered by name.
    pub(super) fn all(&self) -> Vec<Arc<Running>> {
        self.running.lock().values().cloned().collect()
    }

    pub(super) fn get(&self, name: &str) -> Option<Arc<Running>> {
        self.running.lock().get(name).cloned()
    }

    /// The time, without the jumps of the wall clock.
    pub(super) fn now(&self) -> TimestampMs {
        let (instant, time) = *self.started.get_or_init(|| (Instant::now(), self.shared.clock.now()));
        time.plus_ms(i64::try_from(instant.elapsed().as_millis()).unwrap_or(i64::MAX))
    }
}

impl ImageListener for Mirrors {
    fn on_image(&self, image: &Arc<MetadataImage>, delta: &ImageDelta) {
        let mut running = self.running.lock();
        running.retain(|name, _| image.mirror(name).is_some());
        for mirror in image.mirrors() {
            running
                .entry(mirror.name.clone())
                .or_insert_with(|| Running::new(&mirror.name));
        }
        self.aborts.on_image(image, delta, self.shared.local);
        self.images.send_replace(Arc::clone(image));
    }
}

async fn run(mirrors: Arc<Mirrors>) {
    let mut images = mirrors.images.subscribe();
    let mut tasks: Vec<(Arc<Running>, JoinSet<()>)> = Vec::new();
    loop {
        let mut all = mirrors.all();
        tasks.retain(|(started, _)| all.iter().any(|mirror| Arc::ptr_eq(mirror, started)));
        all.retain(|mirror| tasks.iter().all(|(started, _)| !Arc::ptr_eq(mirror, started)));
        for mirror in all {
            let mut own = JoinSet::new();
            own.spawn(fetch::run(Arc::clone(&mirrors), Arc::clone(&mirror)));
            own.spawn(sync::run(Arc::clone(&mirrors), Arc::clone(&mirror)));
            tasks.push((mirror, own));
        }
        if images.changed().await.is_err() {
            return;
        }
    }
}
