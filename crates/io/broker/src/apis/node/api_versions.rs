//! ApiVersions (18): the supported APIs and features, from the API table. Produce is listed from version 0, because old
//! librdkafka versions otherwise disable compression (KAFKA-18659).
//!
//! The client telemetry APIs are listed only while a metrics subscription exists. Otherwise clients would keep asking
//! for subscriptions, and librdkafka would log each response.
//!
//! A feature is listed only if the cluster's format level (`docs/reference/levels.md`) guarantees that every node
//! supports it.

use std::sync::Arc;

use access::Principal;
use bytes::Bytes;
use client::{OwnUser, SOFTWARE_NAME};
use metadata::MetadataImage;
use metadata::features::KAFKA_FEATURES;
use types::ErrorCode;
use wire::messages::api_versions_response::{ApiVersion, FinalizedFeatureKey, SupportedFeatureKey};
use wire::messages::{ApiKey, ApiVersionsRequest, ApiVersionsResponse};
use wire::{CUT_OFF_TAG, OWN_USER_TAG, advertised_min_version};

use crate::apis::exchange::{Handled, decode, respond, text};
use crate::apis::table;
use crate::context::{ApiRequest, NodeContext, Role};

const FIRST_VERSION_WITH_FEATURES: i16 = 3;
/// Clients of earlier versions treat a minimum feature level of 0 as an error (KAFKA-17011).
const FIRST_VERSION_WITH_ZERO: i16 = 4;

pub(crate) async fn handle(node: Arc<NodeContext>, request: ApiRequest) -> Handled {
    let header = request.header;
    let body: ApiVersionsRequest = decode(&header, request.body)?;
    if let Err(error) = check_meant(&node, &body) {
        return respond(&header, &ApiVersionsResponse::default().with_error_code(error.code()));
    }
    let named = header.api_version < 3
        || (is_software_name(&body.client_software_name) && is_software_name(&body.client_software_version));
    if !named {
        let response = ApiVersionsResponse::default().with_error_code(ErrorCode::InvalidRequest.code());
        return respond(&header, &response);
    }
    let mut response = response(&node.shared.image.load(), header.api_version);
    if node.is_controller() {
        response
            .api_keys
            .retain(|api| table::is_served_by_controllers(api.api_key));
    }
    // Before the login, a request comes without the connection's software. So strangers don't learn the broker's state.
    let is_own_tool = request.client.software.get().is_some_and(|it| it.name == SOFTWARE_NAME);
    if is_own_tool
        && header.api_version >= FIRST_VERSION_WITH_FEATURES
        && let Role::Broker(session) = &node.role
        && (!session.borrow().open || node.shared.lease.is_over())
    {
        response.unknown_tagged_fields.insert(CUT_OFF_TAG, Bytes::new());
    }
    let principal = &request.client.principal;
    if is_own_tool && header.api_version >= FIRST_VERSION_WITH_FEATURES && *principal != Principal::anonymous() {
        let user = OwnUser {
            name: principal.name.clone(),
            disconnected_at_ms: node
                .shared
                .image
                .load()
                .disconnected_at_ms(&principal.name)
                .unwrap_or(0),
        };
        response.unknown_tagged_fields.insert(OWN_USER_TAG, user.encode());
    }
    respond(&header, &response)
}

/// Checks the cluster id and node id that the client expects at this address (KIP-1242). If the address now belongs to
/// a different node, the client must bootstrap again instead of using outdated metadata. A request must set both ids or
/// neither.
fn check_meant(node: &NodeContext, request: &ApiVersionsRequest) -> Result<(), ErrorCode> {
    match (request.cluster_id.as_deref(), request.node_id) {
        (None, ..0) => Ok(()),
        (Some(_), ..0) | (None, 0..) => Err(ErrorCode::InvalidRequest),
        (Some(cluster), id) => {
            let image = node.shared.image.load();
            let ours = image.cluster_id().is_none_or(|ours| ours.0 == cluster);
            if ours && id == node.shared.local.0 {
                Ok(())
            } else {
                Err(ErrorCode::RebootstrapRequired)
            }
        }
    }
}

fn response(image: &MetadataImage, version: i16) -> ApiVersionsResponse {
    let asks_for_metrics = image.client_metrics().next().is_some();
    let of_telemetry = [ApiKey::GetTelemetrySubscriptions as i16, ApiKey::PushTelemetry as i16];
    let listed = table::served().filter(|api| asks_for_metrics || !of_telemetry.contains(&api.key));
    let keys = listed.map(|api| {
        ApiVersion::default()
            .with_api_key(api.key)
            .with_min_version(advertised_min_version(api))
            .with_max_version(api.max)
    });
    let response = ApiVersionsResponse::default().with_api_keys(keys.collect());
    if version < FIRST_VERSION_WITH_FEATURES {
        return response;
    }
    let level = |level: u16| i16::try_from(level).unwrap_or(i16::MAX);
    let supported = KAFKA_FEATURES
        .iter()
        .filter(|feature| feature.min > 0 || version >= FIRST_VERSION_WITH_ZERO);
    let supported = supported.map(|feature| {
        SupportedFeatureKey::default()
            .with_name(text(feature.name))
            .with_min_version(level(feature.min))
            .with_max_version(level(feature.max))
    });
    let finalized = KAFKA_FEATURES.iter().filter_map(|feature| {
        let finalized = Some(feature.level(image)).filter(|level| *level > 0)?;
        Some(
            FinalizedFeatureKey::default()
                .with_name(text(feature.name))
                .with_min_version_level(level(finalized))
                .with_max_version_level(level(finalized)),
        )
    });
    response
        .with_supported_features(supported.collect())
        .with_finalized_features(finalized.collect())
        .with_finalized_features_epoch(image.offset().0)
}

/// Kafka's rule for software names and versions (KIP-511): letters and digits, and between them also `-` and `.`.
fn is_software_name(name: &str) -> bool {
    let bytes = name.as_bytes();
    let ends = bytes.first().zip(bytes.last());
    ends.is_some_and(|(first, last)| first.is_ascii_alphanumeric() && last.is_ascii_alphanumeric())
        && bytes
            .iter()
            .all(|byte| byte.is_ascii_alphanumeric() || matches!(byte, b'-' | b'.'))
}

#[cfg(test)]
mod tests {
    use metadata::proto::{Config, ConfigResourceType};

    use super::*;
    use crate::apis::fixture::received;

    #[test]
    fn produce_is_listed_from_zero_and_features_only_where_clients_bear_them() {
        let image = MetadataImage::new();
        for version in 0..=5 {
            let response = response(&image, version);
            let produce = response.api_keys.iter().find(|api| api.api_key == 0).unwrap();
            assert_eq!((produce.min_version, produce.max_version), (0, 13));
            let zero = response
                .supported_features
                .iter()
                .any(|feature| feature.min_version == 0);
            assert_eq!(zero, version >= FIRST_VERSION_WITH_ZERO);
            assert_eq!(
                response.finalized_features.is_empty(),
                version < FIRST_VERSION_WITH_FEATURES
            );
            assert_eq!(received::<ApiVersionsRequest>(version, &response), response);
        }
    }

    #[test]
    fn share_groups_and_streams_groups_are_features_and_their_apis_are_listed() {
        let response = response(&MetadataImage::new(), 4);
        let finalized = ["share.version", "streams.version"].map(|name| {
            let mut features = response.finalized_features.iter();
            Some(
                features
                    .find(|feature| feature.name.as_str() == name)?
                    .max_version_level,
            )
        });
        assert_eq!(finalized, [Some(2), Some(1)]);
        let keys = response.api_keys.iter().map(|api| api.api_key);
        assert!(keys.filter(|key| *key >= 76).eq((76..=81).chain(88..=94)));
    }

    #[test]
    fn telemetry_is_listed_while_a_subscription_exists() {
        let listed = |image: &MetadataImage| {
            let keys = response(image, 4).api_keys;
            keys.iter().filter(|api| matches!(api.api_key, 71 | 72)).count()
        };
        let mut image = MetadataImage::new();
        assert_eq!(listed(&image), 0);
        let mut set = |value: Option<&str>| {
            let config = Config {
                resource_type: ConfigResourceType::ClientMetrics.into(),
                resource_name: "producers".to_owned(),
                key: "metrics".to_owned(),
                value: value.map(str::to_owned),
            };
            image.replay(&config.into()).unwrap();
            listed(&image)
        };
        assert_eq!(set(Some("org.apache.kafka.producer.")), 2);
        assert_eq!(set(None), 0);
    }

    #[test]
    fn software_names_follow_kafkas_rule() {
        for name in ["apache-kafka-java", "4.4.0", "a"] {
            assert!(is_software_name(name), "{name}");
        }
        for name in ["", "-a", "a.", "a b", "ä"] {
            assert!(!is_software_name(name), "{name}");
        }
    }
}
