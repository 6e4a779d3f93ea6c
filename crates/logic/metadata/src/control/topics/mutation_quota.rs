//! The interface for the quota on created and deleted partitions, `controller_mutation_rate` (KIP-599).

use thiserror::Error;
use types::TimestampMs;

use crate::image::MetadataImage;
use crate::proto::MutationClient;

/// Tracks each client's use of the `controller_mutation_rate` quota across requests.
pub trait MutationMeter {
    /// Charges a client for created or deleted partitions. Returns its throttle time in milliseconds.
    ///
    /// # Errors
    /// The client is already throttled, and its request is *strict*, which means that it is refused instead of delayed.
    /// Nothing is charged.
    fn charge(
        &mut self,
        image: &MetadataImage,
        client: &MutationClient,
        partitions: usize,
        now: TimestampMs,
    ) -> Result<i64, QuotaUsedUp>;

    /// Refunds the charge for a change that wasn't carried out.
    fn take_back(&mut self, image: &MetadataImage, client: &MutationClient, partitions: usize);
}

/// A throttled client sent a strict request, which is refused instead of delayed (KIP-599).
#[derive(Debug, Clone, Copy, PartialEq, Eq, Error)]
#[error("The throttling quota has been exceeded.")]
pub struct QuotaUsedUp {
    /// The remaining throttle time, in milliseconds.
    pub wait_ms: i64,
}

/// A meter without quotas. For tests and simulations that aren't about quotas.
#[derive(Debug, Clone, Copy, Default)]
pub struct Unmetered;

impl MutationMeter for Unmetered {
    fn charge(&mut self, _: &MetadataImage, _: &MutationClient, _: usize, _: TimestampMs) -> Result<i64, QuotaUsedUp> {
        Ok(0)
    }

    fn take_back(&mut self, _: &MetadataImage, _: &MutationClient, _: usize) {}
}

/// The client of the current request, and what the request has charged to its quota so far.
#[derive(Debug, Clone, Default, PartialEq)]
pub struct MutationAccount {
    pub(crate) client: Option<MutationClient>,
    pub(crate) partitions: usize,
    pub(crate) wait_ms: i64,
}
