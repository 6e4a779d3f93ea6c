//! ListGroups (16): the groups that this broker coordinates. Clients send the request to every broker.

use std::sync::Arc;

use access::{Operation, Resource};
use coordinator::{GroupResponse, ListGroupsRequest};
use types::ErrorCode;
use wire::messages::list_groups_response::ListedGroup;
use wire::messages::{self, ListGroupsResponse};

use super::group_answers::wire_group;
use crate::apis::access::RequestAccess;
use crate::apis::exchange::{Handled, decode, respond, text};
use crate::apis::own_calls::saved_offsets;
use crate::context::{ApiRequest, BrokerContext};

const FIRST_VERSION_WITH_STATE: i16 = 4;
const FIRST_VERSION_WITH_TYPE: i16 = 5;

pub(crate) async fn handle(broker: Arc<BrokerContext>, request: ApiRequest) -> Handled {
    let header = request.header;
    let access = RequestAccess::new(&broker, &request.client, header.api_key);
    let version = header.api_version;
    let body: messages::ListGroupsRequest = decode(&header, request.body)?;
    if let Some(call) = body.unknown_tagged_fields.get(&wire::SAVED_GROUPS_TAG) {
        return respond(
            &header,
            &Box::pin(saved_offsets::groups(&broker, &access, call.clone())).await,
        );
    }
    let asked = ListGroupsRequest {
        states: body.states_filter.iter().map(ToString::to_string).collect(),
        types: body.types_filter.iter().map(ToString::to_string).collect(),
    };
    let mut response = ListGroupsResponse::default();
    for answer in broker.groups.list_groups(&asked, &request.room).await {
        let (error, groups) = match answer {
            Ok(GroupResponse::ListGroups(listed)) => (listed.error, listed.groups),
            Ok(_) => (ErrorCode::UnknownServerError, Vec::new()),
            Err(error) => (error, Vec::new()),
        };
        // NOT_COORDINATOR isn't reported. It means that a `__consumer_offsets` partition has moved, and the new leader
        // lists those groups.
        if !matches!(error, ErrorCode::None | ErrorCode::NotCoordinator) {
            return respond(&header, &ListGroupsResponse::default().with_error_code(error.code()));
        }
        let visible = groups
            .into_iter()
            .filter(|group| access.may_see(Operation::Describe, Resource::group(&group.group_id)));
        response.groups.extend(visible.map(|group| {
            let mut listed = ListedGroup::default()
                .with_group_id(wire_group(&group.group_id))
                .with_protocol_type(text(&group.protocol_type));
            if version >= FIRST_VERSION_WITH_STATE {
                listed.group_state = text(group.state);
            }
            if version >= FIRST_VERSION_WITH_TYPE {
                listed.group_type = text(group.group_type);
            }
            listed
        }));
    }
    respond(&header, &response)
}
