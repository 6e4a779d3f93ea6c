//! Finds the generations whose objects a restored cluster still uses.

use std::collections::BTreeSet;

use bucket::{Bucket, BucketError, load};
use futures::{StreamExt as _, stream};
use tier::points::generation_of;
use tier::proto::{Manifest, Snapshot};
use types::TimestampMs;

const MANIFESTS_AT_ONCE: usize = 16;

/// The generations with objects that the oldest of one cluster's snapshots names. Later snapshots need no others,
/// because a cluster writes only to its own. `None` if there is no snapshot yet.
pub(super) async fn needed_generations(
    bucket: &dyn Bucket,
    snapshots: &[(TimestampMs, String)],
) -> Result<Option<BTreeSet<String>>, BucketError> {
    let Some((_, oldest)) = snapshots.iter().min() else {
        return Ok(None);
    };
    let Snapshot {
        ancestors, manifests, ..
    } = load(bucket, oldest).await?;
    let mut needed = BTreeSet::new();
    needed.extend(manifests.iter().map(|marked| generation_of(&marked.name).to_owned()));
    let mut loads = stream::iter(manifests)
        .map(|marked| async move { load::<Manifest>(bucket, &marked.name).await })
        .buffer_unordered(MANIFESTS_AT_ONCE);
    while ancestors.iter().any(|name| !needed.contains(name))
        && let Some(manifest) = loads.next().await
    {
        needed.extend(
            manifest?
                .pieces
                .iter()
                .map(|piece| generation_of(&piece.name).to_owned()),
        );
    }
    Ok(Some(needed))
}
