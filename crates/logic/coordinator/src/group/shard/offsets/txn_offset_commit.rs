//! TxnOffsetCommit: offsets that take effect only if the producer's transaction commits. The broker appends their
//! records as part of that transaction.

use types::{ErrorCode, TimestampMs};

use super::offset_commit::Committer;
use crate::group::commit_connections::{LATE_COMMIT, Sender};
use crate::group::shard::GroupShard;
use crate::{ClusterView, CoordinatorResponse, GroupEffects, OffsetCommitRequest, OffsetCommitResponse, ReplyToken};

/// From this version of TxnOffsetCommit on, producers understand `GROUP_ID_NOT_FOUND` and `STALE_MEMBER_EPOCH`
/// (KIP-1319).
const FIRST_VERSION_WITH_EXACT_ERRORS: i16 = 6;

/// The response to TxnOffsetCommit.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct TxnOffsetCommitResponse(pub OffsetCommitResponse);

impl CoordinatorResponse for TxnOffsetCommitResponse {
    fn with_error(self, error: ErrorCode) -> Self {
        Self(self.0.with_error(error))
    }
}

impl GroupShard {
    /// Writes offsets that stay pending until the transaction ends. Here `request.api_version` is the version of
    /// TxnOffsetCommit, not of OffsetCommit.
    pub fn txn_offset_commit(
        &mut self,
        now: TimestampMs,
        token: ReplyToken,
        request: OffsetCommitRequest,
        cluster: &dyn ClusterView,
    ) -> GroupEffects {
        // As in Kafka, a share group is refused with GROUP_ID_NOT_FOUND in every version.
        let is_share_group = self.groups.share(&request.group_id).is_some();
        let verdict = match self.validate_offset_commit(&request, Committer::Producer, cluster) {
            Err(ErrorCode::GroupIdNotFound | ErrorCode::StaleMemberEpoch)
                if request.api_version < FIRST_VERSION_WITH_EXACT_ERRORS && !is_share_group =>
            {
                Err(ErrorCode::IllegalGeneration)
            }
            verdict => verdict,
        };
        // A late copy would add the previous transaction's offsets to this one.
        let verdict = verdict.and_then(|()| match request.origin.producer {
            Some(id) if self.is_suspect(now, Sender::Producer(id), &request) => Err(LATE_COMMIT),
            Some(_) | None => Ok(()),
        });
        let (mut effects, response) = self.write_offsets(now, request, verdict, cluster);
        effects.reply_committed(token, TxnOffsetCommitResponse(response));
        effects
    }
}
