//! Converts an image to the records of a snapshot, and back.
//!
//! META-8: `from_snapshot(image.offset(), image.to_records()) == image`.

use std::sync::Arc;

use types::MetadataOffset;

use super::{ConfigResource, MetadataImage, TopicImage, quota_record};
use crate::levels::Level;
use crate::proto::{self, MetadataRecord};
use crate::record::{ReplayError, uuid_bytes};

impl MetadataImage {
    /// The records of a snapshot. They are created one by one, so that a large image isn't copied.
    pub fn to_records(&self) -> impl Iterator<Item = MetadataRecord> + '_ {
        let topics = self.topics_by_id().flat_map(|topic| topic.to_records());
        self.records_before_topics()
            .chain(topics)
            .chain(self.records_after_topics())
    }

    /// The topics in the order of a snapshot.
    pub fn topics_by_id(&self) -> impl Iterator<Item = &Arc<TopicImage>> {
        self.topics.values()
    }

    /// The first records of a snapshot.
    pub fn records_before_topics(&self) -> impl Iterator<Item = MetadataRecord> + '_ {
        // The cluster's format level comes first. A release that is too old to read the snapshot then fails on this
        // record, with a clear error.
        let level = (self.level > Level::FIRST).then(|| proto::ClusterLevel { level: self.level.0 }.into());
        let identity = self.cluster_id.iter().map(|id| {
            proto::ClusterIdentity {
                cluster_id: id.0.clone(),
            }
            .into()
        });
        let features = self.features().map(|(name, level)| {
            proto::FeatureLevel {
                name: name.to_owned(),
                level: level.into(),
            }
            .into()
        });
        let brokers = self.brokers().map(|broker| broker.to_record().into());
        level.into_iter().chain(identity).chain(features).chain(brokers)
    }

    /// The last records of a snapshot.
    pub fn records_after_topics(&self) -> impl Iterator<Item = MetadataRecord> + '_ {
        let configs = self.configs().flat_map(|(resource, map)| {
            map.iter()
                .map(move |(key, value)| config_record(resource, key, Some(value)))
        });
        let quotas = self.client_quotas().flat_map(|(entity, limits)| {
            limits
                .iter()
                .map(move |(key, value)| quota_record(entity, key, Some(value.get())))
        });
        let producer_ids = (self.next_producer_id.0 > 0).then(|| {
            let next_producer_id = self.next_producer_id.0;
            proto::ProducerIds {
                broker_id: -1,
                broker_epoch: -1,
                next_producer_id,
            }
            .into()
        });
        configs
            .chain(quotas)
            .chain(self.policies.to_records())
            .chain(producer_ids)
            .chain((self.schema_ids != proto::SchemaIds::default()).then(|| self.schema_ids.into()))
            .chain(self.security.to_records())
            .chain(self.history.to_records())
            .chain(self.kept_topics().cloned().map(MetadataRecord::from))
            .chain(self.erasures.to_records())
            .chain(self.mirrors.to_records())
            .chain(self.balancer.to_records())
            .chain(self.bucket_records())
            .chain(self.events.all().cloned().map(MetadataRecord::from))
            .chain(self.audit.to_records())
    }

    /// Builds the image at `offset` from the records of a snapshot.
    ///
    /// # Errors
    /// The records aren't a valid snapshot.
    pub fn from_snapshot(
        offset: MetadataOffset,
        records: impl IntoIterator<Item = MetadataRecord>,
    ) -> Result<Self, ReplayError> {
        Self::from_decoded_snapshot(offset, records.into_iter().map(Ok))
    }

    /// As [`Self::from_snapshot`], for records that are decoded one by one. All decoded records together would need
    /// about as much memory as the image.
    ///
    /// # Errors
    /// A record can't be decoded, or the records aren't a valid snapshot.
    pub fn from_decoded_snapshot(
        offset: MetadataOffset,
        records: impl Iterator<Item = Result<MetadataRecord, ReplayError>>,
    ) -> Result<Self, ReplayError> {
        let mut image = Self::new();
        for record in records {
            image.apply(&record?)?;
        }
        image.offset = offset;
        Ok(image)
    }
}

impl TopicImage {
    /// The topic's records in a snapshot.
    pub fn to_records(&self) -> impl Iterator<Item = MetadataRecord> + '_ {
        let header = proto::Topic {
            topic_id: uuid_bytes(self.id.0),
            name: self.name.as_str().to_owned(),
        };
        let partitions = self.partitions_with_ids();
        let partitions = partitions.map(|(id, registration)| registration.to_record(id).into());
        std::iter::once(MetadataRecord::from(header)).chain(partitions)
    }
}

pub(crate) fn config_record(resource: &ConfigResource, key: &str, value: Option<&str>) -> MetadataRecord {
    proto::Config {
        resource_type: resource.resource_type().into(),
        resource_name: resource.name(),
        key: key.to_owned(),
        value: value.map(str::to_owned),
    }
    .into()
}
