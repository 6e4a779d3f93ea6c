//! `check`: copies what isn't records now, and compares both clusters. A planned stop does the same.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use client::EARLIEST;
use metadata::Mirroring;
use metadata::proto::{CheckMirror, MirrorFinding, MirrorReply, MirrorSeverity, MirrorState};
use metadata::schemas::{SCHEMAS_TOPIC, has_registry};
use mirror::finding::{blocking, note, unchecked, waiting, worst};
use mirror::{
    AfterStop, Demand, Pattern, SourceLeader, SourceMetadata, SourceOffsets, compare_partition, ends_before_stop,
    late_records, missing_start, records_of_new_topic, skipped_records,
};
use tokio::time::{Instant, sleep};
use types::{Offset, TopicName, TopicPartition};

use super::asked::{Asked, Selected, names};
use super::describe::{name_of, statuses, without_leader};
use crate::refusal::Refusal;
use crate::running::Setup;
use crate::source::Source;
use crate::sync::{
    check_move, check_schemas, compare_access, compare_group_defaults, compare_groups, copy_acls, copy_group_settings,
    copy_topics, find_fences, find_leftovers,
};

/// How long `check` waits for the records that were on their way when it began.
const PATIENCE: Duration = Duration::from_secs(2);
/// The pause between two looks at the partitions.
pub(super) const POLL: Duration = Duration::from_millis(50);

/// Both clusters, at one check.
#[derive(Debug, Default)]
pub(super) struct Comparison {
    pub(super) topics: Vec<Selected>,
    pub(super) source: BTreeMap<TopicPartition, SourceOffsets>,
    /// A fingerprint of the source's committed offsets.
    pub(super) commits: u64,
    pub(super) findings: Vec<MirrorFinding>,
}

pub(super) async fn check(asked: &Asked<'_>, call: &CheckMirror) -> Result<MirrorReply, Refusal> {
    let setup = asked.mirror()?.setup(asked.mirrors).await?;
    let mut findings = if call.groups.is_empty() {
        let mut findings = compare(asked, &setup, Demand::Complete).await?.findings;
        findings.extend(not_mirrored(asked, &setup.source).await?);
        findings.extend(compare_group_defaults(asked.mirrors, &setup.source).await);
        findings.extend(compare_access(asked.mirrors, &setup.source).await?);
        findings
    } else {
        let mut findings = check_move(asked.mirrors, &setup, &call.groups).await?;
        findings.extend(find_leftovers(asked.mirrors, &setup, &asked.topics).await?);
        findings.extend(check_schemas(asked.mirrors, &setup).await?);
        findings
    };
    let topics = names(&asked.selected());
    if topics.is_empty() {
        let name = &asked.name;
        findings.push(blocking(
            format!("mirror {name}"),
            "it copies none of these topics",
            format!("`klamm mirror start {name}` starts them"),
        ));
    }
    Ok(MirrorReply {
        is_done: worst(&findings) == MirrorSeverity::Note,
        findings,
        topics,
        ..MirrorReply::default()
    })
}

/// For a stop, it leaves out the topics that are stopped already.
pub(super) async fn compare(asked: &Asked<'_>, setup: &Setup, demand: Demand) -> Result<Comparison, Refusal> {
    let mut comparison = Comparison::default();
    if setup.is_active(&asked.mirrors.image()) {
        let all = setup.source.metadata(None).await?;
        comparison.findings = copy_acls(asked.mirrors, setup).await?;
        comparison
            .findings
            .extend(copy_topics(asked.mirrors, setup, &all, &asked.topics).await?);
        comparison
            .findings
            .extend(copy_group_settings(asked.mirrors, setup, &[]).await);
    }
    comparison
        .findings
        .extend(find_fences(asked.mirrors, setup, &asked.topics));
    comparison
        .findings
        .extend(find_leftovers(asked.mirrors, setup, &asked.topics).await?);
    comparison.topics = asked.selected();
    comparison
        .topics
        .retain(|(_, state)| demand == Demand::Complete || !state.is_stopped());
    let (of_groups, commits) = compare_groups(asked, &[], demand).await;
    comparison.commits = commits;
    comparison.findings.extend(of_groups);
    // Only the answer for a named topic tells a missing permission from a deletion.
    let named: Vec<_> = comparison.topics.iter().map(|(topic, _)| topic.name.clone()).collect();
    let metadata = setup.source.metadata(Some(&named)).await?;
    comparison.list_offsets(asked, &setup.source, &metadata).await;
    // A schema is registered before its records are produced. So the end of `_schemas` is read after theirs.
    let of_schemas = Asked {
        topics: Pattern::parse("--topics", SCHEMAS_TOPIC)?,
        pattern: SCHEMAS_TOPIC.to_owned(),
        ..asked.clone()
    };
    let mut schemas = schemas_beside(asked, &of_schemas, &setup.source).await?;
    comparison.findings.append(&mut schemas.findings);
    let deadline = Instant::now() + PATIENCE;
    loop {
        let mut findings = comparison.compare_partitions(asked, demand).await;
        if !schemas.topics.is_empty() {
            findings.extend(schemas.compare_partitions(&of_schemas, Demand::Complete).await);
        }
        if demand == Demand::Final || worst(&findings) != MirrorSeverity::Waiting || Instant::now() >= deadline {
            comparison.findings.extend(findings);
            comparison.findings.extend(check_schemas(asked.mirrors, setup).await?);
            return Ok(comparison);
        }
        sleep(POLL).await;
    }
}

/// The registry's topic, if the mirror copies it and the call is about other topics. Their records need its schemas.
async fn schemas_beside(asked: &Asked<'_>, of_schemas: &Asked<'_>, source: &Source) -> Result<Comparison, Refusal> {
    let (image, mut schemas, mut topics) = (asked.mirrors.image(), Comparison::default(), of_schemas.selected());
    topics.retain(|(_, state)| !state.is_stopped());
    if topics.is_empty() || !has_registry(&image) {
        return Ok(schemas);
    }
    if !asked.topics.matches(SCHEMAS_TOPIC) {
        let metadata = source.metadata(Some(&[TopicName::new(SCHEMAS_TOPIC)])).await?;
        schemas.topics = topics;
        schemas.list_offsets(of_schemas, source, &metadata).await;
    } else if image
        .topics_of_mirror(&asked.name)
        .any(|(topic, state)| !state.is_stopped() && !asked.topics.matches(topic.name.as_str()))
    {
        schemas.findings.push(note(
            format!("topic {SCHEMAS_TOPIC}"),
            "other topics stay mirrored, and after its stop their new schemas don't arrive",
            "stop it last, or make the source's registry read-only",
        ));
    }
    Ok(schemas)
}

/// Names the source's topics that the answer isn't about, although the call and the settings select them.
async fn not_mirrored(asked: &Asked<'_>, source: &Source) -> Result<Vec<MirrorFinding>, Refusal> {
    let (all, own) = (
        source.metadata(None).await?,
        BTreeSet::from_iter(names(&asked.selected())),
    );
    let others = all
        .topics
        .keys()
        .filter(|name| !own.contains(*name) && asked.topics.matches(name) && source.settings.takes_topic(name));
    let text = "the source has it, and the mirror doesn't copy it";
    Ok(others.map(|name| note(format!("topic {name}"), text, "")).collect())
}

/// The findings for stopped topics that the source has mirrored from this cluster since.
async fn after_failback(asked: &Asked<'_>, source: &Source, topics: BTreeSet<String>) -> Vec<MirrorFinding> {
    let image = asked.mirrors.image();
    let Some(own) = image.cluster_id().filter(|_| !topics.is_empty()) else {
        return Vec::new();
    };
    let followed = source.topics_mirrored_from(&own.0).await;
    let findings = topics.iter().map(|name| match (&followed, format!("topic {name}")) {
        (Ok(followed), subject) if followed.contains(name) => note(
            subject,
            "the source follows this cluster now",
            "`klamm mirror check -b SOURCE:PORT` shows what it lacks",
        ),
        (Ok(_), subject) => unchecked(
            subject,
            "the source has taken it back, so its records beyond the stop may be from either cluster",
            "`klamm mirror start` with --truncate and --topics follows the source again",
        ),
        (Err(refusal), subject) => unchecked(subject, refusal, ""),
    });
    findings.collect()
}

impl Comparison {
    /// Each partition gets its source's offsets, or a finding.
    async fn list_offsets(&mut self, asked: &Asked<'_>, source: &Source, metadata: &SourceMetadata) {
        let (mirror, mut leaders) = (asked.name.as_str(), BTreeMap::new());
        let (mut anew, mut reversed) = (BTreeSet::new(), BTreeSet::new());
        for (topic, state) in &self.topics {
            let (name, subject) = (topic.name.as_str(), format!("topic {}", topic.name));
            if state.state() == MirrorState::Paused {
                self.findings.push(blocking(
                    subject,
                    "it is paused",
                    format!("`klamm mirror resume {mirror}` goes on"),
                ));
                continue;
            }
            if matches!(metadata.topics.get(name), Some(Ok(other)) if other.partitions.len() > topic.partitions.len()) {
                self.findings
                    .push(waiting(subject, "it has more partitions on the source", ""));
            }
            for (index, partition) in topic
                .partitions()
                .filter(|(_, partition)| state.is_stopped() || partition.mirroring != Mirroring::Never)
            {
                let place = name_of(name, index.0);
                let found = if state.is_stopped() {
                    AfterStop::of(metadata, &place, &state.source_topic_id, partition.leader_epoch)
                } else {
                    metadata
                        .leader(name, &state.source_topic_id, index)
                        .map(AfterStop::Same)
                };
                let is_added = partition.mirroring == Mirroring::Never;
                match found {
                    Ok(AfterStop::Same(leader)) if !is_added => _ = leaders.insert(place, leader),
                    Ok(AfterStop::Same(leader) | AfterStop::Anew(leader)) => {
                        anew.insert(place.clone());
                        leaders.insert(place, leader);
                    }
                    Ok(AfterStop::Reversed) => _ = reversed.insert(name.to_owned()),
                    Ok(AfterStop::Deleted) if is_added => {}
                    Ok(AfterStop::Deleted) => {
                        self.findings
                            .push(note(format!("partition {place}"), "the source no longer has it", ""))
                    }
                    Err(problem) if state.is_stopped() => self.findings.push(MirrorFinding {
                        is_unchecked: true,
                        ..problem.finding_for(mirror, name, Some(topic.id), index.0)
                    }),
                    Err(problem) => self
                        .findings
                        .push(problem.finding_for(mirror, name, Some(topic.id), index.0)),
                }
            }
        }
        self.findings.extend(after_failback(asked, source, reversed).await);
        let starts = source.list_offsets(&leaders, EARLIEST).await;
        for ((name, start), end) in starts.into_iter().zip(source.log_ends(&leaders).await.into_values()) {
            match (start, end) {
                (_, Ok(end)) if anew.contains(&name) => self.findings.extend(records_of_new_topic(&name, end)),
                (Ok(start), Ok(end)) => _ = self.source.insert(name, SourceOffsets { start, end }),
                (Err(problem), _) | (_, Err(problem)) => {
                    self.findings
                        .push(problem.finding(mirror, name.topic.as_str(), name.partition.0))
                }
            }
        }
        self.leave_out_aborts(asked, source, &leaders).await;
    }

    /// Lets a source end at a forced stop if it has only aborted transactions beyond it.
    async fn leave_out_aborts(
        &mut self,
        asked: &Asked<'_>,
        source: &Source,
        leaders: &BTreeMap<TopicPartition, SourceLeader>,
    ) {
        let forced: BTreeSet<_> = self
            .topics
            .iter()
            .filter(|(_, state)| state.is_forced())
            .map(|(topic, _)| topic.name.clone())
            .collect();
        if forced.is_empty() {
            return;
        }
        let mut beyond = BTreeMap::new();
        for (name, own) in statuses(asked).await.partitions {
            if let Some((stop, offsets)) = own.stop_offset.zip(self.source.get(&name))
                && forced.contains(&name.topic)
            {
                beyond.insert(name, Offset(stop)..offsets.end);
            }
        }
        for name in source.with_only_aborts(leaders, beyond.clone()).await {
            if let Some((offsets, beyond)) = self.source.get_mut(&name).zip(beyond.get(&name)) {
                offsets.end = beyond.start;
            }
        }
    }

    async fn compare_partitions(&self, asked: &Asked<'_>, demand: Demand) -> Vec<MirrorFinding> {
        let own = statuses(asked).await.partitions;
        let adopted: BTreeSet<_> = self
            .topics
            .iter()
            .filter(|(_, state)| state.is_adopted)
            .map(|(topic, _)| &topic.name)
            .collect();
        let findings =
            self.source
                .iter()
                .filter_map(|(name, source)| match own.get(name).map(|own| (own, own.stop_offset)) {
                    Some((_, Some(stop_offset))) if source.end.0 < stop_offset => Some(ends_before_stop(name)),
                    Some((_, Some(stop_offset))) => late_records(name, source.end.0 - stop_offset),
                    Some((own, None)) => compare_partition(own, *source, demand)
                        .or_else(|| missing_start(own, *source).filter(|_| adopted.contains(&name.topic))),
                    None => Some(without_leader(name)),
                });
        findings.chain(own.values().filter_map(skipped_records)).collect()
    }
}
