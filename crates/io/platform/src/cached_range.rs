//! Remembers for a moment which bytes of a file were in the page cache.
//!
//! Each read needs the megabytes after it to be cached, too (`page_cache`). The kernel counts them page by page, which took a fifth
//! of a sequential reader's CPU time. With this memory, it only counts the pages that the previous read didn't cover.
//! An outdated answer gives no wrong bytes. The read may then start a request to the disk, as after any eviction since the count.

use std::ops::Range;
use std::sync::{Mutex, PoisonError};
use std::time::{Duration, Instant};

/// How long a count is trusted.
const VALID_FOR: Duration = Duration::from_millis(100);

/// The bytes of one file that were lately found in the page cache.
#[derive(Debug, Default)]
pub struct CachedRange(Mutex<Option<Known>>);

#[derive(Debug, Clone, Copy)]
struct Known {
    start: u64,
    end: u64,
    /// The time of the oldest count.
    since: Instant,
}

impl CachedRange {
    /// Whether all of `wanted` is cached. `count` gets the part that isn't known, and returns `None` if it can't tell.
    #[cfg_attr(not(target_os = "linux"), expect(dead_code, reason = "only Linux tells"))]
    pub(crate) fn has(
        &self,
        wanted: Range<u64>,
        now: Instant,
        count: impl FnOnce(Range<u64>) -> Option<bool>,
    ) -> Option<bool> {
        let lock = || self.0.lock().unwrap_or_else(PoisonError::into_inner);
        let applies = |known: &Known| {
            now.duration_since(known.since) < VALID_FOR && (known.start..known.end).contains(&wanted.start)
        };
        let known = lock().filter(applies).unwrap_or(Known {
            start: wanted.start,
            end: wanted.start,
            since: now,
        });
        if known.end >= wanted.end {
            return Some(true);
        }
        let is_cached = count(known.end..wanted.end)?;
        *lock() = is_cached.then_some(Known {
            end: wanted.end,
            ..known
        });
        Some(is_cached)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_new_bytes_are_counted_until_the_first_count_expires() {
        let (cached, began) = (CachedRange::default(), Instant::now());
        let counted = |wanted, after_ms, answer| {
            let mut counted = None;
            let has = cached.has(wanted, began + Duration::from_millis(after_ms), |range| {
                counted = Some(range);
                Some(answer)
            });
            assert_eq!(has, Some(answer));
            counted
        };
        assert_eq!(counted(10..50, 0, true), Some(10..50));
        assert_eq!(counted(20..60, 60, true), Some(50..60));
        assert_eq!(counted(10..60, 99, true), None);
        assert_eq!(counted(30..70, 100, true), Some(30..70));
        assert_eq!(counted(0..40, 101, true), Some(0..40));
        // A miss may be the first sign of an eviction.
        assert_eq!(counted(10..50, 102, false), Some(40..50));
        assert_eq!(counted(10..20, 103, true), Some(10..20));
    }
}
