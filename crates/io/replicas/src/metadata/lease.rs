//! The session lease: how long this broker can be sure that no other broker has taken over its leaderships.
//!
//! An isolated leader doesn't know that it was deposed. Acknowledgements and reads are safe even then, because its high
//! watermark can't advance. But some errors would mislead clients. After "sequence out of order", a producer resends
//! records that the new leader already has. After "offset out of range", a consumer resets its position. Once the lease
//! has expired, these errors become NOT_LEADER_OR_FOLLOWER.
//!
//! LEASE-1: the lease expires before the controller may fence this broker. The lease is measured from when the broker
//! sent the last answered heartbeat. The controller's session timeout starts later, when that heartbeat arrives. The
//! controller grants a lease only for as long as it is sure to remain the active controller.
//!
//! LEASE-2: a heartbeat's reply renews the lease only if the broker wasn't fenced. The renewal also waits until this
//! broker has applied all metadata up to the reply's offset. Otherwise a process that resumes after a pause could renew
//! its lease before it learns that it has lost leaderships.

use std::collections::VecDeque;

use parking_lot::Mutex;
use tokio::time::{Instant, sleep_until};
use types::MetadataOffset;

/// The time until which this broker can be sure that the controller hasn't fenced it.
#[derive(Debug, Default)]
pub struct SessionLease(Mutex<Option<Instant>>);

impl SessionLease {
    /// Extends the lease to `until`, unless it is longer already.
    pub fn renew(&self, until: Instant) {
        let mut lease = self.0.lock();
        *lease = (*lease).max(Some(until));
    }

    /// Whether the lease has expired, so that other brokers may have taken over this broker's leaderships. False before
    /// the first controller session.
    #[must_use]
    pub fn is_over(&self) -> bool {
        self.0.lock().is_some_and(|until| Instant::now() >= until)
    }

    /// Waits until the lease has expired. A renewal meanwhile extends the wait.
    pub async fn over(&self) {
        loop {
            let until = *self.0.lock();
            match until {
                Some(until) if Instant::now() >= until => return,
                Some(until) => sleep_until(until).await,
                None => std::future::pending().await,
            }
        }
    }
}

/// Heartbeat replies whose metadata offset isn't applied yet (LEASE-2).
#[derive(Debug, Default)]
pub(crate) struct Renewals(VecDeque<(MetadataOffset, Instant)>);

impl Renewals {
    /// Remembers a heartbeat reply, which extends the lease to `until` once this broker has applied `metadata_offset`.
    pub(crate) fn answered(&mut self, until: Instant, metadata_offset: MetadataOffset) {
        match self.0.back_mut() {
            // The previous reply waits for the same metadata offset, so the two are merged.
            Some((last, at)) if *last == metadata_offset => *at = (*at).max(until),
            _ => self.0.push_back((metadata_offset, until)),
        }
    }

    /// Removes the heartbeat replies whose metadata offset is applied. Returns the latest lease expiry among them.
    pub(crate) fn take_applied(&mut self, applied: MetadataOffset) -> Option<Instant> {
        let mut longest = None;
        while let Some((_, until)) = self.0.pop_front_if(|(offset, _)| *offset <= applied) {
            longest = longest.max(Some(until));
        }
        longest
    }
}

#[cfg(test)]
mod tests {
    use std::time::Duration;

    use super::*;

    #[tokio::test(start_paused = true)]
    async fn an_answer_counts_when_what_its_controller_knew_is_applied() {
        let mut renewals = Renewals::default();
        let first = Instant::now();
        let second = first + Duration::from_millis(250);
        renewals.answered(first, MetadataOffset(7));
        renewals.answered(second, MetadataOffset(9));
        assert_eq!(renewals.take_applied(MetadataOffset(6)), None);
        assert_eq!(renewals.take_applied(MetadataOffset(8)), Some(first));
        assert_eq!(renewals.take_applied(MetadataOffset(9)), Some(second));
        assert_eq!(renewals.take_applied(MetadataOffset(9)), None);
        renewals.answered(first, MetadataOffset(9));
        renewals.answered(second, MetadataOffset(9));
        assert_eq!(renewals.take_applied(MetadataOffset(9)), Some(second));
    }

    #[tokio::test(start_paused = true)]
    async fn a_lease_ends_and_never_gets_shorter() {
        let second = Duration::from_secs(1);
        let lease = SessionLease::default();
        assert!(!lease.is_over(), "there is no lease before the first session");
        lease.renew(Instant::now() + second);
        tokio::time::advance(second / 2).await;
        // A controller that has lost its majority grants a lease of zero length. That doesn't shorten the current
        // lease.
        lease.renew(Instant::now());
        assert!(!lease.is_over());
        tokio::time::advance(second / 2).await;
        assert!(lease.is_over());
        lease.renew(Instant::now() + second);
        assert!(!lease.is_over());
    }

    #[tokio::test(start_paused = true)]
    async fn the_wait_for_its_end_goes_by_the_last_renewal() {
        let second = Duration::from_secs(1);
        let lease = SessionLease::default();
        let begun = Instant::now();
        lease.renew(begun + second);
        let renewed = async {
            tokio::time::sleep(second / 2).await;
            lease.renew(begun + 2 * second);
        };
        tokio::join!(lease.over(), renewed);
        assert!(lease.is_over());
        assert!(begun.elapsed() >= 2 * second);
    }
}
