//! JoinGroup (11).

use std::sync::Arc;

use access::Operation;
use coordinator::{GroupRequest, JoinGroupRequest, JoinGroupResponse, JoinProtocol, new_member_id};
use types::ErrorCode;
use wire::messages::join_group_response::JoinGroupResponseMember;
use wire::{RequestHeader, messages};

use super::group_answers::{ask, check_group, log_refused_join, owned, pick, wire_text};
use crate::apis::access::RequestAccess;
use crate::apis::exchange::{Handled, decode, respond, text};
use crate::clients::ClientConnection;
use crate::context::{ApiRequest, BrokerContext};

/// From this version on, a missing protocol name is null instead of empty.
const FIRST_VERSION_WITH_NULL_PROTOCOL: i16 = 7;
const FIRST_VERSION_WITH_INSTANCE_IDS: i16 = 5;
const FIRST_VERSION_WITH_SKIPPED_ASSIGNMENT: i16 = 9;

pub(crate) async fn handle(broker: Arc<BrokerContext>, request: ApiRequest) -> Handled {
    let header = request.header;
    let access = RequestAccess::new(&broker, &request.client, header.api_key);
    let body: messages::JoinGroupRequest = decode(&header, request.body)?;
    let member_id = body.member_id.to_string();
    let group_id = body.group_id.0.to_string();
    let answer = match check_group(&access, Operation::Read, &body.group_id) {
        Ok(()) => {
            let asked = to_coordinator_request(&broker, &header, &request.client, body);
            let request = GroupRequest::JoinGroup(Box::new(asked));
            ask(&broker, &group_id, request, pick!(JoinGroup)).await
        }
        Err(error) => Err(error),
    };
    if let Ok(answer) = &answer {
        log_refused_join(&broker, &group_id, answer.error, None);
    }
    respond(&header, &to_response(answer, &member_id, header.api_version))
}

fn to_coordinator_request(
    broker: &BrokerContext,
    header: &RequestHeader,
    client: &ClientConnection,
    body: messages::JoinGroupRequest,
) -> JoinGroupRequest {
    let client_id = header.client_id.clone().unwrap_or_default();
    let group_instance_id = owned(body.group_instance_id);
    let fresh_member_id = new_member_id(&client_id, group_instance_id.as_deref(), broker.new_uuid.new_uuid());
    let protocols = body.protocols.into_iter().map(|protocol| JoinProtocol {
        name: protocol.name.to_string(),
        // A slice would keep the connection's receive buffer for as long as the member stays.
        metadata: protocol.metadata.to_vec().into(),
    });
    JoinGroupRequest {
        api_version: header.api_version,
        group_id: body.group_id.0.to_string(),
        member_id: body.member_id.to_string(),
        group_instance_id,
        fresh_member_id,
        client_id,
        client_host: format!("/{}", client.address),
        session_timeout_ms: body.session_timeout_ms,
        // Version 0 has no rebalance timeout, so the session timeout is used instead.
        rebalance_timeout_ms: if header.api_version == 0 {
            body.session_timeout_ms
        } else {
            body.rebalance_timeout_ms
        },
        protocol_type: body.protocol_type.to_string(),
        protocols: protocols.collect(),
    }
}

fn to_response(
    answer: Result<JoinGroupResponse, ErrorCode>,
    member_id: &str,
    version: i16,
) -> messages::JoinGroupResponse {
    let mut response = messages::JoinGroupResponse::default();
    match answer {
        Ok(answer) => {
            let members = answer.members.into_iter().map(|member| {
                let instance = member
                    .group_instance_id
                    .filter(|_| version >= FIRST_VERSION_WITH_INSTANCE_IDS);
                JoinGroupResponseMember::default()
                    .with_member_id(text(&member.member_id))
                    .with_group_instance_id(wire_text(instance.as_deref()))
                    .with_metadata(member.metadata)
            });
            response = response
                .with_error_code(answer.error.code())
                .with_generation_id(answer.generation_id)
                .with_protocol_name(wire_text(answer.protocol_name.as_deref()))
                .with_leader(text(&answer.leader))
                .with_skip_assignment(answer.skip_assignment && version >= FIRST_VERSION_WITH_SKIPPED_ASSIGNMENT)
                .with_member_id(text(&answer.member_id))
                .with_members(members.collect());
            if version >= FIRST_VERSION_WITH_NULL_PROTOCOL {
                response.protocol_type = wire_text(answer.protocol_type.as_deref());
            }
        }
        Err(error) => {
            let member_id = if error == ErrorCode::GroupAuthorizationFailed {
                ""
            } else {
                member_id
            };
            response = response
                .with_error_code(error.code())
                .with_protocol_name(None)
                .with_member_id(text(member_id));
        }
    }
    if version < FIRST_VERSION_WITH_NULL_PROTOCOL && response.protocol_name.is_none() {
        response.protocol_name = Some(text(""));
    }
    response
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::apis::fixture::received;

    #[test]
    fn every_version_carries_the_error_that_there_is_no_coordinator() {
        for version in 0..=9 {
            let response = to_response(Err(ErrorCode::NotCoordinator), "m", version);
            let received = received::<messages::JoinGroupRequest>(version, &response);
            assert_eq!(received.error_code, ErrorCode::NotCoordinator.code());
            assert_eq!(received.member_id.as_str(), "m");
            assert_eq!(received.generation_id, -1);
            // Clients of older versions can't read a null protocol.
            let protocol = (version < FIRST_VERSION_WITH_NULL_PROTOCOL).then_some("");
            assert_eq!(received.protocol_name.as_deref(), protocol, "version {version}");
            assert!(received.members.is_empty());
        }
    }

    #[test]
    fn every_version_carries_a_leaders_response() {
        let member = coordinator::JoinGroupMember {
            member_id: "m".to_owned(),
            group_instance_id: Some("i".to_owned()),
            metadata: bytes::Bytes::from_static(b"x"),
        };
        let answer = JoinGroupResponse {
            error: ErrorCode::None,
            generation_id: 1,
            protocol_type: Some("consumer".to_owned()),
            protocol_name: Some("range".to_owned()),
            leader: "m".to_owned(),
            skip_assignment: true,
            member_id: "m".to_owned(),
            members: vec![member],
        };
        for version in 0..=9 {
            let response = to_response(Ok(answer.clone()), "m", version);
            let received = received::<messages::JoinGroupRequest>(version, &response);
            assert_eq!((received.error_code, received.generation_id), (0, 1));
            assert_eq!((received.leader.as_str(), received.member_id.as_str()), ("m", "m"));
            assert_eq!(received.protocol_name.as_deref(), Some("range"));
            let protocol_type = (version >= FIRST_VERSION_WITH_NULL_PROTOCOL).then_some("consumer");
            assert_eq!(received.protocol_type.as_deref(), protocol_type, "version {version}");
            assert_eq!(
                received.skip_assignment,
                version >= FIRST_VERSION_WITH_SKIPPED_ASSIGNMENT
            );
            let [member] = &received.members[..] else {
                panic!("version {version}: {received:?}");
            };
            assert_eq!((member.member_id.as_str(), &member.metadata[..]), ("m", &b"x"[..]));
            let instance = (version >= FIRST_VERSION_WITH_INSTANCE_IDS).then_some("i");
            assert_eq!(member.group_instance_id.as_deref(), instance, "version {version}");
        }
    }
}
