//! Chooses the point that a blank cluster restores.
//!
//! RESTORE-4: the operator decides if a guess could lose records or tear transactions. That is so between a cluster and
//! its test copy, and between an incomplete point and a complete one that is much older.

use config::RestoreChoice;
use thiserror::Error;
use types::TimestampMs;

use crate::points::{PointName, generation_of};

/// A complete point is taken in place of incomplete ones that are at most this much newer. Brokers that fail one after
/// the other leave such points.
const INCOMPLETE_SKIPPED_MS: i64 = 60_000;

/// The points of one generation.
#[derive(Debug, Clone)]
pub struct Lineage {
    /// Oldest first.
    pub points: Vec<PointName>,
    /// The generations from which this one was restored.
    pub ancestors: Vec<String>,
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
    /// The newest point is incomplete, and no complete one is near.
    #[error(
        "the restore point of {newest} is incomplete, so it may have parts of transactions: set \
         klamm.bucket.restore to exactly this time, or to that of the last complete point ({complete})"
    )]
    Incomplete {
        /// The time of the newest point.
        newest: String,
        /// The time of the last complete point.
        complete: String,
    },
}

impl Lineage {
    fn newest(&self, until: Option<TimestampMs>) -> Option<&PointName> {
        self.points
            .iter()
            .rfind(|point| until.is_none_or(|until| point.time <= until))
    }

    /// Whether this generation has continued an ancestor, after that had ended with `last`.
    fn replaces(&self, last: &PointName) -> bool {
        self.ancestors.iter().any(|name| name == generation_of(&last.name)) && self.began() > Some(last.time)
    }

    /// The time in the generation's name. Its first points may have been swept.
    fn began(&self) -> Option<TimestampMs> {
        let (time, _) = generation_of(&self.points.first()?.name).split_once('-')?;
        time.parse().ok().map(TimestampMs)
    }
}

/// The newest point at or before `until`, in `generation` if that is given.
///
/// # Errors
/// The operator has to choose more exactly (RESTORE-4).
pub fn choose_point<'a>(
    all: &'a [Lineage],
    until: Option<TimestampMs>,
    generation: Option<&str>,
) -> Result<&'a PointName, Unchosen> {
    let mut matching: Vec<_> = all.iter().filter_map(|one| Some((one, one.newest(until)?))).collect();
    matching.retain(|(_, point)| generation.is_none_or(|name| name == generation_of(&point.name)));
    let mut last = matching.clone();
    last.retain(|(_, point)| !matching.iter().any(|(heir, _)| heir.replaces(point)));
    let (lineage, newest) = match *last.as_slice() {
        [] => return Err(Unchosen::NoMatch(describe(all))),
        [only] => only,
        _ => return Err(Unchosen::Ambiguous(describe(last.iter().map(|(one, _)| *one)))),
    };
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

/// Names each generation with the times of its points.
pub fn describe<'a>(all: impl IntoIterator<Item = &'a Lineage>) -> String {
    let described = all.into_iter().filter_map(|one| {
        let (first, last) = (one.points.first()?, one.points.last()?);
        let origin = one.ancestors.last().map(|parent| format!(", restored from {parent}"));
        let (name, origin) = (generation_of(&last.name), origin.unwrap_or_default());
        Some(format!(
            "generation {name} ({} to {}{origin})",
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
        }
    }

    fn chosen<'a>(all: &'a [Lineage], second: Option<i64>, generation: Option<&str>) -> Result<&'a str, Unchosen> {
        let until = second.map(|second| TimestampMs(second * 1000));
        choose_point(all, until, generation).map(|point| point.name.as_str())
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
}
