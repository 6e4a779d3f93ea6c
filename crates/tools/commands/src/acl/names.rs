//! The resources on a command line.

use access::{PatternType, Resource, ResourceType};
use admin::acls::{pattern_of, principal};
use clap::Args;

/// The names of the command-line options in [`Resources`], for use in error messages.
pub(super) const OPTIONS: &str = "--topic, --group, --cluster, --transactional-id, --token or --token-owner";

/// The options that name resources.
#[derive(Debug, Args)]
pub(super) struct Resources {
    /// A topic. In any resource name, 'orders-*' matches a prefix and '*' matches every name
    #[arg(short, long, value_name = "NAME")]
    topic: Vec<String>,
    /// A group
    #[arg(short, long, value_name = "NAME")]
    group: Vec<String>,
    /// The cluster
    #[arg(long)]
    cluster: bool,
    /// A transactional id
    #[arg(long, value_name = "ID")]
    transactional_id: Vec<String>,
    /// A delegation token
    #[arg(long, value_name = "ID")]
    token: Vec<String>,
    /// A user for whom others create or describe delegation tokens
    #[arg(long, value_name = "USER")]
    token_owner: Vec<String>,
}

impl Resources {
    /// The given resources, each with its name or prefix.
    pub(super) fn patterns(&self) -> Vec<(ResourceType, String, PatternType)> {
        let cluster = Vec::from_iter(self.cluster.then(|| Resource::CLUSTER.name.to_owned()));
        let owners = self.token_owner.iter().map(|user| principal(user)).collect();
        let named = [
            (ResourceType::Topic, &self.topic),
            (ResourceType::Group, &self.group),
            (ResourceType::Cluster, &cluster),
            (ResourceType::TransactionalId, &self.transactional_id),
            (ResourceType::DelegationToken, &self.token),
            (ResourceType::User, &owners),
        ];
        let patterns = named.into_iter().flat_map(|(kind, names)| {
            let patterns = names.iter().map(|name| pattern_of(name));
            patterns.map(move |(name, pattern_type)| (kind, name.to_owned(), pattern_type))
        });
        patterns.collect()
    }
}
