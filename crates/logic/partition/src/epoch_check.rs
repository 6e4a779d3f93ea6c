//! The comparison of the leader epoch in a request with the replica's own (KIP-320).

use thiserror::Error;
use types::LeaderEpoch;

/// The leader epoch in the request differs from the replica's.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Error)]
pub enum EpochMismatch {
    /// The sender's metadata is older than the replica's.
    #[error("the request's leader epoch is fenced: it is older than this broker's leader epoch {0}")]
    Fenced(LeaderEpoch),
    /// The sender's metadata is newer than the replica's.
    #[error("the request's leader epoch is unknown: it is newer than this broker's leader epoch {0}")]
    Unknown(LeaderEpoch),
}

/// Compares the leader epoch in a request with `current`. Older clients send no epoch, and always pass the check.
pub(crate) fn check_epoch(current: LeaderEpoch, named: Option<LeaderEpoch>) -> Result<(), EpochMismatch> {
    match named {
        Some(named) if named < current => Err(EpochMismatch::Fenced(current)),
        Some(named) if named > current => Err(EpochMismatch::Unknown(current)),
        _ => Ok(()),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_the_current_epoch_or_none_passes() {
        let current = LeaderEpoch(5);
        assert_eq!(check_epoch(current, None), Ok(()));
        assert_eq!(check_epoch(current, Some(current)), Ok(()));
        for old in [-1, 0, 4] {
            assert_eq!(
                check_epoch(current, Some(LeaderEpoch(old))),
                Err(EpochMismatch::Fenced(current))
            );
        }
        for new in [6, i32::MAX] {
            assert_eq!(
                check_epoch(current, Some(LeaderEpoch(new))),
                Err(EpochMismatch::Unknown(current))
            );
        }
    }
}
