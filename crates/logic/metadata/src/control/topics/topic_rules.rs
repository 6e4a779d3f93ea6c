//! The limits on new partitions, for one request and for each broker.

use thiserror::Error;
use types::BrokerId;

use crate::balance::settings::REPLICAS_MAX;
use crate::balance::{Count, Spread};
use crate::control::ControlContext;
use crate::image::MetadataImage;

/// The maximum number of partitions that one request can create, as in Kafka. A larger request would block the
/// controller.
pub(crate) const MAX_PARTITIONS_PER_REQUEST: usize = 10_000;

const MEMORY_LIMIT: &str = "the broker's memory limit (its cgroup's, or klamm.memory.limit.bytes)";

/// A request exceeds a limit on partitions or replicas.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Error)]
pub enum BudgetError {
    /// More partitions than one request can create.
    #[error("excessively large number of partitions per request: the limit is {MAX_PARTITIONS_PER_REQUEST}")]
    PerRequest,
    /// The new replicas would exceed a broker's limit.
    #[error(
        "broker {broker} has {present} replicas and can have {limit}, so it can't take {wanted} more. Add brokers, \
         delete topics or raise {setting}"
    )]
    Broker {
        /// The broker.
        broker: BrokerId,
        /// The number of its new replicas.
        wanted: usize,
        /// The number of replicas that it already has.
        present: usize,
        /// The most replicas that it may have.
        limit: usize,
        /// What sets that limit.
        setting: &'static str,
    },
}

/// The partitions and replicas that one request has created so far.
#[derive(Debug, Default)]
pub(crate) struct Budget {
    partitions: usize,
    replicas: Spread,
}

impl Budget {
    /// Checks that the request stays within `MAX_PARTITIONS_PER_REQUEST`. Call it before allocating any memory for the
    /// partitions.
    pub(crate) fn check_partitions(&self, partitions: usize) -> Result<(), BudgetError> {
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
        assignments: &[Vec<BrokerId>],
        context: &ControlContext<'_>,
    ) -> Result<(), BudgetError> {
        self.check_partitions(assignments.len())?;
        self.take_replicas(image, assignments, context)?;
        self.partitions += assignments.len();
        Ok(())
    }

    /// Like [`Self::take`], for the limit of each broker alone. A broker above its limit keeps what it has.
    pub(crate) fn take_replicas(
        &mut self,
        image: &MetadataImage,
        added: &[Vec<BrokerId>],
        context: &ControlContext<'_>,
    ) -> Result<(), BudgetError> {
        let spread = Spread::of(added);
        let each = image.brokers().map(|broker| (broker.id, spread.on(broker.id).replicas));
        for (broker, wanted) in each.filter(|(_, wanted)| *wanted > 0) {
            let present = self.count_on(image, broker).replicas;
            let configured = image.replicas_max(broker, &context.defaults.balance);
            let (limit, setting) = match context.replica_limits.get(&broker) {
                Some(&fitting) if fitting < configured => (fitting, MEMORY_LIMIT),
                _ => (configured, REPLICAS_MAX),
            };
            if present + wanted > limit {
                return Err(BudgetError::Broker {
                    broker,
                    wanted,
                    present,
                    limit,
                    setting,
                });
            }
        }
        for replicas in added {
            self.replicas.add(replicas);
        }
        Ok(())
    }

    /// The broker's replicas, with those that the request has added.
    pub(crate) fn count_on(&self, image: &MetadataImage, id: BrokerId) -> Count {
        let (before, added) = (image.count_on(id), self.replicas.on(id));
        Count {
            replicas: before.replicas + added.replicas,
            leaders: before.leaders + added.leaders,
        }
    }
}
