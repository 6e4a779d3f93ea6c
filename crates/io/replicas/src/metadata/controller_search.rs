//! Builds the warning that a broker logs when it finds no active controller. It lists each controller's address, and
//! why the attempt there failed.
//!
//! Short failures are normal: an election takes up to a second, and nodes that start together can't reach each other at
//! first. So the first warning comes after some seconds, and is repeated once a minute.

use std::collections::BTreeMap;
use std::time::Duration;

use rpc::PeerAddress;
use tokio::time::Instant;

/// The first warning is logged after no active controller was found for this time.
const PATIENCE: Duration = Duration::from_secs(5);
/// Interval between two warnings.
const WARNING_INTERVAL: Duration = Duration::from_secs(60);

/// One search for the active controller. It lasts from the end of a controller session to the start of the next one.
#[derive(Debug, Default)]
pub(super) struct ControllerSearch {
    since: Option<Instant>,
    warned: Option<Instant>,
    outnumbered_since: Option<Instant>,
    failures: BTreeMap<String, String>,
}

impl ControllerSearch {
    /// Remembers why no session could be opened with this controller.
    pub(super) fn failed(&mut self, controller: &PeerAddress, why: impl ToString) {
        self.since.get_or_insert_with(Instant::now);
        self.failures.insert(controller.to_string(), why.to_string());
    }

    /// If this round of attempts has mostly met other clusters, the time since the first such round.
    pub(super) fn outnumbered_for(&mut self, is_outnumbered: bool) -> Option<Duration> {
        is_outnumbered.then(|| self.outnumbered_since.get_or_insert_with(Instant::now).elapsed())
    }

    /// Returns each controller's address and failure as one text, or `None` if no warning is due yet.
    pub(super) fn warning(&mut self) -> Option<String> {
        let now = Instant::now();
        let is_long = self.since.is_some_and(|since| now.duration_since(since) >= PATIENCE);
        let is_due = self
            .warned
            .is_none_or(|warned| now.duration_since(warned) >= WARNING_INTERVAL);
        if !is_long || !is_due {
            return None;
        }
        self.warned = Some(now);
        let failures = std::mem::take(&mut self.failures);
        let each = failures.iter().map(|(address, why)| {
            // A connection error already begins with the address, so it isn't added again.
            if why.starts_with(address) {
                why.clone()
            } else {
                format!("{address} {why}")
            }
        });
        Some(each.collect::<Vec<_>>().join("; "))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test(start_paused = true)]
    async fn a_lasting_search_is_logged_once_a_minute_with_addresses_and_reasons() {
        let (one, two) = (PeerAddress::new("one", 9093), PeerAddress::new("two", 9093));
        let mut search = ControllerSearch::default();
        let mut warnings = Vec::new();
        for second in 0..130 {
            search.failed(&one, "one:9093 is unreachable: connection refused");
            search.failed(&two, "isn't the active controller");
            warnings.extend(search.warning().map(|text| (second, text)));
            tokio::time::sleep(Duration::from_secs(1)).await;
        }
        let times: Vec<i32> = warnings.iter().map(|(second, _)| *second).collect();
        assert_eq!(times, [5, 65, 125]);
        let text = "one:9093 is unreachable: connection refused; two:9093 isn't the active controller";
        assert!(warnings.iter().all(|(_, said)| said == text), "{warnings:?}");
    }
}
