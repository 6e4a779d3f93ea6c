//! Tests of raising the cluster's format level, which selects the formats that all nodes write.

use types::ErrorCode;

use super::cluster::Cluster;
use crate::levels::{LEVEL_FEATURE, Level, Release};
use crate::proto::control_request::Request;
use crate::proto::{
    BrokerReachabilityRequest, ClusterLevel, FeatureUpdate, NodeRelease, RegisterBrokerRequest, UpdateFeaturesRequest,
    UpgradeType,
};

/// Requests a new format level in a cluster with one controller, whose release is `controller`. Returns the response's
/// error message.
pub(super) fn raise(cluster: &mut Cluster, level: i32, controller: Option<Release>) -> String {
    let request = UpdateFeaturesRequest {
        updates: vec![FeatureUpdate {
            name: LEVEL_FEATURE.to_owned(),
            level,
            upgrade_type: UpgradeType::Upgrade.into(),
        }],
        validate_only: false,
        controllers: vec![NodeRelease {
            certificates: Vec::new(),
            node_id: 9,
            release: controller.as_ref().map(Release::to_message),
        }],
    };
    cluster.request(Request::UpdateFeatures(request)).error_message
}

fn register_old(cluster: &mut Cluster) -> i32 {
    let old = RegisterBrokerRequest {
        features: Vec::new(),
        ..cluster.registration(1)
    };
    cluster.request(Request::RegisterBroker(old)).error_code
}

#[test]
fn a_decision_with_a_field_of_a_higher_level_is_refused() {
    let mut cluster = Cluster::at(Level::FIRST, 1);
    assert_eq!(register_old(&mut cluster), 0);
    let before = cluster.image.clone();
    let broker_epoch = before.brokers().next().unwrap().epoch.0;
    let mark = BrokerReachabilityRequest {
        broker_id: 1,
        broker_epoch,
        unreachable: true,
    };
    assert!(
        cluster
            .request(Request::BrokerReachability(mark))
            .error_message
            .contains("upgrade finish")
    );
    assert_eq!(cluster.image, before);
}

#[test]
fn the_level_rises_when_every_node_supports_it_and_then_old_brokers_are_refused() {
    let (mut cluster, new) = (Cluster::at(Level::FIRST, 1), || Some(Release::current()));
    assert_eq!(register_old(&mut cluster), 0);
    assert!(raise(&mut cluster, 2, new()).ends_with("but broker 1 is registered with release 0.1.0."));
    cluster.start(1, false);
    assert!(raise(&mut cluster, 2, None).ends_with("but controller 9 doesn't answer."));
    assert!(raise(&mut cluster, 2, Some(Release::first())).ends_with("but controller 9 runs release 0.1.0."));
    for invalid in [i32::MIN, 0, Level::NEWEST.0.cast_signed() + 1, i32::MAX] {
        assert_ne!(raise(&mut cluster, invalid, new()), "");
    }
    assert_eq!(cluster.image.level(), Level::FIRST);

    assert_eq!(raise(&mut cluster, 2, new()), "");
    assert_eq!(raise(&mut cluster, 2, None), "");
    assert!(raise(&mut cluster, 1, new()).ends_with("can't be undone."));
    assert_eq!(cluster.image.level(), Level(2));
    assert_eq!(
        register_old(&mut cluster),
        i32::from(ErrorCode::UnsupportedVersion.code())
    );
}

#[test]
fn level_3_is_reached_from_each_earlier_level_once_no_node_runs_release_0_2() {
    let second = Release {
        name: "0.2.0".to_owned(),
        oldest: Level::FIRST,
        newest: Level(2),
    };
    let register_second = |cluster: &mut Cluster| {
        let request = RegisterBrokerRequest {
            features: vec![second.to_feature()],
            ..cluster.registration(1)
        };
        cluster.request(Request::RegisterBroker(request)).error_code
    };
    for level in [Level::FIRST, Level(2)] {
        let (mut cluster, new) = (Cluster::at(level, 1), || Some(Release::current()));
        assert_eq!(register_second(&mut cluster), 0);
        let obstacles = "but controller 9 runs release 0.2.0, broker 1 is registered with release 0.2.0.";
        assert!(raise(&mut cluster, 3, Some(second.clone())).ends_with(obstacles));
        assert_eq!(cluster.image.level(), level);
        cluster.start(1, false);
        assert_eq!(raise(&mut cluster, 3, new()), "");
        assert_eq!(cluster.image.level(), Level::KEEP_AND_HEAL);
        let refused = i32::from(ErrorCode::UnsupportedVersion.code());
        assert_eq!(register_second(&mut cluster), refused);
    }
}

#[test]
fn replay_stops_at_the_level_of_a_later_release() {
    let later = ClusterLevel {
        level: Level::NEWEST.0 + 1,
    };
    let error = Cluster::new(1).image.replay(&later.into()).unwrap_err();
    assert!(error.to_string().contains("is too old for this cluster"), "{error}");
}
