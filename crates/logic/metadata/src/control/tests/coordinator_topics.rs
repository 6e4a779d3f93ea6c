//! The changes that the topics of coordinators refuse.

use types::ErrorCode;

use super::cluster::{Cluster, code};
use crate::proto::control_request::Request;
use crate::proto::control_response::Response;
use crate::proto::{self, ConfigAlteration, ConfigOperation, ConfigResourceType};

const TOPICS: [&str; 2] = ["__consumer_offsets", "__transaction_state"];
const SHARE_TOPIC: &str = "__share_group_state";

#[test]
fn a_coordinators_topic_gets_no_more_partitions() {
    for name in TOPICS.into_iter().chain([SHARE_TOPIC]) {
        let mut cluster = Cluster::with_brokers(1, 1);
        cluster.topic(name, &[1]);
        let request = proto::CreatePartitionsRequest {
            topics: vec![proto::CreatePartitionsItem {
                name: name.to_owned(),
                count: 5,
                ..Default::default()
            }],
            validate_only: false,
        };
        let Some(Response::CreatePartitions(answer)) = cluster.request(Request::CreatePartitions(request)).response
        else {
            panic!("another response");
        };
        assert_eq!(code(answer.topics[0].error_code), ErrorCode::InvalidRequest);
        assert!(answer.topics[0].error_message.contains("can't change"));
        assert_eq!(cluster.image.topic(name).unwrap().partition_count(), 1);
    }
}

#[test]
fn a_coordinators_topic_is_compacted_from_its_creation_on_and_stays_so() {
    use ConfigOperation::{Append, Delete, Set, Subtract};
    for name in TOPICS {
        let mut cluster = Cluster::with_brokers(1, 1);
        cluster.topic(name, &[1]);
        for (key, operation, value, replace_all, expected) in [
            ("cleanup.policy", Set, "delete", false, ErrorCode::InvalidConfig),
            ("cleanup.policy", Append, "delete", false, ErrorCode::InvalidConfig),
            ("cleanup.policy", Subtract, "compact", false, ErrorCode::InvalidConfig),
            ("cleanup.policy", Delete, "", false, ErrorCode::None),
            // The old AlterConfigs drops every key that the request doesn't repeat.
            ("segment.ms", Set, "1000", true, ErrorCode::None),
        ] {
            let answer = alter(&mut cluster, name, (key, operation, value), replace_all);
            assert_eq!(answer, expected, "{operation:?}");
            assert_eq!(cluster.image.topic_config(&name.into())["cleanup.policy"], "compact");
        }
    }
}

#[test]
fn the_state_of_share_groups_is_neither_compacted_nor_deleted_by_retention() {
    use ConfigOperation::{Delete, Set};
    let mut cluster = Cluster::with_brokers(1, 1);
    cluster.topic(SHARE_TOPIC, &[1]);
    for (change, expected) in [
        (("cleanup.policy", Set, "compact"), ErrorCode::InvalidConfig),
        (("retention.ms", Set, "1000"), ErrorCode::InvalidConfig),
        (("retention.bytes", Set, "1000"), ErrorCode::InvalidConfig),
        (("retention.ms", Delete, ""), ErrorCode::None),
    ] {
        assert_eq!(alter(&mut cluster, SHARE_TOPIC, change, false), expected, "{change:?}");
        let configs = cluster.image.topic_config(&SHARE_TOPIC.into());
        assert_eq!(configs.values().collect::<Vec<_>>(), ["delete", "-1"]);
    }
}

fn alter(
    cluster: &mut Cluster,
    name: &str,
    (key, operation, value): (&str, ConfigOperation, &str),
    replace_all: bool,
) -> ErrorCode {
    let item = proto::AlterConfigsItem {
        resource_type: ConfigResourceType::Topic.into(),
        resource_name: name.to_owned(),
        alterations: vec![ConfigAlteration {
            key: key.to_owned(),
            operation: operation.into(),
            value: Some(value.to_owned()),
        }],
        replace_all,
    };
    let request = proto::AlterConfigsRequest {
        resources: vec![item],
        validate_only: false,
        controller_ids: Vec::new(),
    };
    let Some(Response::AlterConfigs(answer)) = cluster.request(Request::AlterConfigs(request)).response else {
        panic!("another response");
    };
    code(answer.resources[0].error_code)
}
