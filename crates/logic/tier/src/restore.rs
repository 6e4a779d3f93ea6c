//! Chooses the point that a blank cluster restores.
//!
//! RESTORE-4: the operator decides if a guess could lose records or tear transactions. That is so between a cluster and
//! its test copy, and between an incomplete point and a complete one that is much older.
//!
//! Nothing marks a test copy. So a restored cluster replaces its ancestor only if it has taken over its addresses.

use config::{RestoreChoice, RestoreOptions};
use metadata::MetadataImage;
use thiserror::Error;
use types::{Check, TimestampMs};

use crate::points::{PointName, generation_of};

/// A complete point is taken in place of incomplete ones that are at most this much newer. Brokers that fail one after
/// the other leave such points.
const INCOMPLETE_SKIPPED_MS: i64 = 60_000;

/// The points of one generation.
#[derive(Debug, Clone, Default)]
pub struct Lineage {
    /// Oldest first.
    pub points: Vec<PointName>,
    /// The generations from which this one was restored.
    pub ancestors: Vec<String>,
    /// The name of the point from which it was restored, if that is known.
    pub origin: Option<String>,
    /// The [`address`] of each broker at the last point. Empty if they are unknown.
    pub brokers: Vec<String>,
}

/// Why no point is chosen. The texts describe the points.
#[derive(Debug, Clone, PartialEq, Eq, Error)]
pub enum Unchosen {
    /// No point is old enough.
    #[error("klamm.bucket.restore matches no restore point; the bucket has {0}")]
    NoMatch(String),
    /// No generation has replaced all others.
    #[error("several clusters have written restore points: append @GENERATION to klamm.bucket.restore, for one of {0}")]
    Ambiguous(String),
    /// The key still has the value of an earlier restore.
    #[error(
        "klamm.bucket.restore selects a point that was restored here before, and newer records are in {heirs}: set \
         it to latest@GENERATION for one of these, or append {options} to return to the old point again"
    )]
    Outdated {
        /// The generations that have continued the point's one.
        heirs: String,
        /// The options that ignore them.
        options: String,
    },
    /// The newest point is incomplete, and no complete one is near.
    #[error(
        "the restore point of {newest} is incomplete, so it may lack records and have parts of transactions: set \
         klamm.bucket.restore to the time of the last complete point ({complete}), or to exactly this one"
    )]
    Incomplete {
        /// The time of the newest point.
        newest: String,
        /// The time of the last complete point.
        complete: String,
    },
}

impl Lineage {
    /// The generation's name.
    #[must_use]
    pub fn name(&self) -> &str {
        self.points.first().map_or("", |point| generation_of(&point.name))
    }

    /// The last point at or before `until`.
    #[must_use]
    pub fn newest(&self, until: Option<TimestampMs>) -> Option<&PointName> {
        self.points
            .iter()
            .rfind(|point| until.is_none_or(|until| point.time <= until))
    }

    fn is_ignored(&self, options: &RestoreOptions) -> bool {
        options.ignored.iter().any(|name| name == self.name())
    }

    fn descends_from(&self, generation: &str) -> bool {
        self.ancestors.iter().any(|name| name == generation)
    }

    /// Whether this generation has continued `other` after its end, with the addresses of most of its brokers.
    fn replaces(&self, other: &Self, options: &RestoreOptions) -> bool {
        let shared = other.brokers.iter().filter(|broker| self.brokers.contains(broker));
        let is_in_place = options.any_address || shared.count() * 2 > other.brokers.len();
        let is_in_place = is_in_place || bugs::is_planted(bugs::Bug::LatestTakesTrial);
        let ended = other.points.last().map(|point| point.time);
        is_in_place && self.descends_from(other.name()) && began(self.name()) > ended
    }
}

/// The time in a generation's name. Its first points may have been swept.
#[must_use]
pub fn began(generation: &str) -> Option<TimestampMs> {
    generation.split_once('-')?.0.parse().ok().map(TimestampMs)
}

/// The time before which a piece must have been uploaded to expire, if local records must have been written before
/// `written_before`. A restore counts as a write of the pieces, as it does for the records that it downloads.
#[must_use]
pub fn uploaded_before(image: &MetadataImage, written_before: TimestampMs) -> TimestampMs {
    let restored = image.bucket().filter(|state| state.restore.is_some());
    match restored.and_then(|state| began(&state.generation)) {
        Some(restored_at) if restored_at >= written_before => TimestampMs(i64::MIN),
        Some(_) | None => written_before,
    }
}

/// The hosts and ports that one broker advertises, as one text.
pub fn address<'a>(listeners: impl Iterator<Item = (&'a str, u16)>) -> String {
    let mut all: Vec<_> = listeners.map(|(host, port)| format!("{host}:{port}")).collect();
    all.sort_unstable();
    all.join(" ")
}

/// The generations that had begun at `until`, and that no other one had replaced. One whose points of that time are
/// swept is among them, so that no other is taken for it.
#[must_use]
pub fn candidates<'a>(
    all: &'a [Lineage],
    until: Option<TimestampMs>,
    generation: Option<&str>,
    options: &RestoreOptions,
) -> Vec<&'a Lineage> {
    let mut begun: Vec<_> = all.iter().filter(|one| !one.is_ignored(options)).collect();
    begun.retain(|one| generation.is_none_or(|name| name == one.name()));
    begun.retain(|one| one.newest(until).is_some() || began(one.name()) <= until);
    let mut last = begun.clone();
    last.retain(|one| !begun.iter().any(|heir| heir.replaces(one, options)));
    last
}

/// The newest point at or before `until`, in `generation` if that is given.
///
/// # Errors
/// The operator has to choose more exactly (RESTORE-4).
pub fn choose_point<'a>(
    all: &'a [Lineage],
    until: Option<TimestampMs>,
    generation: Option<&str>,
    options: &RestoreOptions,
) -> Result<&'a PointName, Unchosen> {
    let mut found = candidates(all, until, generation, options);
    if found.len() > 1 {
        return Err(Unchosen::Ambiguous(describe(found)));
    }
    let only = found.pop().and_then(|one| Some((one, one.newest(until)?)));
    let (lineage, newest) = only.ok_or_else(|| Unchosen::NoMatch(describe(all)))?;
    match lineage
        .points
        .iter()
        .rfind(|point| point.is_complete && *point <= newest)
    {
        _ if until == Some(newest.time) => Ok(newest),
        Some(complete) if newest.time.since(complete.time) <= INCOMPLETE_SKIPPED_MS => Ok(complete),
        complete => Err(Unchosen::Incomplete {
            newest: time_of(newest),
            complete: complete.map_or_else(|| "there is none".to_owned(), time_of),
        }),
    }
}

/// The generation of `point`, and those that have continued it in place. Their requests to erase records also apply to a
/// restore of the point. Those of a test copy don't.
#[must_use]
pub fn continuations<'a>(all: &'a [Lineage], point: &str, options: &RestoreOptions) -> Vec<&'a Lineage> {
    let mut found = Vec::from_iter(all.iter().filter(|one| one.name() == generation_of(point)));
    while let Some(heir) = all.iter().find(|heir| {
        found.iter().all(|one| one.name() != heir.name()) && found.iter().any(|one| heir.replaces(one, options))
    }) {
        found.push(heir);
    }
    found
}

/// The generations that were restored from that of `point`, and whose own records a restore of it leaves out. `own` is
/// the [`address`] of the restoring node.
///
/// # Errors
/// One of them began with this very point, and ran on the addresses of the original or of this node. So the key's value
/// is probably left over from that restore (RESTORE-4).
pub fn heirs<'a>(
    all: &'a [Lineage],
    point: &PointName,
    own: &str,
    options: &RestoreOptions,
) -> Result<Vec<&'a Lineage>, Unchosen> {
    let generation = generation_of(&point.name);
    let original = all.iter().find(|one| one.name() == generation);
    let mut found: Vec<_> = all.iter().filter(|one| one.descends_from(generation)).collect();
    found.retain(|heir| !heir.is_ignored(options) && heir.points.iter().any(|point| point.is_complete));
    let repeated = found.iter().filter(|heir| {
        let is_here = heir.brokers.iter().any(|broker| broker == own);
        heir.origin.as_ref() == Some(&point.name)
            && (is_here || original.is_some_and(|original| heir.replaces(original, options)))
    });
    let words: Vec<_> = repeated.map(|heir| format!(",ignore={}", heir.name())).collect();
    if words.is_empty() {
        return Ok(found);
    }
    Err(Unchosen::Outdated {
        heirs: describe(found),
        options: words.concat(),
    })
}

/// Whether a restore may begin after this check of its point's objects (TRUE).
#[must_use]
pub fn may_begin(check: &Check, options: &RestoreOptions) -> bool {
    if bugs::is_planted(bugs::Bug::RestoreWithoutCheck) {
        return true;
    }
    check.is_yes() || options.partial
}

/// The pieces of one replica. The order is that in which replicas get room.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub struct Download<Id> {
    /// Whether the partition also works with its pieces in the bucket.
    pub is_optional: bool,
    /// The size of the pieces.
    pub size_bytes: u64,
    /// The partition.
    pub id: Id,
}

/// The optional downloads that don't fit into `room_bytes`. A quarter stays free for journals and new records.
#[must_use]
pub fn without_room<Id: Ord>(mut downloads: Vec<Download<Id>>, room_bytes: u64) -> Vec<Id> {
    downloads.sort_unstable();
    let mut total = 0_u64;
    downloads.retain(|download| {
        total = total.saturating_add(download.size_bytes);
        download.is_optional && total > room_bytes / 4 * 3
    });
    downloads.into_iter().map(|download| download.id).collect()
}

/// Names each generation with the times of its points.
pub fn describe<'a>(all: impl IntoIterator<Item = &'a Lineage>) -> String {
    let described = all.into_iter().filter_map(|one| {
        let (first, last) = (one.points.first()?, one.points.last()?);
        let origin = one.ancestors.last().map(|parent| format!(", restored from {parent}"));
        let (name, origin) = (generation_of(&last.name), origin.unwrap_or_default());
        let place = match one.brokers.as_slice() {
            [] => String::new(),
            [only] => format!(", one broker at {}", only.escape_debug()),
            [one, others @ ..] => format!(", {} brokers, one at {}", others.len() + 1, one.escape_debug()),
        };
        Some(format!(
            "generation {name} ({} to {}{origin}{place})",
            time_of(first),
            time_of(last)
        ))
    });
    let text = Vec::from_iter(described).join(", ");
    if text.is_empty() { "none".to_owned() } else { text }
}

fn time_of(point: &PointName) -> String {
    RestoreChoice::time_text(point.time)
}

#[cfg(test)]
mod tests {
    use super::*;

    /// A negative number of seconds stands for an incomplete point.
    fn lineage(name: &str, ancestors: &str, seconds: &[i64]) -> Lineage {
        let points = (0..).zip(seconds).map(|(sequence, second)| PointName {
            sequence,
            time: TimestampMs(second.abs() * 1000),
            is_complete: *second > 0,
            name: format!("{name}/{}", second.abs()),
        });
        Lineage {
            points: points.collect(),
            ancestors: ancestors.split_whitespace().map(str::to_owned).collect(),
            origin: None,
            brokers: ["x", "y", "z"].map(str::to_owned).into(),
        }
    }

    fn chosen<'a>(all: &'a [Lineage], second: Option<i64>, generation: Option<&str>) -> Result<&'a str, Unchosen> {
        let until = second.map(|second| TimestampMs(second * 1000));
        choose_point(all, until, generation, &RestoreOptions::default()).map(|point| point.name.as_str())
    }

    #[test]
    fn a_time_selects_the_generation_that_ran_then() {
        let all = [
            lineage("a", "", &[10, 20]),
            lineage("25000-b", "a", &[30, 40]),
            lineage("45000-c", "a 25000-b", &[50]),
        ];
        assert_eq!(chosen(&all, None, None), Ok("45000-c/50"));
        assert_eq!(chosen(&all, Some(39), None), Ok("25000-b/30"));
        assert_eq!(chosen(&all, Some(20), None), Ok("a/20"));
        assert_eq!(chosen(&all, None, Some("a")), Ok("a/20"));
        assert!(matches!(chosen(&all, Some(9), None), Err(Unchosen::NoMatch(_))));
        assert!(matches!(chosen(&all, None, Some("d")), Err(Unchosen::NoMatch(_))));
    }

    #[test]
    fn a_test_copy_or_another_cluster_is_never_taken_for_the_original() {
        for (name, ancestors) in [("15000-b", "a"), ("25000-b", "")] {
            let all = [lineage("a", "", &[10, 20]), lineage(name, ancestors, &[40])];
            assert!(matches!(chosen(&all, None, None), Err(Unchosen::Ambiguous(_))));
            assert_eq!(chosen(&all, None, Some("a")), Ok("a/20"));
        }
    }

    #[test]
    fn an_incomplete_point_needs_its_exact_time() {
        let all = [lineage("a", "", &[10, -20, -500])];
        assert_eq!(chosen(&all, Some(21), None), Ok("a/10"));
        assert!(matches!(chosen(&all, None, None), Err(Unchosen::Incomplete { .. })));
        assert_eq!(chosen(&all, Some(500), None), Ok("a/500"));
    }

    /// A lost cluster, and one that was restored from its last point on these addresses.
    fn restored_on(brokers: &str) -> [Lineage; 2] {
        let heir = Lineage {
            origin: Some("a/20".to_owned()),
            brokers: brokers.split_whitespace().map(str::to_owned).collect(),
            ..lineage("25000-b", "a", &[30])
        };
        [lineage("a", "", &[10, 20]), heir]
    }

    #[test]
    fn a_trial_after_the_loss_does_not_replace_the_lost_cluster() {
        let trusting = RestoreOptions {
            any_address: true,
            ..RestoreOptions::default()
        };
        for brokers in ["spare", "x", "u v w", ""] {
            let all = restored_on(brokers);
            assert!(matches!(chosen(&all, None, None), Err(Unchosen::Ambiguous(_))));
            assert_eq!(choose_point(&all, None, None, &trusting), Ok(&all[1].points[0]));
        }
        assert_eq!(chosen(&restored_on("x y new"), None, None), Ok("25000-b/30"));
    }

    #[test]
    fn no_other_generation_stands_in_for_swept_points() {
        let beside_copy = [lineage("1000-a", "", &[900]), lineage("15000-b", "1000-a", &[20])];
        assert!(matches!(
            chosen(&beside_copy, Some(500), None),
            Err(Unchosen::Ambiguous(_))
        ));
        let restored = [lineage("1000-a", "", &[10]), lineage("15000-b", "1000-a", &[900])];
        assert!(matches!(chosen(&restored, Some(500), None), Err(Unchosen::NoMatch(_))));
    }

    #[test]
    fn the_value_of_an_earlier_restore_waits() {
        let left_out = |brokers: &str, index: usize, own: &str, ignored: &str| {
            let all = restored_on(brokers);
            let options = RestoreOptions {
                ignored: vec![ignored.to_owned()],
                ..RestoreOptions::default()
            };
            heirs(&all, &all[0].points[index], own, &options)
                .ok()
                .map(|found| found.len())
        };
        assert_eq!(left_out("x y z", 1, "", ""), None);
        assert_eq!(left_out("u v w", 1, "u", ""), None);
        assert_eq!(left_out("x y z", 1, "x", "25000-b"), Some(0));
        // The real restore after a trial, and the return to an earlier time.
        assert_eq!(left_out("spare", 1, "x", ""), Some(1));
        assert_eq!(left_out("x y z", 0, "x", ""), Some(1));
    }

    #[test]
    fn the_largest_ordinary_partitions_stay_in_the_bucket_of_a_small_disk() {
        let all = [("large", true, 40), ("small", true, 10), ("compacted", false, 60)];
        let all = all.map(|(id, is_optional, size_bytes)| Download {
            is_optional,
            size_bytes,
            id,
        });
        assert_eq!(without_room(all.to_vec(), 200), [""; 0]);
        assert_eq!(without_room(all.to_vec(), 100), ["large"]);
        assert_eq!(without_room(all.to_vec(), 10), ["small", "large"]);
    }
}
