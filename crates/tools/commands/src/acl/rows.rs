//! ACLs as rows of a table, and as JSON.

use access::Acl;
use admin::acls::{cells, json_of};
use anyhow::Result;
use terminal::output::{Output, table};

/// Writes the ACLs in the chosen format.
pub(super) fn write_acls(output: &Output, acls: &[Acl]) -> Result<()> {
    let header = ["permission", "principal", "operation", "resource", "name", "host"];
    output.write(&Vec::from_iter(acls.iter().map(json_of)), |_| {
        table(&header, acls.iter().map(cells))
    })
}
