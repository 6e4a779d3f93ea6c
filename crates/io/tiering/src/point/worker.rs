//! What the point maker, the sweeper and the service for their calls share.

use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Duration;

use ::tier::points::{SNAPSHOTS, is_restoring, point_maker};
use async_trait::async_trait;
use bucket::catalogue::{SealError, encode_snapshot};
use coordinators::ShardGate;
use metadata::MetadataImage;
use parking_lot::Mutex;
use replicas::SessionState;
use rpc::proto::{PointCall, PointReply};
use rpc::{Link, Network, PeerIdentity, PointService};
use tokio::sync::watch;
use tokio::time::Instant;
use types::TimestampMs;

use super::failure::Failure;
use super::requests::Requests;
use super::stop::CleanStop;
use super::{maker, service};
use crate::{Tier, home, sweep};

/// The state for points and sweeps.
#[derive(Debug)]
pub struct Points {
    pub(super) network: Arc<dyn Network>,
    pub(super) identity: PeerIdentity,
    pub(super) inter_broker_listener: String,
    pub(super) gates: [ShardGate; 3],
    pub(super) session: watch::Receiver<SessionState>,
    /// The journals and snapshots that the sweeper has missed. Later points do without them.
    pub(crate) lost: Mutex<BTreeSet<String>>,
    pub(super) requests: Requests,
    pub(super) stop: CleanStop,
}

impl Points {
    /// `gates` belong to the coordinators of transactions, groups and share state. They close in this order.
    pub fn new(
        network: Arc<dyn Network>,
        identity: PeerIdentity,
        inter_broker_listener: String,
        gates: [ShardGate; 3],
        session: watch::Receiver<SessionState>,
    ) -> Self {
        Self {
            network,
            identity,
            inter_broker_listener,
            gates,
            session,
            lost: Mutex::default(),
            requests: Requests::default(),
            stop: CleanStop::default(),
        }
    }

    /// Starts the sweeper, and with `klamm.bucket.copy` the point maker and the drill. They work on one broker at a time.
    pub(crate) fn start(tier: &Arc<Tier>) {
        tokio::spawn(home::run(Arc::clone(tier)));
        if tier.config.copy {
            tokio::spawn(maker::run(Arc::clone(tier)));
        }
        if let Some(budget) = tier.config.drill.filter(|_| tier.config.copy) {
            tokio::spawn(sweep::drill(Arc::clone(tier), budget));
        }
        tokio::spawn(sweep::run(Arc::clone(tier)));
    }
}

#[async_trait]
impl PointService for Tier {
    async fn calls(&self, link: Link<PointReply, PointCall>) {
        service::serve(self, link).await;
    }
}

impl Tier {
    pub(crate) fn image(&self) -> Arc<MetadataImage> {
        self.replicas.shared().image.load_full()
    }

    pub(crate) fn now(&self) -> TimestampMs {
        self.replicas.shared().clock.now()
    }

    /// How far the wall clock has moved from `time`, in either direction. It also runs while the machine is suspended.
    pub(crate) fn elapsed(&self, time: TimestampMs) -> Duration {
        Duration::from_millis(self.now().0.abs_diff(time.0))
    }

    /// Whether this broker makes the points and sweeps now. No broker does until a restore has ended.
    pub(crate) fn is_in_charge(&self) -> bool {
        let (image, shared) = (self.image(), self.replicas.shared());
        let restore = image.bucket().map(|state| state.restore.as_ref());
        point_maker(&image) == Some(shared.local)
            && image
                .broker(shared.local)
                .is_some_and(|own| own.epoch == shared.broker_epoch())
            && restore.is_some_and(|restore| restore.is_none_or(|from| !from.is_unfinished && !is_restoring(&image)))
    }

    /// An image with every change that was committed before this call.
    pub(crate) async fn confirmed_image(&self) -> Result<Arc<MetadataImage>, Failure> {
        let is_confirmed = self.replicas.shared().confirmation.wait_for(Instant::now()).await;
        is_confirmed.then(|| self.image()).ok_or(Failure::Unconfirmed)
    }

    /// The bytes of records that this broker has got, as leader or follower.
    pub(super) fn received_bytes(&self) -> u64 {
        let metrics = &self.replicas.shared().metrics;
        metrics.topics.bytes_in() + metrics.replicated_bytes.get()
    }

    pub(super) fn try_new_name(&self, kind: &str) -> Result<String, Failure> {
        self.new_name(kind).ok_or(Failure::Unconfirmed)
    }

    /// Uploads a snapshot, and returns its name.
    pub(crate) async fn write_snapshot(&self, image: Arc<MetadataImage>) -> Result<String, Failure> {
        self.check_home().await?;
        let name = self.try_new_name(SNAPSHOTS)?;
        let (own_name, key) = (name.clone(), self.config.seal_key.clone());
        let encode = move || encode_snapshot(&own_name, &image, key.as_ref().map(sasl::Secret::expose));
        let content = self.replicas.pool().run(encode).await;
        self.bucket.put(&name, content.ok_or(SealError::NotSealed)??).await?;
        Ok(name)
    }
}
