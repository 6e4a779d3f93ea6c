//! SyncGroup (14).

use std::sync::Arc;

use access::Operation;
use coordinator::{GroupRequest, MemberAssignment, SyncGroupRequest};
use types::ErrorCode;
use wire::messages::{self, SyncGroupResponse};

use super::group_answers::{ask, check_group, owned, pick, wire_text};
use crate::apis::access::RequestAccess;
use crate::apis::exchange::{Handled, decode, respond};
use crate::context::{ApiRequest, BrokerContext};

const FIRST_VERSION_WITH_PROTOCOL: i16 = 5;

pub(crate) async fn handle(broker: Arc<BrokerContext>, request: ApiRequest) -> Handled {
    let header = request.header;
    let access = RequestAccess::new(&broker, &request.client, header.api_key);
    let body: messages::SyncGroupRequest = decode(&header, request.body)?;
    let group_id = body.group_id.0.to_string();
    let unnamed = body.protocol_type.is_none() || body.protocol_name.is_none();
    let answer = match check_group(&access, Operation::Read, &body.group_id) {
        Ok(()) if unnamed && header.api_version >= FIRST_VERSION_WITH_PROTOCOL => {
            Err(ErrorCode::InconsistentGroupProtocol)
        }
        Ok(()) => {
            let request = GroupRequest::SyncGroup(to_coordinator_request(body));
            ask(&broker, &group_id, request, pick!(SyncGroup)).await
        }
        Err(error) => Err(error),
    };
    let response = match answer {
        Ok(answer) => {
            let response = SyncGroupResponse::default()
                .with_error_code(answer.error.code())
                .with_assignment(answer.assignment);
            if header.api_version >= FIRST_VERSION_WITH_PROTOCOL {
                response
                    .with_protocol_type(wire_text(answer.protocol_type.as_deref()))
                    .with_protocol_name(wire_text(answer.protocol_name.as_deref()))
            } else {
                response
            }
        }
        Err(error) => SyncGroupResponse::default().with_error_code(error.code()),
    };
    respond(&header, &response)
}

fn to_coordinator_request(body: messages::SyncGroupRequest) -> SyncGroupRequest {
    let assignments = body.assignments.into_iter().map(|assignment| MemberAssignment {
        member_id: assignment.member_id.to_string(),
        // A slice would keep the connection's receive buffer for as long as the member stays.
        assignment: assignment.assignment.to_vec().into(),
    });
    SyncGroupRequest {
        group_id: body.group_id.0.to_string(),
        generation_id: body.generation_id,
        member_id: body.member_id.to_string(),
        group_instance_id: owned(body.group_instance_id),
        protocol_type: owned(body.protocol_type),
        protocol_name: owned(body.protocol_name),
        assignments: assignments.collect(),
    }
}
