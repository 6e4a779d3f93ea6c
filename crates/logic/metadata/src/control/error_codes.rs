//! Maps the errors of the controller's decisions to Kafka's error codes.
//!
//! Each match is exhaustive, so that a new error can't be answered with a wrong code.

use types::ErrorCode;

use super::ApiError;
use super::decision::BrokerEpochError;
use crate::control::brokers::register_broker::RegisterBrokerError;
use crate::control::configs::alter_configs::AlterConfigsError;
use crate::control::partitions::alter_partition::AlterPartitionError;
use crate::control::partitions::alter_partition_reassignments::ReassignmentError;
use crate::control::partitions::elect_leaders::ElectLeadersError;
use crate::control::topics::create_partitions::CreatePartitionsError;
use crate::control::topics::create_topics::CreateTopicError;
use crate::control::topics::delete_topics::DeleteTopicError;

impl AlterConfigsError {
    /// Kafka's error code for this error.
    #[must_use]
    pub fn code(&self) -> ErrorCode {
        match self {
            Self::UnknownResource | Self::Invalid(_) => ErrorCode::InvalidRequest,
            Self::UnknownBroker(_) => ErrorCode::BrokerIdNotRegistered,
            Self::UnknownTopic(_) => ErrorCode::UnknownTopicOrPartition,
            Self::InvalidTopic(_) => ErrorCode::InvalidTopicException,
            Self::InvalidConfig(_) => ErrorCode::InvalidConfig,
            Self::Policy(_) | Self::TooManyGroups => ErrorCode::PolicyViolation,
        }
    }
}

impl AlterPartitionError {
    /// Kafka's error code for this error.
    #[must_use]
    pub fn code(&self) -> ErrorCode {
        match self {
            Self::UnknownTopicId => ErrorCode::UnknownTopicId,
            Self::UnknownPartition => ErrorCode::UnknownTopicOrPartition,
            Self::NotController => ErrorCode::NotController,
            Self::FencedLeaderEpoch { .. } => ErrorCode::FencedLeaderEpoch,
            Self::InvalidUpdateVersion { .. } => ErrorCode::InvalidUpdateVersion,
            Self::Invalid(_) => ErrorCode::InvalidRequest,
            Self::IneligibleReplica(_) => ErrorCode::IneligibleReplica,
            Self::NewLeaderElected => ErrorCode::NewLeaderElected,
        }
    }
}

impl ReassignmentError {
    /// Kafka's error code for this error.
    #[must_use]
    pub fn code(&self) -> ErrorCode {
        match self {
            Self::UnknownPartition => ErrorCode::UnknownTopicOrPartition,
            Self::NotInProgress => ErrorCode::NoReassignmentInProgress,
            Self::Assignment(_) | Self::NoneInSync | Self::EligibleLast(_) => ErrorCode::InvalidReplicaAssignment,
            Self::Budget(_) | Self::Policy(_) => ErrorCode::PolicyViolation,
            Self::OtherReplicationFactor { .. } => ErrorCode::InvalidReplicationFactor,
            Self::Duplicate => ErrorCode::InvalidRequest,
        }
    }
}

impl CreatePartitionsError {
    /// Kafka's error code for this error.
    #[must_use]
    pub fn code(&self) -> ErrorCode {
        match self {
            Self::UnknownTopic => ErrorCode::UnknownTopicOrPartition,
            Self::Registry => ErrorCode::PolicyViolation,
            Self::Duplicate | Self::CoordinatorTopic(_) | Self::Audit => ErrorCode::InvalidRequest,
            Self::Assignment(_) | Self::NoAssignments | Self::WrongAssignments { .. } => {
                ErrorCode::InvalidReplicaAssignment
            }
            Self::NoIncrease { .. } => ErrorCode::InvalidPartitions,
            Self::Placement(_) => ErrorCode::InvalidReplicationFactor,
            Self::QuotaUsedUp(_) => ErrorCode::ThrottlingQuotaExceeded,
            Self::Budget(_) | Self::Policy(_) | Self::Mirrored => ErrorCode::PolicyViolation,
        }
    }
}

impl CreateTopicError {
    /// Kafka's error code for this error.
    #[must_use]
    pub fn code(&self) -> ErrorCode {
        match self {
            Self::InvalidName(_) => ErrorCode::InvalidTopicException,
            Self::Exists(_) => ErrorCode::TopicAlreadyExists,
            Self::Duplicate | Self::ClusterMetadata | Self::InvalidRequest(_) => ErrorCode::InvalidRequest,
            Self::InvalidPartitions => ErrorCode::InvalidPartitions,
            Self::InvalidReplicationFactor | Self::Placement(_) => ErrorCode::InvalidReplicationFactor,
            Self::Assignment(_) | Self::NotConsecutive => ErrorCode::InvalidReplicaAssignment,
            Self::WaitForBrokers { .. } | Self::WaitForActiveBroker => ErrorCode::LeaderNotAvailable,
            Self::Budget(_) | Self::Policy(_) => ErrorCode::PolicyViolation,
            Self::QuotaUsedUp(_) => ErrorCode::ThrottlingQuotaExceeded,
            Self::InvalidConfig(_) => ErrorCode::InvalidConfig,
        }
    }
}

impl From<BrokerEpochError> for ApiError {
    fn from(error: BrokerEpochError) -> Self {
        let code = match &error {
            BrokerEpochError::NotRegistered(_) => ErrorCode::BrokerIdNotRegistered,
            BrokerEpochError::Stale { .. } => ErrorCode::StaleBrokerEpoch,
        };
        Self::new(code, error)
    }
}

impl DeleteTopicError {
    /// Kafka's error code for this error.
    #[must_use]
    pub fn code(self) -> ErrorCode {
        match self {
            Self::UnknownName => ErrorCode::UnknownTopicOrPartition,
            Self::UnknownId => ErrorCode::UnknownTopicId,
            Self::Registry | Self::Coordinators | Self::Audit => ErrorCode::PolicyViolation,
            Self::Invalid(_) => ErrorCode::InvalidRequest,
            Self::QuotaUsedUp(_) => ErrorCode::ThrottlingQuotaExceeded,
        }
    }
}

impl ElectLeadersError {
    /// Kafka's error code for this error.
    #[must_use]
    pub fn code(self) -> ErrorCode {
        match self {
            Self::UnknownPartition => ErrorCode::UnknownTopicOrPartition,
            Self::ElectionNotNeeded => ErrorCode::ElectionNotNeeded,
            Self::PreferredLeaderNotAvailable => ErrorCode::PreferredLeaderNotAvailable,
            Self::EligibleLeadersNotAvailable | Self::LogAwaited(_) => ErrorCode::EligibleLeadersNotAvailable,
        }
    }
}

impl From<RegisterBrokerError> for ApiError {
    fn from(error: RegisterBrokerError) -> Self {
        let code = match &error {
            RegisterBrokerError::InconsistentClusterId { .. } => ErrorCode::InconsistentClusterId,
            RegisterBrokerError::NotFormed => ErrorCode::NotController,
            RegisterBrokerError::Duplicate(_) => ErrorCode::DuplicateBrokerRegistration,
            RegisterBrokerError::Invalid(_) => ErrorCode::InvalidRegistration,
            RegisterBrokerError::Level(_)
            | RegisterBrokerError::NoBucket(_)
            | RegisterBrokerError::NoBucketToRestore => ErrorCode::UnsupportedVersion,
        };
        Self::new(code, error)
    }
}
