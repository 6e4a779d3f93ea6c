//! Reads the objects of each complete point, and looks for the records that clients had written before its time.

use std::collections::BTreeSet;

use bytes::Bytes;
use tier::points::{POINTS, PointName, spare_name};
use tier::proto::{Manifest, Point, Snapshot};
use types::Offset;

use crate::clients::values_of;
use crate::invariants::Violation;
use crate::mirror::{Outcome, ensure};
use crate::tiering::Change;
use crate::transactions::Place;
use crate::view::partitions_of;
use crate::world::{World, fault};

impl World {
    pub(super) fn judge_points_from_now(&mut self) {
        self.trusting.judged_from = Some(self.latest_wall_time());
    }

    /// The running cluster's generation. Empty if there is none.
    pub(super) fn generation(&self) -> String {
        let state = self.invariants.newest().and_then(|image| image.bucket());
        state.map(|it| it.generation.clone()).unwrap_or_default()
    }

    /// A generation's complete points, oldest first.
    pub(super) fn complete_points(&self, generation: &str) -> Vec<PointName> {
        let (store, folder) = (self.tiering.store.lock(), format!("{generation}/{POINTS}/"));
        let names = store.objects.keys().filter(|name| name.starts_with(&folder));
        let points = names.filter_map(|name| PointName::parse(name));
        points.filter(|point| point.is_complete).collect()
    }

    pub(crate) fn judge_new_points(&mut self) -> Outcome {
        let changes = std::mem::take(&mut self.tiering.store.lock().changes);
        for change in changes {
            if let Change::Put(name, _) = change
                && let Some(point) = PointName::parse(&name)
            {
                self.note(format_args!("{name}"));
                if point.is_complete && self.trusting.judged_from.is_some_and(|from| point.time >= from) {
                    *self.faults.entry("judged point").or_default() += 1;
                    let judged = self.judge_point(&name);
                    judged.map_err(|it| Violation::new("TRUE", format!("{name} is complete, but {}", it.why)))?;
                }
            }
        }
        Ok(())
    }

    fn judge_point(&self, name: &str) -> Outcome {
        let point: Point = self.load(name)?;
        let (stored, ledger) = (self.records_of_point(&point)?, &self.trusting.ledger);
        let image = self.invariants.newest().cloned().unwrap_or_default();
        for place in Place::ALL {
            let ids = partitions_of(&image, place.topic());
            let id = ids.into_iter().find(|id| id.partition.0 == place.index());
            let part = id.and_then(|id| point.partition(id));
            let offsets = part.map_or(0..0, |it| it.start_offset..it.end_offset);
            let may_be_replaced = place == Place::Table && ledger.is_writing;
            for (offset, entry) in ledger.lasting(place).filter(|it| it.1.acked.0 < point.time_ms) {
                let is_stored = may_be_replaced || stored.contains(&(offset, entry.value.to_string()));
                ensure(offsets.contains(&offset.0) && is_stored, "TRUE", || {
                    format!("it lacks {offset} of {place:?}: {entry:?}, {part:?}")
                })?;
            }
        }
        Ok(())
    }

    fn as_last_seen(&self, name: &str) -> Outcome<Bytes> {
        let lost = self.trusting.lost_since_sweep.get(name);
        lost.map_or_else(|| self.needed(name), |content| Ok(content.clone()))
    }

    /// Notes an object's content before the bucket loses it.
    pub(super) fn note_loss_of(&mut self, name: &str) {
        let content = self.tiering.store.lock().content(name);
        self.trusting
            .lost_since_sweep
            .extend(content.map(|it| (name.to_owned(), it)));
    }

    /// The offsets and values of all partitions. No two records have the same value.
    fn records_of_point(&self, point: &Point) -> Outcome<BTreeSet<(Offset, String)>> {
        let journals = point.journals.iter();
        let mut objects: Vec<_> = journals
            .map(|it| (it.name.clone(), it.size_bytes, it.trailer_bytes))
            .collect();
        for manifest in self.load::<Snapshot>(&point.snapshot)?.manifests {
            if let Some(part) = point.partition(manifest.id()).filter(|it| it.has_manifest) {
                let spare = spare_name(&manifest.name).and_then(|name| self.as_last_seen(&name).ok());
                let content = spare.map_or_else(|| self.as_last_seen(&manifest.name), Ok)?;
                let decoded = tier::decode::<Manifest>(content).map_err(|error| fault(error.to_string()))?;
                let pieces = decoded.pieces.into_iter();
                let needed = pieces.filter(|it| it.end_offset > part.start_offset);
                objects.extend(needed.map(|it| (it.name, it.size_bytes, it.trailer_bytes)));
            }
        }
        let mut records = BTreeSet::new();
        for (name, size_bytes, trailer_bytes) in objects {
            let content = self.as_last_seen(&name)?;
            let is_whole = content.len() as u64 >= size_bytes + trailer_bytes;
            ensure(is_whole, "TRUE", || format!("{name} is cut"))?;
            records.extend(values_of(&content.slice(..size_bytes as usize)));
        }
        Ok(records)
    }
}
