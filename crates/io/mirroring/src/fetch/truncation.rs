//! `start --truncate`: finds the records that the source lacks, and drops those that the operator has accepted.

use std::collections::{BTreeMap, BTreeSet};
use std::ops::Range;
use std::sync::Arc;

use client::EARLIEST;
use metadata::proto::{self, MirrorFinding, MirrorReply};
use mirror::finding::{PASSED_BY_SOURCE, blocking, note, waiting};
use mirror::{Pattern, Problem, SourceLeader, Standing};
use replicas::{AppendError, MirrorCut, Partition};
use types::{LeaderEpoch, Offset, TopicPartition};

use super::upkeep::cut_logs;
use crate::Mirrors;
use crate::refusal::Refusal;
use crate::running::Running;

/// Compares the leader epochs of this broker's replicas with the source's, as a follower would (KIP-279). A leader
/// reports its cut. A follower reports only an obstacle, because each replica compacts by itself.
pub(crate) async fn find_cuts(mirrors: &Mirrors, mirror: &Running, topics: &Pattern) -> Result<MirrorReply, Refusal> {
    let (source, image) = (&mirror.setup(mirrors).await?.source, mirrors.image());
    let (mut metadata, mut reply) = (source.metadata(None).await?, MirrorReply::default());
    source.find_origins(&mut metadata, &image).await?;
    let mut logs: BTreeMap<TopicPartition, (Arc<Partition>, Offset)> = BTreeMap::new();
    let mut leaders: BTreeMap<TopicPartition, SourceLeader> = BTreeMap::new();
    let mut epochs: BTreeMap<TopicPartition, LeaderEpoch> = BTreeMap::new();
    for partition in image
        .partitions_of(mirrors.shared.local)
        .filter_map(|id| mirrors.replicas.partition(id))
    {
        let name = TopicPartition {
            topic: partition.topic().clone(),
            partition: partition.id().partition,
        };
        let (topic, (last_epoch, log_end)) = (name.topic.as_str(), partition.log_end());
        let Some(Ok(of_source)) = metadata.topics.get(topic) else {
            continue;
        };
        let is_related = matches!(
            Standing::of(&image, &mirror.name, topic, of_source),
            Standing::Running | Standing::Stopped | Standing::Related
        );
        if !is_related || !topics.matches(topic) || !source.settings.topics.takes(topic) {
            continue;
        }
        match metadata.leader(topic, &of_source.id, name.partition) {
            Ok(leader) => {
                epochs.extend((last_epoch != LeaderEpoch::NONE).then(|| (name.clone(), last_epoch.min(leader.epoch))));
                leaders.insert(name.clone(), leader);
                logs.insert(name, (partition, log_end));
            }
            Err(problem) => reply
                .findings
                .push(problem.finding(&mirror.name, topic, name.partition.0)),
        }
    }
    let mut common_ends = BTreeMap::new();
    while !epochs.is_empty() {
        let asked = std::mem::take(&mut epochs);
        for (name, answer) in source.epoch_ends(&leaders, &asked).await {
            let Some(((partition, _), asked)) = logs.get(&name).zip(asked.get(&name)) else {
                continue;
            };
            match answer.map(|end| (end, mirrors.reader.end_of_epoch(partition, end.epoch.min(*asked)))) {
                // Each round asks for a lower epoch.
                Ok((end, Some(own))) if own.epoch < end.epoch.min(*asked) => _ = epochs.insert(name, own.epoch),
                Ok((end, Some(own))) => _ = common_ends.insert(name, own.end_offset.min(end.end_offset)),
                Ok((_, None)) => {}
                Err(problem) => {
                    reply
                        .findings
                        .push(problem.finding(&mirror.name, name.topic.as_str(), name.partition.0))
                }
            }
        }
    }
    let diverged = diverged(mirrors, mirror);
    // The log starts are asked last, so that they cover every deletion that has moved the end of an epoch.
    for (name, start) in source.list_offsets(&leaders, EARLIEST).await {
        match (logs.get(&name), start) {
            (Some((partition, log_end)), Ok(start)) => {
                if !image.is_mirrored(partition.id().topic_id) {
                    reply.findings.extend(before_adoption(&name, partition, start));
                }
                let common_end = common_ends.get(&name).unwrap_or(log_end);
                let own = partition.gauges().log_start_offset..*log_end;
                let offset = cut_offset(&own, *common_end, start, diverged.contains(&name));
                note_cut(mirrors, &mut reply, partition, offset, *log_end).await;
            }
            (_, Err(problem)) => {
                reply
                    .findings
                    .push(problem.finding(&mirror.name, name.topic.as_str(), name.partition.0))
            }
            (None, Ok(_)) => {}
        }
    }
    Ok(reply)
}

fn diverged(mirrors: &Mirrors, mirror: &Running) -> BTreeSet<TopicPartition> {
    let mut led = mirror.led(mirrors);
    led.retain(|led| led.state.lock().following.problem() == Some(&Problem::Diverged));
    led.iter().map(|led| led.name.clone()).collect()
}

/// Where a log with the offsets `own` is cut, if its epochs are the source's up to `common_end`. The epochs of deleted
/// records are unknown. So a log that differs, and has no record in common with the source, is dropped as a whole.
fn cut_offset(own: &Range<Offset>, common_end: Offset, source_start: Offset, has_diverged: bool) -> Offset {
    let differs = has_diverged || common_end < own.end;
    if differs && common_end <= source_start.max(own.start) && own.end > Offset::ZERO {
        common_end.min(own.start).min(own.end.plus(-1))
    } else {
        common_end
    }
}

/// What the operator must know before a partition that takes writes follows a source with this log start offset.
fn before_adoption(name: &TopicPartition, partition: &Partition, source_start: Offset) -> Option<MirrorFinding> {
    let (subject, log) = (
        format!("partition {name}"),
        Some(partition.gauges()).filter(|log| log.is_leader)?,
    );
    if log.oldest_transaction.is_some() {
        // A mirrored partition wouldn't take its marker.
        return Some(waiting(
            subject,
            "a transaction is open here",
            "run the command again when it has ended or timed out",
        ));
    }
    let is_passed = log.log_start_offset < log.log_end_offset && source_start >= log.log_end_offset;
    is_passed.then(|| {
        note(
            subject,
            PASSED_BY_SOURCE,
            "save them first with `klamm consume` if you need them",
        )
    })
}

async fn note_cut(mirrors: &Mirrors, reply: &mut MirrorReply, partition: &Partition, offset: Offset, log_end: Offset) {
    if offset >= log_end {
        return;
    }
    match compacted_beyond(mirrors, partition, offset).await {
        Some(finding) => reply.findings.push(finding),
        None if partition.leader_epoch().is_none() => {}
        None => reply.cuts.push(proto::MirrorCut {
            topic: partition.topic().to_string(),
            partition: partition.id().partition.0,
            offset: offset.0,
            log_end_offset: log_end.0,
        }),
    }
}

async fn compacted_beyond(mirrors: &Mirrors, partition: &Partition, offset: Offset) -> Option<MirrorFinding> {
    let (topic, index) = (partition.topic(), partition.id().partition);
    let pool = mirrors.replicas.reads_of(partition.directory());
    let mark = partition.tier_status().mark;
    let is_tiered = mark.is_some_and(|mark| mark.has_remote() && offset.0 < mark.tiered_end);
    (is_tiered || partition.is_compacted_beyond(offset, pool).await).then(|| {
        let text = if is_tiered {
            "records that the source lacks are tiered, and can't be set aside"
        } else {
            "compaction may have replaced values with those that the source lacks"
        };
        blocking(
            format!("partition {topic}-{index}"),
            text,
            format!(
                "after {}, the mirror copies it again",
                mirror::finding::deletion(topic.as_str(), Some(partition.id().topic_id))
            ),
        )
    })
}

/// Truncates the partitions that this broker leads. A log that has grown since the operator saw its cut is left alone.
pub(crate) async fn truncate(
    mirrors: &Mirrors,
    mirror: &Arc<Running>,
    cuts: &[proto::MirrorCut],
) -> Vec<MirrorFinding> {
    let cuts: BTreeMap<_, _> = cuts
        .iter()
        .filter(|cut| (0..cut.log_end_offset).contains(&cut.offset))
        .map(|cut| ((cut.topic.as_str(), cut.partition), cut))
        .collect();
    let (mut own, mut findings) = (Vec::new(), Vec::new());
    for led in mirror.led(mirrors) {
        let Some(cut) = cuts.get(&(led.name.topic.as_str(), led.name.partition.0)) else {
            continue;
        };
        // A repeated call must not cut what the log has copied since.
        if led.state.lock().following.is_following() {
            continue;
        }
        match compacted_beyond(mirrors, &led.partition, Offset(cut.offset)).await {
            Some(finding) => findings.push(finding),
            None => own.push((
                Arc::clone(&led),
                Offset(cut.log_end_offset),
                MirrorCut::Truncate(Offset(cut.offset)),
            )),
        }
    }
    for (led, error) in cut_logs(mirrors, mirror, own).await {
        let reason = match error {
            AppendError::NotLeader => "its log or its leader has changed meanwhile".to_owned(),
            error => error.to_string(),
        };
        findings.push(waiting(
            format!("partition {}", led.name),
            format!("it wasn't truncated: {reason}"),
            "run the command again",
        ));
    }
    findings
}
