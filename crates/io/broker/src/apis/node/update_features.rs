//! UpdateFeatures (57, KIP-584): changes the finalized levels of features.

use std::sync::Arc;

use metadata::proto;
use metadata::proto::control_request::Request;
use metadata::proto::control_response::Response;
use metadata::proto::{FeatureUpdate, UpgradeType};
use types::ErrorCode;
use wire::messages::update_features_response::UpdatableFeatureResult;
use wire::messages::{UpdateFeaturesRequest, UpdateFeaturesResponse};

use crate::apis::controller_call::{ApiError, ask_controller, error_of};
use crate::apis::exchange::{Handled, decode, respond, text};
use crate::context::{ApiRequest, NodeContext};

/// Before this version, every update is treated as an upgrade. As in Kafka 4, the `allow_downgrade` field is ignored.
const FIRST_VERSION_WITH_TYPE: i16 = 1;
/// From this version on, the response has one error for all features.
const FIRST_VERSION_WITHOUT_RESULTS: i16 = 2;

pub(crate) async fn handle(node: Arc<NodeContext>, request: ApiRequest) -> Handled {
    let header = &request.header;
    let body: UpdateFeaturesRequest = decode(header, request.body.clone())?;
    let updates = body.feature_updates.iter().map(|update| FeatureUpdate {
        name: update.feature.to_string(),
        level: i32::from(update.max_version_level),
        upgrade_type: if header.api_version >= FIRST_VERSION_WITH_TYPE {
            i32::from(update.upgrade_type)
        } else {
            UpgradeType::Upgrade.into()
        },
    });
    let asked = proto::UpdateFeaturesRequest {
        updates: updates.collect(),
        validate_only: body.validate_only,
        controllers: Vec::new(),
    };
    match ask_controller(&node, &request.client, Request::UpdateFeatures(asked), body.timeout_ms).await {
        Ok(Response::UpdateFeatures(_)) => {}
        other => return refuse(&request, &error_of(other)),
    }
    let mut response = UpdateFeaturesResponse::default().with_error_message(None);
    if header.api_version < FIRST_VERSION_WITHOUT_RESULTS {
        let results = body.feature_updates.into_iter().map(|update| {
            UpdatableFeatureResult::default()
                .with_feature(update.feature)
                .with_error_code(ErrorCode::None.code())
                .with_error_message(Some(text("NONE")))
        });
        response.results = results.collect();
    }
    respond(header, &response)
}

pub(crate) fn refuse(request: &ApiRequest, refused: &ApiError) -> Handled {
    let _: UpdateFeaturesRequest = decode(&request.header, request.body.clone())?;
    let response = UpdateFeaturesResponse::default()
        .with_error_code(refused.code.code())
        .with_error_message(refused.text());
    respond(&request.header, &response)
}
