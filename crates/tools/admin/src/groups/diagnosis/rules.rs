//! From the evidence to the causes, without any request. Each rule takes the partitions that it explains, so the later
//! and vaguer rules see only the rest.

use std::cmp::Reverse;
use std::collections::{BTreeMap, BTreeSet};

use metadata::proto::{GroupActivity, ReadPace};

use super::evidence::{Evidence, Row, reader_of, rows};
use super::subject::{Patience, Subject, unread_topics};
use super::verdict::{Cause, CauseKind, Diagnosis, RecordPlace};
use crate::groups::TopicPartition;
use crate::mirrors::{counted, seconds_text, some_names};
use crate::printable::printable;
use crate::transactions::BlockedPartition;
use crate::words::thousands;

/// This many rebalances in this time are a cause. A member that exceeds the default `max.poll.interval.ms` makes six.
const REBALANCES_MIN: usize = 4;
const REBALANCES_MS: i64 = 900_000;
/// Rates that differ by less than this share count as equal.
const STEADY: f64 = 0.05;

/// The diagnosis of one group, before its pace is known.
pub(super) struct Case<'a> {
    subject: &'a Subject,
    activity: Result<GroupActivity, String>,
    patience: Patience,
    /// The partitions that no rule has explained.
    rows: Vec<Row<'a>>,
    found: Diagnosis,
}

impl<'a> Case<'a> {
    pub(super) fn new(
        subject: &'a Subject,
        evidence: &Evidence,
        activity: Result<GroupActivity, String>,
        patience: Patience,
    ) -> Self {
        let rows = rows(subject, evidence, activity.as_ref().ok());
        let mut case = Self {
            subject,
            activity,
            patience,
            rows,
            found: Diagnosis::default(),
        };
        case.unread_topics();
        case.found.is_behind = case.rows.iter().any(|row| row.is_behind(patience));
        let is_unsettled = case.rebalances();
        let is_absent = case.no_members();
        case.outside_the_log();
        case.uncommitted();
        if is_absent {
            case.rows.clear();
        }
        case.transactions(evidence);
        let throttled = case.quotas(evidence);
        case.stuck(evidence, is_unsettled, throttled);
        case.gaps(evidence);
        case
    }

    fn take(&mut self, is_explained: impl Fn(&Row<'a>) -> bool) -> Vec<Row<'a>> {
        let (taken, rest): (Vec<_>, Vec<_>) = std::mem::take(&mut self.rows).into_iter().partition(is_explained);
        self.rows = rest;
        taken
    }

    fn add(&mut self, kind: CauseKind, problem: String, rows: &[Row<'_>]) {
        self.found.causes.push(cause(kind, problem, rows));
    }

    fn skip(&mut self, what: &str, reason: &str) {
        self.found.unchecked.push(format!("{what}, because {reason}."));
    }

    fn unread_topics(&mut self) {
        let subject = self.subject;
        let members = subject.members.as_deref().unwrap_or_default();
        for topic in unread_topics(&subject.state, members, subject.partitions.keys()) {
            let rows = self.take(|row| row.place.0 == topic);
            if lag(&rows) > 0 {
                let (topic, records) = (printable(topic), counted(lag(&rows), "record"));
                let problem = format!("No member reads {topic} any more. Its old offsets show a lag of {records}.");
                self.add(CauseKind::TopicNotRead, problem, &rows);
            }
        }
    }

    /// Returns whether the members may have had too little time for a commit.
    fn rebalances(&mut self) -> bool {
        let all = self.activity.iter().flat_map(|it| &it.rebalances_ago_ms);
        let mut ages: Vec<i64> = all.copied().filter(|age| (0..=REBALANCES_MS).contains(age)).collect();
        let (count, latest) = (ages.len(), ages.last().copied().unwrap_or(i64::MAX));
        ages.dedup_by(|later, earlier| *earlier - *later < self.patience.burst_ms());
        let oldest = ages.first().copied().unwrap_or(0);
        // They are over when the calm has lasted as long as they did.
        if ages.len() >= REBALANCES_MIN && latest <= (oldest - latest).max(self.patience.stuck_ms()) {
            let (span, latest) = (time(oldest), time(latest));
            let problem = format!("The group has rebalanced {count} times in {span}, last {latest} ago.");
            self.add(CauseKind::Rebalances, problem, &[]);
            // A record that crashes its consumer causes rebalances, so they don't excuse a standing offset for long.
            return oldest < self.patience.stuck_ms();
        }
        latest < self.patience.stuck_ms()
    }

    /// Returns whether no consumer runs. A consumer that assigns its own partitions commits without being a member.
    fn no_members(&mut self) -> bool {
        let may_commit = match &self.activity {
            Ok(activity) => activity
                .pace
                .is_some_and(|pace| pace.to_ago_ms < self.patience.stuck_ms()),
            Err(_) => !self.rows.iter().any(|row| row.known.waits(self.patience)),
        };
        let (is_absent, lag) = (self.subject.is_empty() && !may_commit, lag(&self.rows));
        if is_absent && lag > 0 {
            let problem = format!("The group has no members, and a lag of {}.", counted(lag, "record"));
            self.add(CauseKind::NoMembers, problem, &[]);
            if let Some(reason) = self.activity.as_ref().err().cloned() {
                self.skip("whether a consumer commits without being a member", &reason);
            }
        }
        is_absent
    }

    fn outside_the_log(&mut self) {
        let patience = self.patience;
        let unknown = self.take(|row| row.log.is_none() && (row.known.end.is_none() || row.known.is_suspect(patience)));
        if !unknown.is_empty() {
            self.skip(&names(&unknown), "no leader has reported the offsets");
        }
        let beyond = self.take(|row| row.log.is_some_and(|log| row.offset() > log.end));
        if let Some(first @ Row { log: Some(log), .. }) = beyond.first() {
            let (name, offset, end) = (first.name(), number(first.offset()), number(log.end));
            let problem = format!(
                "The offset in {name} is {offset}, but the log ends at {end}.{}",
                others(&beyond)
            );
            self.add(CauseKind::OffsetBeyondLog, problem, &beyond);
        }
        // Kafka Streams deletes records as soon as it has committed them, so a fresh offset proves nothing.
        let passed = self.take(|row| row.known.waits(patience) && row.log.is_some_and(|log| row.offset() < log.start));
        if let Some(first @ Row { log: Some(log), .. }) = passed.first() {
            let (name, offset, start) = (first.name(), number(first.offset()), number(log.start));
            let more = others(&passed);
            let problem =
                format!("The offset in {name} is {offset}, but the records before {start} are deleted.{more}");
            self.add(CauseKind::RecordsDeleted, problem, &passed);
        }
    }

    /// Without members, nothing tells whether the group will read a partition in which it has never committed.
    fn uncommitted(&mut self) {
        let is_empty = self.subject.is_empty();
        let rows = self.take(|row| is_empty && row.known.committed.is_none());
        let size = |row: &Row<'_>| row.log.map_or(0, |log| (log.end - log.start).max(0));
        let records = rows.iter().map(size).fold(0, i64::saturating_add);
        if records > 0 {
            let what = format!("the lag in {}", names(rows.iter().filter(|row| size(row) > 0)));
            let waiting = counted(records, "more record");
            self.skip(
                &what,
                &format!("no offset is committed there: up to {waiting} may be waiting"),
            );
        }
    }

    fn transactions(&mut self, evidence: &Evidence) {
        let patience = self.patience;
        let held = self
            .take(|row| row.known.is_suspect(patience) && evidence.held.contains(&(row.place.clone(), row.offset())));
        let Some(first) = held.first() else { return };
        let is_it = |it: &&BlockedPartition| it.topic == first.place.0 && it.partition == first.place.1;
        let transaction = match evidence.blocked.iter().find(is_it) {
            Some(blocked) => {
                let age = blocked.open_for_ms.map(|ms| format!(", open for {}", time(ms)));
                format!(
                    " The oldest there is {}{}.",
                    printable(&blocked.oldest),
                    age.unwrap_or_default()
                )
            }
            None => {
                self.skip(
                    "the transaction's id",
                    "it hangs, is hidden from this user, or a broker doesn't answer",
                );
                String::new()
            }
        };
        let (name, offset, more) = (first.name(), number(first.offset()), others(&held));
        let problem = format!("{name} is stuck at offset {offset}, before an open transaction.{transaction}{more}");
        self.add(CauseKind::OpenTransaction, problem, &held);
    }

    /// Returns the ids of the throttled members. Their partitions still count for the pace.
    fn quotas(&mut self, evidence: &Evidence) -> BTreeSet<&'a str> {
        let (mut members, mut first) = (BTreeSet::new(), None);
        for row in self.rows.iter().filter(|row| row.known.is_suspect(self.patience)) {
            if let Some(member) = row.member
                && let Some(found) = evidence.throttled.get_key_value(&reader_of(member, &row.place.0))
            {
                members.insert(member.member.as_str());
                first = first.or(Some(found));
            }
        }
        if let Some(((client, host, topic), (broker, quota))) = first {
            let problem = format!(
                "The quota {quota} delays client {client} at {host}, when it reads {topic} from broker {broker}."
            );
            self.add(CauseKind::Quota, printable(&problem).into_owned(), &[]);
        }
        members
    }

    /// A member with a backlog works through one fetch at a time, so its other partitions may stand for minutes.
    fn stuck(&mut self, evidence: &Evidence, is_unsettled: bool, mut busy: BTreeSet<&'a str>) {
        let (patience, limit) = (self.patience, Some(self.patience.stuck_ms()));
        let id = |row: &Row<'a>| -> &'a str { row.member.map_or("", |member| member.member.as_str()) };
        let working = self
            .rows
            .iter()
            .filter(|row| row.was_behind(patience) && row.known.standing_ms < limit);
        busy.extend(working.map(id));
        let mut standing = self.take(|row| row.stuck_ms() >= limit && !is_unsettled && !busy.contains(id(row)));
        standing.sort_by_key(|row| Reverse(row.stuck_ms()));
        // A consumer fetches the offsets of all its partitions together, so a pending one holds up the others.
        let pending = evidence.pending.get(&self.subject.group);
        let is_pending = |row: &&Row<'a>| pending.is_some_and(|places| places.contains(row.place));
        let waiting = BTreeSet::from_iter(standing.iter().chain(&self.rows).filter(is_pending).map(id));
        let (held, stuck): (Vec<_>, Vec<_>) = standing.into_iter().partition(|row| waiting.contains(id(row)));
        if let Some(first) = held.first() {
            let (name, offset, more) = (first.name(), number(first.offset()), others(&held));
            let problem = format!(
                "{name} stands at offset {offset}, while an open transaction has sent new offsets for the group.{more}"
            );
            self.add(CauseKind::PendingOffsets, problem, &held);
        }
        if let Some(first) = stuck.first() {
            if pending.is_none() {
                self.skip(
                    "whether a transaction has pending offsets",
                    "the coordinator hasn't answered",
                );
            }
            let member = match first.member.map(|member| reader_of(member, "")) {
                Some((client, host, _)) => format!("Its member is {client} at {host}."),
                None => format!(
                    "No member is known to have it, and the group's state is {}.",
                    self.subject.state
                ),
            };
            let (name, offset, more) = (first.name(), number(first.offset()), others(&stuck));
            let (time, member) = (time(first.stuck_ms().unwrap_or(0)), printable(&member));
            let problem = format!("{name} has been stuck at offset {offset} for at least {time}. {member}{more}");
            self.add(CauseKind::StuckPartition, problem, &stuck);
        }
        let excused = names(self.rows.iter().filter(|row| row.stuck_ms() >= limit));
        if !excused.is_empty() {
            let reason = if is_unsettled {
                "the group has just rebalanced"
            } else {
                "the same consumer is throttled or busy with another backlog"
            };
            self.skip(&format!("whether the standing offset of {excused} is stuck"), reason);
        }
    }

    /// Lists the missing evidence that could explain the remaining partitions.
    fn gaps(&mut self, evidence: &Evidence) {
        let has_records = |row: &&Row<'_>| row.log.is_some_and(|log| log.start < log.end);
        let unstarted = names(
            self.rows
                .iter()
                .filter(has_records)
                .filter(|row| row.known.committed.is_none()),
        );
        if !unstarted.is_empty() {
            self.skip(
                &format!("the lag in {unstarted}"),
                "no offset is committed there: the member may have begun at the end, or be stuck at its first records",
            );
        }
        let ageless = names(
            self.rows
                .iter()
                .filter(|row| row.known.lag > 0 && row.known.age_ms.is_none()),
        );
        if !ageless.is_empty() {
            let what = format!("how long the records of {ageless} have waited");
            self.skip(&what, "that needs their timestamps, and Read on the topic");
        }
        if self.subject.members.is_none() {
            self.skip("the members", "the coordinator hasn't described them for this user");
        }
        let is_stuck = self
            .found
            .causes
            .iter()
            .any(|cause| cause.kind == CauseKind::StuckPartition);
        if is_stuck || !unstarted.is_empty() || self.rows.iter().any(|row| row.known.waits(self.patience)) {
            if let Some(reason) = self.activity.as_ref().err().cloned() {
                let is_watched = self.subject.partitions.values().any(|it| it.standing_ms.is_some());
                let stuck = if is_watched { "" } else { "stuck partitions, " };
                self.skip(&format!("{stuck}rebalances and the rate of commits"), &reason);
            }
            if let Some(reason) = &evidence.quotas_unknown {
                self.skip("quotas", reason);
            }
        }
    }

    fn is_unexplained(&self) -> bool {
        self.rows.iter().any(|row| row.is_behind(self.patience))
    }

    /// The group's pace, if it is needed and known.
    pub(super) fn pace(&self) -> Option<ReadPace> {
        let pace = self.activity.as_ref().ok()?.pace?;
        let is_long = pace.from_ago_ms.saturating_sub(pace.to_ago_ms) >= self.patience.pace_ms();
        let is_recent = (0..self.patience.stuck_ms()).contains(&pace.to_ago_ms);
        (is_long && is_recent && pace.offsets > 0 && self.is_unexplained()).then_some(pace)
    }

    /// `first_offsets` has each partition's first record since the pace began, or a negative number if there is none.
    pub(super) fn close(mut self, first_offsets: &BTreeMap<TopicPartition, i64>) -> Diagnosis {
        let written = self.rows.iter().map(|row| {
            let (first, end) = (
                *first_offsets.get(row.place)?,
                row.log.map(|log| log.end).or(row.known.end)?,
            );
            Some(if first < 0 { 0.0 } else { (end - first).max(0) as f64 })
        });
        let written: Option<f64> = written.sum();
        match (self.pace(), written) {
            (Some(pace), Some(written)) => self.found.causes.push(forecast(pace, written, lag(&self.rows))),
            (Some(_), None) => self.skip("the pace", "a leader hasn't reported its latest records"),
            (None, _) if self.activity.is_ok() && self.is_unexplained() => {
                self.skip("the pace", "the coordinator has reported too few recent commits");
            }
            (None, _) => {}
        }
        self.found.causes.sort_by_key(|cause| cause.kind);
        self.found
            .causes
            .iter_mut()
            .for_each(|cause| cause.name(&self.subject.group));
        self.found
    }
}

fn forecast(pace: ReadPace, written: f64, lag: u64) -> Cause {
    let reads = pace.offsets as f64 * 1e3 / (pace.from_ago_ms - pace.to_ago_ms) as f64;
    let writes = written * 1e3 / pace.from_ago_ms as f64;
    let rate = |rate: f64| {
        if rate < 100.0 {
            format!("{rate:.1}")
        } else {
            thousands(rate as u64)
        }
    };
    let (span, read, arrived) = (time(pace.from_ago_ms), rate(reads), rate(writes));
    let rates =
        format!("In the last {span} it read {read} records a second, and by their timestamps {arrived} arrived.");
    if writes > reads * (1.0 + STEADY) {
        cause(CauseKind::TooSlow, format!("The group reads too slowly. {rates}"), &[])
    } else if writes >= reads * (1.0 - STEADY) {
        cause(CauseKind::StaysBehind, format!("The group stays behind. {rates}"), &[])
    } else {
        let seconds = lag as f64 / (reads - writes);
        // Records with old timestamps, as in a replay, arrive unseen.
        let condition = if written > 0.0 {
            ""
        } else {
            ", if no more records arrive"
        };
        let problem = format!(
            "The group catches up in about {}{condition}. {rates}",
            seconds_text(seconds)
        );
        Cause {
            catch_up_ms: Some((seconds * 1e3) as u64),
            ..cause(CauseKind::CatchingUp, problem, &[])
        }
    }
}

fn cause(kind: CauseKind, problem: String, rows: &[Row<'_>]) -> Cause {
    let places = rows.iter().map(|row| RecordPlace {
        topic: row.place.0.clone(),
        partition: row.place.1,
        offset: row.offset(),
    });
    Cause {
        kind,
        problem,
        next: kind.next().to_owned(),
        partitions: places.collect(),
        catch_up_ms: None,
    }
}

fn lag(rows: &[Row<'_>]) -> u64 {
    rows.iter().map(|row| row.known.lag).fold(0, u64::saturating_add)
}

fn names<'a, 'b: 'a>(rows: impl IntoIterator<Item = &'a Row<'b>>) -> String {
    some_names(&Vec::from_iter(rows.into_iter().map(Row::name)))
}

/// The sentence that names all partitions but the first.
fn others(rows: &[Row<'_>]) -> String {
    match rows {
        [] | [_] => String::new(),
        [_, rest @ ..] => format!(" Also affected: {}.", names(rest)),
    }
}

fn number(offset: i64) -> String {
    thousands(offset.unsigned_abs())
}

fn time(ms: i64) -> String {
    seconds_text(ms as f64 / 1e3)
}
