//! Tests of raising the cluster's format level, which selects the formats that all nodes write.

use types::ErrorCode;

use super::cluster::Cluster;
use crate::MetadataImage;
use crate::balance::settings::{BalancePolicy, POLICY};
use crate::levels::{LEVEL_FEATURE, Level, Release};
use crate::proto::control_request::Request;
use crate::proto::{
    AdoptClusterRequest, ClusterIdentity, ClusterLevel, ConfigResourceType, FeatureUpdate, NodeRelease,
    RegisterBrokerRequest, UpdateFeaturesRequest, UpgradeType,
};
use crate::undo::KEEP_MS;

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
        features: vec![Release::previous().to_feature()],
        ..cluster.registration(1)
    };
    cluster.request(Request::RegisterBroker(old)).error_code
}

#[test]
fn the_level_rises_when_every_node_supports_it_and_then_old_brokers_are_refused() {
    let (mut cluster, new) = (Cluster::at(Level::OLDEST, 1), || Some(Release::current()));
    assert_eq!(register_old(&mut cluster), 0);
    assert!(raise(&mut cluster, 6, new()).ends_with("but broker 1 is registered with release 0.5.0."));
    cluster.start(1, false);
    assert!(raise(&mut cluster, 6, None).ends_with("but controller 9 doesn't answer."));
    assert!(raise(&mut cluster, 6, Some(Release::previous())).ends_with("but controller 9 runs release 0.5.0."));
    for invalid in [i32::MIN, 0, Level::NEWEST.0.cast_signed() + 1, i32::MAX] {
        assert_ne!(raise(&mut cluster, invalid, new()), "");
    }
    assert_eq!(cluster.image.level(), Level::OLDEST);

    assert_eq!(raise(&mut cluster, 6, new()), "");
    assert_eq!(raise(&mut cluster, 6, None), "");
    assert!(raise(&mut cluster, 5, new()).ends_with("can't be undone."));
    assert_eq!(cluster.image.level(), Level(6));
    assert_eq!(
        register_old(&mut cluster),
        i32::from(ErrorCode::UnsupportedVersion.code())
    );
}

impl Cluster {
    /// A cluster without founding marks, like one that release 0.1 or 0.2 has created.
    pub(super) fn unmarked(level: u32) -> Self {
        let mut cluster = Self::new(1);
        let cluster_id = "castle".to_owned();
        cluster.image = MetadataImage::new();
        let records = [ClusterIdentity { cluster_id }.into(), ClusterLevel { level }.into()];
        cluster.image.replay_all(&records).unwrap();
        cluster
    }

    pub(super) fn adopt(&mut self) {
        let answer = self.request(Request::AdoptCluster(AdoptClusterRequest {}));
        assert_eq!(answer.error_code, 0, "{}", answer.error_message);
        assert!(!self.image.needs_adoption());
    }
}

fn stored(cluster: &Cluster) -> [Option<&str>; 2] {
    [KEEP_MS, POLICY].map(|key| cluster.image.broker_config(None).get(key).map(String::as_str))
}

#[test]
fn an_adoption_raises_an_old_level_and_stores_the_former_defaults_once() {
    for level in 1..=Level::NEWEST.0 {
        let mut cluster = Cluster::unmarked(level);
        assert!(cluster.image.needs_adoption());
        assert_eq!(cluster.image.has_old_level(), level < 5);
        cluster.adopt();
        assert_eq!(cluster.image.level(), Level(level.max(5)));
        assert_eq!(stored(&cluster), [Some("0"), Some("leaders")]);

        cluster.set_config(ConfigResourceType::Broker, "", KEEP_MS, None);
        cluster.adopt();
        assert_eq!(stored(&cluster), [None, Some("leaders")]);
    }
}

#[test]
fn an_adoption_overrides_no_choice_of_the_operator() {
    let mut by_file = Cluster::unmarked(4);
    by_file.defaults.undo.keep_ms = Some(7);
    by_file.defaults.balance.policy = Some(BalancePolicy::NewBrokers);
    by_file.adopt();
    assert_eq!(stored(&by_file), [None, None]);

    let mut dynamic = Cluster::unmarked(4);
    dynamic.set_config(ConfigResourceType::Broker, "", KEEP_MS, Some("7"));
    dynamic.set_config(ConfigResourceType::Broker, "", POLICY, Some("all"));
    dynamic.adopt();
    assert_eq!(stored(&dynamic), [Some("7"), Some("all")]);
}

#[test]
fn a_cluster_that_was_created_with_undo_and_the_balancer_keeps_them() {
    assert!(!Cluster::new(1).image.needs_adoption() && !MetadataImage::new().needs_adoption());
    let mut cluster = Cluster::at(Level(4), 1);
    cluster.adopt();
    assert_eq!((cluster.image.level(), stored(&cluster)), (Level::OLDEST, [None, None]));
}

#[test]
fn replay_stops_at_the_level_of_a_later_release() {
    let later = ClusterLevel {
        level: Level::NEWEST.0 + 1,
    };
    let error = Cluster::new(1).image.replay(&later.into()).unwrap_err();
    assert!(error.to_string().contains("is too old for this cluster"), "{error}");
}
