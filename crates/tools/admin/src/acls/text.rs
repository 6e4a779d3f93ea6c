//! ACLs, their users and their resources as text and as JSON.

use access::{Acl, PatternType};
use serde_json::{Value, json};

use crate::printable::printable;

/// The name or prefix that a user has entered: `orders-*` is a prefix, and `*` is the literal wildcard.
pub fn pattern_of(name: &str) -> (&str, PatternType) {
    match name.strip_suffix('*') {
        Some("") | None => (name, PatternType::Literal),
        Some(prefix) => (prefix, PatternType::Prefixed),
    }
}

/// Removes the prefix `User:` from a principal, if it has one.
pub fn user_name(user: &str) -> &str {
    user.strip_prefix("User:").unwrap_or(user)
}

/// The name in `Group:NAME`.
pub fn group_name(principal: &str) -> Option<&str> {
    principal.strip_prefix("Group:")
}

/// Turns a user name into a principal, by adding the prefix `User:` if it is missing. `Group:NAME` stays as it is.
pub fn principal(user: &str) -> String {
    match group_name(user) {
        Some(_) => user.to_owned(),
        None => format!("User:{}", user_name(user)),
    }
}

/// Formats the ACL as one line of text.
pub fn sentence(acl: &Acl) -> String {
    let [permission, principal, operation, resource, name, host] = cells(acl).map(|cell| printable(&cell).into_owned());
    format!("{permission} {principal} {operation} on {resource} {name} from host {host}")
}

/// The ACL as JSON, with Kafka's names for its values.
pub fn json_of(acl: &Acl) -> Value {
    json!({
        "permission": acl.permission.name(),
        "principal": acl.principal,
        "operation": acl.operation.name(),
        "resourceType": acl.resource_type.name(),
        "resourceName": acl.resource_name,
        "patternType": acl.pattern_type.name(),
        "host": acl.host,
    })
}

/// The permission, principal, operation, resource type, resource name and host.
pub fn cells(acl: &Acl) -> [String; 6] {
    let name = &acl.resource_name;
    let name = match acl.pattern_type {
        PatternType::Prefixed => format!("{name}*"),
        // Other tools can create a literal name that ends with `*`. Label it, so that it isn't mistaken for a prefix.
        PatternType::Literal if name.len() > 1 && name.ends_with('*') => format!("{name} (literal)"),
        PatternType::Literal => name.clone(),
    };
    [
        acl.permission.name(),
        &acl.principal,
        acl.operation.name(),
        acl.resource_type.name(),
        &name,
        &acl.host,
    ]
    .map(str::to_owned)
}
