//! Finds the groups that read each topic.

use std::collections::{BTreeMap, BTreeSet};

use anyhow::{Context as _, Result};

use super::listing::{SHARE, listed_groups};
use super::members::members_of;
use super::offsets::committed_offsets;
use super::share::share_offsets;
use crate::brokers::Brokers;

/// The groups with offsets or assigned partitions in each topic. It fails unless the user may describe all groups.
pub async fn readers_by_topic(brokers: &mut Brokers) -> Result<BTreeMap<String, BTreeSet<String>>> {
    // Coordinators list only the groups that the user may describe. Only a permission on all covers an unused name.
    let probed = committed_offsets(brokers, "unused-by-klamm").await;
    probed.context("finding a topic's groups needs DESCRIBE on all groups")?;
    let mut readers: BTreeMap<String, BTreeSet<String>> = BTreeMap::new();
    for listed in listed_groups(brokers).await? {
        let mut places = if listed.kind == SHARE {
            Vec::from_iter(share_offsets(brokers, &listed.group).await?.into_keys())
        } else {
            Vec::from_iter(committed_offsets(brokers, &listed.group).await?.into_keys())
        };
        if !listed.is_empty() {
            for member in members_of(brokers, &listed).await? {
                places.extend(member.places());
            }
        }
        for (topic, _) in places {
            readers.entry(topic).or_default().insert(listed.group.clone());
        }
    }
    Ok(readers)
}
