//! The effects of a coordinator's operation: records to append and replies to send. The coordinator only returns them.
//! The broker executes them, as the crate's documentation describes.

use bytes::Bytes;
use types::ErrorCode;

/// Identifies one request that waits for a response. The broker gives each unanswered request a different token.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct ReplyToken(pub u64);

/// A record to append to the shard's partition of the internal topic. A record without a value is a tombstone.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct CoordinatorRecord {
    /// The key in Kafka's format: a version, then the fields that identify the entry.
    pub key: Bytes,
    /// The value in Kafka's format, or `None` for a tombstone.
    pub value: Option<Bytes>,
}

impl CoordinatorRecord {
    /// The record that sets the entry with this key.
    pub(crate) fn put(key: Bytes, value: Bytes) -> Self {
        Self {
            key,
            value: Some(value),
        }
    }

    /// The record that removes the entry with this key.
    pub(crate) fn tombstone(key: Bytes) -> Self {
        Self { key, value: None }
    }
}

/// When a reply may be sent.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Wait {
    /// At once, without waiting for any record to be committed.
    Now,
    /// After all of the shard's records are committed, including those of this operation.
    Committed,
}

/// A response that can be turned into an error response.
pub trait CoordinatorResponse {
    /// Turns the response into an error for the whole request. Used after a refused append, a timeout or a loss of
    /// leadership.
    #[must_use]
    fn with_error(self, error: ErrorCode) -> Self;
}

/// The response to one request.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Reply<Response> {
    /// Identifies the request that is answered.
    pub token: ReplyToken,
    /// The response to the request that `token` identifies.
    pub response: Response,
    /// When the response may be sent.
    pub wait: Wait,
}

/// What the broker's coordinator runtime must do after a shard has handled an operation. Dropping this value loses its
/// records and responses.
#[must_use]
#[derive(Debug, Clone)]
pub struct Effects<Response, Undo> {
    /// The records to append and replay, in order, before any other call to the shard.
    pub records: Vec<CoordinatorRecord>,
    /// The replies to send. The [`Wait`] of each reply says when.
    pub replies: Vec<Reply<Response>>,
    /// The data with which the shard rolls back its in-memory state if the append is refused.
    pub undo: Undo,
}

impl<Response, Undo: Default> Default for Effects<Response, Undo> {
    fn default() -> Self {
        Self {
            records: Vec::new(),
            replies: Vec::new(),
            undo: Undo::default(),
        }
    }
}

impl<Response, Undo: Default> Effects<Response, Undo> {
    /// Creates the result of a read-only operation: no records, and a response that waits until all replayed records
    /// are committed.
    pub fn read(token: ReplyToken, response: impl Into<Response>) -> Self {
        let mut effects = Self::default();
        effects.reply_committed(token, response);
        effects
    }
}

impl<Response, Undo> Effects<Response, Undo> {
    /// Adds a response that is sent without waiting for any record to be committed.
    pub fn reply(&mut self, token: ReplyToken, response: impl Into<Response>) {
        self.replies.push(Reply {
            token,
            response: response.into(),
            wait: Wait::Now,
        });
    }

    /// Adds a response that waits until everything up to this operation's records is committed.
    pub fn reply_committed(&mut self, token: ReplyToken, response: impl Into<Response>) {
        self.replies.push(Reply {
            token,
            response: response.into(),
            wait: Wait::Committed,
        });
    }

    /// Whether there are no records and no replies.
    #[must_use]
    pub fn is_empty(&self) -> bool {
        self.records.is_empty() && self.replies.is_empty()
    }
}

/// The replies to send after a failed append. Each reply that was to wait for the records' commit becomes an error
/// response.
#[must_use]
pub fn refused_replies<Response: CoordinatorResponse>(
    replies: Vec<Reply<Response>>,
    error: ErrorCode,
) -> Vec<Reply<Response>> {
    let refused = |reply: Reply<Response>| match reply.wait {
        Wait::Now => reply,
        Wait::Committed => Reply {
            response: reply.response.with_error(error),
            wait: Wait::Now,
            ..reply
        },
    };
    replies.into_iter().map(refused).collect()
}

/// Maps the error of a failed append to the error that clients get (Kafka:
/// `GroupCoordinatorService.handleOperationException`).
pub(crate) fn append_error_for_clients(error: ErrorCode) -> ErrorCode {
    if matches!(
        error,
        ErrorCode::UnknownTopicOrPartition
            | ErrorCode::NotEnoughReplicas
            | ErrorCode::NotEnoughReplicasAfterAppend
            | ErrorCode::RequestTimedOut
    ) {
        ErrorCode::CoordinatorNotAvailable
    } else if matches!(error, ErrorCode::NotLeaderOrFollower | ErrorCode::KafkaStorageError) {
        ErrorCode::NotCoordinator
    } else if matches!(
        error,
        ErrorCode::MessageTooLarge | ErrorCode::RecordListTooLarge | ErrorCode::InvalidFetchSize | ErrorCode::None
    ) {
        ErrorCode::UnknownServerError
    } else {
        error
    }
}
