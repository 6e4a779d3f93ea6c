//! Checks the bucket's content. Published pieces have the committed batches (TIER-2), and no object is deleted while a mark
//! or a kept point needs it (TIER-4).

use bytes::Bytes;
use metadata::proto::{Message, TierMark};
use records::{Tail, batches};
use tier::proto::{Manifest, Piece, Point, Snapshot};
use types::{Offset, TopicIdPartition};

use super::plan::KEEP_MS;
use super::store::Change;
use crate::clients::TOPIC;
use crate::invariants::Violation;
use crate::mirror::{Outcome, Written, ensure};
use crate::world::World;

const POINTS: &str = "/points/";

impl World {
    pub(super) fn check_objects(&mut self) -> Outcome {
        let changes = std::mem::take(&mut self.tiering.store.lock().changes);
        let mut has_deleted = false;
        for change in changes {
            let (Change::Put(name, _) | Change::Delete(name)) = &change;
            let state = self.invariants.newest().and_then(|image| image.bucket());
            let is_foreign = state.is_some_and(|state| !name.starts_with(&state.generation));
            ensure(!is_foreign, "TIER-4", || {
                format!("{name} was changed by another generation")
            })?;
            match change {
                Change::Put(name, _) if name.contains(POINTS) => self.check_point(name)?,
                Change::Put(..) => {}
                Change::Delete(_) => has_deleted = true,
            }
        }
        if has_deleted {
            self.count_event("sweep");
            self.tiering.seen.versions.clear();
            self.check_kept_points()?;
        }
        for ((topic, _), id) in self.tiering.ids.clone() {
            let mark = self
                .invariants
                .newest()
                .and_then(|image| image.partition(id)?.tier.clone());
            if let Some(mark) = mark.filter(|_| self.invariants.committed().saw_everything())
                && self.tiering.seen.versions.insert(id, mark.version) != Some(mark.version)
            {
                tracing::debug!(now = self.now_ms, topic, ?mark, "new mark");
                self.check_mark(id, &mark, topic == TOPIC && !self.compacted.contains(&topic))?;
            }
        }
        Ok(())
    }

    pub(crate) fn needed(&self, name: &str) -> Outcome<Bytes> {
        let content = self.tiering.store.lock().content(name);
        content.ok_or_else(|| Violation::new("TIER-4", format!("{name} is needed, but isn't in the bucket")))
    }

    pub(crate) fn load<M: Message + Default>(&self, name: &str) -> Outcome<M> {
        tier::decode(self.needed(name)?).map_err(|error| Violation::new("FAULT", format!("{name}: {error}")))
    }

    /// The manifest's pieces that end above `start`. They must exist, unless the bucket has lost them.
    pub(super) fn pieces_from(&self, manifest: &str, start: i64) -> Outcome<Vec<Piece>> {
        if manifest.is_empty() {
            return Ok(Vec::new());
        }
        let mut pieces = self.load::<Manifest>(manifest)?.pieces;
        pieces.retain(|piece| piece.end_offset > start);
        for piece in pieces
            .iter()
            .filter(|piece| !self.tiering.seen.lost.contains(&piece.name))
        {
            self.needed(&piece.name)?;
        }
        Ok(pieces)
    }

    /// The pieces cover the mark. Those of a compacted log aren't exact, and are compared when they are restored.
    fn check_mark(&mut self, id: TopicIdPartition, mark: &TierMark, is_exact: bool) -> Outcome {
        let mut end = mark.start_offset;
        for piece in self.pieces_from(&mark.manifest, mark.start_offset)? {
            ensure(piece.start_offset <= end, "TIER-2", || {
                format!("{mark:?} has a gap before {piece:?}")
            })?;
            end = piece.end_offset;
            let key = (piece.name.clone(), end <= mark.tiered_end);
            if is_exact && !self.tiering.seen.lost.contains(&piece.name) && self.tiering.seen.pieces.insert(key) {
                self.check_piece(id, &piece, Offset(mark.start_offset.max(piece.start_offset)))?;
            }
        }
        ensure(end == mark.end_offset, "TIER-2", || {
            format!("the pieces of {mark:?} end at {end}")
        })
    }

    /// The piece may lack deleted batches, below `start`.
    fn check_piece(&self, id: TopicIdPartition, piece: &Piece, start: Offset) -> Outcome {
        let content = self.needed(&piece.name)?.slice(..piece.size_bytes as usize);
        let stored = batches(&content, Tail::Whole)
            .flatten()
            .filter(|batch| batch.header.next_offset() > start)
            .map(|batch| batch.bytes);
        let committed = Written(self.invariants.committed(), id).batches(start);
        let committed = committed.take_while(|batch| batch.header.base_offset.0 < piece.end_offset);
        ensure(stored.eq(committed.map(|batch| batch.bytes)), "TIER-2", || {
            format!("{piece:?} differs from the committed batches of {id}")
        })
    }

    /// The newest complete point and all that are younger than `keep.ms` can be restored.
    fn check_kept_points(&self) -> Outcome {
        let since = self.wall_time().0 - KEEP_MS;
        let objects = self.tiering.store.lock().objects.clone();
        let young = objects
            .iter()
            .filter(|(name, (_, modified))| name.contains(POINTS) && modified.0 > since);
        let newest = self.tiering.seen.newest_point.iter().map(|(name, _)| name);
        let mut kept = young.map(|(name, _)| name).chain(newest);
        kept.try_for_each(|name| self.check_objects_of(&self.load(name)?))
    }

    pub(super) fn check_objects_of(&self, point: &Point) -> Outcome {
        for manifest in self.load::<Snapshot>(&point.snapshot)?.manifests {
            let mut users = point.partitions.iter().filter(|it| it.has_manifest);
            if let Some(user) = users.find(|it| it.topic_id == manifest.topic_id && it.index == manifest.index) {
                self.pieces_from(&manifest.name, user.start_offset)?;
            }
        }
        point
            .journals
            .iter()
            .try_for_each(|journal| self.needed(&journal.name).map(drop))
    }
}
