//! The last step of an undelete: waits until the coordinators have given the groups the offsets that they had at the
//! topic's deletion.

use anyhow::{Error, Result, ensure};
use bytes::Bytes;
use coordinator::record::SaveCause;
use metadata::proto::SavedOffset;
use serde::Serialize;
use tokio::time::Instant;
use types::{ErrorCode, TopicId};

use super::listing::{ListedGroup, listed_groups};
use super::retry::Retry;
use super::saved::{saved_groups, saved_offsets};
use super::undo::{Chosen, UndoPlan};
use crate::brokers::Brokers;
use crate::error_advice::is_refused_with;
use crate::topics::PlannedGroup;
use crate::words::utc_text;

/// A group that had offsets in the undeleted topic.
#[derive(Debug, Clone, Serialize)]
pub struct RestoredGroup {
    /// The group id.
    pub group: String,
    /// The number of partitions in which it has its saved offset now.
    pub partitions: usize,
    /// Why it lacks some, and what to do.
    pub problem: Option<String>,
}

/// The groups that had offsets in the kept topic `deleted`.
pub(crate) async fn offsets_at_deletion(brokers: &mut Brokers, deleted: TopicId) -> Result<Vec<PlannedGroup>> {
    let (deleted, retry) = (Bytes::copy_from_slice(deleted.0.as_bytes()), Retry::new(brokers));
    let groups = loop {
        match saved_groups(brokers, deleted.clone()).await {
            Err(error) if retry.allows(&error) => retry.pause(brokers).await,
            result => break result?,
        }
    };
    let mut planned = Vec::new();
    for group in groups.into_keys() {
        let copies = copies_of(brokers, &group, &deleted).await?;
        let offsets = copies
            .iter()
            .filter(|copy| copy.offset >= 0)
            .map(|copy| (copy.partition, copy.offset));
        planned.push(PlannedGroup {
            group,
            offsets: offsets.collect(),
        });
    }
    Ok(planned)
}

/// Checks that each group of the topic `deleted` has its offsets in the undeleted successor. It may be repeated.
pub async fn restore_offsets(brokers: &mut Brokers, deleted: TopicId) -> Result<Vec<RestoredGroup>> {
    let deleted = Bytes::copy_from_slice(deleted.0.as_bytes());
    // Coordinators and leaders may not know the successor yet, which shows in many ways.
    let (retry, deadline) = (Retry::new(brokers), Instant::now() + brokers.timeout());
    let may_pass =
        |error: &Error| Instant::now() < deadline && !is_refused_with(error, ErrorCode::GroupAuthorizationFailed);
    let groups = loop {
        match saved_groups(brokers, deleted.clone()).await {
            Err(error) if may_pass(&error) => retry.pause(brokers).await,
            result => break result?,
        }
    };
    let listed = listed_groups(brokers).await?;
    let mut restored = Vec::new();
    for (group, deleted_ms) in groups {
        let outcome = loop {
            match returned_partitions(brokers, &group, &listed, &deleted).await {
                Err(error) if may_pass(&error) => retry.pause(brokers).await,
                result => break result,
            }
        };
        let partitions = outcome.as_ref().copied().unwrap_or(0);
        let advice = format!(
            "see `klamm group undo {} --at {}`",
            types::shell::name(&group),
            utc_text(deleted_ms)
        );
        let problem = outcome.err().map(|error| format!("{error:#}; {advice}"));
        restored.push(RestoredGroup {
            group,
            partitions,
            problem,
        });
    }
    Ok(restored)
}

async fn copies_of(brokers: &mut Brokers, group: &str, deleted: &Bytes) -> Result<Vec<SavedOffset>> {
    let mut copies = saved_offsets(brokers, group).await?.copies;
    copies.retain(|copy| copy.cause == SaveCause::TopicDeletion as i32 && copy.topic_id == *deleted);
    Ok(copies)
}

/// The number of partitions in which the group has its saved offset again.
async fn returned_partitions(
    brokers: &mut Brokers,
    group: &str,
    listed: &[ListedGroup],
    deleted: &Bytes,
) -> Result<usize> {
    let mut chosen = Chosen::new();
    for copy in copies_of(brokers, group, deleted).await? {
        if copy.returns_by_itself && !copy.target_id.is_empty() {
            chosen.insert((copy.topic.clone(), copy.partition), copy);
        }
    }
    ensure!(
        !chosen.is_empty(),
        "the coordinator doesn't know the undeleted topic, or you may not describe it"
    );
    let count = chosen.values().filter(|copy| copy.offset >= 0).count();
    if chosen.values().any(|copy| copy.is_share) {
        UndoPlan::new(brokers, group, listed, chosen)
            .await?
            .inherit_share_state(brokers)
            .await?;
    }
    Ok(count)
}
