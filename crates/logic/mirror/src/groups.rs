//! What a group lacks before it can move. The coordinator decides which offset is stored (MIR-5).

use std::collections::{BTreeMap, BTreeSet};
use std::hash::{DefaultHasher, Hash, Hasher};

use metadata::proto::{MirrorFinding, MirrorPartition, MirrorSeverity};
use types::{ErrorCode, Offset, TopicName, TopicPartition, shell};

use crate::Demand;
use crate::finding::{Meaning, STOP_CONSUMERS, blocking, note, unchecked, waiting};

/// A broker reports this many groups that are active on the source, so that they can't crowd out other findings.
const ACTIVE_MAX: usize = 200;

/// A group of the source, as far as it concerns the selected topics.
#[derive(Debug, Clone, Default)]
pub struct SourceGroup {
    /// Each committed offset, with its metadata string. For a share group, each start offset, which may be -1.
    pub offsets: BTreeMap<TopicPartition, (Offset, String)>,
    /// The topics that its members read. `None` if it has members, and the source doesn't tell their topics.
    pub read_topics: Option<Vec<TopicName>>,
    /// Why offsets are missing.
    pub error: Option<ErrorCode>,
    /// Whether it is a share group.
    pub is_share: bool,
    /// A share group's unfinished records, where the source tells them.
    pub lags: BTreeMap<TopicPartition, i64>,
}

impl SourceGroup {
    /// Whether the source has answered, and has given no offset in the partition.
    #[must_use]
    pub fn lacks(&self, partition: &TopicPartition) -> bool {
        self.error.is_none()
            && self
                .offsets
                .get(partition)
                .is_none_or(|(offset, _)| *offset < Offset::ZERO)
    }

    /// What the source's side says against a move.
    #[must_use]
    pub fn gap(&self) -> Option<GroupGap> {
        let read = match &self.read_topics {
            Some(topics) => topics.first(),
            None => self.offsets.keys().next().map(|partition| &partition.topic),
        };
        match self.error {
            Some(ErrorCode::UnstableOffsetCommit) => Some(GroupGap::Unstable),
            Some(code) => Some(GroupGap::Refused(code)),
            None => read.cloned().map(GroupGap::Active),
        }
    }

    /// What speaks against a move, if the group was read for the topics that the mirror doesn't have.
    #[must_use]
    pub fn gaps_in_other_topics(&self) -> Vec<GroupGap> {
        if bugs::is_planted(bugs::Bug::GroupCheckSkipsOtherTopics) {
            return Vec::new();
        }
        let committed = self.offsets.keys().map(|partition| &partition.topic);
        let topics: BTreeSet<&TopicName> = committed.chain(self.read_topics.iter().flatten()).collect();
        let mut gaps: Vec<_> = topics.into_iter().cloned().map(GroupGap::NotMirrored).collect();
        if self.error.is_some() {
            gaps.extend(self.gap());
        } else if self.read_topics.is_none() {
            gaps.push(GroupGap::UnknownTopics);
        }
        gaps
    }

    /// The records that a share group has finished above its start offsets. Apache Kafka stores the start offset from
    /// before the last acknowledgement, and doesn't tell which records are finished.
    #[must_use]
    pub fn repeats(&self, end_of: impl Fn(&TopicPartition) -> Option<Offset>) -> Option<GroupGap> {
        let finished = self
            .offsets
            .iter()
            .filter(|(_, (start, _))| *start >= Offset::ZERO)
            .filter_map(|(name, (start, _))| {
                Some(
                    end_of(name)?
                        .0
                        .saturating_sub(start.0)
                        .saturating_sub(*self.lags.get(name)?)
                        .max(0),
                )
            });
        let count = finished.fold(0, i64::saturating_add);
        (count > 0).then_some(GroupGap::Repeats(count))
    }

    /// Changes with each offset. The groups' fingerprints are added up, so their coordinators don't matter.
    #[must_use]
    pub fn fingerprint(&self, id: &str) -> u64 {
        self.offsets.iter().fold(0, |sum: u64, (partition, (offset, _))| {
            let mut hasher = DefaultHasher::new();
            (id, partition, offset).hash(&mut hasher);
            sum.wrapping_add(hasher.finish())
        })
    }
}

/// The highest offset that a group may get in a partition. `None` unless the log is known to be the source's.
#[must_use]
pub fn offset_limit(status: &MirrorPartition) -> Option<Offset> {
    let replicated = status.replicated_offset.filter(|_| status.is_following)?;
    // Below the log start, `auto.offset.reset` would send the consumer to the end.
    Some(Offset(replicated.max(status.log_start_offset)))
}

/// Why a group wouldn't continue here exactly where it is on the source.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum GroupGap {
    /// Members read this topic on the source.
    Active(TopicName),
    /// An open transaction has committed offsets on the source.
    Unstable,
    /// The source hasn't given the offsets.
    Refused(ErrorCode),
    /// The operator has named a group that the source doesn't list.
    Unknown,
    /// The operator has named a group that the settings leave out.
    Excluded,
    /// It reads this topic on the source, and the mirror doesn't have it.
    NotMirrored(TopicName),
    /// It has members on the source, which doesn't tell their topics.
    UnknownTopics,
    /// The source's offset is missing here, and the topic is stopped.
    Stopped(TopicPartition),
    /// It is a share group, and this cluster hasn't stored its start offsets.
    Unstored(ErrorCode),
    /// It is a share group that has no start offset on the source.
    Unstarted(TopicPartition),
    /// It is a share group that has finished this many records above its start offsets.
    Repeats(i64),
    /// The partition isn't ready for the source's offset.
    Lagging(TopicPartition),
    /// An open transaction has committed an offset here.
    Pending(TopicPartition),
    /// Members have started here before the last offset was copied.
    InUse(TopicPartition),
    /// A client has committed a lower offset here.
    CommittedLower(TopicPartition),
    /// A client has committed a higher offset here.
    CommittedHigher(TopicPartition),
    /// The source has no offset, and the mirror may not remove the one here.
    OnlyHere(TopicPartition),
    /// It has members and offsets of its own here.
    Moved,
    /// The coordinator can't store the offsets.
    Unfit,
}

impl GroupGap {
    fn finding(&self, mirror: &str, group: &str, is_moving: bool) -> MirrorFinding {
        let before_move = |mut finding: MirrorFinding| {
            if is_moving {
                finding.set_severity(MirrorSeverity::Blocking);
            }
            finding
        };
        let trial = "after a trial run, delete the group here, and the mirror copies it again";
        let subject = format!("group {group}");
        let exclude = format!("or leave it out with `klamm mirror alter {mirror} --set groups.exclude=REGEX`");
        match self {
            Self::Active(topic) => waiting(
                subject,
                format!("its members still read {topic} on the source"),
                STOP_CONSUMERS,
            ),
            Self::Unstable => waiting(
                subject,
                "it has offsets in an open transaction on the source",
                STOP_CONSUMERS,
            ),
            Self::Refused(ErrorCode::GroupAuthorizationFailed) => blocking(
                subject,
                "the mirror's user may not read its offsets",
                format!("allow Describe on the group on the source, {exclude}"),
            ),
            Self::Refused(code) => unchecked(
                subject,
                format!("its coordinator on the source answers {}", code.name()),
                "",
            ),
            Self::Unknown => waiting(
                subject,
                "the source lists no such group",
                "check the name, and that the mirror's user may describe the group",
            ),
            Self::Excluded => blocking(
                subject,
                "the mirror doesn't copy it",
                "change the mirror's groups.include or groups.exclude",
            ),
            Self::NotMirrored(topic) => blocking(
                subject,
                format!("it also reads {topic} on the source, which this mirror doesn't copy"),
                format!(
                    "run `klamm mirror start {mirror} --topics {}`, which topics.include and topics.exclude must \
                     allow. If it no longer needs that topic, delete those offsets on the source",
                    shell::name(&topic.to_string().replace('.', r"\."))
                ),
            ),
            Self::UnknownTopics => unchecked(
                subject,
                "it has members on the source, which doesn't tell their topics",
                STOP_CONSUMERS,
            ),
            Self::Stopped(partition) => blocking(
                subject,
                format!("it lacks the source's offset in {partition}, whose copy has stopped"),
                "set that offset here with `klamm group reset-offsets`",
            ),
            Self::Unstored(ErrorCode::NonEmptyGroup) => waiting(
                subject,
                "it lacks start offsets, which can't be set while it has members here",
                "stop them until the mirror has copied the offsets",
            ),
            Self::Unstored(code) => unchecked(
                subject,
                format!(
                    "its start offsets may be missing: a coordinator here answers {}",
                    code.name()
                ),
                "`klamm cluster describe` shows the brokers",
            ),
            Self::Repeats(count) => note(
                subject,
                format!("up to {count} finished records lie above its start offsets, and come again here"),
                "",
            ),
            Self::Unstarted(partition) => note(
                subject,
                format!("the source has stored no start offset for it in {partition}"),
                "share.auto.offset.reset decides where it starts, unless you set one with `klamm group reset-offsets`",
            ),
            Self::Lagging(partition) => waiting(
                subject,
                format!("its offset in {partition} isn't the source's yet"),
                format!("it follows when the partition has caught up: see `klamm mirror describe {mirror}`"),
            ),
            Self::Pending(partition) => waiting(
                subject,
                format!("its offset in {partition} is in an open transaction here"),
                "that ends with its producer's commit, or after its transaction.timeout.ms",
            ),
            // Waiting wouldn't help: these members may be unable to commit until the topics take writes.
            Self::InUse(partition) => before_move(note(
                subject,
                format!("it has started here without the source's last offset in {partition}"),
                "it continues at an earlier copy, or by auto.offset.reset. Stop its members here for a new copy",
            )),
            // A consumer that uses `assign()` is no member, and may still catch up.
            Self::CommittedLower(partition) => before_move(MirrorFinding {
                rewound_group: group.to_owned(),
                ..waiting(
                    subject,
                    format!("it has committed a lower offset in {partition} here than on the source"),
                    format!("{trial}. If it has moved, start it here, {exclude}"),
                )
            }),
            // A group that has moved and rests looks the same, and must not hold up a stop.
            Self::CommittedHigher(partition) => before_move(note(
                subject,
                format!("it has committed a higher offset in {partition} here than on the source"),
                format!("unless it has moved already, it would skip records: {trial}"),
            )),
            Self::OnlyHere(partition) => before_move(note(
                subject,
                format!("it has an offset in {partition} here, and the source shows none"),
                "unless it has moved already, it may skip records: delete the group here, and the mirror copies what the source has",
            )),
            Self::Moved if is_moving => unchecked(
                subject,
                "it has members and other offsets here: it has moved already, or a trial still runs",
                trial,
            ),
            Self::Moved => note(subject, "it already reads here, and keeps its own offsets", trial),
            Self::Unfit => blocking(
                subject,
                "another type of group has its id here, or its id or metadata has more than 32,767 bytes",
                format!("delete that group, {exclude}"),
            ),
        }
    }
}

/// The findings for [`Demand::Final`] about these groups. `is_moving`: the operator asks whether they can move.
#[must_use]
pub fn group_findings(mirror: &str, gaps: &[(String, GroupGap)], is_moving: bool) -> Vec<MirrorFinding> {
    let all = gaps.iter().map(|(group, gap)| gap.finding(mirror, group, is_moving));
    let (mut findings, others): (Vec<_>, Vec<_>) = all.partition(is_active);
    if findings.len() > ACTIVE_MAX {
        let more = findings.split_off(ACTIVE_MAX).len();
        findings.push(waiting(
            "groups",
            format!("{more} more are active on the source"),
            STOP_CONSUMERS,
        ));
    }
    findings.extend(others);
    findings
}

fn is_active(finding: &MirrorFinding) -> bool {
    Meaning::parse(&finding.text, &finding.hint) == Meaning::ActiveOnSource
}

/// Turns the findings of [`group_findings`] that don't count for `demand` into notes.
pub fn relax_group_findings(findings: &mut [MirrorFinding], demand: Demand) {
    for finding in findings {
        if demand == Demand::Complete && (is_active(finding) || !finding.rewound_group.is_empty()) {
            finding.set_severity(MirrorSeverity::Note);
        }
    }
}

#[cfg(test)]
mod tests {
    use types::PartitionIndex;

    use super::*;
    use crate::finding::{tidy, worst};

    fn partition() -> TopicPartition {
        TopicPartition {
            topic: TopicName::new("t"),
            partition: PartitionIndex(0),
        }
    }

    fn at(offset: i64) -> SourceGroup {
        SourceGroup {
            offsets: [(partition(), (Offset(offset), String::new()))].into(),
            ..SourceGroup::default()
        }
    }

    fn severity(gaps: impl IntoIterator<Item = GroupGap>, demand: Demand) -> MirrorSeverity {
        let gaps: Vec<_> = (0..).map(|group| format!("{group:05}")).zip(gaps).collect();
        let mut findings = group_findings("m", &gaps, false);
        tidy(&mut findings);
        relax_group_findings(&mut findings, demand);
        worst(&findings)
    }

    #[test]
    fn members_with_unknown_topics_read_those_of_their_offsets() {
        assert_eq!(at(5).gap(), Some(GroupGap::Active(TopicName::new("t"))));
        assert_eq!(
            SourceGroup {
                read_topics: Some(Vec::new()),
                ..at(5)
            }
            .gap(),
            None
        );
        assert_eq!(SourceGroup::default().gap(), None);
    }

    #[test]
    fn active_groups_hold_up_only_a_move_and_hide_no_missing_offset() {
        let active = || std::iter::repeat_n(GroupGap::Active(TopicName::new("t")), 2_000);
        assert_eq!(severity(active(), Demand::Final), MirrorSeverity::Waiting);
        assert_eq!(severity(active(), Demand::Complete), MirrorSeverity::Note);
        for gap in [
            GroupGap::Lagging(partition()),
            GroupGap::Refused(ErrorCode::CoordinatorLoadInProgress),
        ] {
            assert_eq!(
                severity(active().chain([gap]), Demand::Complete),
                MirrorSeverity::Waiting
            );
        }
    }

    #[test]
    fn groups_that_have_moved_hold_up_no_stop() {
        let gaps = [
            GroupGap::InUse(partition()),
            GroupGap::CommittedHigher(partition()),
            GroupGap::Moved,
        ];
        assert_eq!(severity(gaps, Demand::Final), MirrorSeverity::Note);
    }

    #[test]
    fn a_group_with_offsets_of_a_trial_run_or_in_other_topics_may_not_move() {
        let mut gaps = vec![
            GroupGap::CommittedHigher(partition()),
            GroupGap::CommittedLower(partition()),
        ];
        gaps.extend(at(4).gaps_in_other_topics());
        assert_eq!(
            gaps[2..],
            [GroupGap::NotMirrored(TopicName::new("t")), GroupGap::UnknownTopics]
        );
        gaps.push(GroupGap::Moved);
        for gap in gaps {
            assert!(worst(&group_findings("m", &[("g".to_owned(), gap)], true)) > MirrorSeverity::Note);
        }
        assert_eq!(
            severity([GroupGap::CommittedLower(partition())], Demand::Final),
            MirrorSeverity::Waiting
        );
    }

    #[test]
    fn finished_records_above_a_start_offset_are_named() {
        let repeats = |lag| {
            SourceGroup {
                lags: [(partition(), lag)].into(),
                ..at(3)
            }
            .repeats(|_| Some(Offset(10)))
        };
        assert_eq!([5, 7].map(repeats), [Some(GroupGap::Repeats(2)), None]);
    }

    #[test]
    fn the_fingerprint_tells_offsets_and_groups_apart() {
        let sum = |a, b| at(a).fingerprint("a").wrapping_add(at(b).fingerprint("b"));
        assert_ne!(sum(1, 2), sum(2, 1));
        assert_eq!(SourceGroup::default().fingerprint("of other topics"), 0);
    }

    #[test]
    fn only_a_compared_and_replicated_log_takes_offsets() {
        let limit = |is_following, replicated_offset| {
            offset_limit(&MirrorPartition {
                is_following,
                replicated_offset,
                log_start_offset: 10,
                ..MirrorPartition::default()
            })
        };
        assert_eq!(limit(true, Some(20)), Some(Offset(20)));
        assert_eq!(limit(true, Some(0)), Some(Offset(10)));
        assert_eq!((limit(false, Some(20)), limit(true, None)), (None, None));
    }
}
