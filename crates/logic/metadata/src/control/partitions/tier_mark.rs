//! Leaders publish what they have uploaded to the bucket.
//!
//! A mark is accepted only from the current leader, and only in place of the mark on which it was based. So a deposed
//! leader can't publish, and a late request can't undo a newer one.

use std::collections::BTreeSet;

use types::{BrokerEpoch, BrokerId};

use crate::control::decision::check_broker_epoch;
use crate::control::{ApiError, ControlContext, Decision};
use crate::image::MetadataImage;
use crate::proto::{
    BucketState, ChangeBucketRequest, ChangeBucketResponse, MarkProposal, MetadataRecord, NewGenerationRequest,
    NewGenerationResponse, TierMark,
};
use crate::record::partition_from;

/// Commits the proposed marks, and chooses the generation if the cluster has none.
///
/// # Errors
/// The broker's epoch is stale.
pub fn change_bucket(
    image: &MetadataImage,
    request: &ChangeBucketRequest,
    context: &mut ControlContext<'_>,
) -> Result<Decision<ChangeBucketResponse>, ApiError> {
    let leader = BrokerId(request.broker_id);
    check_broker_epoch(image, leader, BrokerEpoch(request.broker_epoch))?;
    let mut decision = Decision::unchanged(ChangeBucketResponse::default());
    if image.bucket().is_none() {
        let state = BucketState {
            generation: context.new_generation(),
            ..BucketState::default()
        };
        decision.records.push(state.into());
    }
    let mut seen = BTreeSet::new();
    for proposal in &request.marks {
        let mark = next_mark(image, leader, proposal).filter(|mark| seen.insert((mark.topic_id.to_vec(), mark.index)));
        decision.response.accepted.push(mark.is_some());
        decision.records.extend(mark.map(Into::into));
    }
    Ok(decision)
}

/// Begins a new generation for a cluster that has started from copied disks.
///
/// The original may still use the old one. No cluster writes or deletes in an ancestor, so the copy can't harm it.
pub(in crate::control) fn new_generation(
    image: &MetadataImage,
    _: &NewGenerationRequest,
    context: &mut ControlContext<'_>,
) -> Decision<NewGenerationResponse> {
    Decision {
        records: Vec::from_iter(next_generation(image, context)),
        response: NewGenerationResponse {},
    }
}

/// The record that makes the current generation an ancestor of a new one. `None` if the cluster has none.
pub(in crate::control) fn next_generation(
    image: &MetadataImage,
    context: &mut ControlContext<'_>,
) -> Option<MetadataRecord> {
    let mut state = image.bucket()?.clone();
    let former = std::mem::replace(&mut state.generation, context.new_generation());
    state.ancestors.push(former);
    Some(state.into())
}

fn next_mark(image: &MetadataImage, leader: BrokerId, proposal: &MarkProposal) -> Option<TierMark> {
    let new = proposal.mark.as_ref()?;
    let partition = image.partition(partition_from(&new.topic_id, new.index).ok()?)?;
    let is_leader = partition.leader == Some(leader) && partition.leader_epoch.0 == proposal.leader_epoch;
    let is_leader = is_leader || bugs::is_planted(bugs::Bug::TierMarkNotFenced);
    let old = partition.tier.clone().unwrap_or_default();
    let is_valid = (0..=new.end_offset).contains(&new.start_offset)
        && new.tiered_end <= new.end_offset
        && !(new.has_remote() && new.manifest.is_empty());
    (is_leader && new.version == old.version && is_valid && keeps_remote(&old, new)).then(|| TierMark {
        version: old.version + 1,
        ..new.clone()
    })
}

/// Records that only the bucket may hold leave the mark by a higher start, or when the whole tier is given up (TIER-3).
fn keeps_remote(old: &TierMark, new: &TierMark) -> bool {
    !old.has_remote()
        || (new.start_offset >= old.start_offset && (new.tiered_end >= old.tiered_end || new.tiered_end == 0))
}
