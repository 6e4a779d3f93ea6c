//! DescribeAcls (29): the ACLs that a filter matches, grouped by resource pattern.

use std::sync::Arc;

use access::{Acl, AclFilter};
use metadata::proto;
use types::ErrorCode;
use wire::messages::describe_acls_response::{AclDescription, DescribeAclsResource};
use wire::messages::{DescribeAclsRequest, DescribeAclsResponse};

use crate::apis::controller_call::ApiError;
use crate::apis::exchange::{Handled, decode, respond, text};
use crate::apis::listing::Listing;
use crate::context::{ApiRequest, NodeContext};

pub(crate) async fn handle(node: Arc<NodeContext>, request: ApiRequest) -> Handled {
    if node.authorizer.is_none() {
        return refuse(&request, &no_authorizer());
    }
    let body: DescribeAclsRequest = decode(&request.header, request.body.clone())?;
    let filter = proto::AclFilter {
        resource_type: body.resource_type_filter.into(),
        resource_name: body.resource_name_filter.as_ref().map(ToString::to_string),
        pattern_type: body.pattern_type_filter.into(),
        principal: body.principal_filter.as_ref().map(ToString::to_string),
        host: body.host_filter.as_ref().map(ToString::to_string),
        operation: body.operation.into(),
        permission_type: body.permission_type.into(),
    };
    let image = node.shared.image.load();
    // As in Kafka, a filter with an unknown code matches nothing.
    let acls: Vec<&Acl> = AclFilter::try_from(&filter)
        .map(|filter| image.acls().matching(&filter).collect())
        .unwrap_or_default();
    let resources = acls.chunk_by(|left, right| {
        left.resource_name == right.resource_name
            && left.resource_type == right.resource_type
            && left.pattern_type == right.pattern_type
    });
    Listing::of(&node, &request, resources.map(to_response))?
        .respond(|all| DescribeAclsResponse::default().with_resources(all))
}

fn to_response(of_pattern: &[&Acl]) -> DescribeAclsResource {
    let acls = of_pattern.iter().map(|acl| {
        AclDescription::default()
            .with_principal(text(&acl.principal))
            .with_host(text(&acl.host))
            .with_operation(acl.operation as i8)
            .with_permission_type(acl.permission as i8)
    });
    let first = of_pattern[0];
    DescribeAclsResource::default()
        .with_resource_type(first.resource_type as i8)
        .with_resource_name(text(&first.resource_name))
        .with_pattern_type(first.pattern_type as i8)
        .with_acls(acls.collect())
}

pub(crate) fn refuse(request: &ApiRequest, refused: &ApiError) -> Handled {
    let _: DescribeAclsRequest = decode(&request.header, request.body.clone())?;
    let response = DescribeAclsResponse::default()
        .with_error_code(refused.code.code())
        .with_error_message(refused.text());
    respond(&request.header, &response)
}

/// The error for every ACL request if no authorizer is configured. The message is Kafka's.
pub(crate) fn no_authorizer() -> ApiError {
    ApiError::new(ErrorCode::SecurityDisabled, "No Authorizer is configured.")
}
