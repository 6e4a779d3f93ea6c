//! Compares mirrored topics with their successors on the source. The rules are in `mirror::Succession`.

use std::collections::BTreeMap;

use bytes::Bytes;
use client::EARLIEST;
use metadata::proto::{MirrorFinding, MirrorPartition};
use metadata::{MetadataImage, TopicImage};
use mirror::finding::{blocking, unchecked};
use mirror::{SourceMetadata, SourceTopic, SucceededLog, Succession};
use types::{Offset, TopicPartition};

use super::TopicPlan;
use crate::Mirrors;
use crate::calls::{Asked, statuses};
use crate::source::Source;

/// The id that the mirrored topic `name` still follows, if the source's topic was undeleted or rescued from it.
pub(super) fn followed_predecessor<'a>(
    image: &'a MetadataImage,
    name: &str,
    source: &SourceTopic,
) -> Option<&'a Bytes> {
    let state = image.mirror_topic(image.topic(name)?.id)?;
    (!state.is_stopped() && source.succeeds(&state.source_topic_id)).then_some(&state.source_topic_id)
}

/// A successor that the mirror may not follow yet leaves the plan, and becomes a finding.
pub(super) async fn check_successors(
    mirrors: &Mirrors,
    mirror: &str,
    (source, metadata): (&Source, &SourceMetadata),
    plan: &mut TopicPlan,
) {
    let (image, mut partitions) = (mirrors.image(), BTreeMap::new());
    for (mut copied, standing) in std::mem::take(&mut plan.topics) {
        if let (Some(Ok(successor)), Some(topic)) = (metadata.topics.get(&copied.name), image.topic(&copied.name))
            && let Some(former) = followed_predecessor(&image, &copied.name, successor)
        {
            if partitions.is_empty() {
                partitions = statuses(&Asked::about_all(mirrors, mirror)).await.partitions;
            }
            let Some(logs) = logs_of(topic, &partitions, source, metadata).await else {
                plan.findings.push(not_compared(topic, successor));
                continue;
            };
            let is_rescued = !successor.ancestry.undeleted.contains(former);
            let succession = Succession { is_rescued, logs };
            if let Some(loss) = succession.loss(mirror, &copied.name, plan.adopts) {
                plan.findings.push(loss);
                if !plan.adopts {
                    continue;
                }
            }
            copied.diverged = succession.diverged();
        }
        plan.topics.push((copied, standing));
    }
}

/// `None` unless each partition's leaders have answered in both clusters.
async fn logs_of(
    topic: &TopicImage,
    own: &BTreeMap<TopicPartition, MirrorPartition>,
    source: &Source,
    metadata: &SourceMetadata,
) -> Option<Vec<SucceededLog>> {
    let mut leaders = BTreeMap::new();
    for (partition, _) in topic.partitions() {
        let leader = metadata.leader(topic.name.as_str(), &[], partition).ok()?;
        leaders.insert(
            TopicPartition {
                topic: topic.name.clone(),
                partition,
            },
            leader,
        );
    }
    let mut starts = source.list_offsets(&leaders, EARLIEST).await;
    let logs = leaders.keys().map(|name| {
        let log = own.get(name)?;
        Some(SucceededLog {
            own: Offset(log.log_start_offset)..Offset(log.log_end_offset),
            source_start: starts.remove(name)?.ok().filter(|start| *start >= Offset::ZERO)?,
        })
    });
    logs.collect()
}

fn not_compared(topic: &TopicImage, successor: &SourceTopic) -> MirrorFinding {
    let (subject, count) = (format!("topic {}", topic.name), topic.partitions.len());
    if successor.partitions.len() < count {
        let hint = format!("fail over to keep their records, or give it {count} partitions there");
        blocking(
            subject,
            "it has returned on the source without its last partitions",
            hint,
        )
    } else {
        unchecked(
            subject,
            "it has returned on the source, and a leader there or here doesn't answer yet",
            "",
        )
    }
}
