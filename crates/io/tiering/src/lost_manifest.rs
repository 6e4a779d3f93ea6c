//! The leader of tiered records goes on although their manifest is lost, and has no spare.
//!
//! It continues the manifest before that one, which a metadata snapshot names. The offsets from there to the local log
//! become a gap. Their pieces stay in the bucket, so the gap ends if the manifest is put back.

use ::tier::points::{SNAPSHOTS, generation_of, spare_name};
use ::tier::proto::{LostManifest, Manifest, Snapshot};
use bucket::BucketError;
use bucket::catalogue::open_snapshot;
use futures::TryStreamExt;
use metadata::proto::TierMark;
use metadata::proto::metadata_record::Record;
use replicas::{Partition, TierStatus};
use types::Offset;

use super::{Tier, gaps};

const REPEATED_READS: usize = 2;

/// The manifest to continue in place of that of `mark`. Returns `lost` until the log has a record, because a mark must
/// end with a piece.
pub(super) async fn replacement(
    tier: &Tier,
    partition: &Partition,
    status: &TierStatus,
    mark: &TierMark,
    lost: BucketError,
) -> Result<Manifest, BucketError> {
    if bugs::is_planted(bugs::Bug::LostManifestStaysComplete) {
        return Err(lost);
    }
    let stable = status.last_stable_offset;
    if stable <= status.local_start || stable.0 < mark.tiered_end || !tier.sees_home().await? {
        return Err(lost);
    }
    for name in [Some(mark.manifest.clone()), spare_name(&mark.manifest)]
        .iter()
        .flatten()
    {
        if !is_lost_in_store(tier, name).await? {
            return Err(lost);
        }
    }
    let mut manifest = Manifest::default();
    if let Some(older) = older_mark(tier, mark).await?.filter(|older| !older.manifest.is_empty()) {
        manifest = unless_lost(bucket::load(&*tier.bucket, &older.manifest).await)?.unwrap_or_default();
        // A mere copy may be from before an unclean election. Tiered records are a prefix of every later log (TIER-2).
        let shared = if older.last_epoch == mark.tiered_epoch {
            older.end_offset
        } else {
            older.tiered_end
        };
        manifest.remove_above(Offset(shared.min(mark.tiered_end)));
    }
    tracing::error!(topic = %partition.topic(), partition = mark.index, object = mark.manifest,
        effect = "the uploads go on, and the records that only it named are a gap", hint = "put the object back",
        "the manifest of tiered records is lost");
    manifest.lost = Some(LostManifest {
        name: mark.manifest.clone(),
        tiered_end: mark.tiered_end,
    });
    Ok(manifest)
}

/// Fills the gap if the lost manifest is back, and forgets it if no gap is left. Returns whether `manifest` has changed.
pub(super) async fn take_back(tier: &Tier, manifest: &mut Manifest, status: &TierStatus) -> Result<bool, BucketError> {
    let Some(lost) = manifest.lost.clone() else {
        return Ok(false);
    };
    let end = Offset(lost.tiered_end);
    if gaps::check(manifest, status.log_start..end).is_ok() {
        manifest.lost = None;
        return Ok(true);
    }
    let found = unless_lost(bucket::load::<Manifest>(&*tier.bucket, &lost.name).await)?;
    Ok(found.is_some_and(|found| manifest.take_back(found, end)))
}

/// Whether the manifest is missing, or has the same damage in each read. Damage on the way must not cause a gap.
async fn is_lost_in_store(tier: &Tier, name: &str) -> Result<bool, BucketError> {
    let first = match tier.bucket.get(name, None).await {
        Err(BucketError::Missing(_)) => return Ok(!is_listed(tier, name).await?),
        read => read?,
    };
    for _ in 0..REPEATED_READS {
        if tier.bucket.get(name, None).await? != first {
            return Ok(false);
        }
    }
    Ok(::tier::decode::<Manifest>(first).is_err())
}

/// A store may answer for a moment that an object is missing.
async fn is_listed(tier: &Tier, name: &str) -> Result<bool, BucketError> {
    let folder = name.rsplit_once('/').unwrap_or_default().0;
    let mut listing = tier.bucket.list(folder);
    while let Some(object) = listing.try_next().await? {
        if object.name == name {
            return Ok(true);
        }
    }
    Ok(false)
}

/// The partition's newest mark with another manifest. A day has thousands of snapshots, so the search is binary.
async fn older_mark(tier: &Tier, mark: &TierMark) -> Result<Option<TierMark>, BucketError> {
    let own = generation_of(&mark.manifest);
    let (mut listing, mut names) = (tier.bucket.list(&format!("{own}/{SNAPSHOTS}")), Vec::new());
    while let Some(object) = listing.try_next().await? {
        names.push((object.modified, object.name));
    }
    names.sort_unstable();
    let (key, mut older) = (tier.config.seal_key.as_ref().map(sasl::Secret::expose), None);
    while !names.is_empty() {
        let middle = names.len() / 2;
        let (_, name) = names.remove(middle);
        let snapshot = unless_lost(bucket::load::<Snapshot>(&*tier.bucket, &name).await)?;
        let Some(batch) = snapshot.and_then(|snapshot| open_snapshot(&name, &snapshot, key).ok()) else {
            continue;
        };
        let found = batch.records.into_iter().find_map(|record| match record.record {
            Some(Record::TierMark(found)) if found.topic_id == mark.topic_id && found.index == mark.index => {
                Some(found)
            }
            _ => None,
        });
        // After a restore, the generation of the manifest may have gone on with later marks.
        if found
            .as_ref()
            .is_some_and(|found| found.manifest == mark.manifest || found.end_offset > mark.end_offset)
        {
            names.truncate(middle);
        } else {
            older = found.or(older);
            names.drain(..middle);
        }
    }
    Ok(older)
}

fn unless_lost<T>(loaded: Result<T, BucketError>) -> Result<Option<T>, BucketError> {
    match loaded {
        Err(error) if error.is_loss() => Ok(None),
        other => other.map(Some),
    }
}
