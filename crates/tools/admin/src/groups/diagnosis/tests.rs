//! The cases that the rules must tell apart. The cluster tests produce each cause with a real client.

use std::collections::BTreeMap;

use metadata::proto::{GroupActivity, ReadPace};

use super::CauseKind::{CatchingUp, NoMembers, Rebalances, RecordsDeleted, StaysBehind, StuckPartition, TooSlow};
use super::evidence::{Evidence, Log};
use super::rules::Case;
use super::{CauseKind, Diagnosis, Patience, Subject, SubjectPartition};
use crate::groups::GroupMember;

/// One member, which reads 10 records a second. It is at offset 4,500 of 6,000 in each partition.
struct Story {
    subject: Subject,
    activity: GroupActivity,
    is_reported: bool,
    log: Option<Log>,
    /// The records that each partition got in the last minute.
    written: i64,
    /// The partitions with a transaction's offset, if the coordinator has answered.
    pending: Option<Vec<i32>>,
}

impl Story {
    /// Each partition has the age of its next record and the time for which its offset has stood, in seconds.
    fn new(times: &[(i64, i64)]) -> Self {
        let (mut partitions, mut member) = (BTreeMap::new(), GroupMember::default());
        for (index, (age_s, standing_s)) in (0..).zip(times) {
            let partition = SubjectPartition {
                leader: Some(1),
                committed: Some(4_500),
                end: Some(6_000),
                lag: 1_500,
                age_ms: Some(age_s * 1_000),
                standing_ms: Some(standing_s * 1_000),
            };
            partitions.insert(("orders".to_owned(), index), partition);
            member.partitions.entry("orders".to_owned()).or_default().push(index);
        }
        let pace = Some(ReadPace {
            offsets: 600,
            from_ago_ms: 60_000,
            to_ago_ms: 0,
        });
        Self {
            subject: Subject {
                state: "Stable".to_owned(),
                members: Some(vec![member]),
                partitions,
                ..Subject::default()
            },
            activity: GroupActivity {
                pace,
                ..GroupActivity::default()
            },
            is_reported: true,
            log: Some(Log {
                start: 0,
                stable: 6_000,
                end: 6_000,
            }),
            written: 0,
            pending: Some(Vec::new()),
        }
    }

    fn diagnosis(&self) -> Diagnosis {
        let places = || self.subject.partitions.keys().cloned();
        let pending = |indexes: &Vec<i32>| places().filter(|place| indexes.contains(&place.1)).collect();
        let evidence = Evidence {
            pending: self.pending.iter().map(|it| (String::new(), pending(it))).collect(),
            logs: places().filter_map(|place| Some((place, self.log?))).collect(),
            ..Evidence::default()
        };
        let activity = if self.is_reported {
            Ok(self.activity.clone())
        } else {
            Err("it is Kafka".to_owned())
        };
        let case = Case::new(&self.subject, &evidence, activity, Patience::default());
        case.close(&places().map(|place| (place, 6_000 - self.written)).collect())
    }

    /// `unchecked` is the start of the first thing that wasn't checked, or empty if all was.
    #[track_caller]
    fn gives(&self, kinds: &[CauseKind], unchecked: &str) {
        let found = self.diagnosis();
        assert_eq!(
            Vec::from_iter(found.causes.iter().map(|it| it.kind)),
            kinds,
            "{found:?}"
        );
        assert_eq!(found.unchecked.is_empty(), unchecked.is_empty(), "{found:?}");
        assert!(found.unchecked.concat().starts_with(unchecked), "{found:?}");
    }
}

#[test]
fn one_stuck_partition_is_not_a_slow_group() {
    let story = Story::new(&[(3, 3), (70, 70), (3, 3)]);
    story.gives(&[StuckPartition], "");
    let found = story.diagnosis();
    assert!(
        found.causes[0]
            .problem
            .starts_with("orders-1 has been stuck at offset 4,500 for at least 70 s.")
    );
    assert_eq!(
        [0, 1].map(|index| found.cause_in("orders", index)),
        [None, Some(StuckPartition)]
    );
}

#[test]
fn a_consumer_that_waits_for_pending_offsets_does_not_fail_at_a_record() {
    let mut story = Story::new(&[(70, 70), (70, 70)]);
    story.pending = Some(vec![1]);
    story.gives(&[CauseKind::PendingOffsets], "");
    assert_eq!(story.diagnosis().causes[0].partitions.len(), 2);
    story.pending = None;
    story.gives(&[StuckPartition], "whether a transaction has pending offsets");
    // A transactional consumer that works has pending offsets most of the time.
    story = Story::new(&[(600, 2)]);
    story.pending = Some(vec![0]);
    story.gives(&[CatchingUp], "");
}

#[test]
fn rare_commits_and_a_new_record_in_a_quiet_partition_are_no_cause() {
    Story::new(&[(29, 29), (20, 9_000)]).gives(&[], "");
}

#[test]
fn a_partition_that_waits_for_its_turn_is_not_called_stuck() {
    Story::new(&[(600, 2), (600, 70)]).gives(&[CatchingUp], "whether the standing offset of orders-1");
}

#[test]
fn the_two_rates_give_the_forecast() {
    let mut story = Story::new(&[(600, 2)]);
    for (written, kind) in [(900, TooSlow), (610, StaysBehind), (300, CatchingUp)] {
        story.written = written;
        story.gives(&[kind], "");
    }
    assert_eq!(story.diagnosis().causes[0].catch_up_ms, Some(300_000));
    assert!(story.diagnosis().needs_care().is_none());
}

#[test]
fn only_rebalances_that_go_on_are_a_cause() {
    let mut story = Story::new(&[(600, 600)]);
    story.activity.pace = None;
    story.activity.rebalances_ago_ms = vec![5_300, 5_200, 5_100, 5_000];
    story.gives(&[], "whether the standing offset");
    story.activity.rebalances_ago_ms = vec![95_000, 65_000, 35_000, 5_000];
    story.gives(&[StuckPartition, Rebalances], "");
    story.activity.rebalances_ago_ms = vec![395_000, 365_000, 335_000, 305_000];
    story.gives(&[StuckPartition], "");
}

#[test]
fn a_consumer_that_commits_without_joining_is_not_absent() {
    let mut story = Story::new(&[(600, 2)]);
    story.subject.members = Some(Vec::new());
    story.gives(&[CatchingUp], "");
    story.activity.pace = None;
    story.gives(&[NoMembers], "");
    "a GROUP".clone_into(&mut story.subject.group);
    let next = story.diagnosis().causes.remove(0).next;
    assert!(next.contains("`klamm group delete 'a GROUP'`"), "{next}");
    story.log.as_mut().unwrap().start = 5_000;
    story.gives(&[NoMembers, RecordsDeleted], "");
    assert_eq!(story.diagnosis().needs_care().unwrap().kind, RecordsDeleted);
}

#[test]
fn an_end_from_before_the_commit_puts_no_offset_beyond_the_log() {
    let mut story = Story::new(&[(0, 0)]);
    let partition = story.subject.partitions.values_mut().next().unwrap();
    (partition.end, partition.lag) = (Some(4_000), 0);
    story.gives(&[], "");
}

#[test]
fn missing_evidence_is_listed_and_proves_nothing() {
    let mut story = Story::new(&[(600, 600)]);
    story.is_reported = false;
    story.gives(&[StuckPartition], "rebalances and");
    story.subject.partitions.values_mut().next().unwrap().standing_ms = None;
    story.gives(&[], "stuck partitions, rebalances and");
    story.subject.partitions.values_mut().next().unwrap().age_ms = None;
    story.gives(&[], "how long the records of orders-0");
    story.log = None;
    story.gives(&[], "orders-0, because no leader");
}
