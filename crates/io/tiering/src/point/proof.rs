//! The maker looks for a point's journals and manifests in its own bucket, once for each (POINT-4). Another broker may
//! have written them elsewhere, and a manifest may have been lost while no broker made points.

use std::collections::BTreeSet;
use std::sync::Arc;

use ::tier::points::forget_lost;
use ::tier::proto::{MarkedManifest, Point};
use bucket::catalogue::{NeededObject, check_point};
use bucket::{Bucket, BucketError};
use futures::TryStreamExt;
use futures::future::try_join_all;

use super::failure::Failure;
use crate::Tier;
use crate::sweep::replace_lost;

/// For more new objects, a listing needs fewer requests than a read of each.
const READS_MAX: usize = 256;
const READS_AT_ONCE: usize = 32;

/// The objects of the last point that were seen.
#[derive(Debug, Default)]
pub(super) struct Proof(BTreeSet<String>);

impl Proof {
    /// A missing manifest makes its partition stale. A missing journal fails the attempt, and the next one replaces it.
    pub(super) async fn check(
        &mut self,
        tier: &Arc<Tier>,
        point: &mut Point,
        mut manifests: Vec<MarkedManifest>,
    ) -> Result<(), Failure> {
        if bugs::is_planted(bugs::Bug::UploadToOtherBucket) || bugs::is_planted(bugs::Bug::LostManifestStaysComplete) {
            return Ok(());
        }
        manifests.retain(|marked| point.partition(marked.id()).is_some_and(|entry| entry.has_manifest));
        let mut needed: BTreeSet<String> = manifests.iter().map(|marked| marked.name.clone()).collect();
        needed.extend(point.journals.iter().map(|journal| journal.name.clone()));
        let missing = find_missing(&*tier.bucket, &needed - &self.0).await?;
        needed.retain(|name| !missing.contains(name));
        self.0 = needed;
        manifests.retain(|marked| missing.contains(&marked.name));
        let stale: BTreeSet<_> = manifests.iter().map(MarkedManifest::id).collect();
        for entry in point.partitions.iter_mut().filter(|entry| stale.contains(&entry.id())) {
            (entry.is_stale, point.is_complete) = (true, false);
        }
        let lost: Vec<_> = manifests
            .into_iter()
            .map(|marked| {
                (
                    NeededObject::Manifest(marked.id(), marked.name.clone()),
                    BucketError::Missing(marked.name),
                )
            })
            .collect();
        replace_lost(tier, &lost).await;
        let Some(journal) = point.journals.iter().rfind(|journal| missing.contains(&journal.name)) else {
            return Ok(());
        };
        let failure = Failure::Unseen(journal.name.clone());
        forget_lost(point, &missing);
        Err(failure)
    }
}

/// Looks for every object of a point that the operator has asked for. The next attempts replace the lost ones.
pub(super) async fn check_whole(tier: &Arc<Tier>, point: &Point) -> Result<(), Failure> {
    let found = check_point(&*tier.bucket, point).await;
    replace_lost(tier, &found.lost).await;
    let lost = found.lost.into_iter().next().map(|(_, error)| error);
    lost.or(found.failure).map_or(Ok(()), |error| Err(error.into()))
}

async fn find_missing(bucket: &dyn Bucket, mut names: BTreeSet<String>) -> Result<BTreeSet<String>, BucketError> {
    if names.len() > READS_MAX {
        let folders: BTreeSet<String> = names
            .iter()
            .filter_map(|name| Some(name.rsplit_once('/')?.0.to_owned()))
            .collect();
        for folder in folders {
            let mut listing = bucket.list(&folder);
            while let Some(object) = listing.try_next().await? {
                names.remove(&object.name);
            }
        }
    }
    let (names, mut missing) = (Vec::from_iter(names), BTreeSet::new());
    for some in names.chunks(READS_AT_ONCE) {
        let reads: Vec<_> = some.iter().map(|name| if_missing(bucket, name)).collect();
        missing.extend(try_join_all(reads).await?.into_iter().flatten());
    }
    Ok(missing)
}

async fn if_missing(bucket: &dyn Bucket, name: &str) -> Result<Option<String>, BucketError> {
    match bucket.get(name, Some(0..1)).await {
        Err(error) if error.is_loss() => Ok(Some(name.to_owned())),
        read => read.map(|_| None),
    }
}
