//! Lists the objects that a point needs, and checks them by their names and sizes (TRUE).

use std::collections::{BTreeMap, BTreeSet};
use std::ops::Range;

use futures::{StreamExt, TryStreamExt, stream};
use tier::proto::{Journal, Manifest, Piece, Point, Snapshot};
use types::{Check, Offset, TopicIdPartition};

use super::listing::CONCURRENT_READS;
use crate::{Bucket, BucketError, load};

/// What is known about the objects of a point.
#[derive(Debug, Default)]
pub struct PointCheck {
    /// No if an object is lost. Unchecked if the bucket has failed.
    pub check: Check,
    /// It lacks the objects that only an unreadable snapshot or manifest names.
    pub needed: Vec<NeededObject>,
    /// The needed objects that are missing or damaged.
    pub lost: Vec<(NeededObject, BucketError)>,
    /// Offsets that the cluster had lost before their upload. No point has them, so they don't count for `check`.
    pub gaps: Vec<(TopicIdPartition, Range<Offset>)>,
    /// The request that has failed, and so has ended the check.
    pub failure: Option<BucketError>,
}

/// An object that a restore to a point reads.
#[derive(Debug, Clone, PartialEq)]
pub enum NeededObject {
    /// The metadata.
    Snapshot(String),
    /// The list of a partition's pieces.
    Manifest(TopicIdPartition, String),
    /// Recent records of several partitions.
    Journal(Journal),
    /// Records of one partition.
    Piece(TopicIdPartition, Piece),
}

/// Reads the snapshot and the manifests of `point`, and looks for its journals and pieces in a listing. It needs no
/// seal key, and doesn't ask whether the point is complete.
pub async fn check_point(bucket: &dyn Bucket, point: &Point) -> PointCheck {
    let mut found = PointCheck::default();
    let mut result = found.list_needed(bucket, point).await;
    if result.is_ok() {
        result = found.compare_sizes(bucket).await;
    }
    found.end("the objects of the restore point", result);
    found
}

impl NeededObject {
    /// The object's full name.
    #[must_use]
    pub fn name(&self) -> &str {
        match self {
            Self::Snapshot(name)
            | Self::Manifest(_, name)
            | Self::Journal(Journal { name, .. })
            | Self::Piece(_, Piece { name, .. }) => name,
        }
    }

    /// The size that a piece or a journal must have.
    #[must_use]
    pub fn size(&self) -> Option<u64> {
        match self {
            Self::Snapshot(_) | Self::Manifest(..) => None,
            Self::Journal(journal) => Some(journal.size_bytes.saturating_add(journal.trailer_bytes)),
            Self::Piece(_, piece) => Some(piece.size_bytes.saturating_add(piece.trailer_bytes)),
        }
    }

    /// The partition of a manifest or a piece.
    #[must_use]
    pub fn partition(&self) -> Option<TopicIdPartition> {
        match self {
            Self::Snapshot(_) | Self::Journal(_) => None,
            Self::Manifest(id, _) | Self::Piece(id, _) => Some(*id),
        }
    }

    /// Compares the size in a listing with the one that was written.
    ///
    /// # Errors
    /// They differ.
    pub fn check_size(&self, listed: u64) -> Result<(), BucketError> {
        match self.size() {
            Some(size) if size != listed => Err(BucketError::Damaged {
                name: self.name().to_owned(),
                reason: format!("{listed} bytes instead of {size}"),
            }),
            _ => Ok(()),
        }
    }
}

impl PointCheck {
    async fn list_needed(&mut self, bucket: &dyn Bucket, point: &Point) -> Result<(), BucketError> {
        let snapshot = load::<Snapshot>(bucket, &point.snapshot).await;
        let object = NeededObject::Snapshot(point.snapshot.clone());
        let mut used = self.note(&object, snapshot)?.unwrap_or_default().manifests;
        self.needed.push(object);
        self.needed
            .extend(point.journals.iter().cloned().map(NeededObject::Journal));
        used.retain(|marked| point.partition(marked.id()).is_some_and(|entry| entry.has_manifest));
        let mut manifests = stream::iter(used)
            .map(|marked| async move { (load::<Manifest>(bucket, &marked.name).await, marked) })
            .buffered(CONCURRENT_READS);
        while let Some((manifest, marked)) = manifests.next().await {
            let id = marked.id();
            let object = NeededObject::Manifest(id, marked.name);
            let manifest = self.note(&object, manifest)?;
            self.needed.push(object);
            if let Some((mut manifest, entry)) = manifest.zip(point.partition(id)) {
                let offsets = Offset(entry.start_offset)..Offset(entry.journal_offset);
                manifest.remove_below(offsets.start);
                self.gaps
                    .extend(tier::lookup::gaps(&manifest.pieces, offsets).map(|gap| (id, gap)));
                self.needed
                    .extend(manifest.pieces.into_iter().map(|piece| NeededObject::Piece(id, piece)));
            }
        }
        Ok(())
    }

    async fn compare_sizes(&mut self, bucket: &dyn Bucket) -> Result<(), BucketError> {
        let (mut unseen, mut folders) = (BTreeMap::new(), BTreeSet::new());
        for object in self.needed.iter().filter(|object| object.size().is_some()) {
            let name = object.name();
            folders.insert(name.rsplit_once('/').map_or("", |(folder, _)| folder).to_owned());
            unseen.insert(name.to_owned(), object.clone());
        }
        for folder in folders {
            let mut listing = bucket.list(&folder);
            while let Some(listed) = listing.try_next().await? {
                if let Some(object) = unseen.remove(&listed.name) {
                    self.note(&object, object.check_size(listed.size))?;
                }
            }
        }
        for (name, object) in unseen {
            self.note::<()>(&object, Err(BucketError::Missing(name)))?;
        }
        Ok(())
    }

    /// Returns `None` for a lost object, and an error only if the bucket fails.
    pub(super) fn note<T>(
        &mut self,
        object: &NeededObject,
        read: Result<T, BucketError>,
    ) -> Result<Option<T>, BucketError> {
        match read {
            Err(error) if error.is_loss() => {
                self.check.fail(&error);
                self.lost.push((object.clone(), error));
                Ok(None)
            }
            other => other.map(Some),
        }
    }

    pub(super) fn end(&mut self, what: &str, result: Result<(), BucketError>) {
        if let Err(error) = result {
            self.check.miss(what, &error);
            self.failure = Some(error);
        }
    }
}
