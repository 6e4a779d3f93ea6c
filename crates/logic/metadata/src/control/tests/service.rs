//! Tests of brokers that are cordoned or in maintenance.

use config::{BrokerDefaults, Properties};
use types::{BrokerId, ErrorCode};

use super::cluster::{Cluster, code};
use super::placement::{counts, grow, placed};
use super::topics::item;
use crate::balance::log_dir_features;
use crate::balance::settings::{BROKER_MODE, BROKER_REPLACEMENT, CORDONED_LOG_DIRS};
use crate::proto::control_request::Request;
use crate::proto::{self, ConfigResourceType};

fn try_set(cluster: &mut Cluster, id: i32, key: &str, value: &str) -> ErrorCode {
    cluster.set_config(ConfigResourceType::Broker, &id.to_string(), key, Some(value))
}

fn set(cluster: &mut Cluster, id: i32, key: &str, value: &str) {
    assert_eq!(try_set(cluster, id, key, value), ErrorCode::None);
}

#[test]
fn a_cordoned_or_drained_broker_gets_no_new_replicas() {
    for (key, value) in [(CORDONED_LOG_DIRS, "*"), (BROKER_MODE, "drain")] {
        let mut cluster = Cluster::with_brokers(3, 1);
        cluster.topic("on", &[3]);
        cluster.topic("off", &[1]);
        set(&mut cluster, 3, key, value);
        placed(&mut cluster, "t", 4, 2).unwrap();
        assert_eq!(grow(&mut cluster, "t", 6, &[]), ErrorCode::None);
        assert_eq!(counts(&cluster)[2], (1, 1));
        assert_eq!(
            placed(&mut cluster, "wide", 1, 3),
            Err(ErrorCode::InvalidReplicationFactor)
        );

        let refused = ErrorCode::InvalidReplicaAssignment;
        let mut manual = item("manual", -1, -1);
        manual.assignments = vec![proto::ReplicaAssignment {
            index: 0,
            replicas: vec![1, 3],
        }];
        assert_eq!(code(cluster.create(manual).error_code), refused);
        assert_eq!(grow(&mut cluster, "on", 2, &[&[3]]), refused);
        assert_eq!(cluster.reassign("off", Some(&[3])), refused);
        assert_eq!(cluster.reassign("on", Some(&[1, 3])), ErrorCode::None);
        assert_eq!(cluster.reassign("on", None), ErrorCode::None);
    }
}

#[test]
fn a_broker_is_cordoned_when_all_its_directories_are() {
    for (file, dynamic, expected) in [
        ("", None, false),
        ("/a", None, false),
        ("/a,/b", None, true),
        ("*", None, true),
        ("*", Some(""), false),
        ("/a", Some("/b"), false),
        ("", Some("/a,/removed"), false),
        ("", Some("/b, /a"), true),
        ("", Some("*"), true),
    ] {
        let mut cluster = Cluster::new(1);
        let config = BrokerDefaults::new(Properties::parse(&format!("{CORDONED_LOG_DIRS}={file}")));
        let mut registration = cluster.registration(1);
        registration
            .features
            .extend(log_dir_features(&config, &["/a".into(), "/b".into()]));
        assert_eq!(cluster.request(Request::RegisterBroker(registration)).error_code, 0);
        if let Some(value) = dynamic {
            set(&mut cluster, 1, CORDONED_LOG_DIRS, value);
        }
        assert_eq!(cluster.image.is_cordoned(BrokerId(1)), expected, "{file} {dynamic:?}");
    }
}

#[test]
fn leaders_leave_for_maintenance_stay_away_through_a_restart_and_return() {
    let mut cluster = Cluster::with_brokers(3, 2);
    let id = cluster.topic("t", &[1, 2, 3]);
    set(&mut cluster, 1, BROKER_MODE, "maintenance");
    assert_eq!(cluster.state(id), (2, vec![1, 2, 3], vec![], vec![]));
    cluster.fence(1);
    cluster.start(1, false);
    assert_eq!(cluster.propose(id, &[1, 2, 3]).error_code, 0);
    assert_eq!(cluster.rebalance(), 0);
    assert_eq!(cluster.elect("t", false), ErrorCode::PreferredLeaderNotAvailable);
    cluster.fence(2);
    assert_eq!(cluster.state(id).0, 3);
    set(&mut cluster, 1, BROKER_MODE, "normal");
    assert_eq!(cluster.state(id).0, 1);
}

#[test]
fn a_broker_in_maintenance_leads_while_no_other_can() {
    let mut cluster = Cluster::with_brokers(2, 1);
    let ids = [cluster.topic("alone", &[1]), cluster.topic("t", &[1, 2])];
    let leaders = |cluster: &Cluster| ids.map(|id| cluster.state(id).0);
    set(&mut cluster, 1, BROKER_MODE, "maintenance");
    assert_eq!(leaders(&cluster), [1, 2]);
    cluster.fence(2);
    assert_eq!(leaders(&cluster), [1, 1]);
    cluster.start(2, false);
    assert_eq!(leaders(&cluster), [1, 1]);
    assert_eq!(
        code(cluster.propose(ids[1], &[1, 2]).error_code),
        ErrorCode::NewLeaderElected
    );
    assert_eq!(leaders(&cluster), [1, 2]);
    assert_eq!(cluster.report_room(2, &ids[1..], true), ErrorCode::None);
    assert_eq!(leaders(&cluster), [1, 1], "a full disk takes no writes");
    assert_eq!(cluster.report_room(2, &ids[1..], false), ErrorCode::None);
    assert_eq!(leaders(&cluster), [1, 2]);
}

#[test]
fn a_broker_in_maintenance_gets_only_followers_that_have_no_other_place() {
    let mut cluster = Cluster::with_brokers(3, 1);
    set(&mut cluster, 1, BROKER_MODE, "maintenance");
    placed(&mut cluster, "two", 4, 2).unwrap();
    assert_eq!(counts(&cluster)[0], (0, 0));
    placed(&mut cluster, "three", 4, 3).unwrap();
    assert_eq!(counts(&cluster)[0], (4, 0));
}

#[test]
fn a_dead_broker_takes_a_mode_and_loses_it_with_its_registration() {
    let mut cluster = Cluster::with_brokers(2, 1);
    cluster.fence(1);
    for (key, value) in [
        (BROKER_MODE, "drain"),
        (BROKER_REPLACEMENT, "2"),
        (CORDONED_LOG_DIRS, "*"),
    ] {
        set(&mut cluster, 1, key, value);
    }
    for other in ["1", "9"] {
        assert_eq!(
            try_set(&mut cluster, 1, BROKER_REPLACEMENT, other),
            ErrorCode::InvalidRequest
        );
    }
    let _ = cluster.request(Request::UnregisterBroker(proto::UnregisterBrokerRequest {
        broker_id: 1,
    }));
    assert!(cluster.image.broker_config(Some(BrokerId(1))).is_empty());
}
