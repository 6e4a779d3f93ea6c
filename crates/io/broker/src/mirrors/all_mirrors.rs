//! Starts and ends the tasks of each mirror, as the metadata changes.

use std::collections::BTreeMap;
use std::sync::{Arc, OnceLock};

use metadata::{ImageDelta, MetadataImage};
use parking_lot::Mutex;
use replicas::ImageListener;
use tokio::sync::watch;
use tokio::task::JoinSet;
use tokio::time::Instant;
use types::{BrokerId, Clock, TimestampMs};

use super::aborts::{Aborts, abort_open_transactions};
use super::connections::Connections;
use super::running::Running;
use super::{fetch, sync};
use crate::broker::BrokerEnvironment;
use crate::context::BrokerContext;

/// This broker's part in all mirrors.
#[derive(Debug)]
pub(crate) struct Mirrors {
    local: BrokerId,
    /// The connections to the other brokers of this cluster.
    pub(super) peers: Connections,
    /// The metadata that the replicas have applied.
    pub(super) images: watch::Sender<Arc<MetadataImage>>,
    pub(super) aborts: Aborts,
    running: Mutex<BTreeMap<String, Arc<Running>>>,
    clock: Arc<dyn Clock>,
    /// The first reading of the clock. At the broker's start, the clock isn't compared with the others yet.
    started: OnceLock<(Instant, TimestampMs)>,
}

impl Mirrors {
    pub(crate) fn new(environment: &BrokerEnvironment) -> Arc<Self> {
        let connector = environment.security.broker_client.clone();
        Arc::new(Self {
            local: environment.config.node_id,
            peers: Connections::new(Arc::clone(&environment.dialer), connector, "klamm-mirrors"),
            images: watch::Sender::default(),
            aborts: Aborts::default(),
            running: Mutex::default(),
            clock: Arc::clone(&environment.clock),
            started: OnceLock::new(),
        })
    }

    pub(crate) fn start(broker: &Arc<BrokerContext>) {
        tokio::spawn(run(Arc::clone(broker)));
        tokio::spawn(abort_open_transactions(Arc::clone(broker)));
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
        let (instant, time) = *self.started.get_or_init(|| (Instant::now(), self.clock.now()));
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
        self.aborts.on_image(image, delta, self.local);
        self.images.send_replace(Arc::clone(image));
    }
}

async fn run(broker: Arc<BrokerContext>) {
    let mut images = broker.mirrors.images.subscribe();
    let mut tasks: Vec<(Arc<Running>, JoinSet<()>)> = Vec::new();
    loop {
        let mut mirrors = broker.mirrors.all();
        tasks.retain(|(started, _)| mirrors.iter().any(|mirror| Arc::ptr_eq(mirror, started)));
        mirrors.retain(|mirror| tasks.iter().all(|(started, _)| !Arc::ptr_eq(mirror, started)));
        for mirror in mirrors {
            let mut own = JoinSet::new();
            own.spawn(fetch::run(Arc::clone(&broker), Arc::clone(&mirror)));
            own.spawn(sync::run(Arc::clone(&broker), Arc::clone(&mirror)));
            tasks.push((mirror, own));
        }
        if images.changed().await.is_err() {
            return;
        }
    }
}
