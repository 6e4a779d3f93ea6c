//! Names what the cluster needs for its own work, but lacks: an internal topic, or the credential of the nodes' user.

use std::collections::{BTreeMap, BTreeSet};

use metadata::proto::FindingKind;
use types::shell;

use super::care::{Care, CareKind};
use super::description::NodeDescription;
use crate::words::join_ids;

/// One problem for each topic and each user, however many brokers report it.
pub(super) fn care_for_missing_parts(nodes: &[NodeDescription]) -> Vec<Care> {
    let mut topics: BTreeMap<&str, &str> = BTreeMap::new();
    let mut users: BTreeMap<(&str, &str), BTreeSet<i32>> = BTreeMap::new();
    for node in nodes {
        for found in &node.findings {
            if found.kind() == FindingKind::InternalTopicMissing {
                topics.insert(&found.topic, &found.reason);
            } else if found.kind() == FindingKind::NodeUserMissing {
                users
                    .entry((found.path.as_str(), found.reason.as_str()))
                    .or_default()
                    .insert(node.id);
            }
        }
    }
    let topics = topics.into_iter().map(|(topic, reason)| {
        let (reason, next) = reason.rsplit_once("; ").unwrap_or((reason, "remove the cause"));
        let blocked = match topic {
            "__transaction_state" => "transaction",
            "__share_group_state" => "share group",
            _ => "group",
        };
        Care {
            kind: CareKind::InternalTopicMissing,
            problem: format!("no {blocked} can start, because {topic} can't be created: {reason}"),
            next: format!("{next}; the next client that needs the topic creates it"),
        }
    });
    let users = users.into_iter().map(|((user, mechanism), ids)| Care {
        kind: CareKind::NodeUserMissing,
        problem: format!(
            "node {} logs in to other nodes as {user}, who has no {mechanism} credential: its next login fails",
            join_ids(&Vec::from_iter(ids))
        ),
        next: format!(
            "before any node restarts, run `klamm user create {} --mechanism {mechanism}` with the nodes' password; \
             if the user has another credential, write passwd for create",
            shell::name(user)
        ),
    });
    topics.chain(users).collect()
}

#[cfg(test)]
mod tests {
    use metadata::proto::Finding;

    use super::*;

    #[test]
    fn a_missing_user_is_named_once_with_all_its_nodes() {
        let finding = Finding {
            kind: FindingKind::NodeUserMissing.into(),
            path: "node".to_owned(),
            reason: "SCRAM-SHA-512".to_owned(),
            ..Finding::default()
        };
        let nodes = [1, 2].map(|id| NodeDescription {
            id,
            findings: vec![finding.clone(); 2],
            ..NodeDescription::default()
        });
        let care = care_for_missing_parts(&nodes);
        assert_eq!(care.len(), 1);
        assert!(care[0].problem.starts_with("node 1,2 logs in to other nodes as node,"));
    }
}
