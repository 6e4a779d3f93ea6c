//! Refuses a topic whose partitions would share their directories with another topic's, on a disk that ignores case.

use super::coordinator_topics::is_coordinator_topic;
use super::create_topics::CreateTopicError;
use crate::image::MetadataImage;
use crate::proto::SupportedFeature;
use crate::record::CLUSTER_METADATA_TOPIC;

const FEATURE: &str = "klamm.log.dirs.ignore.case";

/// The entry in the registration of a broker with a log directory that ignores case.
#[must_use]
pub fn ignores_case_feature() -> SupportedFeature {
    SupportedFeature {
        name: FEATURE.to_owned(),
        min_level: 0,
        max_level: 0,
    }
}

/// Checks the name of a new topic. `earlier` has the topics that the same request has created.
pub(super) fn check(image: &MetadataImage, name: &str, earlier: &[String]) -> Result<(), CreateTopicError> {
    let mut brokers = image.brokers();
    let Some(broker) = brokers.find(|broker| broker.features.iter().any(|it| it.name == FEATURE)) else {
        return Ok(());
    };
    let lower = name.to_ascii_lowercase();
    // Internal topics are created when they are first needed, so their names must stay free.
    let internal = (is_coordinator_topic(&lower) || lower == CLUSTER_METADATA_TOPIC).then_some(lower.as_str());
    let existing = image.topics().map(|topic| topic.name.as_str());
    let mut taken = existing.chain(earlier.iter().map(String::as_str)).chain(internal);
    match taken.find(|other| *other != name && other.eq_ignore_ascii_case(name)) {
        Some(other) => Err(CreateTopicError::InvalidName(format!(
            "topic '{name}' collides with topic '{other}', because a disk of broker {} ignores case",
            broker.id
        ))),
        None => Ok(()),
    }
}
