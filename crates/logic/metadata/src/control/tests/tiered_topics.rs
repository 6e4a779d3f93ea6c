//! Turning tiered storage on and off, and brokers without a bucket.

use types::ErrorCode;

use super::cluster::{Cluster, code};
use crate::control::configs::tiered_topics::{check_change, unserved_topic};
use crate::image::{ConfigMap, ConfigResource};
use crate::levels::Release;
use crate::proto::control_request::Request;
use crate::proto::{ConfigResourceType, MetadataRecord, RegisterBrokerRequest, TierMark};
use crate::record::uuid_bytes;

const ENABLE: &str = "remote.storage.enable";

fn set(cluster: &mut Cluster, key: &str, value: Option<&str>) -> ErrorCode {
    cluster.set_config(ConfigResourceType::Topic, "t", key, value)
}

fn check(cluster: &Cluster, resource: &ConfigResource, key: &str, value: &str) -> Result<(), String> {
    let mut configs = ConfigMap::new();
    configs.insert(key.to_owned(), value.to_owned());
    check_change(&cluster.image, resource, &configs)
}

fn register_without_bucket(cluster: &mut Cluster, id: i32) -> ErrorCode {
    let request = RegisterBrokerRequest {
        features: vec![Release::current().to_feature()],
        ..cluster.registration(id)
    };
    code(cluster.request(Request::RegisterBroker(request)).error_code)
}

#[test]
fn turning_the_tier_off_needs_the_consent_to_delete() {
    let mut cluster = Cluster::with_brokers(1, 1);
    cluster.topic("t", &[1]);
    assert_eq!(set(&mut cluster, ENABLE, Some(" TRUE")), ErrorCode::None);
    assert_eq!(set(&mut cluster, ENABLE, Some("false")), ErrorCode::InvalidConfig);
    assert_eq!(set(&mut cluster, ENABLE, None), ErrorCode::InvalidConfig);
    set(&mut cluster, "remote.log.delete.on.disable", Some("true"));
    assert_eq!(set(&mut cluster, ENABLE, None), ErrorCode::None);
}

#[test]
fn a_tiered_topic_and_a_broker_without_a_bucket_exclude_each_other() {
    let mut cluster = Cluster::with_brokers(1, 1);
    cluster.topic("t", &[1]);
    assert_eq!(register_without_bucket(&mut cluster, 2), ErrorCode::None);
    assert_eq!(set(&mut cluster, ENABLE, Some("true")), ErrorCode::InvalidConfig);
    cluster.start(2, false);
    assert_eq!(set(&mut cluster, ENABLE, Some("true")), ErrorCode::None);
    assert_eq!(register_without_bucket(&mut cluster, 2), ErrorCode::UnsupportedVersion);
}

#[test]
fn an_internal_topic_is_not_tiered() {
    let topic = ConfigResource::Topic("__share_group_state".into());
    assert!(
        check(&Cluster::new(1), &topic, ENABLE, "true")
            .unwrap_err()
            .contains("internal topic")
    );
}

#[test]
fn records_that_only_the_bucket_has_need_it_and_are_never_compacted() {
    let mut cluster = Cluster::with_brokers(1, 1);
    cluster.topic("t", &[1]);
    for (version, start_offset, is_local) in [(1, 0, false), (2, 9, true)] {
        let records: Vec<MetadataRecord> = vec![
            TierMark {
                topic_id: uuid_bytes(cluster.image.topic("t").unwrap().id.0),
                version,
                start_offset,
                end_offset: 9,
                tiered_end: 9,
                ..TierMark::default()
            }
            .into(),
        ];
        cluster.image.replay_all(&records).unwrap();
        assert_eq!(unserved_topic(&cluster.image, &[]).is_none(), is_local);
        for (resource, key) in [
            (ConfigResource::Topic("t".into()), "cleanup.policy"),
            (ConfigResource::DefaultBroker, "log.cleanup.policy"),
        ] {
            assert_eq!(check(&cluster, &resource, key, "delete, compact").is_ok(), is_local);
        }
    }
}
