//! The call of `klamm user disconnect`, in a tagged field of DescribeCluster.

use access::{Operation, Principal, Resource, ResourceType};
use bytes::Bytes;
use config::security::SaslLogin;
use metadata::proto::control_request::Request;
use metadata::proto::control_response::Response;
use metadata::proto::{DisconnectCall, DisconnectReply, Message};
use types::ErrorCode;
use wire::OwnCall as _;
use wire::messages::DescribeClusterResponse;

use crate::apis::access::{RequestAccess, denied};
use crate::apis::controller_call::{ApiError, DEFAULT_TIMEOUT_MS, ask_controller, mismatched};
use crate::clients::ClientConnection;
use crate::context::BrokerContext;

pub(crate) async fn handle(
    broker: &BrokerContext,
    client: &ClientConnection,
    access: &RequestAccess<'_>,
    call: Bytes,
) -> DescribeClusterResponse {
    let reply = answer(broker, client, access, call)
        .await
        .map(|time_ms| DisconnectReply {
            time_ms,
            ..DisconnectReply::default()
        });
    DisconnectCall::response(&reply_or_error!(DisconnectReply, reply))
}

async fn answer(
    broker: &BrokerContext,
    client: &ClientConnection,
    access: &RequestAccess<'_>,
    call: Bytes,
) -> Result<i64, ApiError> {
    access
        .check(Operation::Alter, Resource::CLUSTER)
        .map_err(|_| denied(ResourceType::Cluster))?;
    let call = DisconnectCall::decode(call).ok();
    let call = call.filter(|call| call.name.len() <= access::NAME_BYTES_MAX);
    let call =
        call.ok_or_else(|| ApiError::new(ErrorCode::InvalidRequest, "the call is malformed, or the name too long"))?;
    if !call.force && may_be_subject_of_nodes(broker, &call.name) {
        let message = "the nodes log in with OAuth tokens, perhaps as this user. They couldn't connect to each other \
                       until they have new tokens. If it is another user, add --force";
        return Err(ApiError::new(ErrorCode::PolicyViolation, message));
    }
    // The error of an older controller wouldn't say what to do.
    if broker.shared.image.load().level() < metadata::levels::Level::DISCONNECTIONS {
        let message = "this change needs a finished upgrade: run `klamm cluster upgrade finish`";
        return Err(ApiError::new(ErrorCode::UnsupportedVersion, message));
    }
    match ask_controller(broker, client, Request::DisconnectUser(call), DEFAULT_TIMEOUT_MS).await? {
        Response::DisconnectUser(disconnection) => Ok(disconnection.time_ms),
        _ => Err(mismatched()),
    }
}

/// The settings don't show the subject of a node's tokens, but controllers must be super users.
fn may_be_subject_of_nodes(broker: &BrokerContext, name: &str) -> bool {
    let security = &broker.config.security;
    let logins = [&security.to_brokers.sasl, &security.to_controllers.sasl];
    let principal = Principal { name: name.to_owned() };
    logins.iter().any(|it| matches!(it, Some(SaslLogin::OAuthBearer(_))))
        && broker.authorizer.as_ref().is_none_or(|it| it.is_super_user(&principal))
}
