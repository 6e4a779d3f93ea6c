//! The value of `klamm.bucket.restore`.

use chrono::DateTime;
use types::TimestampMs;

pub(super) const RESTORE_FORMS: &str = "expected none, latest, a time with its zone as in 2026-01-31T12:00:00Z, or \
    milliseconds since 1970; @GENERATION may follow latest or a time, and then, each after a comma: strict, partial, lazy, \
    any-address, ignore=GENERATION";

/// How a blank cluster begins beside a bucket with restore points.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum RestoreChoice {
    /// It starts empty.
    Empty,
    /// It restores a point.
    Point {
        /// The point is at or before this time. `None` selects the latest.
        until: Option<TimestampMs>,
        /// The generation that has written the point.
        generation: Option<String>,
    },
}

/// The words after the choice, as in `latest,strict`.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
#[expect(clippy::struct_excessive_bools, reason = "independent options")]
pub struct RestoreOptions {
    /// `strict`: `latest` waits beside an empty bucket.
    pub strict: bool,
    /// `partial`: the restore begins although the point lacks objects.
    pub partial: bool,
    /// `lazy`: topics that aren't tiered leave their pieces in the bucket, too.
    pub lazy: bool,
    /// `any-address`: a cluster that was restored on other addresses is no test copy.
    pub any_address: bool,
    /// `ignore=GENERATION`: the points of these generations don't count.
    pub ignored: Vec<String>,
}

impl RestoreChoice {
    pub(super) fn parse_with_options(text: &str) -> Option<(Self, RestoreOptions)> {
        let mut words = text.split(',').map(str::trim);
        let (choice, mut options) = (Self::parse(words.next()?)?, RestoreOptions::default());
        for word in words {
            match word {
                _ if choice == Self::Empty => return None,
                "strict" => options.strict = true,
                "partial" => options.partial = true,
                "lazy" => options.lazy = true,
                "any-address" => options.any_address = true,
                _ => {
                    let generation = word.strip_prefix("ignore=").filter(|name| !name.is_empty())?;
                    options.ignored.push(generation.to_owned());
                }
            }
        }
        Some((choice, options))
    }

    /// Reads a value without options. `None` if it has another form.
    #[must_use]
    pub fn parse(text: &str) -> Option<Self> {
        let (time, generation) = match text.split_once('@') {
            None if text == "none" => return Some(Self::Empty),
            None => (text, None),
            Some((_, "")) => return None,
            Some((time, generation)) => (time, Some(generation.to_owned())),
        };
        let until = match (time, time.parse()) {
            ("latest", _) => None,
            (_, Ok(ms @ 0..)) => Some(TimestampMs(ms)),
            _ => Some(TimestampMs(DateTime::parse_from_rfc3339(time).ok()?.timestamp_millis())),
        };
        Some(Self::Point { until, generation })
    }

    /// A time as the key takes it.
    #[must_use]
    pub fn time_text(time: TimestampMs) -> String {
        DateTime::from_timestamp_millis(time.0).map_or_else(|| time.0.to_string(), |time| format!("{time:?}"))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_choice_is_a_word_or_a_time_with_its_zone() {
        let point = |until: Option<i64>, generation: Option<&str>| {
            let (until, generation) = (until.map(TimestampMs), generation.map(str::to_owned));
            Some(RestoreChoice::Point { until, generation })
        };
        for (text, expected) in [
            ("none", Some(RestoreChoice::Empty)),
            ("latest", point(None, None)),
            ("latest@ab", point(None, Some("ab"))),
            ("1500", point(Some(1500), None)),
            ("1970-01-01T01:00:02+01:00@ab", point(Some(2000), Some("ab"))),
            (&RestoreChoice::time_text(TimestampMs(1234)), point(Some(1234), None)),
        ] {
            assert_eq!(RestoreChoice::parse(text), expected, "{text}");
        }
        for text in ["true", "-1", "latest@", "none@ab", "@ab", "2026-01-31T12:00:00"] {
            assert_eq!(RestoreChoice::parse(text), None, "{text}");
        }
    }

    #[test]
    fn options_follow_a_point() {
        let (choice, options) = RestoreChoice::parse_with_options("latest@a, strict,ignore=b,ignore=c").unwrap();
        assert_eq!(Some(choice), RestoreChoice::parse("latest@a"));
        assert!(options.strict && !options.partial && options.ignored == ["b", "c"]);
        for text in ["strict", "none,strict", "latest,", "latest,strikt", "latest,ignore="] {
            assert_eq!(RestoreChoice::parse_with_options(text), None, "{text}");
        }
    }
}
