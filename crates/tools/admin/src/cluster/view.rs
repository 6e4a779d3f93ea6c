//! What the answering broker's metadata can't prove. Every check that reads it merges one of these results.

use client::ClientError;
use types::Check;
use wire::messages::DescribeQuorumResponse;
use wire::{HIDDEN_TOPICS_TAG, STALE_VIEW_TAG};

use super::description::is_leaderless;
use crate::connection::Cluster;
use crate::quorum::describe_quorum;

/// The limits of what a broker tells this user next. Apache Kafka reports none.
#[derive(Debug, Clone, Copy, Default)]
pub struct View {
    /// The broker may lack metadata that the active controller has.
    pub is_stale: bool,
    /// The cluster has topics that the user may not describe.
    pub hides_topics: bool,
}

impl View {
    pub(crate) fn in_response(response: &DescribeQuorumResponse) -> Self {
        Self {
            is_stale: response.unknown_tagged_fields.contains_key(&STALE_VIEW_TAG),
            hides_topics: response.unknown_tagged_fields.contains_key(&HIDDEN_TOPICS_TAG),
        }
    }

    /// For a check that doesn't need the quorum, and so must work where DescribeQuorum is refused.
    pub async fn ask(cluster: &mut Cluster) -> Self {
        match describe_quorum(cluster).await {
            Ok(quorum) => quorum.view,
            Err(error) => Self {
                is_stale: is_leaderless(&error)
                    || error
                        .downcast_ref::<ClientError>()
                        .is_some_and(|it| !matches!(it, ClientError::Unsupported { .. })),
                hides_topics: false,
            },
        }
    }

    /// For a check of something that the user names.
    pub fn of_named(self) -> Check {
        let mut check = Check::default();
        if self.is_stale {
            check.miss(
                "the latest metadata",
                "the answering broker isn't in step with an active controller; try again, or ask another broker",
            );
        }
        check
    }

    /// For a check of all topics.
    pub fn of_all_topics(self) -> Check {
        let mut check = self.of_named();
        if self.hides_topics {
            check.miss("the topics that this user can't see", "allow it Describe on all topics");
        }
        check
    }
}
