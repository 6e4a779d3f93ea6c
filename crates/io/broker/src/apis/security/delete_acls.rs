//! DeleteAcls (31). The ACLs that the filters match are deleted atomically.

use std::sync::Arc;

use metadata::proto;
use metadata::proto::control_request::Request;
use metadata::proto::control_response::Response;
use wire::messages::delete_acls_response::{DeleteAclsFilterResult, DeleteAclsMatchingAcl};
use wire::messages::{DeleteAclsRequest, DeleteAclsResponse};

use super::change::change;
use super::describe_acls::no_authorizer;
use crate::apis::controller_call::{ApiError, error_code, error_of, message_of};
use crate::apis::exchange::{Handled, decode, respond, text};
use crate::context::{ApiRequest, NodeContext};

pub(crate) async fn handle(node: Arc<NodeContext>, request: ApiRequest) -> Handled {
    if node.authorizer.is_none() {
        return refuse(&request, &no_authorizer());
    }
    let body: DeleteAclsRequest = decode(&request.header, request.body.clone())?;
    let filters = body.filters.iter().map(|filter| proto::AclFilter {
        resource_type: filter.resource_type_filter.into(),
        resource_name: filter.resource_name_filter.as_ref().map(ToString::to_string),
        pattern_type: filter.pattern_type_filter.into(),
        principal: filter.principal_filter.as_ref().map(ToString::to_string),
        host: filter.host_filter.as_ref().map(ToString::to_string),
        operation: filter.operation.into(),
        permission_type: filter.permission_type.into(),
    });
    let asked = proto::DeleteAclsRequest {
        filters: filters.collect(),
    };
    let answer = match change(&node, &request.client, Request::DeleteAcls(asked)).await {
        Ok(Response::DeleteAcls(answer)) => answer,
        other => return refuse(&request, &error_of(other)),
    };
    let results = answer.results.iter().map(|result| {
        DeleteAclsFilterResult::default()
            .with_error_code(error_code(result.error_code).code())
            .with_error_message(message_of(&result.error_message))
            .with_matching_acls(result.deleted.iter().map(to_response).collect())
    });
    let response = DeleteAclsResponse::default().with_filter_results(results.collect());
    respond(&request.header, &response)
}

pub(crate) fn refuse(request: &ApiRequest, refused: &ApiError) -> Handled {
    let body: DeleteAclsRequest = decode(&request.header, request.body.clone())?;
    let results = body.filters.iter().map(|_| {
        DeleteAclsFilterResult::default()
            .with_error_code(refused.code.code())
            .with_error_message(refused.text())
    });
    let response = DeleteAclsResponse::default().with_filter_results(results.collect());
    respond(&request.header, &response)
}

fn to_response(acl: &proto::AccessControlEntry) -> DeleteAclsMatchingAcl {
    DeleteAclsMatchingAcl::default()
        .with_error_message(None)
        .with_resource_type(acl.resource_type as i8)
        .with_resource_name(text(&acl.resource_name))
        .with_pattern_type(acl.pattern_type as i8)
        .with_principal(text(&acl.principal))
        .with_host(text(&acl.host))
        .with_operation(acl.operation as i8)
        .with_permission_type(acl.permission_type as i8)
}
