//! Maps the replicas' errors to the error codes in responses to clients. Every `match` is exhaustive, so the compiler
//! demands a code for each new error. The controller, the coordinators and replication map their own errors.

use partition::producer_state::SequenceError;
use partition::{AdmissionRefusal, EpochMismatch, ReadRefusal};
use records::BatchError;
use storage::LogError;
use types::ErrorCode;

use crate::metadata::ControllerError;
use crate::partition::{AppendError, DeleteRecordsError, ReadError};

/// An error with a Kafka error code.
pub trait KafkaError {
    /// The code that the client gets.
    fn code(&self) -> ErrorCode;
}

impl KafkaError for AppendError {
    fn code(&self) -> ErrorCode {
        match self {
            Self::NotLeader => ErrorCode::NotLeaderOrFollower,
            Self::Refused(refusal) => refusal.code(),
            Self::Invalid(error) => error.code(),
            Self::NoDuplicate => ErrorCode::InvalidRecord,
            Self::Mirrored => ErrorCode::PolicyViolation,
            Self::MirrorStopping => ErrorCode::NotEnoughReplicas,
            Self::DiskFull(_) | Self::AwaitsCheckpoint => ErrorCode::KafkaStorageError,
            Self::Log(error) => error.code(),
        }
    }
}

impl KafkaError for AdmissionRefusal {
    fn code(&self) -> ErrorCode {
        match self {
            Self::Epoch(mismatch) => mismatch.code(),
            // Clients retry this error after a pause, and know that the batch was not written.
            Self::NotEnoughReplicas { .. } | Self::NoMemory(_) => ErrorCode::NotEnoughReplicas,
            // An earlier batch of the producer may be missing. NOT_LEADER_OR_FOLLOWER is the only error that makes
            // every client resend its batches in order.
            Self::MayOvertake(_) => ErrorCode::NotLeaderOrFollower,
            Self::Sequence(error) => error.code(),
        }
    }
}

impl KafkaError for SequenceError {
    fn code(&self) -> ErrorCode {
        match self {
            Self::Inherited { .. } => ErrorCode::UnknownProducerId,
            Self::OutOfOrderSequence { .. } => ErrorCode::OutOfOrderSequenceNumber,
            Self::InvalidProducerEpoch { .. } => ErrorCode::InvalidProducerEpoch,
            Self::VerificationOutdated { .. } => ErrorCode::NotLeaderOrFollower,
            Self::InvalidTxnState { .. } | Self::NotInTransaction { .. } => ErrorCode::InvalidTxnState,
            Self::TransactionCoordinatorFenced { .. } => ErrorCode::TransactionCoordinatorFenced,
        }
    }
}

impl KafkaError for BatchError {
    fn code(&self) -> ErrorCode {
        match self {
            Self::InvalidBatchLength(_) | Self::CrcMismatch { .. } => ErrorCode::CorruptMessage,
            // Kafka reports a batch with an unknown magic byte as CORRUPT_MESSAGE. A truncated batch gets
            // INVALID_RECORD below, because Kafka doesn't recognize it as a batch.
            Self::UnsupportedMagic(magic) if !(0..2).contains(magic) => ErrorCode::CorruptMessage,
            Self::Truncated { .. }
            | Self::UnsupportedMagic(_)
            | Self::InvalidRecordCount(_)
            | Self::InvalidOffsetRange { .. }
            | Self::NoBatch
            | Self::MoreThanOneBatch
            | Self::NonZeroBaseOffset(_)
            | Self::EmptyBatch
            | Self::InconsistentRecordCount { .. }
            | Self::ControlBatchFromClient
            | Self::InvalidSequence(_)
            | Self::RefusedRecords {
                has_invalid_timestamp: false,
                ..
            }
            | Self::InvalidRecord { .. }
            | Self::Decompression { .. } => ErrorCode::InvalidRecord,
            Self::UnsupportedCompression(_) | Self::ZstdInOldRequest => ErrorCode::UnsupportedCompressionType,
            Self::MessageTooLarge { .. }
            | Self::RequestDecompressedTooLarge { .. }
            | Self::NeedsMemory { .. }
            | Self::RecompressedTooLarge { .. }
            | Self::DecompressedTooLarge { .. } => ErrorCode::MessageTooLarge,
            Self::RefusedRecords {
                has_invalid_timestamp: true,
                ..
            } => ErrorCode::InvalidTimestamp,
            Self::LargerThanSegment { .. } | Self::Unbuildable(_) => ErrorCode::RecordListTooLarge,
        }
    }
}

impl KafkaError for LogError {
    fn code(&self) -> ErrorCode {
        match self {
            Self::OffsetOutOfRange { .. } => ErrorCode::OffsetOutOfRange,
            Self::InvalidBatch(error) => error.code(),
            Self::Storage { .. }
            | Self::Poisoned { .. }
            | Self::OutOfOrder { .. }
            | Self::BatchSize { .. }
            | Self::Corrupt { .. }
            | Self::Uncleanable { .. }
            | Self::InconsistentTopicId { .. } => ErrorCode::KafkaStorageError,
        }
    }
}

impl KafkaError for ReadError {
    fn code(&self) -> ErrorCode {
        match self {
            Self::Gap(_) => ErrorCode::KafkaStorageError,
            Self::Refused(refusal) => refusal.code(),
            Self::Log(error) => error.code(),
        }
    }
}

impl KafkaError for ReadRefusal {
    fn code(&self) -> ErrorCode {
        match self {
            Self::NotLeader => ErrorCode::NotLeaderOrFollower,
            Self::Epoch(mismatch) => mismatch.code(),
            Self::OutOfRange(_) => ErrorCode::OffsetOutOfRange,
            Self::OffsetNotAvailable => ErrorCode::OffsetNotAvailable,
        }
    }
}

impl KafkaError for EpochMismatch {
    fn code(&self) -> ErrorCode {
        match self {
            Self::Fenced(_) => ErrorCode::FencedLeaderEpoch,
            Self::Unknown(_) => ErrorCode::UnknownLeaderEpoch,
        }
    }
}

impl KafkaError for DeleteRecordsError {
    fn code(&self) -> ErrorCode {
        match self {
            Self::NotLeader => ErrorCode::NotLeaderOrFollower,
            Self::OutOfRange(_) => ErrorCode::OffsetOutOfRange,
            Self::Mirrored => ErrorCode::PolicyViolation,
            Self::Pending(_) => ErrorCode::RequestTimedOut,
            Self::Log(error) => error.code(),
        }
    }
}

impl KafkaError for ControllerError {
    /// If no controller was reached, the request had no effect, and clients retry on NOT_CONTROLLER. If the
    /// controller's response was lost, the request may have taken effect, so clients get REQUEST_TIMED_OUT.
    fn code(&self) -> ErrorCode {
        match self {
            Self::NoController { .. } => ErrorCode::NotController,
            Self::Unknown(_) => ErrorCode::RequestTimedOut,
        }
    }
}
