//! Tests of changing feature levels.

use config::{ShareConfig, StreamsConfig};
use types::ErrorCode;

use super::cluster::Cluster;
use crate::features::{
    GROUP_VERSION, KAFKA_FEATURES, KafkaFeature, SHARE_VERSION, STREAMS_VERSION, serves_dead_letters,
    serves_share_groups, serves_streams_groups,
};
use crate::image::{ConfigResource, MetadataImage, config_record};
use crate::levels::Level;
use crate::proto::control_request::Request;
use crate::proto::{FeatureUpdate, UpdateFeaturesRequest, UpgradeType};

fn update(cluster: &mut Cluster, name: &str, level: i32, upgrade: UpgradeType) -> i32 {
    let update = FeatureUpdate {
        name: name.to_owned(),
        level,
        upgrade_type: upgrade.into(),
    };
    let request = UpdateFeaturesRequest {
        updates: vec![update],
        ..UpdateFeaturesRequest::default()
    };
    cluster.request(Request::UpdateFeatures(request)).error_code
}

#[test]
fn a_level_goes_up_by_upgrades_and_down_by_downgrades_only() {
    let refused = i32::from(ErrorCode::InvalidUpdateVersion.code());
    let mut cluster = Cluster::with_brokers(1, 1);
    let group = KafkaFeature::named(GROUP_VERSION).unwrap();
    assert_eq!(cluster.image.finalized_level(GROUP_VERSION), None);
    assert_eq!(group.level(&cluster.image), 1);
    assert_eq!(update(&mut cluster, GROUP_VERSION, 0, UpgradeType::Upgrade), refused);
    assert_eq!(update(&mut cluster, GROUP_VERSION, 2, UpgradeType::Upgrade), refused);
    assert_eq!(
        update(&mut cluster, GROUP_VERSION, -1, UpgradeType::SafeDowngrade),
        refused
    );
    assert_eq!(update(&mut cluster, GROUP_VERSION, 0, UpgradeType::Unknown), refused);
    assert_eq!(update(&mut cluster, "other.version", 1, UpgradeType::Upgrade), refused);
    assert_eq!(group.level(&cluster.image), 1);
    assert_eq!(update(&mut cluster, GROUP_VERSION, 0, UpgradeType::SafeDowngrade), 0);
    assert_eq!(group.level(&cluster.image), 0);
    let again = MetadataImage::from_snapshot(cluster.image.offset(), cluster.image.to_records()).unwrap();
    assert_eq!(group.level(&again), 0);
    assert_eq!(
        update(&mut cluster, GROUP_VERSION, 1, UpgradeType::SafeDowngrade),
        refused
    );
    assert_eq!(update(&mut cluster, GROUP_VERSION, 1, UpgradeType::Upgrade), 0);
    assert_eq!(group.level(&cluster.image), 1);
}

#[test]
fn features_that_cannot_be_disabled_stay_at_their_level() {
    let refused = i32::from(ErrorCode::InvalidUpdateVersion.code());
    let mut cluster = Cluster::with_brokers(1, 1);
    for feature in KAFKA_FEATURES.iter().filter(|feature| !feature.settable) {
        let lower = i32::from(feature.max) - 1;
        assert_eq!(
            update(&mut cluster, feature.name, lower, UpgradeType::UnsafeDowngrade),
            refused,
            "{}",
            feature.name
        );
        let same = i32::from(feature.max);
        assert_eq!(update(&mut cluster, feature.name, same, UpgradeType::Upgrade), 0);
    }
}

#[test]
fn the_metadata_version_is_a_label_that_goes_up_and_down() {
    let mut cluster = Cluster::at(Level::NEWEST, 1);
    let label = KafkaFeature::named("metadata.version").unwrap();
    assert_eq!(label.level(&cluster.image), 25);
    assert_ne!(update(&mut cluster, label.name, 34, UpgradeType::Upgrade), 0);
    for (level, kind) in [(33_u16, UpgradeType::Upgrade), (7, UpgradeType::SafeDowngrade)] {
        assert_eq!(update(&mut cluster, label.name, level.into(), kind), 0);
        assert_eq!(label.level(&cluster.image), level);
        assert_eq!(
            (cluster.image.level(), served(&cluster.image)),
            (Level::NEWEST, [true; 3])
        );
    }
}

#[test]
fn one_invalid_update_leaves_all_features_unchanged() {
    let mut cluster = Cluster::with_brokers(1, 1);
    let down = |name: &str| FeatureUpdate {
        name: name.to_owned(),
        level: 0,
        upgrade_type: UpgradeType::SafeDowngrade.into(),
    };
    let request = UpdateFeaturesRequest {
        updates: vec![down(GROUP_VERSION), down("metadata.version")],
        ..UpdateFeaturesRequest::default()
    };
    assert_ne!(cluster.request(Request::UpdateFeatures(request)).error_code, 0);
    assert_eq!(cluster.image.finalized_level(GROUP_VERSION), None);
}

/// Whether share groups, their dead letters and streams groups are enabled.
fn served(image: &MetadataImage) -> [bool; 3] {
    let streams = serves_streams_groups(image, &StreamsConfig::default());
    [serves_share_groups(image), serves_dead_letters(image), streams]
}

#[test]
fn share_groups_and_streams_groups_follow_their_features() {
    let mut cluster = Cluster::new(1);
    assert_eq!(served(&cluster.image), [true; 3]);
    assert_eq!(update(&mut cluster, STREAMS_VERSION, 0, UpgradeType::SafeDowngrade), 0);
    assert_eq!(update(&mut cluster, SHARE_VERSION, 0, UpgradeType::SafeDowngrade), 0);
    assert_eq!(served(&cluster.image), [false; 3]);
    assert_eq!(update(&mut cluster, SHARE_VERSION, 1, UpgradeType::Upgrade), 0);
    assert_eq!(served(&cluster.image), [true, false, false]);
}

#[test]
fn a_group_has_its_dead_letter_topic_only_at_share_version_2() {
    let mut cluster = Cluster::new(1);
    let group = ConfigResource::Group("g".to_owned());
    let record = config_record(&group, "errors.deadletterqueue.topic.name", Some("dlq.g"));
    cluster.image.replay(&record).unwrap();
    let topic = |image: &MetadataImage| {
        let settings = image.share_group_settings("g", &ShareConfig::default());
        settings.dead_letters.map(|letters| letters.topic)
    };
    assert_eq!(topic(&cluster.image), Some("dlq.g".into()));
    assert_eq!(update(&mut cluster, SHARE_VERSION, 1, UpgradeType::SafeDowngrade), 0);
    assert_eq!(topic(&cluster.image), None);
}
