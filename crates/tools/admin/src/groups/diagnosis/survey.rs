//! Gathers the evidence for many groups at once. Groups that keep up cost one request to each coordinator.

use std::collections::{BTreeMap, BTreeSet};

use client::Isolation;
use metadata::proto::{ActivityCall, GroupActivity, TopicReader};

use super::evidence::{Evidence, Log, reader_of};
use super::questions::{ENTRIES_MAX, Led, Questions};
use super::rules::Case;
use super::subject::{Patience, Subject, SubjectPartition};
use super::verdict::Diagnosis;
use crate::brokers::Brokers;
use crate::groups::{EARLIEST, LATEST, TopicPartition};

/// A group that is further from the last stable offset has records before it, not only transaction markers.
const MARKERS_MAX: i64 = 16;

/// The diagnosis of each group, by name. It never waits for a second sample, and doesn't ask the `silent` brokers.
pub async fn diagnose(
    brokers: &mut Brokers,
    silent: BTreeSet<i32>,
    subjects: Vec<Subject>,
    patience: Patience,
) -> BTreeMap<String, Diagnosis> {
    let mut questions = Questions { brokers, silent };
    let mut evidence = Evidence {
        logs: logs(&mut questions, &suspects(&subjects, patience)).await,
        ..Evidence::default()
    };
    add_transactions(&mut questions, &subjects, patience, &mut evidence).await;
    add_pending_offsets(&mut questions, &subjects, patience, &mut evidence).await;
    add_quotas(&mut questions, &readers(&subjects, patience), &mut evidence).await;
    let mut activities = activities(&mut questions, &subjects).await;
    let asked_ms = questions.brokers.connection().now_ms().unwrap_or_default();
    let mut diagnoses = BTreeMap::new();
    for subject in &subjects {
        let activity = activities.remove(&subject.group);
        let activity = activity.unwrap_or_else(|| Err("the group's coordinator is moving".to_owned()));
        let case = Case::new(subject, &evidence, activity, patience);
        let mut first_offsets = BTreeMap::new();
        if let Some(pace) = case.pace() {
            let (led, since_ms) = (
                by_leader(subject.partitions.iter()),
                asked_ms.saturating_sub(pace.from_ago_ms),
            );
            first_offsets = questions.offsets(&led, since_ms.max(0), Isolation::Uncommitted).await;
        }
        diagnoses.insert(subject.group.clone(), case.close(&first_offsets));
    }
    diagnoses
}

fn by_leader<'a>(partitions: impl Iterator<Item = (&'a TopicPartition, &'a SubjectPartition)>) -> Led {
    let mut led = Led::new();
    for (place, partition) in partitions {
        if let Some(leader) = partition.leader {
            led.entry(leader).or_default().insert(place.clone());
        }
    }
    led
}

fn suspects(subjects: &[Subject], patience: Patience) -> Led {
    let partitions = subjects.iter().flat_map(|subject| &subject.partitions);
    by_leader(partitions.filter(|(_, partition)| partition.is_suspect(patience)))
}

async fn logs(questions: &mut Questions<'_>, led: &Led) -> BTreeMap<TopicPartition, Log> {
    let starts = questions.offsets(led, EARLIEST, Isolation::Uncommitted).await;
    // The end is read first. Otherwise the records of a busy partition would seem to be held back.
    let ends = questions.offsets(led, LATEST, Isolation::Uncommitted).await;
    let stable = questions.offsets(led, LATEST, Isolation::Committed).await;
    let logs = ends.into_iter().filter_map(|(place, end)| {
        let (start, stable) = (*starts.get(&place)?, *stable.get(&place)?);
        (start.min(stable).min(end) >= 0).then_some((place, Log { start, stable, end }))
    });
    logs.collect()
}

/// Finds the offsets at which groups wait for a transaction, and then the transactions.
async fn add_transactions(
    questions: &mut Questions<'_>,
    subjects: &[Subject],
    patience: Patience,
    evidence: &mut Evidence,
) {
    for subject in subjects {
        for (place, partition) in &subject.partitions {
            let (Some(log), Some(leader)) = (evidence.logs.get(place).copied(), partition.leader) else {
                continue;
            };
            let offset = partition.committed.unwrap_or(log.start);
            if log.stable >= log.end || !partition.is_suspect(patience) {
                continue;
            }
            // Without an age, the user may not read the topic, and each denial is a line in the audit log.
            let is_near = partition.age_ms.is_some() && (1..=MARKERS_MAX).contains(&(log.stable - offset));
            if offset == log.stable || (is_near && questions.has_no_record(leader, place, offset..log.stable).await) {
                evidence.held.insert((place.clone(), offset));
            }
        }
    }
    if !evidence.held.is_empty() {
        evidence.blocked = questions.blocked_partitions().await;
    }
}

/// Asks only for the groups that may be stuck.
async fn add_pending_offsets(
    questions: &mut Questions<'_>,
    subjects: &[Subject],
    patience: Patience,
    evidence: &mut Evidence,
) {
    let is_old = |it: &SubjectPartition| it.lag > 0 && it.age_ms >= Some(patience.stuck_ms());
    let mut asked: BTreeMap<i32, Vec<&str>> = BTreeMap::new();
    for subject in subjects.iter().filter(|it| it.partitions.values().any(is_old)) {
        asked.entry(subject.coordinator).or_default().push(&subject.group);
    }
    for (coordinator, groups) in asked {
        for groups in groups.chunks(ENTRIES_MAX) {
            evidence
                .pending
                .extend(questions.pending_offsets(coordinator, groups).await);
        }
    }
}

/// The members that may be behind, each with its topics.
fn readers(subjects: &[Subject], patience: Patience) -> Vec<TopicReader> {
    let mut readers = BTreeSet::new();
    for subject in subjects {
        for (place, member) in subject.owners() {
            let is_behind = |it: &SubjectPartition| it.is_suspect(patience) && it.committed < it.end;
            if subject.partitions.get(&place).is_some_and(is_behind) {
                readers.insert(reader_of(member, &place.0));
            }
        }
    }
    let readers = readers.into_iter();
    readers
        .map(|(client_id, host, topic)| TopicReader { client_id, host, topic })
        .collect()
}

/// Asks every broker, because consumers may fetch from followers.
async fn add_quotas(questions: &mut Questions<'_>, readers: &[TopicReader], evidence: &mut Evidence) {
    for broker in questions.brokers.ids() {
        for readers in readers.chunks(ENTRIES_MAX) {
            let call = ActivityCall {
                readers: readers.to_vec(),
                ..ActivityCall::default()
            };
            match questions.activity(broker, call).await {
                Ok(reply) => evidence.throttled.extend(reply.throttled.into_iter().filter_map(|it| {
                    let reader = it.reader?;
                    Some(((reader.client_id, reader.host, reader.topic), (broker, it.quota)))
                })),
                Err(reason) => evidence.quotas_unknown = Some(reason),
            }
        }
    }
}

async fn activities(
    questions: &mut Questions<'_>,
    subjects: &[Subject],
) -> BTreeMap<String, Result<GroupActivity, String>> {
    let mut asked: BTreeMap<(i32, bool), Vec<String>> = BTreeMap::new();
    let mut found = BTreeMap::new();
    for subject in subjects {
        let has_lag = subject.partitions.values().any(|partition| partition.lag > 0);
        if has_lag || !subject.is_empty() {
            asked
                .entry((subject.coordinator, has_lag))
                .or_default()
                .push(subject.group.clone());
        } else {
            found.insert(subject.group.clone(), Ok(GroupActivity::default()));
        }
    }
    for ((coordinator, with_partitions), groups) in asked {
        for groups in groups.chunks(ENTRIES_MAX) {
            let call = ActivityCall {
                groups: groups.to_vec(),
                with_partitions,
                readers: Vec::new(),
            };
            match questions.activity(coordinator, call).await {
                Ok(reply) => found.extend(reply.groups.into_iter().map(|it| (it.group.clone(), Ok(it)))),
                Err(reason) => found.extend(groups.iter().map(|group| (group.clone(), Err(reason.clone())))),
            }
        }
    }
    found
}
