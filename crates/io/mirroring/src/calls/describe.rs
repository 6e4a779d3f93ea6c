//! `list` and `describe`. They don't ask the source, so they also answer when it is gone.

use std::collections::BTreeMap;

use bytes::Bytes;
use futures::future::join_all;
use metadata::proto::mirror_call::Call;
use metadata::proto::{
    MirrorDescription, MirrorFinding, MirrorPartition, MirrorReply, MirrorTopicDescription, NoArguments,
};
use mirror::{finding, shown_settings, skipped_records};
use types::{PartitionIndex, TopicName, TopicPartition};

use super::asked::{Asked, done};
use crate::refusal::Refusal;

/// What the brokers say about the selected partitions.
#[derive(Debug, Default)]
pub(crate) struct Statuses {
    pub(crate) partitions: BTreeMap<TopicPartition, MirrorPartition>,
    findings: Vec<MirrorFinding>,
    bytes_per_second: u64,
}

pub(super) fn list(asked: &Asked<'_>) -> Result<MirrorReply, Refusal> {
    if !asked.name.is_empty() {
        asked.mirror()?;
    }
    let image = asked.mirrors.image();
    let mirrors = image
        .mirrors()
        .filter(|mirror| asked.name.is_empty() || mirror.name == asked.name);
    let mirrors = mirrors.map(|mirror| {
        let topics = about(asked, &mirror.name)
            .selected()
            .into_iter()
            .map(|(topic, state)| MirrorTopicDescription {
                name: topic.name.to_string(),
                state: state.state,
                partition_count: topic.partition_count().unsigned_abs(),
                partitions: Vec::new(),
                // Other clusters limit the size of the list of all mirrors.
                source_id: if asked.name.is_empty() {
                    Bytes::new()
                } else {
                    state.source_topic_id.clone()
                },
                origin_id: if state.source_topic_id == state.topic_id {
                    Bytes::new()
                } else {
                    state.source_topic_id.clone()
                },
            });
        MirrorDescription {
            name: mirror.name.clone(),
            source_cluster_id: mirror.source_cluster_id.clone(),
            settings: shown_settings(&mirror.settings),
            topics: topics.collect(),
            removed_topics: image
                .removed_from_mirror(&mirror.name)
                .into_iter()
                .map(str::to_owned)
                .collect(),
            ..MirrorDescription::default()
        }
    });
    Ok(MirrorReply {
        mirrors: mirrors.collect(),
        generation: image
            .bucket()
            .map(|bucket| bucket.generation.clone())
            .unwrap_or_default(),
        ..done()
    })
}

pub(super) async fn describe(asked: &Asked<'_>) -> Result<MirrorReply, Refusal> {
    let mut reply = list(asked)?;
    let each: Vec<Asked<'_>> = reply.mirrors.iter().map(|mirror| about(asked, &mirror.name)).collect();
    let calls: Vec<_> = each.iter().map(statuses).collect();
    for (mirror, mut statuses) in reply.mirrors.iter_mut().zip(join_all(calls).await) {
        (mirror.findings, mirror.bytes_per_second) = (statuses.findings, statuses.bytes_per_second);
        for topic in &mut mirror.topics {
            for index in 0..topic.partition_count.cast_signed() {
                let name = name_of(&topic.name, index);
                match statuses.partitions.remove(&name) {
                    Some(status) => {
                        mirror.findings.extend(status.problem.clone());
                        mirror.findings.extend(skipped_records(&status));
                        if !status.uncounted.is_empty() {
                            let why = format!(
                                "writes to the source after the stop aren't counted: {}",
                                status.uncounted
                            );
                            mirror
                                .findings
                                .push(finding::unchecked(format!("partition {name}"), why, ""));
                        }
                        topic.partitions.push(status);
                    }
                    None => mirror.findings.push(without_leader(&name)),
                }
            }
        }
        finding::tidy(&mut mirror.findings);
    }
    Ok(reply)
}

pub(super) fn own_status(asked: &Asked<'_>) -> Result<MirrorReply, Refusal> {
    let mirror = asked.mirror()?;
    Ok(MirrorReply {
        partitions: mirror.status(asked.mirrors, &asked.topics),
        findings: mirror.findings(),
        bytes_per_second: mirror.fetching.bytes_per_second(asked.mirrors.now()),
        ..done()
    })
}

pub(crate) async fn statuses(asked: &Asked<'_>) -> Statuses {
    let (replies, findings) = asked.ask_brokers(Call::Status(NoArguments {})).await;
    let (mut all, mut partitions) = (
        Statuses {
            findings,
            ..Statuses::default()
        },
        Vec::new(),
    );
    for reply in replies {
        partitions.extend(reply.partitions);
        all.findings.extend(reply.findings);
        all.bytes_per_second += reply.bytes_per_second;
    }
    // If two brokers answer for a partition, the later leader counts.
    partitions.sort_by_key(|status| status.leader_epoch);
    all.partitions.extend(
        partitions
            .into_iter()
            .map(|status| (name_of(&status.topic, status.partition), status)),
    );
    all
}

pub(super) fn without_leader(name: &TopicPartition) -> MirrorFinding {
    finding::unchecked(
        format!("partition {name}"),
        "no leader answers for it here",
        "`klamm cluster describe` shows the brokers",
    )
}

pub(super) fn name_of(topic: &str, index: i32) -> TopicPartition {
    TopicPartition {
        topic: TopicName::new(topic),
        partition: PartitionIndex(index),
    }
}

fn about<'a>(asked: &Asked<'a>, mirror: &str) -> Asked<'a> {
    Asked {
        name: mirror.to_owned(),
        ..asked.clone()
    }
}
