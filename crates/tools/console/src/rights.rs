//! Which changes a page offers to its user. The cluster says what the user may do (KIP-430).
//!
//! A button is left out only after a clear no. The cluster alone refuses a change, except for one that it never sees:
//! a schema for a registry with a login of its own.

use std::sync::Arc;
use std::time::Duration;

use access::Operation;
use admin::groups::authorized_operations;
use client::metadata_request;
use wire::messages::DescribeClusterRequest;

use crate::pages::at_hand::at_hand;
use crate::problem::Answer;
use crate::viewer::Viewer;
use crate::visit::Visit;

/// How soon the buttons follow a changed ACL.
const AGE_MAX: Duration = Duration::from_secs(5);

/// The user's operations on the cluster, and on the page's topic or group. An absent or negative bit field is unknown.
#[derive(Debug, Clone, Copy, Default)]
pub(crate) struct Rights {
    cluster: Option<i32>,
    topic: Option<i32>,
    group: Option<i32>,
}

/// What the buttons of a page change.
#[derive(Debug)]
enum Subject {
    Cluster,
    Topic(String),
    Group(String),
}

impl Rights {
    /// The rights for the visit's page, if they are at hand.
    pub(crate) async fn of(visit: &Visit) -> Option<Self> {
        let subject = match visit.url.path() {
            _ if !visit.may_write => return None,
            "/topic" => Subject::Topic(visit.url.get("name")?.to_owned()),
            "/group" => Subject::Group(visit.url.get("name")?.to_owned()),
            "/nodes" | "/node" | "/access" => Subject::Cluster,
            "/topics" if visit.url.get("deleted").is_some() => Subject::Cluster,
            _ => return None,
        };
        let key = format!("rights {subject:?}");
        let load = Box::pin(Self::load(Arc::clone(&visit.viewer), subject));
        let rights = at_hand(&visit.viewer, &key, AGE_MAX, load).await?.ok()?;
        Some(*rights)
    }

    async fn load(viewer: Arc<Viewer>, subject: Subject) -> Answer<Self> {
        let (mut brokers, mut rights) = (viewer.brokers().await?, Self::default());
        let request = DescribeClusterRequest::default().with_include_cluster_authorized_operations(true);
        rights.cluster = Some(brokers.call_any(&request).await?.cluster_authorized_operations);
        match subject {
            Subject::Cluster => {}
            Subject::Topic(name) => {
                let request = metadata_request(Some(&[name.as_str()])).with_include_topic_authorized_operations(true);
                let topics = brokers.call_any(&request).await?.topics;
                let found = topics.first().filter(|topic| topic.error_code == 0);
                rights.topic = found.map(|topic| topic.topic_authorized_operations);
            }
            Subject::Group(name) => rights.group = Some(authorized_operations(&mut brokers, &name).await?),
        }
        Ok(rights)
    }

    /// Whether the cluster clearly allows the user to write to this topic, or to configure the whole cluster.
    pub(crate) async fn may_register(viewer: Arc<Viewer>, topic: &str) -> Answer<bool> {
        let rights = Self::load(viewer, Subject::Topic(topic.to_owned())).await?;
        let has = |bits: Option<i32>, operation: Operation| bits.is_some_and(|it| it > 0 && it & operation.bit() != 0);
        Ok(has(rights.topic, Operation::Write) || has(rights.cluster, Operation::AlterConfigs))
    }

    /// Whether the cluster may accept this change from the user.
    pub(crate) fn allow(self, change: &str) -> bool {
        let (bits, operation) = match change {
            "produce" => (self.topic, Operation::Write),
            "add-partitions" => (self.topic, Operation::Alter),
            "edit-config" => (self.topic, Operation::AlterConfigs),
            // All on the cluster includes deleting any topic, but no bit says so.
            "delete-topic"
                if self
                    .cluster
                    .is_some_and(|bits| bits & Operation::ClusterAction.bit() != 0) =>
            {
                return true;
            }
            "delete-topic" | "empty-topic" => (self.topic, Operation::Delete),
            "reset-offsets" | "undo-offsets" => (self.group, Operation::Read),
            "delete-group" | "delete-offsets" => (self.group, Operation::Delete),
            "create-user" | "delete-user" | "add-acl" | "delete-acl" | "elect-leaders" | "cordon" | "maintenance"
            | "resume" | "drain" | "balance" | "cancel-balance" | "undelete-topic" => (self.cluster, Operation::Alter),
            // The right depends on a name that the user has yet to type.
            _ => return true,
        };
        bits.is_none_or(|bits| bits < 0 || bits & operation.bit() != 0)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_a_clear_no_takes_a_button_away() {
        let offered = |bits: Option<i32>| {
            let rights = Rights {
                cluster: bits,
                topic: bits,
                group: bits,
            };
            ["create-topic", "reset-offsets", "produce", "delete-topic", "drain"].map(|change| rights.allow(change))
        };
        assert_eq!(offered(Some(Operation::Read.bit())), [true, true, false, false, false]);
        assert_eq!(offered(Some(Operation::Write.bit())), [true, false, true, false, false]);
        assert_eq!(
            offered(Some(Operation::ClusterAction.bit())),
            [true, false, false, true, false]
        );
        assert_eq!([None, Some(i32::MIN)].map(offered), [[true; 5]; 2]);
    }
}
