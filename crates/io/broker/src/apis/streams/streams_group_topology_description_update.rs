//! StreamsGroupTopologyDescriptionUpdate (93). In Kafka, it passes the drawing of a topology to a plugin of the broker.
//! Klamm has no plugins, and refuses the request as Kafka does without one. No heartbeat response asks a member for it.

use std::sync::Arc;

use access::{Operation, Resource};
use types::ErrorCode;
use wire::messages::{StreamsGroupTopologyDescriptionUpdateRequest, StreamsGroupTopologyDescriptionUpdateResponse};

use super::served::check_served;
use crate::apis::access::RequestAccess;
use crate::apis::exchange::{Handled, decode, respond, text};
use crate::context::{ApiRequest, BrokerContext};

const NO_PLUGIN: &str = "The broker has no streams group topology description plugin configured.";

pub(crate) async fn handle(broker: Arc<BrokerContext>, request: ApiRequest) -> Handled {
    let header = request.header;
    let access = RequestAccess::new(&broker, &request.client, header.api_key);
    let body: StreamsGroupTopologyDescriptionUpdateRequest = decode(&header, request.body)?;
    let group = Resource::group(&body.group_id.0);
    let (error, message) = match check_served(&broker).and_then(|()| access.check(Operation::Read, group)) {
        Ok(()) => (ErrorCode::UnsupportedVersion, Some(text(NO_PLUGIN))),
        Err(error) => (error, None),
    };
    let response = StreamsGroupTopologyDescriptionUpdateResponse::default()
        .with_error_code(error.code())
        .with_error_message(message);
    respond(&header, &response)
}
