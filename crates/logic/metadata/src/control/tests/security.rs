//! ACLs, SCRAM credentials and delegation tokens.

use sasl::scram::ScramMechanism;
use types::{ErrorCode, TimestampMs};

use super::cluster::Cluster;
use crate::MetadataImage;
use crate::control::{AnyConfig, ControlContext, MutationAccount, Unmetered, decide_batch};
use crate::proto::control_request::Request;
use crate::proto::control_response::Response;
use crate::proto::*;

fn ask(cluster: &mut Cluster, request: Request) -> Result<Response, ErrorCode> {
    let answer = cluster.request(request);
    answer.response.ok_or(ErrorCode::from_code(answer.error_code as i16))
}

fn topic(number: usize) -> String {
    format!("{number:0120}")
}

fn create_acls(topics: impl IntoIterator<Item = usize>) -> Request {
    let acls = topics.into_iter().map(|number| AccessControlEntry {
        resource_type: 2,
        resource_name: topic(number),
        pattern_type: 3,
        principal: "User:ann".to_owned(),
        host: "*".to_owned(),
        operation: 3,
        permission_type: 3,
    });
    Request::CreateAcls(CreateAclsRequest { acls: acls.collect() })
}

fn delete_acls(topics: impl IntoIterator<Item = Option<usize>>) -> Request {
    let filters = topics.into_iter().map(|number| AclFilter {
        resource_type: 1,
        resource_name: number.map(topic),
        pattern_type: 1,
        operation: 1,
        permission_type: 1,
        ..AclFilter::default()
    });
    Request::DeleteAcls(DeleteAclsRequest {
        filters: filters.collect(),
    })
}

fn user(name: &str, mechanism: i32, iterations: u32) -> UserScramCredential {
    UserScramCredential {
        name: name.to_owned(),
        mechanism,
        iterations,
        salt: "secret 1".into(),
        stored_key: "secret 2".into(),
        server_key: "secret 3".into(),
    }
}

fn alter_users(deleted: &[&str], upsertions: Vec<UserScramCredential>) -> Request {
    let deletions = deleted.iter().map(|name| RemoveUserScramCredential {
        name: (*name).to_owned(),
        mechanism: 1,
    });
    Request::AlterScramCredentials(AlterScramCredentialsRequest {
        deletions: deletions.collect(),
        upsertions,
    })
}

fn create_token(id: &str, renewers: usize) -> Request {
    Request::CreateToken(CreateTokenRequest {
        token_id: id.to_owned(),
        owner: "ann".to_owned(),
        requester: "root".to_owned(),
        renewers: vec!["bob".to_owned(); renewers],
        max_lifetime_ms: 100,
        period_ms: 10,
        disconnected_at_ms: 0,
    })
}

#[test]
fn an_acl_is_written_once_and_removed_once() {
    let mut cluster = Cluster::new(1);
    cluster.records.clear();
    ask(&mut cluster, create_acls([1, 1, 2])).unwrap();
    ask(&mut cluster, create_acls([2])).unwrap();
    let Ok(Response::DeleteAcls(answer)) = ask(&mut cluster, delete_acls([Some(1), None, Some(3)])) else {
        panic!()
    };
    assert!(answer.results.iter().map(|result| result.deleted.len()).eq([1, 2, 0]));
    assert_eq!((cluster.records.len(), cluster.image.acls().len()), (4, 0));
}

#[test]
fn the_acls_of_a_request_change_in_one_entry_or_not_at_all() {
    let Cluster {
        mut image, defaults, ..
    } = Cluster::new(1);
    let mut decide = |request: Request| {
        let mut context = ControlContext {
            now: TimestampMs(0),
            disks: &std::collections::BTreeMap::new(),
            replica_limits: &std::collections::BTreeMap::new(),
            defaults: &defaults,
            random: &mut || 0,
            config_rules: &AnyConfig,
            mutations: &mut Unmetered,
            account: MutationAccount::default(),
        };
        let batch = decide_batch(&image, &[request.into()], &mut context);
        image = batch.image_after.clone();
        (batch.responses[0].error_code, batch.entries().len(), image.acls().len())
    };
    assert_eq!(decide(create_acls(0..10_001)), (44, 0, 0));
    assert_eq!(decide(create_acls(0..10_000)), (0, 1, 10_000));
    assert_eq!(decide(create_acls([10_000])), (0, 1, 10_001));
    assert_eq!(decide(delete_acls([Some(1), None])), (42, 0, 10_001));
    assert_eq!(decide(delete_acls((0..10_000).map(Some))), (0, 1, 1));
}

#[test]
fn each_user_gets_the_error_of_kafka() {
    let mut cluster = Cluster::new(1);
    let users = vec![
        user("", 1, 4096),
        user("a", 1, 4096),
        user("b", 1, 4095),
        user("c", 2, 16_385),
        user("d", 3, 4096),
        user("e", 1, 4096),
        user("e", 2, 4096),
        user("f", 1, 4096),
        user("g", 1, 16_384),
    ];
    let Ok(Response::AlterScramCredentials(answer)) = ask(&mut cluster, alter_users(&["f"], users)) else {
        panic!()
    };
    assert!(
        answer
            .results
            .iter()
            .map(|result| result.error_code)
            .eq([93, 0, 93, 93, 33, 92, 91, 0])
    );
    ask(&mut cluster, alter_users(&[], vec![user("a", 2, 4096)])).unwrap();
    ask(&mut cluster, alter_users(&["a", "g"], Vec::new())).unwrap();
    assert!(cluster.image.scram_users().eq(["a"]));
    assert_eq!(cluster.image.scram_credential("a", ScramMechanism::Sha256), None);
}

#[test]
fn only_a_new_cluster_gets_the_first_users() {
    for (is_new, level, users) in [(true, 5, 1), (true, 6, 1), (false, 6, 0)] {
        let mut cluster = Cluster::new(1);
        if is_new {
            cluster.image = MetadataImage::new();
        }
        let request = BootstrapRequest {
            cluster_id: "castle".to_owned(),
            level,
            first_users: vec![user("ann", 1, 4096)],
            first_features: Vec::new(),
        };
        ask(&mut cluster, Request::Bootstrap(request)).unwrap();
        assert_eq!(cluster.image.scram_users().count(), users);
    }
}

#[test]
fn a_new_cluster_gets_the_formatted_levels_of_the_features_that_can_be_set() {
    use crate::features::{GROUP_VERSION, KafkaFeature, TRANSACTION_VERSION, first_levels};

    let mut cluster = Cluster::new(1);
    cluster.image = MetadataImage::new();
    let formatted = [(TRANSACTION_VERSION, 1), ("metadata.version", 30), ("share.version", 1)];
    let request = BootstrapRequest {
        cluster_id: "castle".to_owned(),
        level: 6,
        first_users: Vec::new(),
        first_features: first_levels(&formatted.map(|(name, level)| (name.to_owned(), level)).into()),
    };
    ask(&mut cluster, Request::Bootstrap(request)).unwrap();
    let level = |name| KafkaFeature::named(name).unwrap().level(&cluster.image);
    assert_eq!(
        [GROUP_VERSION, TRANSACTION_VERSION, "metadata.version"].map(level),
        [0, 1, 30]
    );
}

#[test]
fn a_token_is_renewed_up_to_its_lifetime_and_removed_after_its_expiry() {
    let mut cluster = Cluster::new(1);
    let renew = |id: &str, user: &str| {
        Request::RenewToken(RenewTokenRequest {
            token_id: id.to_owned(),
            user: user.to_owned(),
            period_ms: i64::MAX,
        })
    };
    let expire = |id: &str, user: &str, period_ms| {
        Request::ExpireToken(ExpireTokenRequest {
            token_id: id.to_owned(),
            user: user.to_owned(),
            period_ms,
        })
    };
    for (now, request, expected) in [
        (0, create_token("t", 1), Ok(10)),
        (0, create_token("u", 1), Ok(10)),
        (0, create_token("v", 101), Err(ErrorCode::PolicyViolation)),
        (5, renew("t", "root"), Err(ErrorCode::DelegationTokenOwnerMismatch)),
        (5, expire("t", "eve", -1), Err(ErrorCode::DelegationTokenOwnerMismatch)),
        (10, renew("t", "bob"), Ok(100)),
        (11, renew("u", "ann"), Err(ErrorCode::DelegationTokenExpired)),
        (11, expire("u", "ann", 5), Err(ErrorCode::DelegationTokenExpired)),
        (11, Request::RemoveExpiredTokens(RemoveExpiredTokensRequest {}), Ok(0)),
        (11, renew("u", "ann"), Err(ErrorCode::DelegationTokenNotFound)),
        (11, expire("t", "ann", 5), Ok(16)),
        (12, expire("t", "bob", -1), Ok(12)),
    ] {
        cluster.now = TimestampMs(now);
        let expiry = ask(&mut cluster, request.clone()).map(|response| match response {
            Response::CreateToken(token) | Response::RenewToken(token) | Response::ExpireToken(token) => {
                token.expiry_timestamp_ms
            }
            _ => 0,
        });
        assert_eq!(expiry, expected, "{request:?}");
    }
    assert_eq!(cluster.image.delegation_tokens().count(), 0);
}

#[test]
fn a_disconnection_needs_level_6_moves_forward_and_ends_the_users_tokens() {
    let disconnect = |name: &str| {
        let name = name.to_owned();
        Request::DisconnectUser(DisconnectCall { name, force: false })
    };
    let mut upgrading = Cluster::at(crate::levels::Level::OLDEST, 1);
    assert_eq!(
        ask(&mut upgrading, disconnect("ann")),
        Err(ErrorCode::UnsupportedVersion)
    );

    let mut cluster = Cluster::new(1);
    cluster.now = TimestampMs(0);
    ask(&mut cluster, create_token("t", 1)).unwrap();
    assert_eq!(ask(&mut cluster, disconnect("")), Err(ErrorCode::InvalidRequest));
    // Bob may only renew the token.
    for (now, name, time_ms, tokens) in [(5, "bob", 5, 1), (7, "ann", 7, 0), (7, "ann", 8, 0), (3, "ann", 9, 0)] {
        let before = cluster.image.clone();
        assert!(!cluster.image.may_have_disconnected_since(&before));
        cluster.now = TimestampMs(now);
        ask(&mut cluster, disconnect(name)).unwrap();
        assert!(cluster.image.may_have_disconnected_since(&before));
        assert_eq!(cluster.image.disconnected_at_ms(name), Some(time_ms));
        assert_eq!(cluster.image.delegation_tokens().count(), tokens);
    }
}

#[test]
fn a_connection_from_before_a_disconnection_gets_no_token() {
    let mut cluster = Cluster::new(1);
    cluster.now = TimestampMs(5);
    let name = "root".to_owned();
    ask(
        &mut cluster,
        Request::DisconnectUser(DisconnectCall { name, force: false }),
    )
    .unwrap();
    let mut request = create_token("t", 1);
    assert_eq!(
        ask(&mut cluster, request.clone()),
        Err(ErrorCode::DelegationTokenRequestNotAllowed)
    );
    if let Request::CreateToken(asked) = &mut request {
        asked.disconnected_at_ms = 5;
    }
    ask(&mut cluster, request).unwrap();
}

#[test]
fn requests_records_and_the_image_hide_their_secrets() {
    let mut cluster = Cluster::with_brokers(1, 1);
    let password = ConfigAlteration {
        key: "ssl.key.password".to_owned(),
        value: Some("secret".to_owned()),
        ..Default::default()
    };
    let item = AlterConfigsItem {
        resource_type: 4,
        resource_name: "1".to_owned(),
        alterations: vec![password],
        replace_all: false,
    };
    let configure = Request::AlterConfigs(AlterConfigsRequest {
        resources: vec![item],
        validate_only: false,
        controller_ids: Vec::new(),
    });
    let requests = [configure, alter_users(&[], vec![user("ann", 1, 4096)])].map(ControlRequest::from);
    cluster.request_all(&requests);
    for text in [
        format!("{requests:?}"),
        format!("{:?}", cluster.records),
        format!("{:?}", cluster.image),
    ] {
        assert!(
            text.contains("ann") && text.contains("ssl.key") && !text.contains("secret"),
            "{text}"
        );
    }
}

#[test]
fn tokens_end_with_a_credential_of_their_owner_or_requester() {
    for (name, mechanisms, left) in [
        ("ann", &[1][..], 0),
        ("root", &[1], 0),
        ("ann", &[1, 2], 0),
        ("bob", &[1], 1),
    ] {
        let mut cluster = Cluster::new(1);
        for mechanism in mechanisms {
            ask(&mut cluster, alter_users(&[], vec![user(name, *mechanism, 4_096)])).unwrap();
        }
        ask(&mut cluster, create_token("t", 1)).unwrap();
        ask(&mut cluster, alter_users(&[name], Vec::new())).unwrap();
        assert_eq!(cluster.image.delegation_tokens().count(), left, "{name} {mechanisms:?}");
    }
}

#[test]
fn tokens_end_with_a_new_password_of_their_owner_or_requester() {
    for (name, mechanism, iterations, stored_key, left) in [
        ("ann", 1, 4_096, "another key", 0),
        ("root", 1, 4_096, "another key", 0),
        ("bob", 1, 4_096, "another key", 1),
        ("ann", 1, 4_096, "secret 2", 1),
        ("ann", 2, 4_096, "another key", 1),
        ("ann", 1, 1, "another key", 1),
    ] {
        let mut cluster = Cluster::new(1);
        ask(&mut cluster, alter_users(&[], vec![user(name, 1, 4_096)])).unwrap();
        ask(&mut cluster, create_token("t", 1)).unwrap();
        let changed = UserScramCredential {
            stored_key: stored_key.into(),
            ..user(name, mechanism, iterations)
        };
        ask(&mut cluster, alter_users(&[], vec![changed])).unwrap();
        let case = format!("{name} {mechanism} {iterations} {stored_key}");
        assert_eq!(cluster.image.delegation_tokens().count(), left, "{case}");
    }
}
