//! `Decision`, the result of handling a controller request, and `ControlContext`, the inputs besides the request and
//! the current `MetadataImage`.

use std::collections::BTreeMap;
use std::fmt;

use access::StandardAuthorizer;
use config::MinIsr;
use thiserror::Error;
use types::{BrokerEpoch, BrokerId, ErrorCode, TimestampMs, TopicId, random_uuid};

use super::ConfigRules;
use crate::balance::Disk;
use crate::balance::settings::BalanceSettings;
use crate::control::topics::mutation_quota::{MutationAccount, MutationMeter, QuotaUsedUp};
use crate::image::MetadataImage;
use crate::proto::MetadataRecord;
use crate::undo::UndoSettings;

/// The records and the response for a request. The records aren't committed or applied yet.
///
/// The response may only be sent after the records are committed. Any prefix of the records must leave a valid metadata
/// image. For that reason, a broker loses its leaderships before it is fenced or replaced, and gets new ones only after
/// it is unfenced.
#[must_use]
#[derive(Debug, Clone, PartialEq)]
pub struct Decision<R> {
    /// The records for the metadata log, in this order.
    pub records: Vec<MetadataRecord>,
    /// The response, to be sent after the commit.
    pub response: R,
}

impl<R> Decision<R> {
    /// A decision that changes no metadata, and only sends `response`.
    pub fn unchanged(response: R) -> Self {
        Self {
            records: Vec::new(),
            response,
        }
    }

    /// The same records with a converted response.
    pub fn map<S>(self, answer: impl FnOnce(R) -> S) -> Decision<S> {
        Decision {
            records: self.records,
            response: answer(self.response),
        }
    }
}

/// The error for a whole request: Kafka's code and a message.
#[derive(Debug, Clone, PartialEq, Eq, Error)]
#[error("{code}: {message}")]
pub struct ApiError {
    /// Kafka's error code.
    pub code: ErrorCode,
    /// The error message for the client.
    pub message: String,
}

impl ApiError {
    pub(crate) fn new(code: ErrorCode, message: impl fmt::Display) -> Self {
        Self {
            code,
            message: message.to_string(),
        }
    }
}

/// The settings from the active controller's properties file. Dynamic defaults are in the metadata image.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ControlDefaults {
    /// `num.partitions`.
    pub num_partitions: i32,
    /// `default.replication.factor`, if it is set.
    pub default_replication_factor: Option<i16>,
    /// `min.insync.replicas`, which a new cluster stores for all brokers.
    pub min_insync_replicas: MinIsr,
    /// `unclean.leader.election.enable`.
    pub unclean_leader_election_enable: bool,
    /// The keys of the balancer, and the limit of replicas on a broker.
    pub balance: BalanceSettings,
    /// The keys that say how long a deleted topic is kept.
    pub undo: UndoSettings,
    /// Decides the requests that brokers forward for their clients. `None`: all of them are allowed.
    pub authorizer: Option<StandardAuthorizer>,
    /// Whether the records of a decision are followed by its [events](crate::events).
    pub keeps_events: bool,
    /// Whether the [audit trail](crate::audit) is on even if no broker reports to it.
    pub keeps_audit: bool,
}

impl Default for ControlDefaults {
    /// A controller without settings.
    fn default() -> Self {
        Self {
            num_partitions: 1,
            default_replication_factor: None,
            min_insync_replicas: MinIsr::Unset,
            unclean_leader_election_enable: false,
            balance: BalanceSettings::default(),
            undo: UndoSettings::default(),
            authorizer: None,
            keeps_events: false,
            keeps_audit: false,
        }
    }
}

/// The inputs that the controller needs to handle a request, besides the request itself and the `MetadataImage`.
pub struct ControlContext<'a> {
    /// The time of the decision.
    pub now: TimestampMs,
    /// The controller's static defaults, from its properties file or built in.
    pub defaults: &'a ControlDefaults,
    /// The disks that brokers have reported to this controller.
    pub disks: &'a BTreeMap<BrokerId, Disk>,
    /// The most replicas that fit into the memory of each broker that has reported to this controller.
    pub replica_limits: &'a BTreeMap<BrokerId, usize>,
    /// Random numbers, for ids and placement.
    pub random: &'a mut dyn FnMut() -> u64,
    /// Validates configuration changes.
    pub config_rules: &'a dyn ConfigRules,
    /// Charges created and deleted partitions to the clients' quotas (KIP-599).
    pub mutations: &'a mut dyn MutationMeter,
    /// The client and the quota charges of the current request.
    pub account: MutationAccount,
}

impl fmt::Debug for ControlContext<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("ControlContext")
            .field("now", &self.now)
            .field("defaults", self.defaults)
            .finish_non_exhaustive()
    }
}

impl ControlContext<'_> {
    /// Charges the request's client for created or deleted partitions.
    pub(crate) fn charge(&mut self, image: &MetadataImage, partitions: usize) -> Result<(), QuotaUsedUp> {
        let Some(client) = &self.account.client else {
            return Ok(());
        };
        let charged = self.mutations.charge(image, client, partitions, self.now);
        let wait_ms = match charged {
            Ok(wait_ms) => {
                self.account.partitions = self.account.partitions.saturating_add(partitions);
                wait_ms
            }
            Err(used_up) => used_up.wait_ms,
        };
        self.account.wait_ms = self.account.wait_ms.max(wait_ms);
        charged.map(|_| ())
    }

    /// A name for the cluster's folder in the bucket. By its time, a restore tells an heir from a test copy.
    pub(crate) fn new_generation(&mut self) -> String {
        format!("{}-{:08x}", self.now.0, (self.random)() >> 32)
    }

    /// A topic id that isn't in use.
    pub(crate) fn new_topic_id(&mut self, image: &MetadataImage) -> TopicId {
        loop {
            let id = TopicId(random_uuid(&mut self.random));
            if image.topic_by_id(id).is_none() {
                return id;
            }
        }
    }
}

/// Why a broker's request is refused.
#[derive(Debug, Clone, PartialEq, Eq, Error)]
pub enum BrokerEpochError {
    /// The broker isn't registered.
    #[error("broker {0} isn't registered")]
    NotRegistered(BrokerId),
    /// The broker is registered with another epoch.
    #[error("broker {id} is registered with epoch {registered}, not {requested}")]
    Stale {
        /// The broker.
        id: BrokerId,
        /// The broker epoch of the current registration.
        registered: BrokerEpoch,
        /// The broker epoch in the request.
        requested: BrokerEpoch,
    },
}

/// META-6: a broker's request is only valid with its registered epoch.
///
/// # Errors
/// The broker isn't registered, or has another epoch.
pub(crate) fn check_broker_epoch(
    image: &MetadataImage,
    id: BrokerId,
    requested: BrokerEpoch,
) -> Result<(), BrokerEpochError> {
    let registered = image.broker(id).ok_or(BrokerEpochError::NotRegistered(id))?.epoch;
    if registered == requested {
        Ok(())
    } else {
        Err(BrokerEpochError::Stale {
            id,
            registered,
            requested,
        })
    }
}
