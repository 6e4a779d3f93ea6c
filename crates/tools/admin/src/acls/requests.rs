//! DescribeAcls, CreateAcls and DeleteAcls.

use access::{Acl, AclFilter, Operation, PatternFilter, PatternType, Permission, ResourceType};
use anyhow::{Context as _, Result, ensure};
use wire::messages::create_acls_request::AclCreation;
use wire::messages::delete_acls_request::DeleteAclsFilter;
use wire::messages::{CreateAclsRequest, DeleteAclsRequest, DescribeAclsRequest};
use wire::protocol::StrBytes;

use crate::connection::Cluster;
use crate::error_advice::accepted;

/// The codes for ANY and MATCH. They are valid in filters only, not in ACLs.
const ANY: i8 = 1;
const MATCH: i8 = 2;
const UNKNOWN: &str = "an ACL has a type or an operation that this version of Klamm doesn't know";

/// Builds an `Acl` from a response. It is a macro, because the responses have different types with the same fields.
macro_rules! acl_of {
    ($resource:ident, $entry:ident) => {
        Acl {
            resource_type: ResourceType::from_code($resource.resource_type).context(UNKNOWN)?,
            resource_name: $resource.resource_name.to_string(),
            pattern_type: PatternType::from_code($resource.pattern_type).context(UNKNOWN)?,
            principal: $entry.principal.to_string(),
            host: $entry.host.to_string(),
            operation: Operation::from_code($entry.operation).context(UNKNOWN)?,
            permission: Permission::from_code($entry.permission_type).context(UNKNOWN)?,
        }
    };
}

/// The ACLs that match any of the filters, sorted by resource.
pub async fn describe_acls(cluster: &mut Cluster, filters: &[AclFilter]) -> Result<Vec<Acl>> {
    let mut acls = Vec::new();
    for filter in filters.iter().map(encode) {
        let request = DescribeAclsRequest::default()
            .with_resource_type_filter(filter.resource_type_filter)
            .with_resource_name_filter(filter.resource_name_filter)
            .with_pattern_type_filter(filter.pattern_type_filter)
            .with_principal_filter(filter.principal_filter)
            .with_host_filter(filter.host_filter)
            .with_operation(filter.operation)
            .with_permission_type(filter.permission_type);
        let response = cluster.call(&request).await?;
        accepted("listing ACLs", response.error_code, response.error_message.as_deref())?;
        for resource in &response.resources {
            for entry in &resource.acls {
                acls.push(acl_of!(resource, entry));
            }
        }
    }
    Ok(sorted(acls))
}

/// Creates the ACLs in one request. It isn't an error if an ACL already exists.
pub async fn create_acls(cluster: &mut Cluster, acls: &[Acl]) -> Result<()> {
    let creations = acls.iter().map(|acl| {
        AclCreation::default()
            .with_resource_type(acl.resource_type as i8)
            .with_resource_name(acl.resource_name.clone().into())
            .with_resource_pattern_type(acl.pattern_type as i8)
            .with_principal(acl.principal.clone().into())
            .with_host(acl.host.clone().into())
            .with_operation(acl.operation as i8)
            .with_permission_type(acl.permission as i8)
    });
    let request = CreateAclsRequest::default().with_creations(creations.collect());
    for result in cluster.call(&request).await?.results {
        accepted("adding ACLs", result.error_code, result.error_message.as_deref())?;
    }
    Ok(())
}

/// Deletes the ACLs that match any of the filters, and returns them.
pub async fn delete_acls(cluster: &mut Cluster, filters: &[AclFilter]) -> Result<Vec<Acl>> {
    let request = DeleteAclsRequest::default().with_filters(filters.iter().map(encode).collect());
    let mut acls = Vec::new();
    for result in cluster.call(&request).await?.filter_results {
        accepted("removing ACLs", result.error_code, result.error_message.as_deref())?;
        for acl in result.matching_acls {
            accepted("removing an ACL", acl.error_code, acl.error_message.as_deref())?;
            acls.push(acl_of!(acl, acl));
        }
    }
    Ok(sorted(acls))
}

/// The operation with this name, as in `DescribeConfigs`, `DESCRIBE_CONFIGS` or `describe-configs`.
pub fn parse_operation(text: &str) -> Result<Operation> {
    let letters = |name: &str| name.trim().replace(['-', '_'], "").to_ascii_uppercase();
    let mut all = Operation::VALUES.iter().copied();
    all.find(|operation| letters(operation.name()) == letters(text))
        .with_context(|| format!("{text} isn't one of {}", names(Operation::VALUES)))
}

/// Returns an error if the operation isn't valid for the resource type. Brokers accept such an ACL, but it never
/// applies.
pub fn check_operation(resource_type: ResourceType, operation: Operation) -> Result<()> {
    let own = resource_type.operations();
    ensure!(
        operation == Operation::All || own.contains(&operation),
        "ResourceType {} only supports operations {}, ALL",
        resource_type.name(),
        names(own)
    );
    Ok(())
}

fn names(operations: &[Operation]) -> String {
    let names: Vec<&str> = operations.iter().map(|operation| operation.name()).collect();
    names.join(", ")
}

fn sorted(mut acls: Vec<Acl>) -> Vec<Acl> {
    acls.sort_by(|one, other| (one.resource_type, one).cmp(&(other.resource_type, other)));
    acls.dedup();
    acls
}

fn encode(filter: &AclFilter) -> DeleteAclsFilter {
    DeleteAclsFilter::default()
        .with_resource_type_filter(filter.resource_type.map_or(ANY, |kind| kind as i8))
        .with_resource_name_filter(filter.resource_name.clone().map(StrBytes::from_string))
        .with_pattern_type_filter(match filter.pattern {
            PatternFilter::Any => ANY,
            PatternFilter::Match => MATCH,
            PatternFilter::Only(kind) => kind as i8,
        })
        .with_principal_filter(filter.principal.clone().map(StrBytes::from_string))
        .with_host_filter(filter.host.clone().map(StrBytes::from_string))
        .with_operation(filter.operation.map_or(ANY, |operation| operation as i8))
        .with_permission_type(filter.permission.map_or(ANY, |permission| permission as i8))
}
