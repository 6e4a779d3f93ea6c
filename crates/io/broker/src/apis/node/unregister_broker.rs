//! UnregisterBroker (64): removes the registration of a broker that won't return.

use std::sync::Arc;

use metadata::proto;
use metadata::proto::control_request::Request;
use metadata::proto::control_response::Response;
use wire::messages::{UnregisterBrokerRequest, UnregisterBrokerResponse};

use crate::apis::controller_call::{ApiError, DEFAULT_TIMEOUT_MS, ask_controller, error_of};
use crate::apis::exchange::{Handled, decode, respond};
use crate::context::{ApiRequest, NodeContext};

pub(crate) async fn handle(node: Arc<NodeContext>, request: ApiRequest) -> Handled {
    let body: UnregisterBrokerRequest = decode(&request.header, request.body.clone())?;
    let asked = proto::UnregisterBrokerRequest {
        broker_id: body.broker_id.0,
    };
    match ask_controller(
        &node,
        &request.client,
        Request::UnregisterBroker(asked),
        DEFAULT_TIMEOUT_MS,
    )
    .await
    {
        Ok(Response::UnregisterBroker(_)) => respond(&request.header, &UnregisterBrokerResponse::default()),
        other => refuse(&request, &error_of(other)),
    }
}

pub(crate) fn refuse(request: &ApiRequest, refused: &ApiError) -> Handled {
    let _: UnregisterBrokerRequest = decode(&request.header, request.body.clone())?;
    let response = UnregisterBrokerResponse::default()
        .with_error_code(refused.code.code())
        .with_error_message(refused.text());
    respond(&request.header, &response)
}
