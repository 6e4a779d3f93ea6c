//! PushTelemetry (72, KIP-714): receives a client's metrics, which `/metrics` then shows.

use std::sync::Arc;

use telemetry::Push;
use types::{ClientInstanceId, ErrorCode};
use wire::messages::{PushTelemetryRequest, PushTelemetryResponse};

use super::get_telemetry_subscriptions::description;
use crate::apis::exchange::{Handled, decode, respond};
use crate::context::{ApiRequest, BrokerContext};

pub(crate) async fn handle(broker: Arc<BrokerContext>, request: ApiRequest) -> Handled {
    let client = description(&request);
    let header = request.header;
    let body: PushTelemetryRequest = decode(&header, request.body)?;
    let push = Push {
        instance_id: ClientInstanceId(body.client_instance_id),
        subscription_id: body.subscription_id,
        terminating: body.terminating,
        codec: body.compression_type,
        bytes: body.metrics.len(),
    };
    let image = broker.shared.image.load_full();
    let outcome = broker.telemetry.push(&image, &push, body.metrics, &client).await;
    let error = outcome.err().unwrap_or(ErrorCode::None);
    respond(&header, &PushTelemetryResponse::default().with_error_code(error.code()))
}
