//! Changes the levels of Kafka's features (KIP-584), and Klamm's own format level. A request succeeds or fails as a
//! whole.

use std::collections::BTreeSet;

use types::ErrorCode;

use super::partitions::min_isr_change::drop_former_default;
use super::raise_level::raise_level;
use super::{ApiError, ControlDefaults, Decision};
use crate::features::{KAFKA_FEATURES, KafkaFeature};
use crate::image::MetadataImage;
use crate::levels::{LEVEL_FEATURE, Level};
use crate::proto::{FeatureLevel, FeatureUpdate, UpdateFeaturesRequest, UpdateFeaturesResponse, UpgradeType};

/// Handles UpdateFeatures. With `validate_only`, the response is the same, but no records are produced.
///
/// # Errors
/// `INVALID_UPDATE_VERSION` for the first invalid update.
pub fn update_features(
    image: &MetadataImage,
    request: &UpdateFeaturesRequest,
    defaults: &ControlDefaults,
) -> Result<Decision<UpdateFeaturesResponse>, ApiError> {
    let mut records = Vec::new();
    let mut names = BTreeSet::new();
    for update in &request.updates {
        if !names.insert(update.name.as_str()) {
            let message = format!("The feature {} is named twice.", update.name);
            return Err(ApiError::new(ErrorCode::InvalidRequest, message));
        }
        let invalid = |why: String| {
            let FeatureUpdate { name, level, .. } = update;
            ApiError::new(
                ErrorCode::InvalidUpdateVersion,
                format!("Invalid update version {level} for feature {name}. {why}"),
            )
        };
        if update.name == LEVEL_FEATURE {
            let raised = raise_level(image, update.level, &request.controllers).map_err(invalid)?;
            let level = Level(update.level.unsigned_abs());
            let changes_defaults = image.level() < Level::COPIES && level >= Level::COPIES;
            records.extend(raised);
            records.extend(drop_former_default(image, defaults).filter(|_| changes_defaults));
            continue;
        }
        let (feature, level) = checked(image, update).map_err(invalid)?;
        if feature.level(image) != level {
            let name = feature.name.to_owned();
            let level = level.into();
            records.push(FeatureLevel { name, level }.into());
        }
    }
    if request.validate_only {
        records.clear();
    }
    Ok(Decision {
        records,
        response: UpdateFeaturesResponse {},
    })
}

fn checked(image: &MetadataImage, update: &FeatureUpdate) -> Result<(&'static KafkaFeature, u16), String> {
    let upgrade = UpgradeType::try_from(update.upgrade_type)
        .ok()
        .filter(|kind| *kind != UpgradeType::Unknown)
        .ok_or("The controller does not support the given upgrade type.")?;
    let feature = KafkaFeature::named(&update.name).ok_or_else(|| {
        let names: Vec<&str> = KAFKA_FEATURES.iter().map(|feature| feature.name).collect();
        format!(
            "The controllers do not support this feature. Supported features: {}.",
            names.join(", ")
        )
    })?;
    let level = u16::try_from(update.level)
        .ok()
        .filter(|level| (feature.min..=feature.max).contains(level))
        .ok_or_else(|| {
            let KafkaFeature { min, max, .. } = feature;
            format!("The controllers only support versions {min}-{max}")
        })?;
    let current = feature.level(image);
    if level < current && upgrade == UpgradeType::Upgrade {
        return Err(
            "Can't downgrade the version of this feature without setting the upgrade type to either safe or unsafe downgrade."
                .to_owned(),
        );
    }
    if level > current && upgrade != UpgradeType::Upgrade {
        return Err("Can't downgrade to a newer version.".to_owned());
    }
    if level != current && !feature.settable {
        return Err(format!("This release supports only level {current} of this feature."));
    }
    Ok((feature, level))
}
