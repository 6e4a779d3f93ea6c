//! All groups at one moment, as the pages read them.

use std::collections::HashMap;
use std::sync::Arc;

use admin::brokers::Brokers;
use admin::groups::{CauseKind, Diagnosis, ListedGroup};
use parking_lot::Mutex;

use super::history::History;
use super::lag::Lag;
use super::next_records::{FETCH_TIME, NextRecords, Unread};
use super::trend::Trend;
use crate::problem::Problem;
use crate::sampler::{Snapshot, now_ms};

/// A group counts as visible for this long after a page has shown it.
const SHOWN_MS: i64 = 30_000;
/// The most groups that count as visible.
const SHOWN_MAX: usize = 1_000;

/// A group with its lag.
#[derive(Debug, Clone, Default)]
pub(crate) struct Group {
    /// Its name, type, state and coordinator.
    pub(crate) listed: ListedGroup,
    /// The number of members. `None` if the group isn't described.
    pub(crate) members: Option<usize>,
    /// The lag in the topics that it still reads. `None` if the group isn't described.
    pub(crate) lag: Option<Lag>,
    /// The lag in each topic that the group has an offset for or is assigned, by name.
    pub(crate) topics: Vec<(String, Lag)>,
    /// Where the lag is heading.
    pub(crate) trend: Trend,
    /// Why it is behind.
    pub(crate) diagnosis: Arc<Diagnosis>,
    /// The lag over time.
    pub(crate) history: Arc<History>,
}

impl Group {
    /// Whether records wait only because no consumer runs. That may be a failure, or a job between its runs.
    pub(crate) fn is_stopped(&self) -> bool {
        let stands = matches!(self.trend, Trend::Held(CauseKind::NoMembers) | Trend::Stalled { .. });
        stands && self.listed.is_empty()
    }
}

/// The groups that read one topic.
#[derive(Debug, Clone, Default)]
pub(crate) struct Readers {
    /// Their number.
    pub(crate) groups: usize,
    /// The greatest lag in this topic.
    pub(crate) worst: Lag,
    /// The group that has it.
    pub(crate) worst_group: String,
}

/// What the pages and the sampler share from one sample to the next.
#[derive(Debug, Default)]
pub(super) struct Shared {
    pub(super) next_records: NextRecords,
    /// When a page has last shown each group.
    pub(super) shown_ms: Mutex<HashMap<String, i64>>,
}

/// The groups that a principal may describe.
#[derive(Debug, Default)]
pub(crate) struct GroupsSample {
    /// The groups, by name.
    pub(crate) all: Vec<Group>,
    /// Whether the groups have their members and lags. The first sample of a visit has only the list.
    pub(crate) is_described: bool,
    /// Why the groups of a broker are missing or not up to date.
    pub(crate) problem: Option<Problem>,
    readers: HashMap<String, Readers>,
    shared: Arc<Shared>,
}

impl GroupsSample {
    /// A sample of these groups. It counts as described if a group has a lag, or if there is no group.
    pub(crate) fn of(mut all: Vec<Group>) -> Self {
        all.sort_unstable_by(|one, other| one.listed.group.cmp(&other.listed.group));
        // While a group moves, two brokers may list it.
        all.dedup_by(|one, other| one.listed.group == other.listed.group);
        let mut readers: HashMap<String, Readers> = HashMap::new();
        for group in &all {
            for (topic, lag) in &group.topics {
                let readers = readers.entry(topic.clone()).or_default();
                readers.groups += 1;
                if readers.groups == 1 || *lag > readers.worst {
                    readers.worst = *lag;
                    readers.worst_group.clone_from(&group.listed.group);
                }
            }
        }
        Self {
            is_described: all.is_empty() || all.iter().any(|group| group.lag.is_some()),
            all,
            readers,
            ..Self::default()
        }
    }

    pub(super) fn sharing(self, shared: &Arc<Shared>, problem: Option<Problem>) -> Self {
        Self {
            shared: Arc::clone(shared),
            problem,
            ..self
        }
    }

    /// The group with this name.
    pub(crate) fn get(&self, name: &str) -> Option<&Group> {
        let index = self.all.binary_search_by(|group| group.listed.group.as_str().cmp(name));
        self.all.get(index.ok()?)
    }

    /// The group with the greatest lag in time. `None` if no group has a lag.
    pub(crate) fn worst(&self) -> Option<(&Group, Lag)> {
        let lags = self.all.iter().filter_map(|group| Some((group, group.lag?)));
        lags.filter(|(_, lag)| lag.records > 0).max_by_key(|(_, lag)| *lag)
    }

    /// The groups that read this topic. `None` if there are none.
    pub(crate) fn of_topic(&self, topic: &str) -> Option<&Readers> {
        self.readers.get(topic)
    }

    /// Notes that a page shows this group. The next samples fetch its next unread records first.
    pub(crate) fn show(&self, group: &str) {
        let mut shown_ms = self.shared.shown_ms.lock();
        if shown_ms.len() < SHOWN_MAX || shown_ms.contains_key(group) {
            shown_ms.insert(group.to_owned(), now_ms());
        }
    }

    /// The lag in one partition, from what is known without a request.
    pub(crate) fn lag(&self, snapshot: &Snapshot, unread: &Unread<'_>) -> Lag {
        self.shared.next_records.lag(snapshot, unread, now_ms())
    }

    /// Fetches next unread records for a short time, so that [`Self::lag`] is exact for them.
    pub(crate) async fn fetch(&self, brokers: &mut Brokers, snapshot: &Snapshot, wanted: &[Unread<'_>]) {
        self.shared
            .next_records
            .fetch(brokers, snapshot, wanted, FETCH_TIME)
            .await;
    }
}

impl Shared {
    /// Forgets what is too old.
    pub(super) fn expire(&self, now_ms: i64) {
        self.next_records.expire(now_ms);
        self.shown_ms.lock().retain(|_, at_ms| now_ms - *at_ms < SHOWN_MS);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn group(name: &str, topics: &[(&str, u64, u64)]) -> Group {
        let mut group = Group::default();
        name.clone_into(&mut group.listed.group);
        for &(topic, age_ms, records) in topics {
            let lag = Lag {
                age_ms,
                records,
                ..Lag::default()
            };
            group.topics.push((topic.to_owned(), lag));
        }
        group.lag = Some(Lag::total(group.topics.iter().map(|(_, lag)| *lag)));
        group
    }

    #[test]
    fn the_worst_lag_is_the_oldest_and_a_topic_counts_only_its_own() {
        let sample = GroupsSample::of(vec![
            group("mail", &[("orders", 10, 9_000), ("users", 500, 1)]),
            group("billing", &[("orders", 20, 5)]),
        ]);
        assert_eq!(sample.worst().unwrap().0.listed.group, "mail");
        let readers = sample.of_topic("orders").unwrap();
        assert_eq!((readers.groups, readers.worst_group.as_str()), (2, "billing"));
        assert!(sample.get("billing").is_some() && sample.get("bill").is_none());
    }

    #[test]
    fn groups_without_a_lag_have_no_worst() {
        let sample = GroupsSample::of(vec![group("idle", &[("orders", 0, 0)]), group("new", &[])]);
        assert!(sample.is_described && sample.worst().is_none());
    }
}
