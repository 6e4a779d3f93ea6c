//! Which objects the sweeper may delete.
//!
//! TIER-4: only the sweeper deletes objects. It keeps those that are younger than `klamm.bucket.keep.ms`, the latest
//! point, the latest complete point, and all that the current marks or a kept point or snapshot need.
//!
//! All times come from the bucket's clock. Objects never change, so the sweeper remembers what they need.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use types::TimestampMs;

use crate::points::{
    JOURNALS, POINTS, PointName, SNAPSHOTS, SPARES, adoption_name, generation_of, kind_of, spare_name,
};
use crate::proto::Manifest;

/// An object names only objects of later kinds. So if deletions stop halfway, each remaining point is still whole.
const KINDS: [&str; 6] = [POINTS, SNAPSHOTS, "manifests", SPARES, JOURNALS, "pieces"];

/// The time between two sweeps.
#[must_use]
pub fn sweep_interval(keep: Duration) -> Duration {
    (keep / 24).min(Duration::from_secs(3_600))
}

/// How long the bucket may still have a record after its partition's mark has dropped it. A journal stays until all its
/// partitions have pieces, and points name only some of the rounds. An object then goes in the second sweep.
#[must_use]
pub fn erased_within(keep: Duration) -> Duration {
    keep.saturating_add(2 * (crate::PIECE_AGE + sweep_interval(keep)))
}

/// The objects of a cluster's generation and of its ancestors.
#[derive(Debug)]
pub struct Listing {
    /// When each object was written, and its size.
    pub objects: BTreeMap<String, (TimestampMs, u64)>,
    /// The generations in which the sweeper may delete, oldest first.
    pub swept: Vec<String>,
    /// A moment before the listing began.
    pub now: TimestampMs,
    /// `klamm.bucket.keep.ms`.
    pub keep: Duration,
}

impl Listing {
    /// Whether `heir` has adopted its ancestors, and none of them has written since.
    #[must_use]
    pub fn is_adoption_valid(&self, heir: &str) -> bool {
        self.objects.get(&adoption_name(heir)).is_some_and(|(adopted, _)| {
            let mut later = self.objects.iter().filter(|(_, (written, _))| written > adopted);
            later.all(|(name, _)| generation_of(name) == heir || !is_root(name))
        })
    }

    /// The latest point, and then the latest complete one if that is another.
    #[must_use]
    pub fn latest_points(&self) -> Vec<String> {
        let points = || {
            let names = self.objects.keys();
            names.filter_map(|name| Some((self.rank(name)?, PointName::parse(name)?)))
        };
        let latest = [points().max(), points().filter(|(_, point)| point.is_complete).max()];
        let mut names: Vec<String> = latest.into_iter().flatten().map(|(_, point)| point.name).collect();
        names.dedup();
        names
    }

    /// The points and snapshots that are kept for their age, newest first.
    #[must_use]
    pub fn young_roots(&self) -> Vec<(TimestampMs, &str)> {
        let mut roots: Vec<_> = self
            .swept_objects()
            .filter(|(written, name)| *written >= self.horizon() && is_root(name))
            .collect();
        roots.sort_unstable_by(|a, b| b.cmp(a));
        roots
    }

    fn horizon(&self) -> TimestampMs {
        TimestampMs(
            self.now
                .0
                .saturating_sub(self.keep.as_millis().try_into().unwrap_or(i64::MAX)),
        )
    }

    fn rank(&self, name: &str) -> Option<usize> {
        self.swept.iter().position(|swept| swept == generation_of(name))
    }

    fn swept_objects(&self) -> impl Iterator<Item = (TimestampMs, &str)> {
        let objects = self
            .objects
            .iter()
            .map(|(name, (written, _))| (*written, name.as_str()));
        objects.filter(|(_, name)| self.rank(name).is_some() && kind_of(name).is_some_and(|kind| KINDS.contains(&kind)))
    }
}

fn is_root(name: &str) -> bool {
    matches!(kind_of(name), Some(POINTS | SNAPSHOTS))
}

/// What the sweeper knows from the objects that it has read.
#[derive(Debug, Default)]
pub struct Needs {
    /// The last time at which each object was needed.
    needed_at: BTreeMap<String, TimestampMs>,
    /// The objects that the previous sweep has found unneeded.
    unneeded: BTreeSet<String>,
}

impl Needs {
    /// Notes that an object was needed at `time`. The objects that it names must be noted first.
    pub fn note(&mut self, name: String, time: TimestampMs) {
        if kind_of(&name) == Some("pieces") && bugs::is_planted(bugs::Bug::TierSweepsNeededPieces) {
            return;
        }
        if let Some(spare) = spare_name(&name) {
            self.note(spare, time);
        }
        let noted = self.needed_at.entry(name).or_insert(time);
        *noted = time.max(*noted);
    }

    /// Notes every piece that a lost manifest may have named, while `manifest` has a gap in its place (promise KEEP).
    pub fn note_unnamed(&mut self, manifest: &Manifest, listing: &Listing) {
        let Some(lost) = &manifest.lost else { return };
        let next = manifest.pieces.iter().find(|piece| piece.end_offset >= lost.tiered_end);
        let until = next.and_then(|piece| listing.objects.get(&piece.name));
        for (name, (written, _)) in &listing.objects {
            if kind_of(name) == Some("pieces") && until.is_none_or(|(until, _)| written <= until) {
                self.note(name.clone(), listing.now);
            }
        }
    }

    /// Whether an object is noted for `time` or later. Then it needn't be read.
    #[must_use]
    pub fn covers(&self, name: &str, time: TimestampMs) -> bool {
        self.needed_at.get(name).is_some_and(|noted| *noted >= time)
    }

    /// Whether any old object isn't known to be needed. If not, the young points and snapshots needn't be read.
    #[must_use]
    pub fn has_candidates(&self, listing: &Listing) -> bool {
        self.candidates(listing).next().is_some()
    }

    /// Ends a sweep that has noted all needs. Returns the lists to delete, one after the other.
    ///
    /// An object goes when two sweeps in a row find it unneeded. That spares a manifest which was replaced just now,
    /// while a broker still reads it or makes a point with it.
    pub fn finish_sweep(&mut self, listing: &Listing) -> Vec<Vec<String>> {
        self.needed_at.retain(|_, noted| *noted >= listing.horizon());
        let unneeded = self.candidates(listing).map(str::to_owned).collect();
        let before = std::mem::replace(&mut self.unneeded, unneeded);
        let of_kind = |kind| -> Vec<String> {
            let twice = self.unneeded.intersection(&before);
            twice.filter(|name| kind_of(name) == Some(kind)).cloned().collect()
        };
        KINDS
            .into_iter()
            .map(of_kind)
            .filter(|names| !names.is_empty())
            .collect()
    }

    fn candidates<'a>(&'a self, listing: &'a Listing) -> impl Iterator<Item = &'a str> {
        let (objects, horizon) = (listing.swept_objects(), listing.horizon());
        objects.filter_map(move |(written, name)| (written < horizon && !self.covers(name, horizon)).then_some(name))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Objects from before 900 are old.
    fn listing(swept: &[&str], objects: &[(&str, i64)]) -> Listing {
        Listing {
            objects: objects
                .iter()
                .map(|(name, time)| (name.to_string(), (TimestampMs(*time), 0)))
                .collect(),
            swept: swept.iter().map(ToString::to_string).collect(),
            now: TimestampMs(1_000),
            keep: Duration::from_millis(100),
        }
    }

    #[test]
    fn the_second_sweep_deletes_old_unneeded_objects_of_its_own_and_points_first() {
        let old = [
            "g/pieces/a",
            "g/pieces/needed",
            "g/journals/j",
            "g/points/p",
            "g/adoption",
            "g/notes/x",
            "f/pieces/a",
        ];
        let mut listing = listing(&["g"], &old.map(|name| (name, 899)));
        listing.objects.insert("g/pieces/young".into(), (TimestampMs(900), 0));
        let mut needs = Needs::default();
        needs.note("g/pieces/needed".into(), TimestampMs(900));
        needs.note("g/pieces/needed".into(), TimestampMs(1));
        needs.note("g/journals/j".into(), TimestampMs(899));
        assert!(needs.finish_sweep(&listing).is_empty());
        assert_eq!(
            needs.finish_sweep(&listing),
            [["g/points/p"], ["g/journals/j"], ["g/pieces/a"]]
        );
    }

    #[test]
    fn an_object_stays_if_a_point_has_named_it_since_the_last_sweep() {
        let (listing, mut needs) = (listing(&["g"], &[("g/manifests/m", 1)]), Needs::default());
        assert!(needs.has_candidates(&listing) && needs.finish_sweep(&listing).is_empty());
        needs.note("g/manifests/m".into(), TimestampMs(950));
        assert!(!needs.has_candidates(&listing) && needs.finish_sweep(&listing).is_empty());
    }

    #[test]
    fn the_latest_points_count_however_old_and_those_of_the_heir_come_after_the_ancestors() {
        let [older, complete, latest] = [
            "z/points/9_9_complete_a",
            "z/points/10_8_complete_a",
            "g/points/1_1_incomplete_a",
        ];
        let objects = [(older, 950), (complete, 2), (latest, 1), ("g/snapshots/s", 990)];
        let adopted = listing(&["z", "g"], &objects);
        assert_eq!(adopted.latest_points(), [latest, complete]);
        assert_eq!(
            adopted.young_roots(),
            [(TimestampMs(990), "g/snapshots/s"), (TimestampMs(950), older)]
        );
        assert_eq!(listing(&["g"], &objects).latest_points(), [latest]);
    }

    #[test]
    fn an_adoption_ends_when_the_old_cluster_writes_again() {
        let is_valid = |objects| listing(&["g"], objects).is_adoption_valid("g");
        assert!(is_valid(&[("g/adoption", 5), ("f/points/p", 4), ("g/points/p", 6)]));
        assert!(!is_valid(&[("g/adoption", 5), ("f/snapshots/s", 6)]));
        assert!(!is_valid(&[("f/adoption", 5)]));
    }
}
