//! What the point maker, the sweeper and the service for their calls share.

use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Duration;

use ::tier::points::{SNAPSHOTS, is_restoring, point_maker};
use async_trait::async_trait;
use bucket::catalogue::{SealError, encode_snapshot};
use metadata::MetadataImage;
use metadata::proto::{Finding, FindingKind};
use parking_lot::Mutex;
use rpc::proto::{PointCall, PointReply};
use rpc::{Link, Network, PeerIdentity, PointService};
use tokio::time::Instant;
use types::TimestampMs;

use super::failure::Failure;
use super::requests::Requests;
use super::stop::CleanStop;
use super::{maker, service};
use crate::broker::BrokerEnvironment;
use crate::context::BrokerContext;
use crate::tier::{Tier, home, sweep};

/// The state for points and sweeps that exists before the broker's context does.
#[derive(Debug)]
pub(crate) struct Points {
    pub(super) network: Arc<dyn Network>,
    pub(super) identity: PeerIdentity,
    pub(super) inter_broker_listener: String,
    /// The journals and snapshots that the sweeper has missed. Later points do without them.
    pub(in crate::tier) lost: Mutex<BTreeSet<String>>,
    pub(super) requests: Requests,
    pub(super) stop: CleanStop,
}

impl Points {
    pub(crate) fn new(environment: &BrokerEnvironment) -> Self {
        Self {
            network: Arc::clone(&environment.network),
            identity: environment.identity.clone(),
            inter_broker_listener: environment.inter_broker_listener.clone(),
            lost: Mutex::default(),
            requests: Requests::default(),
            stop: CleanStop::default(),
        }
    }

    /// Starts the sweeper, and with `klamm.bucket.copy` the point maker and the drill. They work on one broker at a time.
    pub(crate) fn start(context: &Arc<BrokerContext>) {
        let Some(worker) = Worker::of(context) else { return };
        tokio::spawn(home::run(worker.clone()));
        if worker.tier.config.copy {
            tokio::spawn(maker::run(worker.clone()));
        }
        if let Some(budget) = worker.tier.config.drill.filter(|_| worker.tier.config.copy) {
            tokio::spawn(sweep::drill(worker.clone(), budget));
        }
        tokio::spawn(sweep::run(worker));
    }

    /// The service for their calls, if the broker has a bucket.
    pub(crate) fn service(context: &Arc<BrokerContext>) -> Option<Arc<dyn PointService>> {
        Some(Arc::new(Worker::of(context)?))
    }
}

/// A broker with a bucket.
#[derive(Debug, Clone)]
pub(in crate::tier) struct Worker {
    pub(in crate::tier) context: Arc<BrokerContext>,
    pub(in crate::tier) tier: Arc<Tier>,
}

#[async_trait]
impl PointService for Worker {
    async fn calls(&self, link: Link<PointReply, PointCall>) {
        service::serve(self, link).await;
    }
}

impl Worker {
    pub(super) fn of(context: &Arc<BrokerContext>) -> Option<Self> {
        Some(Self {
            tier: context.tier.clone()?,
            context: Arc::clone(context),
        })
    }

    pub(in crate::tier) fn image(&self) -> Arc<MetadataImage> {
        self.context.shared.image.load_full()
    }

    pub(in crate::tier) fn now(&self) -> TimestampMs {
        self.context.shared.clock.now()
    }

    /// How far the wall clock has moved from `time`, in either direction. It also runs while the machine is suspended.
    pub(in crate::tier) fn elapsed(&self, time: TimestampMs) -> Duration {
        Duration::from_millis(self.now().0.abs_diff(time.0))
    }

    /// Whether this broker makes the points and sweeps now. No broker does until a restore has ended.
    pub(in crate::tier) fn is_in_charge(&self) -> bool {
        let (image, shared) = (self.image(), &self.context.shared);
        let restore = image.bucket().map(|state| state.restore.as_ref());
        point_maker(&image) == Some(shared.local)
            && image
                .broker(shared.local)
                .is_some_and(|own| own.epoch == shared.broker_epoch())
            && restore.is_some_and(|restore| restore.is_none_or(|from| !from.is_unfinished && !is_restoring(&image)))
    }

    /// An image with every change that was committed before this call.
    pub(in crate::tier) async fn confirmed_image(&self) -> Result<Arc<MetadataImage>, Failure> {
        let is_confirmed = self.context.shared.confirmation.wait_for(Instant::now()).await;
        is_confirmed.then(|| self.image()).ok_or(Failure::Unconfirmed)
    }

    /// The bytes of records that this broker has got, as leader or follower.
    pub(super) fn received_bytes(&self) -> u64 {
        let metrics = &self.context.shared.metrics;
        metrics.topics.bytes_in() + metrics.replicated_bytes.get()
    }

    pub(super) fn new_name(&self, kind: &str) -> Result<String, Failure> {
        self.tier.new_name(kind).ok_or(Failure::Unconfirmed)
    }

    /// Uploads a snapshot, and returns its name.
    pub(in crate::tier) async fn write_snapshot(&self, image: Arc<MetadataImage>) -> Result<String, Failure> {
        self.tier.check_home().await?;
        let name = self.new_name(SNAPSHOTS)?;
        let (own_name, key) = (name.clone(), self.tier.config.seal_key.clone());
        let encode = move || encode_snapshot(&own_name, &image, key.as_ref().map(sasl::Secret::expose));
        let content = self.context.replicas.pool().run(encode).await;
        self.tier
            .bucket
            .put(&name, content.ok_or(SealError::NotSealed)??)
            .await?;
        Ok(name)
    }

    /// Shows why a task fails, or withdraws that finding.
    pub(in crate::tier) fn report(&self, task: &str, reason: Option<String>) {
        let finding = reason.map(|reason| Finding {
            kind: FindingKind::BucketFails.into(),
            reason,
            ..Finding::default()
        });
        self.tier.report(task, finding);
    }
}
