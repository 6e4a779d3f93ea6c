//! Heartbeat (12). The coordinator answers it without writing to its log.

use std::sync::Arc;

use access::Operation;
use coordinator::{GroupRequest, HeartbeatRequest};
use wire::messages::{self, HeartbeatResponse};

use super::group_answers::{ask, check_group, owned, pick};
use crate::apis::access::RequestAccess;
use crate::apis::exchange::{Handled, decode, respond};
use crate::context::{ApiRequest, BrokerContext};

pub(crate) async fn handle(broker: Arc<BrokerContext>, request: ApiRequest) -> Handled {
    let header = request.header;
    let access = RequestAccess::new(&broker, &request.client, header.api_key);
    let body: messages::HeartbeatRequest = decode(&header, request.body)?;
    let answer = async {
        check_group(&access, Operation::Read, &body.group_id)?;
        let request = GroupRequest::Heartbeat(HeartbeatRequest {
            group_id: body.group_id.0.to_string(),
            generation_id: body.generation_id,
            member_id: body.member_id.to_string(),
            group_instance_id: owned(body.group_instance_id),
        });
        ask(&broker, &body.group_id.0, request, pick!(Heartbeat)).await
    };
    let error = answer.await.map_or_else(|error| error, |answer| answer.error);
    respond(&header, &HeartbeatResponse::default().with_error_code(error.code()))
}
