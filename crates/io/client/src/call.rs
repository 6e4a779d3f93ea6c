//! Requests and responses without their types.
//!
//! Generic code is compiled again for each request type, in each crate that sends it. So only [`Call::new`] and
//! [`Reply::decode`] know the type. The code between them passes bytes, and returns boxed futures.

use std::fmt;
use std::sync::Arc;

use bytes::{Bytes, BytesMut};
use wire::protocol::{Decodable, Encodable, HeaderVersion, Message, Request};
use wire::{ApiKey, check_response};

use crate::ClientError;

/// The versions of an API that one side supports, both ends included.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct ApiRange {
    /// Kafka's API key.
    pub key: i16,
    /// The oldest version.
    pub min: i16,
    /// The newest version.
    pub max: i16,
}

impl ApiRange {
    /// The versions up to `version_max` in which this client can send request `R` and read its response.
    pub fn of<R: Request>(version_max: i16) -> Self {
        let (request, response) = (R::VERSIONS, <R::Response as Message>::VERSIONS);
        Self {
            key: R::KEY,
            min: request.min.max(response.min),
            max: request.max.min(response.max).min(newest_sent(R::KEY)).min(version_max),
        }
    }

    /// The newest of these versions that a broker with `ranges` supports too.
    pub fn newest_in(self, ranges: &[Self]) -> Option<i16> {
        let theirs = ranges.iter().find(|range| range.key == self.key)?;
        let newest = theirs.max.min(self.max);
        (newest >= theirs.min.max(self.min)).then_some(newest)
    }
}

/// Whether the caller has memory for a response of this many bytes.
pub type Admits<'a> = &'a (dyn Fn(usize) -> bool + Sync);

/// The memory for the large responses of a client whose calls have no [`Admits`].
pub trait ResponseMemory: std::fmt::Debug + Send + Sync {
    /// Waits for the memory of a response of this size, or says why there is none. The reservation lasts as long as any text
    /// of the decoded response.
    fn reserve(&self, bytes: usize) -> futures::future::BoxFuture<'_, Result<Box<dyn Send>, String>>;
}

/// A request of any type. It is encoded when the broker, and so the version, is known.
#[derive(Clone, Copy)]
pub struct Call<'a> {
    pub(crate) api: ApiRange,
    pub(crate) request_header: fn(i16) -> i16,
    pub(crate) response_header: fn(i16) -> i16,
    pub(crate) body: &'a dyn Body,
    pub(crate) admits: Option<Admits<'a>>,
}

impl<'a> Call<'a> {
    /// A call in the newest common version up to `version_max`.
    pub fn new<R: Request + Sync>(request: &'a R, version_max: i16) -> Self {
        Self {
            api: ApiRange::of::<R>(version_max),
            request_header: R::header_version,
            response_header: R::Response::header_version,
            body: request,
            admits: None,
        }
    }

    /// Asks `admits` before a response of more than a few kilobytes is read. A refusal closes the connection.
    #[must_use]
    pub fn admitting(self, admits: Option<Admits<'a>>) -> Self {
        Self { admits, ..self }
    }
}

impl fmt::Debug for Call<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&api_name(self.api.key))
    }
}

pub(crate) trait Body: Sync {
    fn append_to(&self, frame: &mut BytesMut, version: i16) -> anyhow::Result<()>;
}

impl<R: Encodable + Sync> Body for R {
    fn append_to(&self, frame: &mut BytesMut, version: i16) -> anyhow::Result<()> {
        self.encode(frame, version)
    }
}

/// The body of a response. Outside this crate, it has always passed the decode guard.
#[derive(Debug)]
pub struct Reply {
    pub(crate) address: Arc<str>,
    pub(crate) key: i16,
    pub(crate) version: i16,
    pub(crate) body: Bytes,
}

impl Reply {
    /// Decodes the response. `R` must be the type of the call's request.
    pub fn decode<R: Request>(mut self) -> Result<R::Response, ClientError> {
        debug_assert!(self.key == R::KEY);
        match R::Response::decode(&mut self.body, self.version) {
            Ok(response) => Ok(response),
            Err(error) => Err(self.undecodable(&error)),
        }
    }

    pub(crate) fn guarded(self) -> Result<Self, ClientError> {
        check_response(self.key, self.version, &self.body).map_err(|error| self.undecodable(&error))?;
        Ok(self)
    }

    pub(crate) fn undecodable(&self, reason: &dyn fmt::Display) -> ClientError {
        ClientError::Decode {
            address: self.address.to_string(),
            api: api_name(self.key),
            version: self.version,
            reason: reason.to_string(),
        }
    }
}

/// Limits the version of the APIs whose later versions have fields that the callers don't set or read.
fn newest_sent(api_key: i16) -> i16 {
    match ApiKey::try_from(api_key) {
        // The next versions of these three identify topics by id, and the codec would silently drop the names.
        Ok(ApiKey::OffsetCommit | ApiKey::OffsetFetch) => 9,
        Ok(ApiKey::TxnOffsetCommit) => 5,
        Ok(ApiKey::ApiVersions | ApiKey::DescribeLogDirs) => 4,
        Ok(ApiKey::DeleteGroups) => 2,
        Ok(ApiKey::WriteTxnMarkers) => 1,
        Ok(ApiKey::AddRaftVoter) => 0,
        _ => i16::MAX,
    }
}

pub(crate) fn api_name(api_key: i16) -> String {
    ApiKey::try_from(api_key).map_or_else(|()| format!("api {api_key}"), |key| format!("{key:?}"))
}
