//! The words for ACLs, on pages and on command lines.

use access::{Acl, Operation, PatternType, Permission, Resource, ResourceType, WILDCARD};
use admin::acls::{principal, user_name};
use maud::{Markup, html};

use crate::command_line::CommandLine;
use crate::ui::{self, Tone, format};

/// A type of resource with its names.
#[derive(Debug)]
pub(crate) struct Kind {
    pub(crate) resource_type: ResourceType,
    label: &'static str,
    option: &'static str,
}

/// All types of resources.
pub(crate) const KINDS: [Kind; 6] = [
    Kind::new(ResourceType::Topic, "Topic", "--topic"),
    Kind::new(ResourceType::Group, "Group", "--group"),
    Kind::new(ResourceType::Cluster, "Cluster", "--cluster"),
    Kind::new(ResourceType::TransactionalId, "Transactional id", "--transactional-id"),
    Kind::new(ResourceType::DelegationToken, "Delegation token", "--token"),
    Kind::new(ResourceType::User, "Token owner", "--token-owner"),
];

impl Kind {
    const fn new(resource_type: ResourceType, label: &'static str, option: &'static str) -> Self {
        Self {
            resource_type,
            label,
            option,
        }
    }

    fn of(resource_type: ResourceType) -> &'static Self {
        let found = KINDS.iter().find(|kind| kind.resource_type == resource_type);
        found.unwrap_or(&KINDS[0])
    }
}

/// The choices of a field for the type of resource.
pub(crate) fn kind_options() -> [(&'static str, &'static str); 6] {
    KINDS.map(|kind| (kind.resource_type.name(), kind.label))
}

/// The value that has this name in Kafka.
pub(crate) fn named<T: Copy>(values: &[T], name_of: fn(T) -> &'static str, name: &str) -> Option<T> {
    values.iter().copied().find(|value| name_of(*value) == name)
}

/// The resource's name in an ACL, for the name that a user has entered.
pub(crate) fn resource_name(kind: ResourceType, entered: &str) -> String {
    match kind {
        ResourceType::Cluster => Resource::CLUSTER.name.to_owned(),
        ResourceType::User if !entered.is_empty() => principal(entered),
        _ => entered.to_owned(),
    }
}

/// Adds the option that names a resource to `klamm acl`.
pub(crate) fn with_resource(line: CommandLine, kind: ResourceType, name: &str) -> CommandLine {
    match kind {
        ResourceType::Cluster => line.flag(Kind::of(kind).option),
        _ => line.option(Kind::of(kind).option, name),
    }
}

/// The operation as Kafka's documentation writes it: `DescribeConfigs`.
pub(crate) fn operation(operation: Operation) -> String {
    let words = operation.name().split('_');
    words.map(|word| capitalized(&word.to_lowercase())).collect()
}

/// The operation on a command line: `describe-configs`.
pub(crate) fn argument(operation: Operation) -> String {
    operation.name().to_lowercase().replace('_', "-")
}

/// A message of `klamm acl` as a sentence for a form, whose fields have the names of the options.
pub(crate) fn sentence_of(error: &anyhow::Error) -> String {
    capitalized(error.to_string().trim_start_matches("--")) + "."
}

/// The text with a capital first letter, unless it begins with a name such as `retention.ms` or `order_id`.
pub(crate) fn capitalized(text: &str) -> String {
    let word = text.split(' ').next().unwrap_or_default().trim_end_matches([',', ':']);
    match text.split_at_checked(1) {
        Some((first, rest)) if word.chars().all(|it| it.is_ascii_lowercase() || it == '\'') => {
            first.to_uppercase() + rest
        }
        _ => text.to_owned(),
    }
}

/// Whether the ACL allows or denies.
pub(super) fn permission(acl: &Acl) -> Markup {
    match acl.permission {
        Permission::Allow => ui::badge(Tone::Good, "Allow"),
        Permission::Deny => ui::badge(Tone::Bad, "Deny"),
    }
}

/// The ACL's user. A principal of another type keeps its type.
pub(super) fn user(acl: &Acl) -> Markup {
    // A user whose name looks like a group keeps its type, too.
    let name = Some(user_name(&acl.principal)).filter(|name| admin::acls::group_name(name).is_none());
    html! {
        @if acl.principal == "User:*" { em { "every user" } } @else { (format::name(name.unwrap_or(&acl.principal))) }
    }
}

/// The ACL's resources. Words say what is a prefix, because a literal name can also end with a star.
pub(super) fn resource(acl: &Acl) -> Markup {
    let kind = Kind::of(acl.resource_type).label.to_lowercase();
    let name = html! { code { (format::name(&acl.resource_name)) } };
    html! {
        @match acl.pattern_type {
            _ if acl.resource_type == ResourceType::Cluster => { "the cluster" }
            PatternType::Literal if acl.resource_name == WILDCARD => { "every " (kind) }
            PatternType::Literal => { (kind) " " (name) }
            PatternType::Prefixed => { (kind) "s with the prefix " (name) }
        }
    }
}

/// The ACL as one sentence.
pub(crate) fn rule(acl: &Acl) -> Markup {
    html! {
        (permission(acl)) " " strong { (operation(acl.operation)) } " on " (resource(acl))
        " for " strong { (user(acl)) }
        @if acl.host != WILDCARD { " from " code { (format::name(&acl.host)) } }
    }
}
