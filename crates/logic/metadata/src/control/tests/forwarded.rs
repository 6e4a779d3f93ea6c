//! Requests that a broker forwards: the controller checks the client's permissions, and describes the changes.

use access::{Operation, StandardAuthorizer};
use types::ErrorCode;

use super::cluster::Cluster;
use crate::control::authorize_voter_change;
use crate::image::{ConfigResource, config_record};
use crate::proto::control_request::Request;
use crate::proto::control_response::Response;
use crate::proto::*;
use crate::record::uuid_bytes;

const HOST: &str = "10.0.0.1";

/// A cluster whose controller has the super user `root`.
fn secured() -> Cluster {
    let mut cluster = Cluster::with_brokers(1, 1);
    cluster.defaults.authorizer = Some(StandardAuthorizer::new(vec!["root".to_owned()], false));
    cluster
}

fn origin(user: &str, host: &str) -> Origin {
    let (user, host) = (user.to_owned(), host.to_owned());
    Origin {
        user,
        host,
        ..Origin::default()
    }
}

fn from(user: &str, request: Request) -> ControlRequest {
    ControlRequest {
        origin: Some(origin(user, HOST)),
        ..request.into()
    }
}

/// The error codes of a request's entries, or the single code of a request without entries.
fn codes(cluster: &mut Cluster, user: &str, request: Request) -> Vec<i32> {
    let answer = cluster.request_all(&[from(user, request)]).remove(0);
    match answer.response {
        Some(Response::CreateTopics(answer)) => answer.topics.iter().map(|it| it.error_code).collect(),
        Some(Response::DeleteTopics(answer)) => answer.topics.iter().map(|it| it.error_code).collect(),
        Some(Response::CreatePartitions(answer)) => answer.topics.iter().map(|it| it.error_code).collect(),
        Some(Response::AlterConfigs(answer)) => answer.resources.iter().map(|it| it.error_code).collect(),
        _ => vec![answer.error_code],
    }
}

/// Allows `ann` an operation from `HOST`, on a topic or on `kafka-cluster`.
fn allow(operation: Operation, name: &str) -> Request {
    let acl = AccessControlEntry {
        resource_type: if name == "kafka-cluster" { 4 } else { 2 },
        resource_name: name.to_owned(),
        pattern_type: 3,
        principal: "User:ann".to_owned(),
        host: HOST.to_owned(),
        operation: operation as i32,
        permission_type: 3,
    };
    Request::CreateAcls(CreateAclsRequest { acls: vec![acl] })
}

fn delete_all_acls() -> Request {
    let filter = AclFilter {
        resource_type: 1,
        pattern_type: 1,
        operation: 1,
        permission_type: 1,
        ..AclFilter::default()
    };
    Request::DeleteAcls(DeleteAclsRequest { filters: vec![filter] })
}

fn set(entries: &[(ConfigResourceType, &str, &str, &str)]) -> Request {
    let resources = entries.iter().map(|&(kind, name, key, value)| AlterConfigsItem {
        resource_type: kind.into(),
        resource_name: name.to_owned(),
        alterations: vec![ConfigAlteration {
            key: key.to_owned(),
            operation: ConfigOperation::Set.into(),
            value: Some(value.to_owned()),
        }],
        replace_all: false,
    });
    Request::AlterConfigs(AlterConfigsRequest {
        resources: resources.collect(),
        validate_only: false,
        controller_ids: Vec::new(),
    })
}

fn token(owner: &str) -> Request {
    Request::CreateToken(CreateTokenRequest {
        token_id: "id".to_owned(),
        owner: owner.to_owned(),
        requester: "ann".to_owned(),
        max_lifetime_ms: 1,
        period_ms: 1,
        ..CreateTokenRequest::default()
    })
}

#[test]
fn requests_about_the_cluster_need_a_permission_on_the_controller() {
    let mut cluster = secured();
    let offset = cluster.image.offset();
    for request in [
        allow(Operation::All, "kafka-cluster"),
        Request::AlterPolicy(Default::default()),
        delete_all_acls(),
        Request::AlterScramCredentials(Default::default()),
        Request::AlterClientQuotas(Default::default()),
        Request::ElectLeaders(Default::default()),
        Request::AlterPartitionReassignments(Default::default()),
        Request::UnregisterBroker(UnregisterBrokerRequest { broker_id: 1 }),
        Request::UpdateFeatures(Default::default()),
        Request::RescueTopic(Default::default()),
        Request::SetTopicAside(Default::default()),
    ] {
        assert_eq!(codes(&mut cluster, "ann\n", request), [31]);
    }
    assert_eq!(codes(&mut cluster, "ann", token("root")), [65]);
    assert_eq!((cluster.image.offset(), cluster.denials.len()), (offset, 12));
    assert_eq!(
        cluster.denials[0].to_string(),
        "Principal = User:ann\\n is Denied operation = ALTER from host = 10.0.0.1 on resource = \
         Cluster:LITERAL:kafka-cluster for a forwarded request based on rule DefaultDeny"
    );
    assert_eq!(codes(&mut cluster, "ann", token("ann")), [0]);

    assert_eq!(
        codes(&mut cluster, "root", allow(Operation::Alter, "kafka-cluster")),
        [0]
    );
    let may_change_voters = |host| authorize_voter_change(&cluster.image, &origin("ann", host), &cluster.defaults).0;
    assert!(may_change_voters(HOST).is_ok());
    assert!(may_change_voters("10.0.0.2").is_err() && may_change_voters("").is_err());
    assert_eq!(
        codes(&mut cluster, "ann", Request::AlterClientQuotas(Default::default())),
        [31]
    );
    // The second request already meets the ACLs that the first one leaves.
    let answers = cluster.request_all(&[from("ann", delete_all_acls()), from("ann", allow(Operation::Read, "t"))]);
    assert_eq!([answers[0].error_code, answers[1].error_code], [0, 31]);
}

#[test]
fn each_topic_and_resource_is_decided_by_itself() {
    let mut cluster = secured();
    let theirs = cluster.topic("theirs", &[1]);
    cluster.request(allow(Operation::All, "mine"));
    cluster.request(allow(Operation::Describe, "absent"));
    let topics = ["other", "mine"].map(|name| CreateTopicItem {
        name: name.to_owned(),
        partitions: 1,
        replication_factor: 1,
        ..Default::default()
    });
    let (topics, validate_only) = (topics.to_vec(), false);
    let create = Request::CreateTopics(CreateTopicsRequest { topics, validate_only });
    assert_eq!(codes(&mut cluster, "ann", create.clone()), [29, 0]);
    cluster.request(allow(Operation::Create, "kafka-cluster"));
    assert_eq!(codes(&mut cluster, "ann", create), [0, 36]);

    let topics = ["mine", "theirs"].map(|name| CreatePartitionsItem {
        name: name.to_owned(),
        count: 2,
        ..Default::default()
    });
    let topics = topics.to_vec();
    let grow = Request::CreatePartitions(CreatePartitionsRequest { topics, validate_only });
    assert_eq!(codes(&mut cluster, "ann", grow), [0, 29]);

    let configure = set(&[
        (ConfigResourceType::Topic, "theirs", "retention.ms", "1"),
        (ConfigResourceType::Topic, "mine", "retention.ms", "1"),
        (
            ConfigResourceType::Group,
            "mine",
            "consumer.session.timeout.ms",
            "50000",
        ),
        (ConfigResourceType::Broker, "", "log.retention.ms", "1"),
    ]);
    assert_eq!(codes(&mut cluster, "ann", configure), [29, 0, 30, 31]);

    let by_name = ["theirs", "unknown", "absent", "mine"].map(|name| DeleteTopicItem {
        name: name.to_owned(),
        ..Default::default()
    });
    let mut topics = by_name.to_vec();
    topics.push(DeleteTopicItem {
        name: String::new(),
        topic_id: uuid_bytes(theirs.topic_id.0),
    });
    let delete = Request::DeleteTopics(DeleteTopicsRequest { topics });
    assert_eq!(codes(&mut cluster, "ann", delete), [29, 29, 3, 0, 29]);
    assert_eq!(cluster.image.topic("theirs").unwrap().partition_count(), 1);
}

#[test]
fn a_controller_without_an_authorizer_allows_all_but_acls() {
    let mut cluster = Cluster::with_brokers(1, 1);
    assert_eq!(codes(&mut cluster, "ann", token("root")), [0]);
    for request in [allow(Operation::Read, "t"), delete_all_acls()] {
        let disabled = i32::from(ErrorCode::SecurityDisabled.code());
        assert_eq!(codes(&mut cluster, "ann", request), [disabled]);
    }
}

#[test]
fn each_change_is_described_with_its_principal_and_without_secrets() {
    let mut cluster = secured();
    let user = UserScramCredential {
        name: "bob".to_owned(),
        mechanism: 1,
        iterations: 4_096,
        salt: "geheim".into(),
        stored_key: "geheim".into(),
        server_key: "geheim".into(),
    };
    let quota = ClientQuotaChange {
        entity: vec![QuotaEntityPart {
            kind: "user".to_owned(),
            name: None,
        }],
        operations: vec![ClientQuotaOperation {
            key: "producer_byte_rate".to_owned(),
            value: Some(5.0),
        }],
    };
    for request in [
        Request::AlterScramCredentials(AlterScramCredentialsRequest {
            deletions: Vec::new(),
            upsertions: vec![user],
        }),
        Request::AlterClientQuotas(AlterClientQuotasRequest {
            entries: vec![quota],
            validate_only: false,
        }),
        set(&[(
            ConfigResourceType::Broker,
            "1",
            "listener.name.a.ssl.key.password",
            "geheim",
        )]),
        set(&[(
            ConfigResourceType::Broker,
            "1",
            "config.providers.a.param.token",
            "geheim",
        )]),
        set(&[(ConfigResourceType::Broker, "", "log.retention.ms", "7")]),
        allow(Operation::Read, "t"),
    ] {
        assert_eq!(codes(&mut cluster, "root", request), [0]);
    }
    // A broker's own request names no client.
    assert_eq!(cluster.request(delete_all_acls()).error_code, 0);
    let lines = cluster.changes.iter();
    let lines: Vec<String> = lines
        .map(|it| format!("{} {}: {}", it.principal, it.event, it.subject))
        .collect();
    let acl = "StandardAcl[resourceType=TOPIC, resourceName=t, patternType=LITERAL, principal=User:ann, \
               host=10.0.0.1, operation=READ, permissionType=ALLOW]";
    let expected = [
        "User:root set a SCRAM credential: SCRAM-SHA-256 of User:bob",
        "User:root set a quota: producer_byte_rate=5 of user <default>",
        "User:root set a configuration: listener.name.a.ssl.key.password=[hidden] of broker 1",
        "User:root set a configuration: config.providers.a.param.token=[hidden] of broker 1",
        "User:root set a configuration: log.retention.ms=7 of broker <default>",
        &format!("User:root created an ACL: {acl}"),
        &format!("unknown deleted an ACL: {acl}"),
    ];
    assert_eq!(lines, expected);
}

#[test]
fn a_purge_needs_delete_on_the_topic_and_an_undelete_alter_on_the_cluster() {
    let mut cluster = secured();
    cluster.topic("t", &[1]);
    let topic_id = cluster.delete("t").unwrap().topic_id;
    let purge = Request::PurgeTopic(PurgeTopicRequest { topic_id });
    assert_eq!(codes(&mut cluster, "ann", purge.clone()), [29]);
    cluster.request(allow(Operation::Delete, "t"));
    assert_eq!(
        codes(&mut cluster, "ann", Request::UndeleteTopic(Default::default())),
        [31]
    );
    assert_eq!(codes(&mut cluster, "ann", purge), [0]);
}

fn join(groups: impl IntoIterator<Item = String>) -> Request {
    Request::AlterUserGroups(AlterUserGroupsRequest {
        user: "ann".to_owned(),
        add: groups.into_iter().collect(),
        remove: Vec::new(),
    })
}

#[test]
fn stored_groups_need_alter_a_finished_upgrade_and_valid_names() {
    let (mut cluster, one) = (secured(), |name: &str| join([name.to_owned()]));
    let too_many = join((0..=access::GROUPS_MAX).map(|number| number.to_string()));
    for (user, request, expected) in [
        ("ann", one("a"), ErrorCode::ClusterAuthorizationFailed),
        ("root", one("*"), ErrorCode::InvalidRequest),
        ("root", one(""), ErrorCode::InvalidRequest),
        ("root", too_many, ErrorCode::PolicyViolation),
        ("root", one("a"), ErrorCode::None),
    ] {
        assert_eq!(codes(&mut cluster, user, request), [i32::from(expected.code())]);
    }
    assert_eq!(cluster.image.acls().memberships().of("ann").names(), ["a"]);
    let refusal = Cluster::at(crate::levels::Level::OLDEST, 1).request(one("a"));
    assert!(refusal.error_message.contains("finished upgrade"));
}

#[test]
fn a_group_gets_only_a_dead_letter_topic_that_the_client_controls() {
    let mut cluster = secured();
    let Request::CreateAcls(mut on_group) = allow(Operation::All, "g") else {
        unreachable!()
    };
    on_group.acls[0].resource_type = 3;
    for acl in [
        Request::CreateAcls(on_group),
        allow(Operation::Read, "dlq.read"),
        allow(Operation::Write, "dlq.written"),
        allow(Operation::AlterConfigs, "dlq.managed"),
    ] {
        assert_eq!(codes(&mut cluster, "root", acl), [0]);
    }
    let key = "errors.deadletterqueue.topic.name";
    for (user, topic, expected) in [
        ("ann", "dlq.read", 29),
        ("ann", " dlq.other", 29),
        ("ann", "dlq.written", 0),
        ("ann", "dlq.managed", 0),
        ("root", "dlq.other", 0),
        ("ann", "dlq.other", 0),
        ("ann", "", 0),
        ("ann", "dlq.other", 29),
    ] {
        let request = set(&[(ConfigResourceType::Group, "g", key, topic)]);
        assert_eq!(codes(&mut cluster, user, request), [expected], "{user} {topic}");
    }
}

#[test]
fn the_settings_of_all_groups_are_bounded() {
    let (mut cluster, key) = (secured(), "share.auto.offset.reset");
    let name = |number: usize| number.to_string() + &"g".repeat(32_000);
    for number in 0..1_000 {
        let record = config_record(&ConfigResource::Group(name(number)), key, Some("earliest"));
        cluster.image.replay(&record).unwrap();
    }
    let mut change = |numbers: std::ops::Range<usize>| {
        let names = Vec::from_iter(numbers.map(name));
        let entries = names.iter().map(|it| (ConfigResourceType::Group, &**it, key, "latest"));
        codes(&mut cluster, "root", set(&Vec::from_iter(entries)))
    };
    let refused = i32::from(ErrorCode::PolicyViolation.code());
    let added = change(1_000..1_040);
    assert_eq!((added[0], added[39]), (0, refused));
    assert_eq!(change(0..1), [0]);
}
