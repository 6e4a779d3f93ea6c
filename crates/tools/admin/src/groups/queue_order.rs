//! What the order of keys holds up in one partition of a share group.

use anyhow::Result;
use serde::Serialize;
use wire::WindowOrder;

use super::listing::{SHARE, listed_groups};
use super::queue_settings::QueueSettings;
use super::share::{InFlight, start_offsets};
use crate::brokers::Brokers;

/// The state of a partition whose group keeps the order of each key.
#[derive(Debug, Default, Serialize)]
#[serde(rename_all = "camelCase")]
pub struct QueueOrder {
    /// The number of records that take room in the window.
    pub unfinished: i64,
    /// The rest of the handover, or 0.
    pub handover_left_ms: u64,
    /// The oldest records for which others wait, in ascending order.
    pub blockers: Vec<Blocker>,
}

/// A record that holds up later records of its key.
#[derive(Debug, Serialize)]
#[serde(rename_all = "camelCase")]
pub struct Blocker {
    /// The record, as a range of one offset.
    pub record: InFlight,
    /// The number of records in the window that wait for it.
    pub waiting: i64,
    /// How long the first of them has waited at the current leader.
    pub waited_ms: u64,
}

impl From<WindowOrder> for QueueOrder {
    fn from(order: WindowOrder) -> Self {
        let blockers = order.blockers.into_iter().map(|blocker| Blocker {
            record: blocker.record.into(),
            waiting: blocker.waiting,
            waited_ms: blocker.waited_ms.try_into().unwrap_or(0),
        });
        Self {
            unfinished: order.unfinished,
            handover_left_ms: order.handover_left_ms.try_into().unwrap_or(0),
            blockers: blockers.collect(),
        }
    }
}

impl QueueOrder {
    /// What slows the whole partition. Every backlog fills the window, so that counts only if one key has most of it.
    pub(super) fn problem(&self, name: &str, settings: &QueueSettings) -> Option<String> {
        if self.handover_left_ms > 0 {
            return Some(format!(
                "{name} delays its older records for up to {} s more, because members may still hold them \
                 (klamm.share.order.handover.ms)",
                self.handover_left_ms.div_ceil(1_000)
            ));
        }
        let window = settings.window.filter(|window| self.unfinished >= *window)?;
        let hot = self.blockers.iter().find(|blocker| blocker.waiting >= window / 2)?;
        Some(format!(
            "{name} has a full window, in which {} records wait for offset {}: its key slows or stops all others",
            hot.waiting, hot.record.first_offset
        ))
    }
}

/// The share groups that read the topic in the order of each key, among the groups that the user may see.
pub async fn ordered_groups(brokers: &mut Brokers, topic: &str) -> Result<Vec<String>> {
    let mut ordered = Vec::new();
    for listed in listed_groups(brokers).await? {
        if listed.kind == SHARE && QueueSettings::of(brokers, &listed.group).await?.ordered == Some(true) {
            let starts = start_offsets(brokers, &listed.group).await?;
            ordered.extend(starts.keys().any(|(name, _)| name == topic).then_some(listed.group));
        }
    }
    Ok(ordered)
}
