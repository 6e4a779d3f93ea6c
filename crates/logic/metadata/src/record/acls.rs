//! Converts ACLs and ACL filters to and from their protobuf messages, which use Kafka's numeric codes.

use access::{Acl, AclFilter, InvalidAcl, Operation, PatternFilter, PatternType, Permission, ResourceType};

use crate::proto::{self, AccessControlEntry};

/// The code that matches any value in an ACL filter.
const ANY: i32 = 1;
/// In a filter, the code of [`PatternFilter::Match`].
const MATCH: i32 = 2;

impl From<&Acl> for AccessControlEntry {
    fn from(acl: &Acl) -> Self {
        Self {
            resource_type: acl.resource_type as i32,
            resource_name: acl.resource_name.clone(),
            pattern_type: acl.pattern_type as i32,
            principal: acl.principal.clone(),
            host: acl.host.clone(),
            operation: acl.operation as i32,
            permission_type: acl.permission as i32,
        }
    }
}

impl TryFrom<&AccessControlEntry> for Acl {
    type Error = InvalidAcl;

    fn try_from(entry: &AccessControlEntry) -> Result<Self, InvalidAcl> {
        Ok(Self {
            resource_type: value("resourceType", entry.resource_type, ResourceType::from_code)?,
            resource_name: entry.resource_name.clone(),
            pattern_type: value("patternType", entry.pattern_type, PatternType::from_code)?,
            principal: entry.principal.clone(),
            host: entry.host.clone(),
            operation: value("operation", entry.operation, Operation::from_code)?,
            permission: value("permissionType", entry.permission_type, Permission::from_code)?,
        })
    }
}

impl TryFrom<&proto::AclFilter> for AclFilter {
    type Error = InvalidAcl;

    fn try_from(filter: &proto::AclFilter) -> Result<Self, InvalidAcl> {
        Ok(Self {
            resource_type: value_or_any("resourceType", filter.resource_type, ResourceType::from_code)?,
            resource_name: filter.resource_name.clone(),
            pattern: match filter.pattern_type {
                ANY => PatternFilter::Any,
                MATCH => PatternFilter::Match,
                code => PatternFilter::Only(value("patternType", code, PatternType::from_code)?),
            },
            principal: filter.principal.clone(),
            host: filter.host.clone(),
            operation: value_or_any("operation", filter.operation, Operation::from_code)?,
            permission: value_or_any("permissionType", filter.permission_type, Permission::from_code)?,
        })
    }
}

fn value<T>(field: &'static str, code: i32, from_code: fn(i8) -> Option<T>) -> Result<T, InvalidAcl> {
    i8::try_from(code)
        .ok()
        .and_then(from_code)
        .ok_or(InvalidAcl::Code(field, code))
}

fn value_or_any<T>(field: &'static str, code: i32, from_code: fn(i8) -> Option<T>) -> Result<Option<T>, InvalidAcl> {
    (code != ANY).then(|| value(field, code, from_code)).transpose()
}
