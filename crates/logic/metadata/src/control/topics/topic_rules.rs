//! The limits on new partitions, for one request and for the cluster.

use thiserror::Error;

use crate::control::ControlDefaults;
use crate::image::MetadataImage;

/// The maximum number of partitions that one request can create, as in Kafka. A larger request would block the
/// controller.
pub(crate) const MAX_PARTITIONS_PER_REQUEST: usize = 10_000;

/// A request exceeds a limit on partitions or replicas.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Error)]
pub enum BudgetError {
    /// More partitions than one request can create.
    #[error("excessively large number of partitions per request: the limit is {MAX_PARTITIONS_PER_REQUEST}")]
    PerRequest,
    /// The new replicas would exceed the cluster's limit on replicas.
    #[error(
        "{wanted} new replicas exceed the cluster's replica limit. The cluster has {present} replicas and can have \
         {limit} ({per_broker} on each of {brokers} broker(s)). Add brokers or delete topics"
    )]
    Cluster {
        /// The number of new replicas.
        wanted: usize,
        /// The number of replicas that the cluster already has.
        present: usize,
        /// The maximum number of replicas that the whole cluster may have.
        limit: usize,
        /// The limit for the average number of replicas per broker.
        per_broker: usize,
        /// The number of registered brokers.
        brokers: usize,
    },
}

/// The partitions and replicas that one request has created so far.
#[derive(Debug, Clone, Copy, Default)]
pub(crate) struct Budget {
    partitions: usize,
    replicas: usize,
}

impl Budget {
    /// Checks that the request stays within `MAX_PARTITIONS_PER_REQUEST`. Call it before allocating any memory for the
    /// partitions.
    pub(crate) fn check_partitions(self, partitions: usize) -> Result<(), BudgetError> {
        let total = self.partitions.saturating_add(partitions);
        if total > MAX_PARTITIONS_PER_REQUEST {
            Err(BudgetError::PerRequest)
        } else {
            Ok(())
        }
    }

    /// Counts new partitions and their replicas against the limits. If a limit is exceeded, nothing is counted.
    pub(crate) fn take(
        &mut self,
        image: &MetadataImage,
        partitions: usize,
        replicas: usize,
        defaults: &ControlDefaults,
    ) -> Result<(), BudgetError> {
        self.check_partitions(partitions)?;
        let brokers = image.brokers().count();
        let per_broker = defaults.max_replicas_per_broker;
        let limit = per_broker.saturating_mul(brokers);
        let present = image.replica_count().saturating_add(self.replicas);
        if present.saturating_add(replicas) > limit {
            return Err(BudgetError::Cluster {
                wanted: replicas,
                present,
                limit,
                per_broker,
                brokers,
            });
        }
        self.partitions += partitions;
        self.replicas += replicas;
        Ok(())
    }
}
