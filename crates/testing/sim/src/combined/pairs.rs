//! Counts the pairs of features that have met. A feature counts for a topic only if it has left a trace there.

use types::Offset;

use super::course::{Course, SPARE};
use crate::features::Feature;
use crate::mirror::{A, B};
use crate::transactions::Place;

impl Course<'_, '_> {
    pub(super) fn note_action(&mut self, place: Place, feature: Feature) {
        self.acted.entry(place.topic()).or_default().set(feature, true);
    }

    /// Looks for the traces of the features that work in the background.
    pub(super) fn note_traces(&mut self) {
        for site in 0..self.sites.worlds.len() {
            for place in Place::ALL {
                let Some(id) = self.sites.id(site, place) else { continue };
                let (world, written) = (&self.sites.worlds[site], self.sites.written((site, id)));
                let is_queue = place != Place::Table && world.queue.lock().confirmed() > 0;
                let copy = world.tiering.newest_point().and_then(|point| point.partition(id));
                let traces = [
                    (
                        Feature::Transactions,
                        written.batches(Offset::ZERO).any(|it| it.header.is_control()),
                    ),
                    (Feature::Compaction, written.0.removed_from(id) > 0),
                    (Feature::Queue, is_queue),
                    (Feature::Order, is_queue && self.has(Feature::Order)),
                    (Feature::Mirror, site == B && written.0.end(id) > Offset::ZERO),
                    (Feature::Bucket, copy.is_some_and(|it| it.end_offset > 0)),
                    (
                        Feature::Drain,
                        self.sites.replicas(site, place).any(|it| it.node == SPARE.0),
                    ),
                ];
                for (feature, _) in traces.into_iter().filter(|(_, is_there)| *is_there) {
                    self.note_action(place, feature);
                }
            }
        }
    }

    /// Also lists the pairs that haven't met, so that a gap shows in the report.
    pub(super) fn count_pairs(&mut self) {
        for (at, first) in Feature::ALL.into_iter().enumerate() {
            for &second in &Feature::ALL[at + 1..] {
                let topics = self.acted.values().filter(|it| it.has(first) && it.has(second));
                let name = format!("{first:?} and {second:?}").to_lowercase();
                self.sites.worlds[A].pairs.insert(name, topics.count() as u64);
            }
        }
    }
}
