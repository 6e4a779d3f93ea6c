//! Builds the warning that a broker logs when it finds no active controller. It lists each controller's address, and
//! why the attempt there failed.
//!
//! Short failures are normal: an election takes up to a second, and nodes that start together can't reach each other at
//! first. So the first warning comes after some seconds, and is repeated once a minute.

use std::collections::BTreeMap;
use std::time::Duration;

use logging::Reminder;
use rpc::PeerAddress;
use tokio::time::Instant;

/// The first warning is logged after no active controller was found for this time.
const PATIENCE: Duration = Duration::from_secs(5);
/// Interval between two warnings.
const WARNING_INTERVAL_SECONDS: u64 = 60;

/// One search for the active controller. It lasts from the end of a controller session to the start of the next one.
#[derive(Debug, Default)]
pub(super) struct ControllerSearch {
    since: Option<Instant>,
    warned: Reminder<WARNING_INTERVAL_SECONDS>,
    outnumbered_since: Option<Instant>,
    has_met_stranger: bool,
    /// The controller that refuses this broker's id as a duplicate, and since when.
    duplicate: Option<(PeerAddress, Instant)>,
    failures: BTreeMap<String, String>,
}

impl ControllerSearch {
    /// Remembers why no session could be opened with this controller.
    pub(super) fn failed(&mut self, controller: &PeerAddress, why: impl ToString) {
        self.since.get_or_insert_with(Instant::now);
        self.failures.insert(controller.to_string(), why.to_string());
        self.duplicate.take_if(|(refusing, _)| refusing.is_at(controller));
    }

    /// Notes a refusal as a duplicate. Returns how long one active controller has refused. Each new one waits a whole
    /// session timeout for the previous process, if that had another address.
    pub(super) fn duplicate_for(&mut self, controller: &PeerAddress) -> Duration {
        let (_, since) = self
            .duplicate
            .get_or_insert_with(|| (controller.clone(), Instant::now()));
        since.elapsed()
    }

    /// Takes the refusals of other clusters' controllers among the `asked` of one round, each with the time that its name
    /// may lag. Returns the reason if this broker must exit.
    pub(super) fn judge_strangers(&mut self, strangers: &[(Duration, String)], asked: usize) -> Option<String> {
        let (lag, reason) = strangers.iter().max_by_key(|(lag, _)| *lag)?;
        if strangers.len() * 2 >= asked && self.outnumbered_since.get_or_insert_with(Instant::now).elapsed() >= *lag {
            return Some(reason.clone());
        }
        if !std::mem::replace(&mut self.has_met_stranger, true) {
            tracing::warn!(reason, "one of the configured controllers belongs to another cluster");
        }
        None
    }

    /// Returns each controller's address and failure as one text, or `None` if no warning is due yet.
    pub(super) fn warning(&mut self) -> Option<String> {
        let is_long = self.since.is_some_and(|since| since.elapsed() >= PATIENCE);
        if !is_long || !self.warned.is_due() {
            return None;
        }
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
    async fn another_cluster_ends_the_search_only_when_its_name_cannot_be_outdated() {
        let at = |host| [(rpc::name_lag(host), "foreign".to_owned())];
        let mut search = ControllerSearch::default();
        assert!(search.judge_strangers(&at("192.0.2.1"), 3).is_none());
        assert!(search.judge_strangers(&at("192.0.2.1"), 1).is_some());
        assert!(search.judge_strangers(&at("one"), 1).is_none());
        tokio::time::advance(rpc::name_lag("one")).await;
        assert!(search.judge_strangers(&at("one"), 1).is_some());
    }

    #[tokio::test(start_paused = true)]
    async fn refusals_as_a_duplicate_count_anew_under_the_next_controller() {
        let (one, two) = (PeerAddress::new("one", 9093), PeerAddress::new("two", 9093));
        let mut search = ControllerSearch::default();
        search.duplicate_for(&one);
        tokio::time::advance(PATIENCE).await;
        search.failed(&two, "isn't active");
        assert_eq!(search.duplicate_for(&one), PATIENCE);
        search.failed(&one, "isn't active");
        assert_eq!(search.duplicate_for(&two), Duration::ZERO);
    }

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
