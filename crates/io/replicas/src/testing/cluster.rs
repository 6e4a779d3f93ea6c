//! The configuration and metadata of a test cluster in which only broker 1 runs.

#![expect(clippy::unwrap_used, reason = "only tests call these functions")]

use bytes::Bytes;
use config::{Properties, ServerConfig};
use metadata::MetadataImage;
use metadata::control::{AnyConfig, ControlContext, ControlDefaults, Unmetered, decide_batch};
use metadata::proto::{ClusterIdentity, Listener, MetadataRecord, Partition, RegisterBroker, Topic};
use rpc::proto::control_reply::Outcome;
use rpc::proto::{ControlCall, ControlReply};
use types::{TimestampMs, TopicId, Uuid};

use crate::MetadataPublisher;

/// The configuration of broker 1, with `paths` as its data directories. It waits for no syncs, so an append is visible at once.
#[must_use]
pub fn lone_config(paths: &[&str]) -> ServerConfig {
    let text = format!(
        "process.roles=broker,controller\nnode.id=1\ncontroller.quorum.voters=1@127.0.0.1:9093\n\
         listeners=PLAINTEXT://127.0.0.1:9092,CONTROLLER://127.0.0.1:9093\n\
         controller.listener.names=CONTROLLER\nlog.flush.interval.messages=9223372036854775807\nlog.dirs={}\n",
        paths.join(",")
    );
    ServerConfig::from_properties(&Properties::parse(&text)).unwrap().0
}

/// The topic's id: the first byte of its name, repeated 16 times.
#[must_use]
pub fn topic_id_of(name: &str) -> TopicId {
    TopicId(Uuid::from_bytes([name.as_bytes()[0]; 16]))
}

/// Builds metadata with two unfenced brokers and the given topics.
#[must_use]
pub fn image(topics: &[&str]) -> MetadataImage {
    let listener = |name: &str, port| Listener {
        name: name.to_owned(),
        host: "host".to_owned(),
        port,
        security_protocol: 0,
    };
    let broker = |broker_id: i32, listeners| RegisterBroker {
        broker_id,
        broker_epoch: i64::from(broker_id),
        incarnation_id: vec![1; 16].into(),
        listeners,
        rack: Some("rack".to_owned()),
        directory_ids: Vec::new(),
        fenced: false,
        in_controlled_shutdown: false,
        features: Vec::new(),
        ..RegisterBroker::default()
    };
    let mut records: Vec<MetadataRecord> = vec![
        ClusterIdentity {
            cluster_id: "cluster".to_owned(),
        }
        .into(),
        broker(1, vec![listener("PLAINTEXT", 9092), listener("OTHER", 9192)]).into(),
        broker(2, vec![listener("PLAINTEXT", 9094)]).into(),
    ];
    for name in topics {
        let topic_id = Bytes::copy_from_slice(topic_id_of(name).0.as_bytes());
        records.push(
            Topic {
                topic_id: topic_id.clone(),
                name: (*name).to_owned(),
            }
            .into(),
        );
        for (index, leader) in [(0, 1), (1, 2), (2, -1)] {
            let replicas = vec![leader.max(1)];
            let partition = Partition {
                topic_id: topic_id.clone(),
                index,
                isr: replicas.clone(),
                replicas,
                leader,
                ..Partition::default()
            };
            records.push(partition.into());
        }
    }
    let mut image = MetadataImage::new();
    image.replay_all(&records).unwrap();
    image
}

/// Handles a request as the controller would, with the clock at 0.
pub async fn decide(publisher: &MetadataPublisher, defaults: &ControlDefaults, call: ControlCall) -> ControlReply {
    let image = publisher.shared().image.load_full();
    let mut batch = decide_batch(
        &image,
        call.request.as_slice(),
        &mut ControlContext {
            now: TimestampMs(0),
            disks: &std::collections::BTreeMap::new(),
            replica_limits: &std::collections::BTreeMap::new(),
            defaults,
            random: &mut || image.offset().0.unsigned_abs(),
            config_rules: &AnyConfig,
            mutations: &mut Unmetered,
            account: Default::default(),
        },
    );
    publisher.publish(image.offset(), &batch.records).await.unwrap();
    ControlReply {
        outcome: batch.responses.pop().map(Outcome::Response),
    }
}
