//! Chooses the set-aside logs from which a topic is rescued.
//!
//! RESCUE-3: the most complete log of a partition leads. Another log becomes a follower only if it is a prefix of that
//! one. All others stay aside, because following would truncate them.

use std::cmp::Reverse;
use std::collections::{BTreeMap, BTreeSet};

use types::TopicId;

use crate::aside_log::{AsideCause, AsideLog};
use crate::control::topics::coordinator_topics::is_coordinator_topic;
use crate::proto::{LogSummary, RescuedPartition};
use crate::record::uuid_bytes;
use crate::undelete_plan::{Span, Unfinished};

/// The topic with the groups' offsets. Its coordinator deletes the offsets of topics that don't exist.
const OFFSETS_TOPIC: &str = "__consumer_offsets";
/// The configuration under which a topic loses no record.
pub const KEEPING: [(&str, &str); 3] = [
    ("cleanup.policy", "delete"),
    ("retention.bytes", "-1"),
    ("retention.ms", "-1"),
];

/// A set-aside log with its content.
#[derive(Debug, Clone)]
pub struct Candidate {
    /// Where the log is, and why.
    pub log: AsideLog,
    /// Its offsets and leader epochs.
    pub summary: LogSummary,
}

/// The partitions of a rescued topic, and the logs that they get.
#[derive(Debug, Default)]
pub struct Plan<'a> {
    /// The replicas of each partition.
    pub partitions: Vec<RescuedPartition>,
    /// The offsets of each partition.
    pub spans: Vec<Span>,
    /// The transactions that are open in the leaders' logs.
    pub transactions: Vec<Unfinished>,
    /// The logs that become replicas.
    pub taken: Vec<&'a Candidate>,
    /// All other logs.
    pub left: Vec<&'a Candidate>,
    /// The partitions of which no broker has a log. They start empty.
    pub missing: Vec<i32>,
}

impl Plan<'_> {
    /// The highest producer id in the logs that become replicas.
    pub fn highest_producer_id(&self) -> Option<i64> {
        let summaries = self.taken.iter().map(|taken| &taken.summary);
        summaries.filter_map(|summary| summary.highest_producer_id).max()
    }
}

impl Candidate {
    /// Whether the log's directory may be discarded without asking.
    pub fn is_empty(&self) -> bool {
        self.end() == 0 && !self.summary.has_damaged_bytes
    }

    fn end(&self) -> i64 {
        self.summary.log_end_offset
    }

    fn last_epoch(&self) -> Option<i32> {
        self.summary.epochs.last().map(|entry| entry.epoch)
    }

    /// Logs with the same origin were replicas of each other. Only their leader epochs can be compared.
    fn origin(&self) -> (&str, bool) {
        (self.log.id_text(), self.was_served())
    }

    /// Whether the log belonged to the topic that `--replace` has set aside.
    pub fn was_served(&self) -> bool {
        AsideCause::parse(&self.log.reason) == AsideCause::TopicReplaced
    }

    fn is_end_copy(&self) -> bool {
        AsideCause::parse(&self.log.reason) == AsideCause::LeaderLacked
    }

    /// Whether this log lacks the first records of `other`. A follower sets such an end of its log aside if its leader
    /// lacks it.
    fn starts_within(&self, other: &Self) -> bool {
        let start = self.summary.log_start_offset;
        other.summary.log_start_offset < start && start <= other.end()
    }

    /// Whether `other` is the log from which this end was cut, and has grown beyond it since. Their leader epochs would
    /// usually tell the same, but a damaged epoch is one reason why an end is set aside.
    fn is_overtaken_by(&self, other: &Self) -> bool {
        self.log.broker == other.log.broker && self.log.id_text() == other.log.id_text() && self.end() < other.end()
    }

    fn is_prefix_of(&self, other: &Self) -> bool {
        let Some(epoch) = self.last_epoch() else {
            return self.end() <= other.end();
        };
        let mut from_epoch = other.summary.epochs.iter().skip_while(|entry| entry.epoch != epoch);
        from_epoch.next().is_some() && self.end() <= from_epoch.next().map_or(other.end(), |next| next.start_offset)
    }
}

/// The coordinators' topics come last, because their records refer to the others.
pub fn in_rescue_order(topics: BTreeSet<&str>) -> Vec<&str> {
    let mut names = Vec::from_iter(topics);
    names.sort_by_key(|name| (*name == "__transaction_state", *name == OFFSETS_TOPIC));
    names
}

/// A topic whose groups would lose their offsets if `name` were rescued before the `waiting` logs.
pub fn topic_losing_offsets<'a>(name: &str, waiting: impl IntoIterator<Item = &'a AsideLog>) -> Option<&'a str> {
    let mut topics = waiting.into_iter().map(|log| log.topic.as_str());
    topics.find(|topic| name == OFFSETS_TOPIC && !is_coordinator_topic(topic))
}

/// The logs of `topic` that a rescue means. Those of a deleted topic count only if their id is given, or if there are no others.
pub fn logs_meant<'a>(logs: &'a [AsideLog], topic: &str, id: Option<&str>) -> Vec<&'a AsideLog> {
    let is_named = |log: &&AsideLog| log.topic == topic && id.is_none_or(|id| id == log.id_text());
    let mut meant = Vec::from_iter(logs.iter().filter(is_named));
    if id.is_none() && !meant.iter().all(|log| log.is_of_deleted_topic()) {
        meant.retain(|log| !log.is_of_deleted_topic());
    }
    meant
}

/// Whether a partition has records under several topic ids. These may be different topics with one name.
pub fn is_ambiguous(candidates: &[Candidate]) -> bool {
    let mut ids = BTreeMap::new();
    let mut with_records = candidates.iter().filter(|candidate| candidate.end() > 0);
    with_records.any(|Candidate { log, .. }| *ids.entry(log.partition).or_insert(log.id_text()) != log.id_text())
}

/// Plans the rescue of one topic (RESCUE-3). Where the topic `chosen_id` has records, no other topic's log competes.
/// A topic that was replaced takes no other's log at all, because their offsets and transactions would be confused.
pub fn plan<'a>(candidates: &'a [Candidate], chosen_id: Option<&str>) -> Plan<'a> {
    let mut by_partition: BTreeMap<i32, Vec<&Candidate>> = BTreeMap::new();
    for candidate in candidates {
        by_partition.entry(candidate.log.partition).or_default().push(candidate);
    }
    let brokers_of = |copies: &[&Candidate]| -> BTreeSet<i32> { copies.iter().map(|copy| copy.log.broker).collect() };
    let usual = by_partition.values().next().map(|copies| brokers_of(copies));
    let is_exclusive = candidates
        .iter()
        .any(|copy| Some(copy.log.id_text()) == chosen_id && copy.was_served());
    let mut plan = Plan::default();
    for index in 0..=by_partition.keys().next_back().copied().unwrap_or(-1) {
        let copies = by_partition.get(&index).map_or(&[][..], Vec::as_slice);
        let chosen = Vec::from_iter(
            copies
                .iter()
                .copied()
                .filter(|copy| Some(copy.log.id_text()) == chosen_id),
        );
        let taken = choose(
            if is_exclusive || chosen.iter().any(|copy| copy.end() > 0) {
                &chosen
            } else {
                copies
            },
            index,
        );
        let holders: Vec<i32> = taken.iter().map(|copy| copy.log.broker).collect();
        let mut others = brokers_of(copies);
        if copies.is_empty() {
            others = usual.clone().unwrap_or_default();
        }
        plan.missing.extend(taken.is_empty().then_some(index));
        others.retain(|broker| !holders.contains(broker));
        let origin = taken.first().and_then(|leader| TopicId::parse(leader.log.id_text()));
        plan.partitions.push(RescuedPartition {
            holders,
            others: others.into_iter().collect(),
            last_epoch: copies.iter().filter_map(|copy| copy.last_epoch()).max().unwrap_or(0),
            origin: origin.map(|id| uuid_bytes(id.0)).unwrap_or_default(),
        });
        let leader = taken.first().map(|leader| &leader.summary);
        plan.spans.push(leader.map_or(Span::EMPTY, |log| Span {
            start_offset: log.log_start_offset,
            end_offset: log.log_end_offset,
            retained_from: log.retained_from,
        }));
        plan.transactions.extend(Unfinished::all_in(
            index,
            leader.map_or(&[][..], |log| &log.open_transactions),
        ));
        plan.taken.extend(taken);
    }
    let place = |copy: &Candidate| (copy.log.broker, copy.log.path.clone());
    let taken: BTreeSet<_> = plan.taken.iter().copied().map(place).collect();
    plan.left = candidates.iter().filter(|copy| !taken.contains(&place(copy))).collect();
    plan
}

/// The logs that become replicas of a partition, the leader first, and at most one for each broker.
fn choose<'a>(copies: &[&'a Candidate], index: i32) -> Vec<&'a Candidate> {
    let mut by_origin: BTreeMap<_, Vec<&Candidate>> = BTreeMap::new();
    let is_fragment = |copy: &Candidate| {
        copy.is_end_copy()
            && copies
                .iter()
                .any(|whole| !whole.is_end_copy() && (copy.starts_within(whole) || copy.is_overtaken_by(whole)))
    };
    for copy in copies.iter().filter(|copy| !is_fragment(copy)) {
        by_origin.entry(copy.origin()).or_default().push(*copy);
    }
    for related in by_origin.values_mut() {
        // The rotation spreads the leaders of equal logs over the brokers.
        related.sort_by_key(|copy| copy.log.broker);
        let turn = usize::try_from(index).unwrap_or(0) % related.len();
        related.rotate_left(turn);
        // A log whose records have all expired has no epoch, so only its end counts.
        let newest = related.iter().filter_map(|copy| copy.last_epoch()).max();
        related.sort_by_key(|copy| Reverse((copy.last_epoch().or(newest), copy.end())));
    }
    let origins = by_origin.into_values();
    let longest = origins.max_by_key(|related| (related.first().map(|best| best.end()), related.len()));
    let mut related = longest.unwrap_or_default();
    let (Some(best), mut brokers) = (related.first().copied(), BTreeSet::new()) else {
        return related;
    };
    related.retain(|copy| copy.is_prefix_of(best) && brokers.insert(copy.log.broker));
    related
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::proto::EpochStart;
    use crate::{LEADER_LACKED, TOPIC_REPLACED};

    fn copy(partition: i32, broker: i32, epochs: &[(i32, i64)], log_end_offset: i64) -> Candidate {
        let start = |&(epoch, start_offset): &(i32, i64)| EpochStart { epoch, start_offset };
        Candidate {
            log: AsideLog {
                partition,
                broker,
                ..AsideLog::default()
            },
            summary: LogSummary {
                log_end_offset,
                epochs: epochs.iter().map(start).collect(),
                ..LogSummary::default()
            },
        }
    }

    #[test]
    fn the_most_complete_log_leads_and_a_log_that_diverges_stays_aside() {
        let copies = [
            copy(0, 1, &[(0, 0)], 40),
            copy(0, 2, &[(0, 0), (3, 50)], 60),
            copy(0, 3, &[(0, 0)], 70),
        ];
        let plan = plan(&copies, None);
        assert!(plan.left.iter().map(|left| left.log.broker).eq([3]));
        let expected = RescuedPartition {
            holders: vec![2, 1],
            others: vec![3],
            last_epoch: 3,
            ..plan.partitions[0].clone()
        };
        assert_eq!((plan.partitions, plan.spans[0].end_offset), (vec![expected], 60));
    }

    #[test]
    fn a_partition_without_a_log_starts_empty() {
        let copies = [copy(1, 7, &[(0, 0)], 5)];
        let plan = plan(&copies, None);
        assert_eq!(plan.missing, [0]);
        assert!(plan.spans.iter().map(|span| span.end_offset).eq([0, 5]));
        assert_eq!(plan.partitions[0].others, [7]);
    }

    #[test]
    fn the_end_of_a_log_does_not_replace_the_whole_log() {
        let mut copies = [copy(0, 1, &[(0, 0)], 50), copy(0, 2, &[(0, 50)], 60)];
        copies[0].log.reason = TOPIC_REPLACED.to_owned();
        copies[1].summary.log_start_offset = 50;
        assert_eq!(
            plan(&copies, None).partitions[0].holders,
            [2],
            "retention has moved the start of a whole log"
        );
        copies[1].log.reason = format!("{LEADER_LACKED} (broker 1, offsets 50 to 59)");
        for reason in [TOPIC_REPLACED, "the metadata is lost"] {
            copies[0].log.reason = reason.to_owned();
            assert_eq!(plan(&copies, None).partitions[0].holders, [1]);
        }
    }

    #[test]
    fn a_damaged_epoch_does_not_let_an_abandoned_end_replace_the_log_that_went_on() {
        for (went_on_to, expected_end) in [(300, 300), (165, 170)] {
            let mut copies = [copy(0, 1, &[(2, 0), (34, 165)], 170), copy(0, 1, &[(2, 0)], went_on_to)];
            copies[0].log.reason = format!("{LEADER_LACKED} (broker 3, offsets 165 to 169)");
            assert_eq!(plan(&copies, None).spans[0].end_offset, expected_end);
        }
    }

    #[test]
    fn logs_of_another_topic_id_never_follow() {
        let mut copies = [copy(0, 1, &[(9, 0)], 10), copy(0, 2, &[(0, 0)], 20)];
        assert!(!is_ambiguous(&copies));
        copies[1].log.topic_id = Some("other".to_owned());
        assert!(is_ambiguous(&copies));
        assert_eq!(plan(&copies, None).partitions[0].holders, [2]);
    }

    #[test]
    fn a_replaced_topic_wins_neither_against_the_chosen_id_nor_unasked() {
        let mut copies = [copy(0, 1, &[(0, 0)], 10), copy(0, 2, &[(0, 0)], 20)];
        copies[0].log.topic_id = Some("chosen".to_owned());
        copies[1].log.reason = TOPIC_REPLACED.to_owned();
        assert!(is_ambiguous(&copies));
        assert_eq!(plan(&copies, Some("chosen")).partitions[0].holders, [1]);
    }

    #[test]
    fn a_replaced_topic_takes_no_partition_from_its_namesake() {
        let mut copies = [copy(0, 1, &[(0, 0)], 10), copy(1, 1, &[(0, 0)], 20)];
        copies[0].log.topic_id = Some("chosen".to_owned());
        assert_eq!(plan(&copies, Some("chosen")).taken.len(), 2, "a damaged id");
        copies[0].log.reason = TOPIC_REPLACED.to_owned();
        let plan = plan(&copies, Some("chosen"));
        assert_eq!((plan.missing, &plan.partitions[1].others), (vec![1], &vec![1]));
    }

    #[test]
    fn the_offsets_wait_for_a_topic_that_is_listed_after_an_internal_one() {
        let logs = ["__transaction_state", "__users"].map(|topic| AsideLog {
            topic: topic.to_owned(),
            ..AsideLog::default()
        });
        assert_eq!(topic_losing_offsets(OFFSETS_TOPIC, &logs), Some("__users"));
        assert_eq!(topic_losing_offsets(OFFSETS_TOPIC, &logs[..1]), None);
        assert_eq!(topic_losing_offsets("payments", &logs), None);
    }
}
