//! CreateAcls (30). The valid ACLs of a request take effect atomically.

use std::sync::Arc;

use metadata::proto;
use metadata::proto::control_request::Request;
use metadata::proto::control_response::Response;
use wire::messages::create_acls_response::AclCreationResult;
use wire::messages::{CreateAclsRequest, CreateAclsResponse};

use super::change::change;
use super::describe_acls::no_authorizer;
use crate::apis::controller_call::{ApiError, error_code, error_of};
use crate::apis::exchange::{Handled, decode, respond, text};
use crate::context::{ApiRequest, NodeContext};

pub(crate) async fn handle(node: Arc<NodeContext>, request: ApiRequest) -> Handled {
    if node.authorizer.is_none() {
        return refuse(&request, &no_authorizer());
    }
    let body: CreateAclsRequest = decode(&request.header, request.body.clone())?;
    let acls = body.creations.iter().map(|acl| proto::AccessControlEntry {
        resource_type: acl.resource_type.into(),
        resource_name: acl.resource_name.to_string(),
        pattern_type: acl.resource_pattern_type.into(),
        principal: acl.principal.to_string(),
        host: acl.host.to_string(),
        operation: acl.operation.into(),
        permission_type: acl.permission_type.into(),
    });
    let asked = proto::CreateAclsRequest { acls: acls.collect() };
    let answer = match change(&node, &request.client, Request::CreateAcls(asked)).await {
        Ok(Response::CreateAcls(answer)) => answer,
        other => return refuse(&request, &error_of(other)),
    };
    let results = answer.results.iter().map(|result| {
        AclCreationResult::default()
            .with_error_code(error_code(result.error_code).code())
            .with_error_message(Some(text(&result.error_message)))
    });
    let response = CreateAclsResponse::default().with_results(results.collect());
    respond(&request.header, &response)
}

pub(crate) fn refuse(request: &ApiRequest, refused: &ApiError) -> Handled {
    let body: CreateAclsRequest = decode(&request.header, request.body.clone())?;
    let results = body.creations.iter().map(|_| {
        AclCreationResult::default()
            .with_error_code(refused.code.code())
            .with_error_message(refused.text())
    });
    let response = CreateAclsResponse::default().with_results(results.collect());
    respond(&request.header, &response)
}
