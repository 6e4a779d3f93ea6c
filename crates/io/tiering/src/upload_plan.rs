//! Decides which of a partition's pieces stay, before its leader uploads more.

use std::collections::BTreeSet;
use std::sync::Arc;

use ::tier::proto::Manifest;
use metadata::proto::TierMark;
use replicas::{Partition, TierStatus};
use types::Offset;

use super::rounds::Stop;
use super::{Tier, lost_manifest};

/// The start of an upload.
#[derive(Debug, Default)]
pub(super) struct Plan {
    /// The pieces that stay.
    pub(super) manifest: Manifest,
    /// Whether the manifest has to be written even without a new piece.
    pub(super) is_changed: bool,
    /// New pieces replace the old ones up to here. They are published together or not at all.
    pub(super) replaces_below: Offset,
}

impl Plan {
    /// With `is_suspect`, the plan replaces lost objects from the local log (promise HEAL).
    pub(super) async fn new(
        tier: &Tier,
        partition: &Partition,
        status: &TierStatus,
        mark: &TierMark,
        is_suspect: bool,
    ) -> Result<Self, Stop> {
        let mut plan = Self::default();
        let loaded = if status.has_remote || status.tiers_uploads || tier.config.copy {
            tier.manifest_of(partition, mark).await
        } else {
            Ok(Arc::default())
        };
        match loaded {
            Err(error) if error.is_loss() && status.local_start <= status.log_start => {
                plan.replace_from(Offset::ZERO, status, mark);
            }
            Err(error) if error.is_loss() && status.has_remote => {
                plan.manifest = lost_manifest::replacement(tier, partition, status, mark, error).await?;
                (plan.is_changed, plan.replaces_below) = (true, status.last_stable_offset);
            }
            loaded => {
                plan.manifest = Arc::unwrap_or_clone(loaded?);
                plan.is_changed = lost_manifest::take_back(tier, &mut plan.manifest, status).await?;
            }
        }
        let count = plan.manifest.pieces.len();
        plan.manifest
            .remove_below(status.log_start.max(Offset(mark.start_offset)));
        if !status.continues_mark {
            plan.remove_foreign(partition, status, mark);
        }
        let is_compacted = partition.settings().compacted && !status.has_remote;
        if is_compacted
            && plan
                .manifest
                .is_bloated(status.local_bytes, partition.segment_ends().len())
        {
            plan.replace_from(Offset::ZERO, status, mark);
        }
        if let Some(start) = super::gaps::first_fillable(&plan.manifest, status) {
            plan.replace_from(start, status, mark);
        }
        if is_suspect && !plan.manifest.pieces.is_empty() {
            let damaged = tier.damaged.lock().remove(&partition.id()).unwrap_or_default();
            plan.replace_lost(tier, status, mark, damaged).await?;
        }
        plan.is_changed |= plan.manifest.pieces.len() != count || count == 0;
        Ok(plan)
    }

    /// The offset at which the next piece starts. It covers deleted offsets, but no lost ones: readers would skip them.
    pub(super) fn next_start(&self, status: &TierStatus) -> Offset {
        let end = self.manifest.end().unwrap_or(status.log_start);
        if status.local_start > status.log_start {
            end.max(status.local_start)
        } else {
            end
        }
    }

    /// Removes the copied pieces that this log doesn't continue: after an unclean election or a mirror's truncation, or
    /// because compaction has run while the copy was off.
    fn remove_foreign(&mut self, partition: &Partition, status: &TierStatus, mark: &TierMark) {
        let manifest = &mut self.manifest;
        let mut ends = manifest.pieces.iter().map(|piece| Offset(piece.end_offset));
        let shared = ends.rfind(|end| {
            if status.has_remote {
                end.0 <= mark.tiered_end
            } else {
                // Compaction may have removed older records of the keys in the foreign pieces.
                !partition.settings().compacted
                    && status.removal_horizon <= *end
                    && partition.continues(*end, manifest.epoch_before(*end))
            }
        });
        manifest.remove_above(shared.unwrap_or_default());
    }

    async fn replace_lost(
        &mut self,
        tier: &Tier,
        status: &TierStatus,
        mark: &TierMark,
        damaged: BTreeSet<String>,
    ) -> Result<(), Stop> {
        match bucket::load_exact::<Manifest>(&*tier.bucket, &mark.manifest).await {
            Err(error) if error.is_loss() => self.is_changed = true,
            loaded => drop(loaded?),
        }
        self.is_changed |= status.has_remote && tier.lacks_spare(mark).await;
        for piece in &self.manifest.pieces {
            let start = Offset(piece.start_offset);
            if start.max(status.log_start) < status.local_start {
                continue;
            }
            let is_lost = match bucket::load_trailer(&*tier.bucket, piece).await {
                Err(error) if error.is_loss() => true,
                loaded => damaged.contains(&loaded?.name),
            };
            if is_lost {
                tracing::warn!(object = piece.name, "uploading the records of a lost object again");
                // Compaction may have removed the tombstones and markers for records of the earlier pieces.
                let needs_all = status.removal_horizon > start && !status.has_remote;
                self.replace_from(if needs_all { Offset::ZERO } else { start }, status, mark);
                break;
            }
        }
        Ok(())
    }

    fn replace_from(&mut self, start: Offset, status: &TierStatus, mark: &TierMark) {
        self.manifest.remove_above(start);
        let end = Offset(if status.continues_mark {
            mark.end_offset
        } else if status.has_remote {
            mark.tiered_end
        } else {
            0
        });
        self.replaces_below = self.replaces_below.max(end);
    }
}
