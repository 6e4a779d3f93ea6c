//! Builds resource patterns and ACL entries from the options of `kafka-acls`. They are printed as Kafka's Java classes
//! print them.

use std::collections::{BTreeMap, BTreeSet};

use access::{Acl, AclFilter, Operation, PatternFilter, PatternType, Permission, Resource, ResourceType, WILDCARD};
use admin::acls::{check_operation, parse_operation};
use admin::printable::printable;
use anyhow::{Result, ensure};

use crate::toolkit::options::{Options, UsageError};
use crate::toolkit::principals::principals;

const RESOURCE_OPTIONS: [(&str, ResourceType); 5] = [
    ("topic", ResourceType::Topic),
    ("group", ResourceType::Group),
    ("transactional-id", ResourceType::TransactionalId),
    ("delegation-token", ResourceType::DelegationToken),
    ("user-principal", ResourceType::User),
];
const ENTRY_OPTIONS: [(&str, &str, Permission); 2] = [
    ("allow-principal", "allow-host", Permission::Allow),
    ("deny-principal", "deny-host", Permission::Deny),
];
/// The operations that a convenience option, such as `--producer` or `--consumer`, allows on each resource type.
const ROLES: [(&str, ResourceType, &[Operation]); 5] = [
    (
        "producer",
        ResourceType::Topic,
        &[Operation::Write, Operation::Describe, Operation::Create],
    ),
    (
        "producer",
        ResourceType::TransactionalId,
        &[Operation::Write, Operation::Describe],
    ),
    ("idempotent", ResourceType::Cluster, &[Operation::IdempotentWrite]),
    ("consumer", ResourceType::Topic, &[Operation::Read, Operation::Describe]),
    ("consumer", ResourceType::Group, &[Operation::Read]),
];
const LITERAL: PatternFilter = PatternFilter::Only(PatternType::Literal);

/// Java's `ResourcePatternFilter`.
#[derive(Debug, PartialEq, Eq, derive_more::Display)]
#[display("ResourcePattern(resourceType={}, name={}, patternType={})", kind.name(), printable(name), name_of(*matching))]
pub(super) struct Pattern {
    kind: ResourceType,
    name: String,
    matching: PatternFilter,
}

/// Java's `AccessControlEntry`.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, derive_more::Display)]
#[display("(principal={}, host={}, operation={}, permissionType={})", printable(principal), printable(host), operation.name(), permission.name())]
pub(super) struct Entry {
    principal: String,
    host: String,
    operation: Operation,
    permission: Permission,
}

/// The resource patterns that the command line names.
pub(super) fn patterns(options: &Options) -> Result<Vec<Pattern>> {
    let name = options.value("resource-pattern-type")?.unwrap_or("literal");
    let known = [
        LITERAL,
        PatternFilter::Only(PatternType::Prefixed),
        PatternFilter::Any,
        PatternFilter::Match,
    ];
    let matching = known
        .into_iter()
        .find(|known| name_of(*known).eq_ignore_ascii_case(name));
    let matching = matching.ok_or_else(|| UsageError::of(format!("Unknown resource-pattern-type: {name}")))?;
    let mut named = BTreeMap::new();
    for (option, kind) in RESOURCE_OPTIONS {
        named.extend(options.values(option).map(|name| ((kind, name.trim()), matching)));
    }
    if options.has("idempotent") || (options.has("cluster") && matching == LITERAL) {
        named.insert((ResourceType::Cluster, Resource::CLUSTER.name), LITERAL);
    } else if options.has("cluster") {
        terminal::output::note("warning: --cluster is ignored unless --resource-pattern-type is literal");
    }
    let patterns = named.into_iter().map(|((kind, name), matching)| Pattern {
        kind,
        name: name.to_owned(),
        matching,
    });
    Ok(patterns.collect())
}

/// Returns the resource patterns to change, each with its ACL entries. The sets of entries are empty if the command
/// line has no principal.
pub(super) fn targets(options: &Options) -> Result<Vec<(Pattern, BTreeSet<Entry>)>> {
    let mut targets = Vec::new();
    for pattern in patterns(options)? {
        let operations = operations(options, pattern.kind)?;
        if !operations.is_empty() {
            targets.push((pattern, entries(options, &operations)?));
        }
    }
    ensure!(
        !targets.is_empty(),
        UsageError::of(
            "You must provide at least one resource: --topic <topic> or --cluster or --group <group> or --delegation-token <Delegation Token ID>"
        )
    );
    Ok(targets)
}

fn operations(options: &Options, kind: ResourceType) -> Result<Vec<Operation>> {
    if options.has("producer") || options.has("consumer") {
        let roles = ROLES.iter().filter(|(role, of, _)| options.has(role) && *of == kind);
        return Ok(roles.flat_map(|(_, _, operations)| *operations).copied().collect());
    }
    let operations = values_or(options, "operation", "All").map(|name| {
        let operation = parse_operation(name)?;
        check_operation(kind, operation).map(|()| operation)
    });
    operations
        .collect::<Result<_>>()
        .map_err(|error| UsageError::of(error.to_string()))
}

fn entries(options: &Options, operations: &[Operation]) -> Result<BTreeSet<Entry>> {
    let mut entries = BTreeSet::new();
    for (principal_option, host_option, permission) in ENTRY_OPTIONS {
        for principal in principals(options, principal_option)? {
            for host in values_or(options, host_option, WILDCARD) {
                entries.extend(operations.iter().map(|&operation| Entry {
                    principal: principal.to_string(),
                    host: host.trim().to_owned(),
                    operation,
                    permission,
                }));
            }
        }
    }
    Ok(entries)
}

fn values_or<'a>(options: &'a Options, name: &'a str, default: &'a str) -> impl Iterator<Item = &'a str> {
    options.values(name).chain((!options.has(name)).then_some(default))
}

fn name_of(matching: PatternFilter) -> &'static str {
    match matching {
        PatternFilter::Any => "ANY",
        PatternFilter::Match => "MATCH",
        PatternFilter::Only(kind) => kind.name(),
    }
}

impl Pattern {
    pub(super) fn of(acl: &Acl) -> Self {
        Self {
            kind: acl.resource_type,
            name: acl.resource_name.clone(),
            matching: PatternFilter::Only(acl.pattern_type),
        }
    }

    /// The ACL filter that matches `entry` on this resource pattern. Without `entry`, it matches all the pattern's
    /// ACLs.
    pub(super) fn filter(&self, entry: Option<&Entry>) -> AclFilter {
        AclFilter {
            resource_type: Some(self.kind),
            resource_name: Some(self.name.clone()),
            pattern: self.matching,
            principal: entry.map(|entry| entry.principal.clone()),
            host: entry.map(|entry| entry.host.clone()),
            operation: entry.map(|entry| entry.operation),
            permission: entry.map(|entry| entry.permission),
        }
    }

    pub(super) fn acl(&self, entry: Entry) -> Result<Acl> {
        let PatternFilter::Only(pattern_type) = self.matching else {
            return Err(UsageError::of(format!(
                "A '--resource-pattern-type' value of '{}' is not valid when adding acls.",
                name_of(self.matching)
            )));
        };
        Ok(Acl {
            resource_type: self.kind,
            resource_name: self.name.clone(),
            pattern_type,
            principal: entry.principal,
            host: entry.host,
            operation: entry.operation,
            permission: entry.permission,
        })
    }
}

impl Entry {
    pub(super) fn of(acl: &Acl) -> Self {
        Self {
            principal: acl.principal.clone(),
            host: acl.host.clone(),
            operation: acl.operation,
            permission: acl.permission,
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::acls::OPTIONS;

    fn granted(line: &str) -> Result<Vec<String>> {
        let line = format!("--allow-principal User:a {line}");
        let options = Options::parse(OPTIONS, line.split(' ').map(str::to_owned).collect())?;
        let texts = targets(&options)?.into_iter().map(|(pattern, entries)| {
            entries
                .iter()
                .fold(pattern.name, |text, entry| text + " " + entry.operation.name())
        });
        Ok(texts.collect())
    }

    #[test]
    fn roles_and_operations_give_kafkas_entries() {
        assert_eq!(
            granted("--producer --consumer --idempotent --topic t --group g --transactional-id x").unwrap(),
            [
                "t READ WRITE CREATE DESCRIBE",
                "g READ",
                "kafka-cluster IDEMPOTENT_WRITE",
                "x WRITE DESCRIBE"
            ]
        );
        // `--producer` grants nothing on the group or the cluster, so both must be left out. For a resource that is
        // listed without entries, `--remove` would delete all ACLs.
        assert_eq!(
            granted("--producer --topic t --group g --cluster").unwrap(),
            ["t WRITE CREATE DESCRIBE"]
        );
        assert_eq!(granted("--cluster").unwrap(), ["kafka-cluster ALL"]);
        assert_eq!(
            granted("--topic t --operation AlterConfigs").unwrap(),
            ["t ALTER_CONFIGS"]
        );
        for wrong in [
            "--group g --operation Write",
            "--operation Read",
            "--cluster --deny-principal b",
        ] {
            granted(wrong).unwrap_err();
        }
    }
}
