//! What Klamm needs of an object store. The simulation has its own implementation.

use std::fmt::Debug;
use std::ops::Range;

use async_trait::async_trait;
use bytes::Bytes;
use futures::stream::BoxStream;
use types::{Offset, TimestampMs};

/// Objects below one prefix. Names are relative to the prefix, with `/` between folders.
///
/// Every call ends by itself, after a few retries. A write that has failed may still take effect.
#[async_trait]
pub trait Bucket: Debug + Send + Sync + 'static {
    /// Writes an object of any size. It appears whole or not at all.
    async fn put(&self, name: &str, content: Bytes) -> Result<(), BucketError>;

    /// Begins an object whose content isn't in memory at once.
    async fn begin(&self, name: &str) -> Result<Box<dyn Upload>, BucketError>;

    /// Reads an object or a range of it, of any size. An object that ends before the range does is damaged.
    async fn get(&self, name: &str, range: Option<Range<u64>>) -> Result<Bytes, BucketError>;

    /// The objects in `folder` and below it, in any order. The empty name lists all objects.
    fn list(&self, folder: &str) -> BoxStream<'static, Result<Object, BucketError>>;

    /// The folders of the top level, without a trailing `/`.
    async fn folders(&self) -> Result<Vec<String>, BucketError>;

    /// Deletes objects. A missing one is no error.
    async fn delete(&self, names: Vec<String>) -> Result<(), BucketError>;

    /// Whether the deleted object `name` can still be read by its version. Only S3 tells, and only for the first small
    /// object that this handle has written.
    async fn keeps_version(&self, _name: &str) -> Option<Result<bool, BucketError>> {
        None
    }
}

/// An object that is being written. Dropping it aborts the upload.
#[async_trait]
pub trait Upload: Send {
    /// Appends bytes. After an error, the upload can only be dropped.
    async fn write(&mut self, bytes: Bytes) -> Result<(), BucketError>;

    /// Makes the object appear.
    async fn finish(self: Box<Self>) -> Result<(), BucketError>;
}

/// An entry of a listing.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Object {
    /// The full name, as [`Bucket::get`] takes it.
    pub name: String,
    /// The size in bytes.
    pub size: u64,
    /// When it was written, by the bucket's clock.
    pub modified: TimestampMs,
}

/// Why a call has failed. The texts contain no secrets.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum BucketError {
    /// The bucket has no object of this name.
    #[error("the object {0} is missing")]
    Missing(String),
    /// The object isn't what was written.
    #[error("the object {name} is damaged: {reason}")]
    Damaged {
        /// The object.
        name: String,
        /// The check that has failed.
        reason: String,
    },
    /// No piece has these offsets, because the leader had lost them.
    #[error("the offsets {} to {} never reached the bucket", .0.start, .0.end.plus(-1))]
    Gap(Range<Offset>),
    /// The keys are wrong, or lack a permission.
    #[error("the bucket denies access: {0}")]
    Denied(String),
    /// The store doesn't answer, or answers with another error.
    #[error("the bucket is unavailable: {0}")]
    Unavailable(String),
}

impl BucketError {
    /// Whether the bucket works, but lacks the records. Repeating the request doesn't help.
    #[must_use]
    pub fn is_loss(&self) -> bool {
        matches!(self, Self::Missing(_) | Self::Damaged { .. } | Self::Gap(_))
    }

    /// The name of the object, if it is missing or damaged.
    #[must_use]
    pub fn lost_object(&self) -> Option<&str> {
        match self {
            Self::Missing(name) | Self::Damaged { name, .. } => Some(name),
            Self::Gap(_) | Self::Denied(_) | Self::Unavailable(_) => None,
        }
    }
}
