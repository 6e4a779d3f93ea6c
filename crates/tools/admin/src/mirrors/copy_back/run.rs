//! The steps of `copy-back`. It surveys all partitions before it writes to one.

use std::collections::{BTreeMap, BTreeSet};

use anyhow::Result;
use metadata::schemas::{OWNED_KEY, SCHEMAS_TOPIC};
use mirror::copy_back::Limits;
use serde::Serialize;
use types::Check;
use wire::SCHEMA_REGISTRY_TAG;
use wire::messages::DescribeClusterRequest;

use super::groups::{Commits, own_commits};
use super::partition::WayBack;
use super::readers::new_readers;
use super::returning_groups::ReturningGroups;
use super::unlinked::unlinked_topics;
use crate::groups::TopicPartition;
use crate::mirrors::side::{Sides, subject};
use crate::mirrors::{Finding, MirrorStatus, Severity, State, TopicStatus, check_of};
use crate::notices::Gauge;
use crate::words::thousands;

/// What `copy-back` has done, or would do.
#[derive(Debug, Default, Serialize)]
#[serde(rename_all = "camelCase")]
pub struct CopiedBack {
    /// Whether the source lacks nothing now, so that clients can return to it.
    pub is_done: bool,
    /// Whether nothing was written because of a finding.
    pub is_refused: bool,
    /// The stopped topics, by name.
    pub topics: BTreeMap<String, ReturnedTopic>,
    /// The groups whose offsets were set.
    pub groups: Vec<String>,
    /// What is missing, and what the operator should know.
    pub findings: Vec<Finding>,
    /// The answer that the findings give.
    #[serde(flatten)]
    pub check: Check,
}

/// The records of a topic since its stop.
#[derive(Debug, Default, Serialize)]
#[serde(rename_all = "camelCase")]
pub struct ReturnedTopic {
    /// The records that this run has copied.
    pub records: u64,
    /// The records that earlier runs have copied.
    pub earlier_records: u64,
    /// The keys that this run has deleted, because compaction had removed their tombstones here.
    pub deleted_keys: u64,
    /// Whether records have other offsets on the source, because of markers, aborts or compaction.
    pub is_shifted: bool,
}

type Ways = BTreeMap<TopicPartition, WayBack>;

/// Returns the records and offsets of the mirror's topics, which `topics` has selected. Without `writes`, it only reads.
pub async fn copy_back(
    sides: &mut Sides,
    mirror: &MirrorStatus,
    topics: &str,
    returning: &ReturningGroups,
    accepts_new_readers: bool,
    writes: bool,
    progress: &mut dyn Gauge,
) -> Result<CopiedBack> {
    let mut result = CopiedBack {
        findings: unlinked_topics(sides, mirror, topics).await?,
        ..CopiedBack::default()
    };
    // The offsets come first, so that the copy covers all that the groups had read.
    let (groups, _) = own_commits(&mut sides.own.brokers, mirror).await?;
    let mut ways = Ways::new();
    for topic in &mirror.topics {
        result.survey(sides, topic, &groups, &mut ways).await?;
    }
    let unchecked = result.check_limits(sides, &ways).await?;
    if !accepts_new_readers {
        let with_records = ways.iter().filter(|(_, way)| !way.left.is_empty());
        let topics = with_records.map(|((topic, _), _)| topic.as_str()).collect();
        result.findings.extend(new_readers(sides, topics).await);
    }
    result.check = check_of(&result.findings);
    result.is_refused = !result.check.is_yes();
    if result.is_refused {
        return Ok(result);
    }
    // A run that writes gets the answer from the source.
    if !writes {
        result.findings.extend(unchecked);
    }
    result.copy(sides, &mut ways, writes, progress).await?;
    for (group, mut commits) in groups.clone() {
        commits.retain(|place, _| sides.source.has(place));
        for (place, (offset, _)) in &mut commits {
            *offset = ways.get(place).map_or(*offset, |way| way.translate(*offset));
        }
        if returning
            .set(sides, &group, commits, writes, &mut result.findings)
            .await?
        {
            result.groups.push(group);
        }
    }
    result.look_again(sides, mirror, &ways, &groups).await?;
    result.check = check_of(&result.findings);
    result.is_done = result.check.is_yes();
    Ok(result)
}

/// Whether the topic is `_schemas`, and Klamm's registry protects it on the source.
async fn is_closed_by_registry(sides: &mut Sides, topic: &str, configs: &BTreeMap<String, String>) -> Result<bool> {
    let is_owned = configs
        .get(OWNED_KEY)
        .is_some_and(|it| it.trim().eq_ignore_ascii_case("true"));
    if topic != SCHEMAS_TOPIC || !is_owned {
        return Ok(false);
    }
    let cluster = sides
        .source
        .brokers
        .call_any(&DescribeClusterRequest::default())
        .await?;
    let mut brokers = cluster.brokers.iter();
    Ok(brokers.any(|broker| broker.unknown_tagged_fields.contains_key(&SCHEMA_REGISTRY_TAG)))
}

impl CopiedBack {
    async fn survey(
        &mut self,
        sides: &mut Sides,
        topic: &TopicStatus,
        groups: &BTreeMap<String, Commits>,
        ways: &mut Ways,
    ) -> Result<()> {
        let whole = format!("topic {}", topic.name);
        if !sides.source.has(&(topic.name.clone(), 0)) {
            let hint = "the user of --mirror-config needs Read and Write on it. If it is deleted, choose the others with --topics";
            self.report(Severity::Blocking, whole, "the source doesn't show it", hint);
        } else if matches!(topic.state, State::Failed | State::Stopping) {
            let text = format!("it is {}, so its offsets may not fit the source's", topic.state.name());
            self.report(
                Severity::Blocking,
                whole,
                &text,
                "see `klamm mirror describe`, or choose the others with --topics",
            );
        } else if topic.state == State::Stopped {
            for index in 0..topic.partition_count.cast_signed() {
                let place = (topic.name.clone(), index);
                let commits = groups
                    .values()
                    .filter_map(|commits| Some(commits.get(&place)?.0))
                    .collect();
                let way = self
                    .survey_partition(sides, &place, topic.stop_offset(index), commits)
                    .await?;
                ways.extend(way.map(|way| (place, way)));
            }
        }
        Ok(())
    }

    async fn survey_partition(
        &mut self,
        sides: &mut Sides,
        place: &TopicPartition,
        stop_offset: Option<i64>,
        commits: BTreeSet<i64>,
    ) -> Result<Option<WayBack>> {
        if !sides.source.has(place) {
            let severity = if sides.own.bounds(place).await?.end > 0 {
                Severity::Blocking
            } else {
                Severity::Note
            };
            let hint = "give the topic as many partitions on the source, and run the command again";
            self.report(severity, subject(place), "it was created here after the stop", hint);
            return Ok(None);
        }
        // A partition that was created after the stop has no stop offset. For any other, 0 is right or is refused.
        match WayBack::survey(sides, place, stop_offset.unwrap_or(0), commits).await? {
            Ok(way) => return Ok(Some(way)),
            Err(finding) if stop_offset.is_some() => self.findings.push(finding),
            Err(finding) => {
                let text = format!(
                    "no leader tells its stop offset. If it was created after the stop: {}",
                    finding.text
                );
                self.report(Severity::Waiting, finding.subject, &text, "run the command again");
            }
        }
        Ok(None)
    }

    /// Reports the records that the source would refuse. Returns findings for the partitions whose limits it doesn't tell.
    async fn check_limits(&mut self, sides: &mut Sides, ways: &Ways) -> Result<Vec<Finding>> {
        let mut unchecked = Vec::new();
        for (place, way) in ways.iter().filter(|(_, way)| !way.left.is_empty()) {
            let configs = sides.source.configs(&place.0).await;
            let now = sides.own.brokers.connection().now_ms()?;
            match configs {
                Ok(configs) if is_closed_by_registry(sides, &place.0, &configs).await? => self.report(
                    Severity::Blocking,
                    subject(place),
                    "it has new schemas, and the source's registry lets no client write to it",
                    &format!("records can't be read without their schemas, so set {OWNED_KEY}=false on the source's topic, and run the command again"),
                ),
                Ok(configs) => self
                    .findings
                    .extend(way.find_refused(sides, &Limits::of(&configs, now)).await?),
                Err(error) => unchecked.push(Finding::unchecked(
                    subject(place),
                    format!("the source may refuse its records: {error:#}"),
                    "the user of --mirror-config needs DescribeConfigs on the topic",
                )),
            }
        }
        Ok(unchecked)
    }

    async fn copy(&mut self, sides: &mut Sides, ways: &mut Ways, writes: bool, progress: &mut dyn Gauge) -> Result<()> {
        let all: u64 = ways.values().map(|way| way.left.end.abs_diff(way.left.start)).sum();
        let mut done = 0;
        progress.start();
        for way in ways.values_mut() {
            let earlier = way.copied();
            let on_batch = |offsets: u64| {
                done += offsets;
                progress.advance(done as f64 / all as f64, done, &|rate| {
                    format!(
                        "{} of {} offsets, {}/s",
                        thousands(done),
                        thousands(all),
                        thousands(rate as u64)
                    )
                });
            };
            way.copy(sides, writes, on_batch).await?;
            let topic = self.topics.entry(way.place.0.clone()).or_default();
            topic.records += way.copied() - earlier;
            topic.earlier_records += earlier;
            topic.deleted_keys += way.send_deletions(sides, writes).await?;
            topic.is_shifted |= way.is_shifted;
            if way.unproven_keys > 0 {
                self.findings.push(Finding::unchecked(
                    subject(&way.place),
                    format!("{} of the source's keys are missing here, and nothing proves their deletion", way.unproven_keys),
                    "they stay on the source, so erase there what you have erased here. A proof needs a compacted topic here, \
                     DescribeConfigs on it, and a log start that isn't above the source's",
                ));
            }
            if way.is_restamped {
                self.report(
                    Severity::Note,
                    subject(&way.place),
                    "the source uses LogAppendTime, so the copies have new timestamps",
                    "",
                );
            }
        }
        progress.finish();
        Ok(())
    }

    /// Reports what clients have done here meanwhile, or may still do.
    async fn look_again(
        &mut self,
        sides: &mut Sides,
        mirror: &MirrorStatus,
        ways: &Ways,
        groups: &BTreeMap<String, Commits>,
    ) -> Result<()> {
        for (place, way) in ways {
            let own = sides.own.bounds(place).await?;
            if own.stable > way.left.end {
                self.report(
                    Severity::Waiting,
                    subject(place),
                    "it still gets records here",
                    "stop its producers, and run the command again",
                );
            } else if own.end > own.stable {
                self.report(
                    Severity::Waiting,
                    subject(place),
                    "a transaction is open here",
                    "run the command again when it has ended: see `klamm transaction list`",
                );
            }
        }
        let (now, findings) = own_commits(&mut sides.own.brokers, mirror).await?;
        self.findings.extend(findings);
        for (group, commits) in now {
            // In a topic that isn't stopped, the mirror itself moves the offsets of the source's groups.
            let mut stopped = commits.iter().filter(|(place, _)| ways.contains_key(*place));
            if stopped.any(|(place, commit)| groups.get(&group).and_then(|before| before.get(place)) != Some(commit)) {
                self.report(
                    Severity::Waiting,
                    format!("group {group}"),
                    "it still commits here",
                    "stop its consumers, and run the command again",
                );
            }
        }
        Ok(())
    }

    fn report(&mut self, severity: Severity, subject: String, text: &str, hint: &str) {
        self.findings.push(Finding::new(severity, subject, text, hint));
    }
}
