//! Kafka's features and their levels (KIP-584), as in ApiVersions and UpdateFeatures.
//!
//! Clients use every feature that a broker advertises, so the list has only the features that Klamm supports.

use std::collections::BTreeMap;

use config::{StreamsConfig, metadata_version};

use crate::image::MetadataImage;
use crate::proto::FeatureLevel;

/// The feature that enables consumer groups (KIP-848).
pub const GROUP_VERSION: &str = "group.version";
/// The feature that enables share groups (KIP-932) at level 1, and their dead letters (KIP-1191) at level 2.
pub const SHARE_VERSION: &str = "share.version";
/// The feature that enables streams groups (KIP-1071).
pub const STREAMS_VERSION: &str = "streams.version";
/// The feature that makes producers use transaction version 2 (KIP-890).
pub const TRANSACTION_VERSION: &str = "transaction.version";

/// One of Kafka's features.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct KafkaFeature {
    /// The feature's name in Kafka, such as `group.version`.
    pub name: &'static str,
    /// The lowest supported level.
    pub min: u16,
    /// The highest supported level.
    pub max: u16,
    /// Whether the feature's level can be changed. If not, the level is always `max`.
    pub settable: bool,
}

/// All supported features, ordered by name.
pub const KAFKA_FEATURES: &[KafkaFeature] = &[
    KafkaFeature {
        name: "eligible.leader.replicas.version",
        min: 0,
        max: 1,
        settable: false,
    },
    KafkaFeature {
        name: GROUP_VERSION,
        min: 0,
        max: 1,
        settable: true,
    },
    KafkaFeature {
        name: "kraft.version",
        min: 0,
        max: 1,
        settable: false,
    },
    // Only a label. Klamm's own metadata records have a separate version, which isn't visible to clients.
    KafkaFeature {
        name: metadata_version::FEATURE,
        min: metadata_version::LOWEST,
        max: metadata_version::HIGHEST,
        settable: true,
    },
    KafkaFeature {
        name: SHARE_VERSION,
        min: 0,
        max: 2,
        settable: true,
    },
    KafkaFeature {
        name: STREAMS_VERSION,
        min: 0,
        max: 1,
        settable: true,
    },
    KafkaFeature {
        name: TRANSACTION_VERSION,
        min: 0,
        max: 2,
        settable: true,
    },
];

/// Whether consumer groups (KIP-848) are enabled.
#[must_use]
pub fn serves_consumer_groups(image: &MetadataImage) -> bool {
    level_of(GROUP_VERSION, image) >= 1
}

/// Whether share groups (KIP-932) are enabled.
#[must_use]
pub fn serves_share_groups(image: &MetadataImage) -> bool {
    level_of(SHARE_VERSION, image) >= 1
}

/// Whether share groups may have dead-letter topics (KIP-1191).
#[must_use]
pub fn serves_dead_letters(image: &MetadataImage) -> bool {
    level_of(SHARE_VERSION, image) >= 2
}

/// Whether streams groups (KIP-1071) are enabled, in the cluster and on this broker.
#[must_use]
pub fn serves_streams_groups(image: &MetadataImage, config: &StreamsConfig) -> bool {
    config.enabled && level_of(STREAMS_VERSION, image) >= 1
}

fn level_of(name: &str, image: &MetadataImage) -> u16 {
    KafkaFeature::named(name).map_or(0, |feature| feature.level(image))
}

/// The levels of a new cluster whose directory was formatted with the levels `formatted`. Kafka's tool leaves
/// out features with level 0. A feature at its default level needs no record, and one with a fixed level gets none.
#[must_use]
pub fn first_levels(formatted: &BTreeMap<String, u16>) -> Vec<FeatureLevel> {
    let settable = KAFKA_FEATURES.iter().filter(|feature| feature.settable);
    let changed = settable.filter_map(|feature| {
        let level = formatted
            .get(feature.name)
            .copied()
            .unwrap_or(0)
            .clamp(feature.min, feature.max);
        (level != feature.default_level()).then(|| FeatureLevel {
            name: feature.name.to_owned(),
            level: level.into(),
        })
    });
    changed.collect()
}

impl KafkaFeature {
    /// The feature with this name.
    #[must_use]
    pub fn named(name: &str) -> Option<&'static Self> {
        KAFKA_FEATURES.iter().find(|feature| feature.name == name)
    }

    /// The level that applies while the metadata log has none for this feature.
    #[must_use]
    pub fn default_level(&self) -> u16 {
        if self.name == metadata_version::FEATURE {
            metadata_version::DEFAULT
        } else {
            self.max
        }
    }

    /// The feature's level in this cluster; 0 means disabled.
    #[must_use]
    pub fn level(&self, image: &MetadataImage) -> u16 {
        if self.settable {
            image
                .finalized_level(self.name)
                .unwrap_or_else(|| self.default_level())
                .min(self.max)
        } else {
            self.max
        }
    }
}
