//! The topic keys for schemas, and the protection of `_schemas`.

use types::ErrorCode;

use super::cluster::{Cluster, code};
use crate::image::ConfigMap;
use crate::proto::ConfigResourceType;
use crate::proto::control_request::Request;
use crate::schemas::{OWNED_KEY, SCHEMAS_TOPIC, check_configs, is_registrys, registry_feature};

fn set(cluster: &mut Cluster, topic: &str, key: &str, value: Option<&str>) -> ErrorCode {
    cluster.set_config(ConfigResourceType::Topic, topic, key, value)
}

fn add_registry(cluster: &mut Cluster) {
    let mut request = cluster.registration(2);
    request.features.push(registry_feature(8081, false));
    assert_eq!(
        code(cluster.request(Request::RegisterBroker(request)).error_code),
        ErrorCode::None
    );
}

#[test]
fn a_check_needs_a_registry() {
    let check = |cluster: &Cluster, value: &str| {
        let mut configs = ConfigMap::new();
        configs.insert("klamm.schema.value".to_owned(), value.to_owned());
        check_configs(&cluster.image, &"t".into(), &configs)
    };
    let mut cluster = Cluster::with_brokers(1, 1);
    assert_eq!(check(&cluster, "off"), Ok(()));
    assert!(
        check(&cluster, "id")
            .unwrap_err()
            .contains("klamm.schema.registry.listener")
    );
    add_registry(&mut cluster);
    assert_eq!(check(&cluster, "id"), Ok(()));
}

#[test]
fn the_topic_is_protected_only_with_the_mark_and_a_registry() {
    let mut cluster = Cluster::with_brokers(1, 1);
    cluster.topic(SCHEMAS_TOPIC, &[1]);
    set(&mut cluster, SCHEMAS_TOPIC, "cleanup.policy", Some("compact"));
    set(&mut cluster, SCHEMAS_TOPIC, OWNED_KEY, Some("true"));
    assert!(!is_registrys(&cluster.image, SCHEMAS_TOPIC));
    add_registry(&mut cluster);
    assert_eq!(
        set(&mut cluster, SCHEMAS_TOPIC, OWNED_KEY, None),
        ErrorCode::InvalidConfig
    );
    for policy in [None, Some("delete"), Some("compact,delete")] {
        assert_eq!(
            set(&mut cluster, SCHEMAS_TOPIC, "cleanup.policy", policy),
            ErrorCode::InvalidConfig
        );
    }
    assert_eq!(
        set(&mut cluster, SCHEMAS_TOPIC, OWNED_KEY, Some("false")),
        ErrorCode::None
    );
    assert_eq!(
        set(&mut cluster, SCHEMAS_TOPIC, "cleanup.policy", None),
        ErrorCode::None
    );
}
