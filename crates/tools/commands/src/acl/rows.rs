//! ACLs as rows of a table, and as JSON.

use access::{Acl, PatternType};
use admin::output::{Output, table};
use admin::printable::printable;
use anyhow::Result;
use serde_json::{Value, json};

/// Writes the ACLs in the chosen format.
pub(super) fn write_acls(output: &Output, acls: &[Acl]) -> Result<()> {
    let header = ["permission", "principal", "operation", "resource", "name", "host"];
    output.write(&Vec::from_iter(acls.iter().map(json_of)), |_| {
        table(&header, acls.iter().map(cells))
    })
}

/// Formats the ACL as one line of text.
pub(super) fn sentence(acl: &Acl) -> String {
    let [permission, principal, operation, resource, name, host] = cells(acl).map(|cell| printable(&cell).into_owned());
    format!("{permission} {principal} {operation} on {resource} {name} from host {host}")
}

/// The ACL as JSON, with Kafka's names for its values.
pub(super) fn json_of(acl: &Acl) -> Value {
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

fn cells(acl: &Acl) -> [String; 6] {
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
