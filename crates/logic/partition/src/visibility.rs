//! Decides which records and offsets clients may see in Fetch, ListOffsets and OffsetForLeaderEpoch responses.
//!
//! ```text
//!   log start offset        high watermark        log end offset
//!          |---- readable ---------|--- valid, empty ---|
//! ```
//!
//! - No read returns a record at or above the high watermark (VIS-3).
//! - Besides the leader, only followers in the ISR serve reads (KIP-392). Other followers may lag without limit.
//! - A leader's lease is the time for which it may trust that it isn't fenced. Once the lease has expired, the leader
//!   doesn't answer that an offset or epoch doesn't exist (LEASE-1). A new leader may have that offset, and the client
//!   would needlessly reset to the start or the end of the log.
//! - A new leader returns the latest offset only after its high watermark has reached the start of its epoch (KIP-207).
//!   Until then, the offset could be lower than one that the previous leader returned.
//!
//! The broker calls these functions under the partition's lock. They don't allocate.

use std::ops::Range;

use thiserror::Error;
use types::{EpochEnd, LeaderEpoch, Offset};

use crate::epoch_check::{EpochMismatch, check_epoch};
use crate::follow::EpochLookup;
use crate::follower::FollowerState;
use crate::leader::LeaderState;

/// Tells a read whether this replica may have been fenced, and whether it is in sync. Most reads need neither fact, so
/// both are looked up only on demand.
pub trait ReplicaStanding {
    /// Whether the controller may have fenced this broker and elected another leader by now (LEASE-1).
    fn is_lease_over(&self) -> bool;
    /// Whether the replica is in the committed ISR, and its broker isn't fenced.
    fn is_in_sync(&self) -> bool;
}

/// A consumer's `isolation.level`.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum IsolationLevel {
    /// The consumer reads up to the high watermark.
    ReadUncommitted,
    /// The consumer reads up to the last stable offset, and skips aborted transactions.
    ReadCommitted,
}

impl IsolationLevel {
    /// Converts the `isolation_level` field of a request.
    #[must_use]
    pub fn from_wire(level: i8) -> Self {
        if level == 1 {
            Self::ReadCommitted
        } else {
            Self::ReadUncommitted
        }
    }
}

/// The role of the replica that serves a read.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum ReadRole {
    /// The leader.
    Leader {
        /// The offset at which its leader epoch started.
        epoch_start: Offset,
    },
    /// A follower.
    Follower,
}

/// The offsets of one replica at the time of a request.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct ReadView {
    /// Leader or follower.
    pub role: ReadRole,
    /// The replica's leader epoch.
    pub leader_epoch: LeaderEpoch,
    /// The offset of the oldest record that the log still has.
    pub log_start_offset: Offset,
    /// `read_committed` consumers read only below this offset. The constructors set it to the high watermark, which is
    /// correct for a log without transactions.
    pub last_stable_offset: Offset,
    /// No consumer may read at or above this offset.
    pub high_watermark: Offset,
    /// The offset that the next appended record will get.
    pub log_end_offset: Offset,
}

/// The position of a consumer, from one partition of a Fetch request.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct FetchPosition {
    /// The fetch offset.
    pub offset: Offset,
    /// The current leader epoch in the client's metadata.
    pub leader_epoch: Option<LeaderEpoch>,
    /// The epoch of the last record that the client fetched, to detect a diverged log (KIP-595).
    pub last_fetched_epoch: Option<LeaderEpoch>,
    /// Whether a follower may answer (KIP-392).
    pub from_follower: bool,
}

/// The answer to a [`FetchPosition`].
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Readable {
    /// The consumer may read these offsets. The range is empty if the fetch offset is at or above the high watermark.
    Records(Range<Offset>),
    /// The client's log diverges from this replica's. The value says where the client's last epoch ends in this log.
    Diverging(EpochEnd),
}

/// The reason for refusing a read.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Error)]
pub enum ReadRefusal {
    /// This replica may not serve the request, so the client must find the leader.
    #[error("this broker does not lead the partition")]
    NotLeader,
    /// The client's leader epoch isn't the current one.
    #[error(transparent)]
    Epoch(#[from] EpochMismatch),
    /// The offset is below the log start offset or above the log end offset.
    #[error("offset {0} is out of range")]
    OutOfRange(Offset),
    /// The leader is new, and its high watermark hasn't reached the start of its epoch yet. The latest offset could
    /// therefore be lower than one that the previous leader returned (KIP-207).
    #[error("the new leader doesn't know the latest committed offset yet")]
    OffsetNotAvailable,
}

impl ReadView {
    /// Captures the current offsets and leader epoch of a leader replica.
    #[must_use]
    pub fn of_leader(leader: &LeaderState, log: &dyn EpochLookup) -> Self {
        Self {
            role: ReadRole::Leader {
                epoch_start: leader.epoch_start(),
            },
            leader_epoch: leader.leader_epoch(),
            log_start_offset: log.log_start_offset(),
            last_stable_offset: leader.high_watermark(),
            high_watermark: leader.high_watermark(),
            log_end_offset: log.log_end_offset(),
        }
    }

    /// Captures the current offsets and leader epoch of a follower replica.
    #[must_use]
    pub fn of_follower(follower: &FollowerState, log: &dyn EpochLookup) -> Self {
        Self {
            role: ReadRole::Follower,
            leader_epoch: follower.leader_epoch,
            log_start_offset: log.log_start_offset(),
            last_stable_offset: follower.high_watermark,
            high_watermark: follower.high_watermark,
            log_end_offset: log.log_end_offset(),
        }
    }

    /// The first offset that a consumer with this isolation level may not read.
    #[must_use]
    pub fn visible_end(&self, isolation: IsolationLevel) -> Offset {
        match isolation {
            IsolationLevel::ReadUncommitted => self.high_watermark,
            IsolationLevel::ReadCommitted => self.last_stable_offset,
        }
    }

    /// Whether the offset is in the log, or is the log end offset.
    #[must_use]
    pub fn contains(&self, offset: Offset) -> bool {
        (self.log_start_offset..=self.log_end_offset).contains(&offset)
    }

    /// The offsets that a consumer at this position may read.
    ///
    /// # Errors
    /// See [`ReadRefusal`].
    pub fn fetch(
        &self,
        position: &FetchPosition,
        log: &dyn EpochLookup,
        standing: &dyn ReplicaStanding,
    ) -> Result<Readable, ReadRefusal> {
        let leads = match self.role {
            ReadRole::Leader { .. } => true,
            ReadRole::Follower => {
                if !position.from_follower || standing.is_lease_over() || !standing.is_in_sync() {
                    return Err(ReadRefusal::NotLeader);
                }
                false
            }
        };
        check_epoch(self.leader_epoch, position.leader_epoch)?;
        // Only the leader checks for divergence. A follower may not have replicated up to the end of the client's last
        // epoch yet.
        if let Some(epoch) = position.last_fetched_epoch.filter(|_| leads)
            && let Some(end) = log.end_offset_for_epoch(epoch)
            && (end.epoch < epoch || end.end_offset < position.offset)
        {
            check_lease(standing)?;
            return Ok(Readable::Diverging(end));
        }
        if position.offset > self.log_end_offset {
            check_lease(standing)?;
        }
        if !self.contains(position.offset) {
            return Err(ReadRefusal::OutOfRange(position.offset));
        }
        // A fetch offset between the high watermark and the log end offset is valid, and returns no records. The client
        // may have read that far from the previous leader, because a new leader's high watermark can lag.
        Ok(Readable::Records(
            position.offset..self.high_watermark.max(position.offset),
        ))
    }

    /// Checks that this replica may answer ListOffsets and OffsetForLeaderEpoch.
    ///
    /// # Errors
    /// This replica isn't the leader, or the client's leader epoch isn't the current one.
    pub fn check_leader(&self, named: Option<LeaderEpoch>) -> Result<(), ReadRefusal> {
        if self.role == ReadRole::Follower {
            return Err(ReadRefusal::NotLeader);
        }
        check_epoch(self.leader_epoch, named)?;
        Ok(())
    }

    /// The latest offset for ListOffsets.
    ///
    /// # Errors
    /// The leader is new, and its high watermark hasn't reached the start of its epoch yet (KIP-207).
    pub fn latest_offset(&self) -> Result<Offset, ReadRefusal> {
        if self.is_end_known() {
            Ok(self.high_watermark)
        } else {
            Err(ReadRefusal::OffsetNotAvailable)
        }
    }

    /// The offset that ListOffsets returns for a timestamp. `found` is the offset that the timestamp lookup found, if
    /// any. Returns `None` if no visible record matches.
    ///
    /// # Errors
    /// No visible record matches, but the leader is new, so its high watermark may still be too low (KIP-207).
    pub fn offset_for_time(&self, found: Option<Offset>) -> Result<Option<Offset>, ReadRefusal> {
        match found {
            Some(offset) if offset < self.high_watermark => Ok(Some(offset)),
            _ if !self.is_end_known() => Err(ReadRefusal::OffsetNotAvailable),
            _ => Ok(None),
        }
    }

    /// The end offset of `epoch`, for OffsetForLeaderEpoch. `None` if `epoch` is newer than the leader's epoch, or if
    /// [`EpochLookup::end_offset_for_epoch`] finds no end offset for an older epoch.
    ///
    /// # Errors
    /// `epoch` is newer than the leader's epoch, and the controller may have elected another leader by now (LEASE-1).
    pub fn epoch_end(
        &self,
        epoch: LeaderEpoch,
        log: &dyn EpochLookup,
        standing: &dyn ReplicaStanding,
    ) -> Result<Option<EpochEnd>, ReadRefusal> {
        if epoch > self.leader_epoch {
            check_lease(standing)?;
            return Ok(None);
        }
        if epoch == self.leader_epoch {
            let end_offset = self.log_end_offset;
            return Ok(Some(EpochEnd { epoch, end_offset }));
        }
        Ok(log.end_offset_for_epoch(epoch))
    }

    /// Whether the high watermark has reached the start of the leader's epoch.
    fn is_end_known(&self) -> bool {
        match self.role {
            ReadRole::Leader { epoch_start } => self.high_watermark >= epoch_start,
            ReadRole::Follower => false,
        }
    }
}

/// Refuses the read if this broker may have been fenced, because another broker may be the leader by now (LEASE-1).
fn check_lease(standing: &dyn ReplicaStanding) -> Result<(), ReadRefusal> {
    if standing.is_lease_over() {
        return Err(ReadRefusal::NotLeader);
    }
    Ok(())
}

#[cfg(test)]
#[path = "visibility_tests.rs"]
mod tests;
