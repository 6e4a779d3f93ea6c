//! Follows points, snapshots and manifests to the objects that they need.

use ::tier::points::{POINTS, kind_of};
use ::tier::proto::{Manifest, MarkedManifest, Point, Snapshot};
use ::tier::sweep::{Listing, Needs};
use bucket::catalogue::NeededObject;
use bucket::{Bucket, BucketError, load};
use futures::stream::BoxStream;
use futures::{StreamExt, stream};
use types::TimestampMs;

use super::lost::Lost;

const CONCURRENT_MANIFESTS: usize = 8;

/// The reads of one sweep. After an error, the sweep must delete nothing.
pub(crate) struct Walk<'a> {
    pub(crate) bucket: &'a dyn Bucket,
    pub(crate) listing: &'a Listing,
    pub(crate) needs: &'a mut Needs,
    /// At most one piece for each partition.
    pub(crate) lost: Vec<Lost>,
}

impl Walk<'_> {
    /// Notes all needs. `marked` must come from metadata that is newer than the listing.
    pub(crate) async fn run(&mut self, marked: Vec<MarkedManifest>) -> Result<(), BucketError> {
        let (listing, latest) = (self.listing, self.listing.latest_points());
        let marks = self.check_marks(marked).await;
        if let Some(name) = latest.first() {
            self.check_point(name).await?;
        }
        marks?;
        for name in &latest {
            self.note_point(name, listing.now).await?;
        }
        if self.needs.has_candidates(listing) {
            for (written, name) in listing.young_roots() {
                match kind_of(name) {
                    Some(POINTS) => self.note_point(name, written).await?,
                    _ => self.note_snapshot(name, written).await?,
                }
            }
        }
        Ok(())
    }

    async fn check_marks(&mut self, marked: Vec<MarkedManifest>) -> Result<(), BucketError> {
        let (mut manifests, mut result) = (load_manifests(self.bucket, marked), Ok(()));
        while let Some((loaded, marked)) = manifests.next().await {
            match loaded {
                Ok(manifest) => {
                    // The spare may have been read in its place.
                    let lost = self
                        .find_lost(NeededObject::Manifest(marked.id(), marked.name.clone()))
                        .await?;
                    self.lost.extend(lost);
                    self.check_pieces(&marked, &manifest).await?;
                    self.needs.note_unnamed(&manifest, self.listing);
                    self.note_manifest(marked.name, manifest, self.listing.now);
                }
                Err(error) if error.is_loss() => {
                    result = Err(error.clone());
                    self.lost
                        .push((NeededObject::Manifest(marked.id(), marked.name), error));
                }
                Err(error) => return Err(error),
            }
        }
        result
    }

    async fn check_pieces(&mut self, marked: &MarkedManifest, manifest: &Manifest) -> Result<(), BucketError> {
        for piece in &manifest.pieces {
            if let Some(lost) = self.find_lost(NeededObject::Piece(marked.id(), piece.clone())).await? {
                self.lost.push(lost);
                break;
            }
        }
        Ok(())
    }

    async fn check_point(&mut self, name: &str) -> Result<(), BucketError> {
        let point: Point = load(self.bucket, name).await?;
        if point.loss.is_some() {
            // Incomplete points may have lost records, too, so everything stays (POINT-3).
            for kept in self.listing.objects.keys() {
                self.needs.note(kept.clone(), self.listing.now);
            }
        }
        // The newest lost journal is enough, because all before it are replaced with it.
        for journal in point.journals.iter().rev() {
            if let Some(lost) = self.find_lost(NeededObject::Journal(journal.clone())).await? {
                self.lost.push(lost);
                break;
            }
        }
        let snapshot = load::<Snapshot>(self.bucket, &point.snapshot).await;
        self.lost
            .extend(lost_if_failed(NeededObject::Snapshot(point.snapshot), snapshot)?);
        Ok(())
    }

    /// The listing also lacks objects that were written while it ran, so only a read proves a loss.
    async fn find_lost(&self, object: NeededObject) -> Result<Option<Lost>, BucketError> {
        let checked = match self.listing.objects.get(object.name()) {
            Some(_) if bugs::is_planted(bugs::Bug::SweepIgnoresSizes) => Ok(()),
            Some((_, size)) => object.check_size(*size),
            None => self.bucket.get(object.name(), Some(0..1)).await.map(drop),
        };
        lost_if_failed(object, checked)
    }

    async fn note_point(&mut self, name: &str, time: TimestampMs) -> Result<(), BucketError> {
        if !self.needs.covers(name, time) {
            let point: Point = load(self.bucket, name).await?;
            self.note_snapshot(&point.snapshot, time).await?;
            for journal in point.journals {
                self.needs.note(journal.name, time);
            }
            self.needs.note(name.to_owned(), time);
        }
        Ok(())
    }

    async fn note_snapshot(&mut self, name: &str, time: TimestampMs) -> Result<(), BucketError> {
        if !self.needs.covers(name, time) {
            let mut marked = load::<Snapshot>(self.bucket, name).await?.manifests;
            marked.retain(|marked| !self.needs.covers(&marked.name, time));
            let mut manifests = load_manifests(self.bucket, marked);
            while let Some((manifest, marked)) = manifests.next().await {
                self.note_manifest(marked.name, manifest?, time);
            }
            self.needs.note(name.to_owned(), time);
        }
        Ok(())
    }

    fn note_manifest(&mut self, name: String, manifest: Manifest, time: TimestampMs) {
        for piece in manifest.pieces {
            self.needs.note(piece.name, time);
        }
        self.needs.note(name, time);
    }
}

fn lost_if_failed<T>(object: NeededObject, read: Result<T, BucketError>) -> Result<Option<Lost>, BucketError> {
    match read {
        Err(error) if error.is_loss() => Ok(Some((object, error))),
        other => other.map(|_| None),
    }
}

fn load_manifests(
    bucket: &dyn Bucket,
    marked: Vec<MarkedManifest>,
) -> BoxStream<'_, (Result<Manifest, BucketError>, MarkedManifest)> {
    let loads = stream::iter(marked).map(move |marked| async move { (load(bucket, &marked.name).await, marked) });
    loads.buffered(CONCURRENT_MANIFESTS).boxed()
}
