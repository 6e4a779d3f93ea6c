//! Reads the groups' offsets, with their metadata.

use std::collections::{BTreeMap, BTreeSet};

use anyhow::Result;
use mirror::Filter;
use types::ErrorCode;
use wire::messages::OffsetFetchRequest;
use wire::protocol::StrBytes;

use crate::brokers::Brokers;
use crate::error_advice::{accepted, is_refused_with};
use crate::groups::{SHARE, TopicPartition, at_coordinator, listed_groups, members_of, start_offsets};
use crate::message_fields::group_id;
use crate::mirrors::{Finding, MirrorStatus, Severity};

/// The newest version of OffsetFetch that Kafka 2.8 has.
const OFFSET_FETCH_VERSION: i16 = 7;

/// A group's offsets, each with its metadata. Kafka Streams keeps its stream time there.
pub(super) type Commits = BTreeMap<TopicPartition, (i64, StrBytes)>;

/// The offsets in the mirror's topics of each group here, and findings about groups whose offsets aren't final.
pub(super) async fn own_commits(
    brokers: &mut Brokers,
    mirror: &MirrorStatus,
) -> Result<(BTreeMap<String, Commits>, Vec<Finding>)> {
    let topics: BTreeSet<&str> = mirror.topics.iter().map(|topic| topic.name.as_str()).collect();
    let groups = Filter::of(&mirror.settings, "groups")?;
    let (mut all, mut findings) = (BTreeMap::new(), Vec::new());
    for group in listed_groups(brokers).await? {
        let name = group.group.as_str();
        let mut report = |severity, text: &str, hint: &str| {
            findings.push(Finding::new(severity, format!("group {name}"), text, hint))
        };
        let takes = |topic: &str| topics.contains(topic);
        let commits = if group.kind == SHARE {
            fetch_starts(brokers, name, takes).await
        } else {
            fetch(brokers, name, true, takes).await
        };
        let mut commits = match commits {
            Err(error) if is_refused_with(&error, ErrorCode::UnstableOffsetCommit) => {
                report(
                    Severity::Waiting,
                    "an open transaction has offsets for it here",
                    "run the command again when the transaction has ended",
                );
                continue;
            }
            commits => commits?,
        };
        if !groups.takes(name) {
            if !std::mem::take(&mut commits).is_empty() {
                report(
                    Severity::Note,
                    "the mirror's settings leave it out, so its offsets aren't copied back",
                    "",
                );
            }
        } else if !group.is_empty() {
            let members = members_of(brokers, &group).await?;
            let mut assigned = members.iter().flat_map(|member| member.partitions.keys()).peekable();
            // During a rebalance nothing is assigned.
            if (assigned.peek().is_none() && !commits.is_empty())
                || assigned.any(|topic| topics.contains(topic.as_str()))
            {
                report(
                    Severity::Waiting,
                    "it still has members here",
                    "stop them, and run the command again",
                );
            }
        }
        all.extend((!commits.is_empty()).then(|| (name.to_owned(), commits)));
    }
    Ok((all, findings))
}

/// The start offsets of a share group.
pub(super) async fn fetch_starts(brokers: &mut Brokers, group: &str, takes: impl Fn(&str) -> bool) -> Result<Commits> {
    let starts = match start_offsets(brokers, group).await {
        Err(error) if is_refused_with(&error, ErrorCode::GroupIdNotFound) => BTreeMap::new(),
        starts => starts?,
    };
    let taken = starts.into_iter().filter(|(place, _)| takes(&place.0));
    Ok(taken
        .map(|(place, offset)| (place, (offset, StrBytes::default())))
        .collect())
}

pub(super) async fn fetch(
    brokers: &mut Brokers,
    group: &str,
    is_stable: bool,
    takes: impl Fn(&str) -> bool,
) -> Result<Commits> {
    let request = OffsetFetchRequest::default()
        .with_group_id(group_id(group))
        .with_topics(None)
        .with_require_stable(is_stable);
    let what = format!("reading the offsets of group {group}");
    at_coordinator(brokers, group, async |brokers, coordinator| {
        let response = brokers.call_up_to(coordinator, &request, OFFSET_FETCH_VERSION).await?;
        accepted(&what, response.error_code, None)?;
        let mut commits = Commits::new();
        for topic in response.topics.into_iter().filter(|topic| takes(topic.name.as_str())) {
            for one in topic.partitions {
                accepted(&what, one.error_code, None)?;
                if one.committed_offset >= 0 {
                    commits.insert(
                        (topic.name.to_string(), one.partition_index),
                        (one.committed_offset, one.metadata.unwrap_or_default()),
                    );
                }
            }
        }
        Ok(commits)
    })
    .await
}
