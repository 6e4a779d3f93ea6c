//! What a cluster has, or what files say that it should have.

use std::collections::{BTreeMap, BTreeSet};
use std::fmt;
use std::sync::Arc;

use access::{Acl, ResourceType};
use metadata::proto::Policy;
use metadata::schemas::SCHEMAS_TOPIC;

/// Settings, quotas or rules by their names.
pub type Values = BTreeMap<String, String>;

/// The owner of quotas: a name for each entity type, or `None` for that type's default.
pub type Entity = BTreeMap<String, Option<String>>;

/// A part of a file.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum Section {
    /// Topics with their settings.
    Topics,
    /// ACLs.
    Acls,
    /// The groups that the cluster stores for users.
    UserGroups,
    /// Quotas.
    Quotas,
    /// Policies.
    Policies,
}

impl Section {
    /// In the order of an export.
    pub const ALL: [Self; 5] = [Self::Topics, Self::Acls, Self::UserGroups, Self::Quotas, Self::Policies];

    /// The section's key in a file.
    pub const fn name(self) -> &'static str {
        match self {
            Self::Topics => "topics",
            Self::Acls => "acls",
            Self::UserGroups => "user-groups",
            Self::Quotas => "quotas",
            Self::Policies => "policies",
        }
    }
}

/// A topic.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Topic {
    /// `None` in a file that leaves it to the cluster.
    pub partitions: Option<i32>,
    /// `None` in such a file, and in a cluster where the partitions have different numbers of replicas.
    pub replication_factor: Option<i16>,
    /// The settings of the topic itself.
    pub config: Values,
}

/// The content of a cluster or of files.
#[derive(Debug, Clone, Default, PartialEq)]
pub struct State {
    /// The sections that the files have, or that were read from the cluster.
    pub sections: BTreeSet<Section>,
    /// By name.
    pub topics: BTreeMap<String, Topic>,
    /// All ACLs.
    pub acls: BTreeSet<Acl>,
    /// The users of each group.
    pub user_groups: BTreeMap<String, BTreeSet<String>>,
    /// Each value is an `f64` as Rust prints it.
    pub quotas: BTreeMap<Entity, Values>,
    /// By prefix.
    pub policies: BTreeMap<String, Policy>,
}

impl State {
    /// Keeps what a claim of these names would cover.
    pub fn retain(&mut self, is_wanted: impl Fn(&str) -> bool) {
        self.topics.retain(|name, _| is_wanted(name));
        self.acls.retain(|acl| is_wanted(claimed_name_of_acl(acl)));
        self.user_groups.retain(|name, _| is_wanted(name));
        self.quotas
            .retain(|entity, _| is_wanted(claimed_name_of_entity(entity)));
        self.policies.retain(|prefix, _| is_wanted(prefix));
    }
}

/// The empty name is covered only by the claim of everything.
pub(crate) fn claimed_name_of_acl(acl: &Acl) -> &str {
    match acl.resource_type {
        ResourceType::Topic | ResourceType::Group | ResourceType::TransactionalId => &acl.resource_name,
        ResourceType::Cluster | ResourceType::DelegationToken | ResourceType::User => "",
    }
}

pub(crate) fn claimed_name_of_entity(entity: &Entity) -> &str {
    let name = entity.get("user").or_else(|| entity.get("client-id"));
    name.and_then(Option::as_deref).unwrap_or_default()
}

/// As in `user ann, default client-id`.
pub fn entity_text(entity: &Entity) -> String {
    let parts = entity.iter().rev().map(|(kind, name)| match name {
        Some(name) => format!("{kind} {name}"),
        None => format!("default {kind}"),
    });
    Vec::from_iter(parts).join(", ")
}

/// Whether brokers create a topic of this name for themselves. Metadata responses don't mark all of those as internal.
pub fn is_internal(topic: &str) -> bool {
    const NAMES: [&str; 6] = [
        "__cluster_metadata",
        "__consumer_offsets",
        "__remote_log_metadata",
        "__share_group_state",
        "__transaction_state",
        SCHEMAS_TOPIC,
    ];
    NAMES.contains(&topic) || topic.starts_with("__klamm")
}

/// Whether files manage this setting of a topic. Reassignments set and remove the throttles, and DescribeConfigs hides
/// the internal keys.
pub fn is_managed_setting(key: &str) -> bool {
    !key.ends_with(".replication.throttled.replicas") && !key.starts_with("internal.")
}

/// A line of a file.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub struct Place {
    /// The file, as the user has named it.
    pub file: Arc<str>,
    /// The first line is 1.
    pub line: usize,
}

impl fmt::Display for Place {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}:{}", self.file, self.line)
    }
}

/// A reason why files can't be applied.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub struct Problem {
    /// `None` if no line has caused it, as for a deletion.
    pub place: Option<Place>,
    /// What is wrong.
    pub message: String,
}

impl fmt::Display for Problem {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match &self.place {
            Some(place) => write!(f, "{place}: {}", self.message),
            None => f.write_str(&self.message),
        }
    }
}
