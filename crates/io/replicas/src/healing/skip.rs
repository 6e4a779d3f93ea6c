//! Gives up damaged records of which no replica has a good copy, for `klamm log skip`.

use std::sync::Arc;

use metadata::proto::{SkipDamageRequest, SkipDamageResponse};
use types::{ErrorCode, PartitionIndex};

use super::repair::{Repair, Unrepaired};
use crate::manager::ReplicaManager;

impl ReplicaManager {
    /// Repairs what other replicas still have, and replaces the rest of the replica's known damage with empty batches.
    pub async fn skip_damage(self: &Arc<Self>, request: &SkipDamageRequest) -> SkipDamageResponse {
        let refused = |code: ErrorCode, error_message: String| SkipDamageResponse {
            error_code: code.code().into(),
            error_message,
            skipped: Vec::new(),
        };
        let partition = match self.partition_by_name(&request.topic, PartitionIndex(request.partition)) {
            Ok(partition) => partition,
            Err(code) => return refused(code, "this broker doesn't host the replica".to_owned()),
        };
        if self.shared().image.load().is_mirrored(partition.id().topic_id) {
            let advice = "the mirror's source may have these records: delete the topic to copy it again, or stop its mirror first";
            return refused(ErrorCode::PolicyViolation, advice.to_owned());
        }
        let mut response = SkipDamageResponse::default();
        let damage = self.check_suspects(&partition).await.unwrap_or_default();
        for segment in damage.chunk_by(|one, next| one.segment == next.segment) {
            let mut repair = Repair::new(self, &partition);
            repair.skips = Some(request.force);
            if let Err(why) = repair.segment(segment).await {
                let (code, advice) = match why {
                    Unrepaired::NoCopy { .. } => (ErrorCode::ReplicaNotAvailable, ": start them, or add --force"),
                    Unrepaired::CoordinatorAwaits => (ErrorCode::PolicyViolation, ""),
                    _ => (ErrorCode::KafkaStorageError, ""),
                };
                response = SkipDamageResponse {
                    skipped: response.skipped,
                    ..refused(code, format!("{why}{advice}"))
                };
                break;
            }
            for offsets in repair.skipped {
                tracing::warn!(partition = %partition.name(), first_offset = %offsets.start, end_offset = %offsets.end,
                    "skipped damaged records at an operator's request");
                response.skipped.push(partition.finding(offsets));
            }
        }
        self.shared().damage.suspect(partition.id(), None);
        response
    }
}
