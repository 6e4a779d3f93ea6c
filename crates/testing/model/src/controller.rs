//! The model's active controller. It runs the product's decision code on a real metadata image.
//!
//! The model keeps the metadata after each record of a decision (a `View`), because a decision may take effect only in
//! part. A broker may have applied only the first records, and a controller that dies may have committed only the first
//! records.

use std::hash::{Hash, Hasher};
use std::sync::Arc;

use bytes::Bytes;
use metadata::control::{AnyConfig, ControlContext, ControlDefaults, MutationAccount, Unmetered, decide_batch};
use metadata::invariants::{check_image, check_step};
use metadata::levels::{Level, Release};
use metadata::proto::control_request::Request;
use metadata::proto::{
    BootstrapRequest, ControlRequest, ControlResponse, CreateTopicItem, CreateTopicsRequest, Listener,
    RegisterBrokerRequest, ReplicaAssignment, UnfenceBrokerRequest,
};
use metadata::{MetadataImage, PartitionRegistration};
use partition::ReplicaStanding;
use types::{BrokerEpoch, BrokerId, PartitionIndex, TimestampMs, TopicIdPartition};

use crate::checks::Violation;
use crate::fingerprint::Fingerprint;

pub(crate) const TOPIC: &str = "t";

/// The cluster's metadata as it is after one metadata record.
#[derive(Debug)]
pub(crate) struct View {
    pub(crate) image: MetadataImage,
    pub(crate) id: Option<TopicIdPartition>,
    /// A hash of the metadata that affects the replication rules. Views with equal hashes count as the same state.
    pub(crate) hash: u64,
}

impl View {
    pub(crate) fn new(image: MetadataImage) -> Self {
        let id = image.topic(TOPIC).map(|topic| TopicIdPartition {
            topic_id: topic.id,
            partition: PartitionIndex(0),
        });
        let mut hasher = Fingerprint::default();
        id.and_then(|id| image.partition(id)).hash(&mut hasher);
        for broker in image.brokers() {
            (broker.id, broker.epoch, broker.fenced, broker.in_controlled_shutdown).hash(&mut hasher);
        }
        let hash = hasher.finish();
        Self { image, id, hash }
    }

    pub(crate) fn partition(&self) -> Option<&Arc<PartitionRegistration>> {
        self.id.and_then(|id| self.image.partition(id))
    }

    pub(crate) fn is_fenced(&self, broker: BrokerId) -> bool {
        self.image.broker(broker).is_none_or(|broker| broker.fenced)
    }

    /// The broker's epoch if this metadata allows the broker to join the ISR. A real leader decides in the same way.
    pub(crate) fn eligible(&self, broker: BrokerId) -> Option<BrokerEpoch> {
        self.image.eligible_for_isr(self.id?, broker)
    }

    /// The `ReplicaStanding` of a broker's replica in this view of the metadata, for the read checks.
    pub(crate) fn standing_of(&self, broker: BrokerId) -> Standing<'_> {
        Standing { view: self, broker }
    }
}

/// Reports whether a replica is in sync, according to the metadata that its broker has applied. A real broker trusts
/// that it isn't fenced only for a limited time (its lease). In the model the lease never expires, so a broker keeps
/// serving reads until it learns that it is fenced.
pub(crate) struct Standing<'a> {
    view: &'a View,
    broker: BrokerId,
}

impl ReplicaStanding for Standing<'_> {
    fn is_lease_over(&self) -> bool {
        false
    }

    fn is_in_sync(&self) -> bool {
        let fenced = self.view.is_fenced(self.broker);
        let partition = self.view.partition();
        !fenced && partition.is_some_and(|partition| partition.isr.contains(&self.broker))
    }
}

/// The result of a controller request: the metadata after each of its records, and the response.
pub(crate) type Decided = (Vec<Arc<View>>, ControlResponse);

/// Lets the controller decide a request. Applies the resulting records, and checks the metadata after each one.
pub(crate) fn decide(view: &View, request: Request, min_isr: usize) -> Result<Decided, Violation> {
    let defaults = ControlDefaults {
        min_insync_replicas: partition::MinIsr::Set(min_isr),
        ..ControlDefaults::default()
    };
    let mut drawn = 0_u64;
    let mut random = || {
        drawn += 1;
        drawn
    };
    let mut context = ControlContext {
        now: TimestampMs(0),
        disks: &std::collections::BTreeMap::new(),
        replica_limits: &std::collections::BTreeMap::new(),
        defaults: &defaults,
        random: &mut random,
        config_rules: &AnyConfig,
        mutations: &mut Unmetered,
        account: MutationAccount::default(),
    };
    let request = ControlRequest::from(request);
    let mut decided = decide_batch(&view.image, &[request], &mut context);
    let response = decided.responses.pop().unwrap_or_default();
    let broken = |why: String| Violation { id: "META", why };
    let mut views = Vec::new();
    let mut before = view.image.clone();
    for record in &decided.records {
        let mut after = before.clone();
        after.replay(record).map_err(|error| broken(error.to_string()))?;
        check_image(&after).map_err(|violation| broken(violation.to_string()))?;
        check_step(&before, &after).map_err(|violation| broken(violation.to_string()))?;
        views.push(Arc::new(View::new(after.clone())));
        before = after;
    }
    Ok((views, response))
}

/// A cluster of three registered brokers with one partition.
pub(crate) fn form(min_isr: usize, level: Level) -> Result<Arc<View>, Violation> {
    let ask = |view: Arc<View>, request: Request| -> Result<Arc<View>, Violation> {
        let (views, response) = decide(&view, request, min_isr)?;
        if response.error_code != 0 {
            return Err(Violation::new("MODEL", response.error_message));
        }
        Ok(views.into_iter().next_back().unwrap_or(view))
    };
    let bootstrap = BootstrapRequest {
        cluster_id: "castle".to_owned(),
        level: level.0,
        first_users: Vec::new(),
        first_features: Vec::new(),
    };
    let mut view = ask(Arc::new(View::new(MetadataImage::new())), Request::Bootstrap(bootstrap))?;
    for id in (1..=3).map(BrokerId) {
        view = ask(view, Request::RegisterBroker(registration(id, 1, None, false)))?;
        let broker_epoch = view.image.broker(id).map_or(-1, |broker| broker.epoch.0);
        let unfence = UnfenceBrokerRequest {
            broker_id: id.0,
            broker_epoch,
            metadata_offset: view.image.offset().0,
        };
        view = ask(view, Request::UnfenceBroker(unfence))?;
    }
    let item = CreateTopicItem {
        name: TOPIC.to_owned(),
        partitions: -1,
        replication_factor: -1,
        assignments: vec![ReplicaAssignment {
            index: 0,
            replicas: vec![1, 2, 3],
        }],
        configs: vec![metadata::proto::ConfigEntry {
            key: "min.insync.replicas".to_owned(),
            value: Some(min_isr.to_string()),
        }],
        ..CreateTopicItem::default()
    };
    let create = CreateTopicsRequest {
        topics: vec![item],
        validate_only: false,
    };
    view = ask(view, Request::CreateTopics(create))?;
    if view.partition().is_none() {
        return Err(Violation::new("MODEL", "the topic wasn't created"));
    }
    Ok(view)
}

/// The request with which a broker's process registers after its start.
pub(crate) fn registration(
    id: BrokerId,
    life: u8,
    previous: Option<BrokerEpoch>,
    unclean: bool,
) -> RegisterBrokerRequest {
    RegisterBrokerRequest {
        broker_id: id.0,
        incarnation_id: Bytes::from(vec![life; 16]),
        cluster_id: "castle".to_owned(),
        listeners: vec![Listener {
            name: "PLAINTEXT".to_owned(),
            host: "h".to_owned(),
            port: 9092,
            security_protocol: 0,
        }],
        features: vec![Release::current().to_feature()],
        unclean_shutdown: unclean,
        previous_broker_epoch: previous.map(|epoch| epoch.0),
        ..RegisterBrokerRequest::default()
    }
}
