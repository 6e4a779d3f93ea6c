//! The error of one partition in a Produce response.

use metadata::TopicImage;
use records::BatchError;
use replicas::{AppendError, KafkaError, Partition};
use types::{ErrorCode, LeaderEpoch};

use crate::apis::is_internal;

/// Why a batch wasn't appended, or why it is uncertain whether the appended batch will be committed.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) struct Failure {
    pub(super) error: ErrorCode,
    pub(super) message: String,
    /// The invalid records, by index in the batch, with their errors.
    pub(super) records: Vec<(usize, String)>,
    /// The log start offset for the response. It is -1 unless the batch was refused for invalid records, or for
    /// its producer id.
    pub(super) log_start_offset: i64,
    /// The leader epoch in which the batch was refused for its sequence, or by a policy. A later leader may have the
    /// missing batches.
    pub(super) gap_in: Option<LeaderEpoch>,
}

/// Refuses a topic that only brokers write to.
pub(super) fn check_writable(topic: &TopicImage) -> Result<(), Failure> {
    if is_internal(topic.name.as_str()) {
        return Err(Failure::new(
            ErrorCode::InvalidTopicException,
            "cannot append to an internal topic",
        ));
    }
    Ok(())
}

impl Failure {
    /// Notes the partition's leader epoch, if the batch was refused for its sequence.
    pub(super) fn note_gap(&mut self, partition: &Partition) {
        if matches!(
            self.error,
            ErrorCode::OutOfOrderSequenceNumber | ErrorCode::UnknownProducerId
        ) {
            self.gap_in = Some(partition.status().leader_epoch);
        }
    }

    pub(super) fn new(error: ErrorCode, message: &str) -> Self {
        Self {
            error,
            message: message.to_owned(),
            records: Vec::new(),
            log_start_offset: -1,
            gap_in: None,
        }
    }

    /// The failure of a batch that the checks have refused. As in Kafka, it has the log start offset if the field holds
    /// one batch whose content is invalid.
    pub(super) fn of_batch(error: BatchError, partition: &Partition) -> Self {
        let is_one_batch = !matches!(
            error,
            BatchError::NoBatch
                | BatchError::MoreThanOneBatch
                | BatchError::Truncated { .. }
                | BatchError::UnsupportedMagic(_)
        );
        let mut failure = Self::from(error);
        if is_one_batch && matches!(failure.error, ErrorCode::InvalidRecord | ErrorCode::InvalidTimestamp) {
            failure.log_start_offset = partition.read_view().log_start_offset.0;
        }
        failure
    }
}

impl From<BatchError> for Failure {
    fn from(error: BatchError) -> Self {
        let message = error.to_string();
        let records = match &error {
            BatchError::RefusedRecords { named, .. } => {
                named.iter().map(|(index, fault)| (*index, fault.to_string())).collect()
            }
            _ => Vec::new(),
        };
        Self {
            error: error.code(),
            message,
            records,
            log_start_offset: -1,
            gap_in: None,
        }
    }
}

impl From<AppendError> for Failure {
    fn from(error: AppendError) -> Self {
        match error {
            AppendError::Invalid(error) => error.into(),
            // With -1, Java's producer repeats the batch until it expires. With the true start, a transactional one may
            // blame retention, and keep its epoch.
            other if other.code() == ErrorCode::UnknownProducerId => Self {
                log_start_offset: 0,
                ..Self::new(other.code(), &other.to_string())
            },
            other => Self::new(other.code(), &other.to_string()),
        }
    }
}
