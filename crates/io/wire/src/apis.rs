//! The APIs that this crate supports, and the versions of their headers.
//!
//! The version ranges are those of Apache Kafka 4.4. No stable version is left out, because a client that is pinned to
//! a Kafka release may use any version of that release. The broker chooses which APIs it advertises.

pub use crate::messages::ApiKey;

/// An API and its supported versions, both ends included.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct ServedApi {
    /// Kafka's API key.
    pub key: i16,
    /// The oldest supported version. The advertised one can be lower, see [`advertised_min_version`].
    pub min: i16,
    /// The newest supported version.
    pub max: i16,
}

impl ServedApi {
    /// Whether requests of this version can be decoded.
    #[must_use]
    pub const fn serves(&self, version: i16) -> bool {
        self.min <= version && version <= self.max
    }
}

const fn api(key: ApiKey, min: i16, max: i16) -> ServedApi {
    ServedApi {
        key: key as i16,
        min,
        max,
    }
}

/// The supported APIs with their versions, ascending by key.
const SERVED: [ServedApi; 74] = [
    api(ApiKey::Produce, 3, 13),
    api(ApiKey::Fetch, 4, 18),
    api(ApiKey::ListOffsets, 1, 11),
    api(ApiKey::Metadata, 0, 13),
    api(ApiKey::OffsetCommit, 2, 10),
    api(ApiKey::OffsetFetch, 1, 10),
    api(ApiKey::FindCoordinator, 0, 6),
    api(ApiKey::JoinGroup, 0, 9),
    api(ApiKey::Heartbeat, 0, 4),
    api(ApiKey::LeaveGroup, 0, 5),
    api(ApiKey::SyncGroup, 0, 5),
    api(ApiKey::DescribeGroups, 0, 6),
    api(ApiKey::ListGroups, 0, 5),
    api(ApiKey::SaslHandshake, 0, 1),
    api(ApiKey::ApiVersions, 0, 5),
    api(ApiKey::CreateTopics, 2, 7),
    api(ApiKey::DeleteTopics, 1, 6),
    api(ApiKey::DeleteRecords, 0, 2),
    // The codec has version 6, but Kafka marks it as unstable (two-phase commit, KIP-939).
    api(ApiKey::InitProducerId, 0, 5),
    api(ApiKey::OffsetForLeaderEpoch, 2, 4),
    api(ApiKey::AddPartitionsToTxn, 0, 5),
    api(ApiKey::AddOffsetsToTxn, 0, 4),
    api(ApiKey::EndTxn, 0, 5),
    api(ApiKey::WriteTxnMarkers, 1, 2),
    api(ApiKey::TxnOffsetCommit, 0, 6),
    api(ApiKey::DescribeAcls, 1, 3),
    api(ApiKey::CreateAcls, 1, 3),
    api(ApiKey::DeleteAcls, 1, 3),
    api(ApiKey::DescribeConfigs, 1, 4),
    api(ApiKey::AlterConfigs, 0, 2),
    api(ApiKey::AlterReplicaLogDirs, 1, 2),
    api(ApiKey::DescribeLogDirs, 1, 5),
    api(ApiKey::SaslAuthenticate, 0, 2),
    api(ApiKey::CreatePartitions, 0, 3),
    api(ApiKey::CreateDelegationToken, 1, 3),
    api(ApiKey::RenewDelegationToken, 1, 2),
    api(ApiKey::ExpireDelegationToken, 1, 2),
    api(ApiKey::DescribeDelegationToken, 1, 3),
    api(ApiKey::DeleteGroups, 0, 3),
    api(ApiKey::ElectLeaders, 0, 2),
    api(ApiKey::IncrementalAlterConfigs, 0, 1),
    api(ApiKey::AlterPartitionReassignments, 0, 1),
    api(ApiKey::ListPartitionReassignments, 0, 0),
    api(ApiKey::OffsetDelete, 0, 0),
    api(ApiKey::DescribeClientQuotas, 0, 1),
    api(ApiKey::AlterClientQuotas, 0, 1),
    api(ApiKey::DescribeUserScramCredentials, 0, 0),
    api(ApiKey::AlterUserScramCredentials, 0, 0),
    api(ApiKey::DescribeQuorum, 0, 2),
    api(ApiKey::UpdateFeatures, 0, 2),
    api(ApiKey::DescribeCluster, 0, 2),
    api(ApiKey::DescribeProducers, 0, 0),
    api(ApiKey::UnregisterBroker, 0, 0),
    api(ApiKey::DescribeTransactions, 0, 0),
    api(ApiKey::ListTransactions, 0, 2),
    api(ApiKey::ConsumerGroupHeartbeat, 0, 1),
    api(ApiKey::ConsumerGroupDescribe, 0, 1),
    api(ApiKey::GetTelemetrySubscriptions, 0, 0),
    api(ApiKey::PushTelemetry, 0, 0),
    api(ApiKey::ListConfigResources, 0, 1),
    api(ApiKey::DescribeTopicPartitions, 0, 0),
    api(ApiKey::ShareGroupHeartbeat, 1, 1),
    api(ApiKey::ShareGroupDescribe, 1, 1),
    api(ApiKey::ShareFetch, 1, 2),
    api(ApiKey::ShareAcknowledge, 1, 2),
    api(ApiKey::AddRaftVoter, 0, 1),
    api(ApiKey::RemoveRaftVoter, 0, 0),
    api(ApiKey::StreamsGroupHeartbeat, 0, 1),
    api(ApiKey::StreamsGroupDescribe, 0, 1),
    api(ApiKey::DescribeShareGroupOffsets, 0, 1),
    api(ApiKey::AlterShareGroupOffsets, 0, 0),
    api(ApiKey::DeleteShareGroupOffsets, 0, 0),
    api(ApiKey::StreamsGroupTopologyDescriptionUpdate, 0, 0),
    api(ApiKey::UnregisterController, 0, 0),
];

/// All supported APIs, ascending by key.
#[must_use]
pub const fn served_apis() -> &'static [ServedApi] {
    &SERVED
}

/// The supported versions of one API; `None` for an unknown or unsupported key.
#[must_use]
pub fn served_api(key: i16) -> Option<ServedApi> {
    SERVED
        .binary_search_by_key(&key, |api| api.key)
        .ok()
        .and_then(|at| SERVED.get(at))
        .copied()
}

/// The lowest version that `ApiVersions` must list for this API.
///
/// It is the oldest supported version, except for Produce. Kafka supports Produce from version 3, but lists it from 0.
/// Without version 0, librdkafka before 2.8.1 silently disables compression (KAFKA-18659).
#[must_use]
pub const fn advertised_min_version(api: ServedApi) -> i16 {
    if api.key == ApiKey::Produce as i16 { 0 } else { api.min }
}

/// The header version of a request, also for unsupported versions: 2 for flexible versions, else 1. `None` for an
/// unknown key.
#[must_use]
pub fn request_header_version(key: i16, version: i16) -> Option<i16> {
    ApiKey::try_from(key)
        .ok()
        .map(|key| key.request_header_version(version))
}

/// The header version of a response: 1 for flexible versions, else 0. An `ApiVersions` response always has header
/// version 0, because the client doesn't yet know which versions the broker supports (KIP-511). `None` for an unknown
/// API key.
#[must_use]
pub fn response_header_version(key: i16, version: i16) -> Option<i16> {
    if key == ApiKey::ApiVersions as i16 {
        return Some(0);
    }
    ApiKey::try_from(key)
        .ok()
        .map(|key| key.response_header_version(version))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_table_is_sorted() {
        assert!(SERVED.is_sorted_by_key(|api| api.key));
        for api in SERVED {
            assert_eq!(served_api(api.key), Some(api));
        }
        assert_eq!(served_api(4), None);
        assert_eq!(served_api(i16::MAX), None);
    }

    #[test]
    fn produce_is_advertised_from_version_0_and_all_others_from_the_oldest_supported_one() {
        for api in SERVED {
            let expected = if api.key == 0 { 0 } else { api.min };
            assert_eq!(advertised_min_version(api), expected);
        }
    }

    #[test]
    fn an_api_versions_response_never_has_a_flexible_header() {
        for version in 0..=120 {
            assert_eq!(response_header_version(18, version), Some(0));
        }
        assert_eq!(response_header_version(3, 9), Some(1));
        assert_eq!(request_header_version(18, 3), Some(2));
        assert_eq!(request_header_version(18, 99), Some(2));
        assert_eq!(request_header_version(999, 0), None);
    }
}
