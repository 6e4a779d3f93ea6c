//! What groups lose when a topic is deleted so that a mirror copies it anew. Their offsets can't stay, because the new
//! copy may have other records at them.

use std::collections::BTreeSet;

use anyhow::Result;

use super::mirrors_by_topic;
use crate::brokers::Brokers;
use crate::connection::Connection;
use crate::groups::{SHARE, committed_offsets, listed_groups, start_offsets};

/// The group, partition and offset of each commit in those of `names` that a mirror copies. `None` without such topics.
pub async fn offsets_lost_with(connection: &Connection, names: &[String]) -> Option<Result<Vec<[String; 3]>>> {
    let mirrored = mirrors_by_topic(connection).await.into_keys();
    let topics: BTreeSet<String> = mirrored.filter(|topic| names.contains(topic)).collect();
    if topics.is_empty() {
        return None;
    }
    Some(offsets_in(connection, &topics).await)
}

async fn offsets_in(connection: &Connection, topics: &BTreeSet<String>) -> Result<Vec<[String; 3]>> {
    let (mut brokers, mut rows) = (Brokers::reach(connection).await?, Vec::new());
    for group in listed_groups(&mut brokers).await? {
        let offsets = if group.kind == SHARE {
            start_offsets(&mut brokers, &group.group).await?
        } else {
            let commits = committed_offsets(&mut brokers, &group.group).await?.into_iter();
            commits.map(|(place, commit)| (place, commit.offset)).collect()
        };
        for ((topic, index), offset) in offsets {
            if topics.contains(&topic) {
                rows.push([group.group.clone(), format!("{topic}:{index}"), offset.to_string()]);
            }
        }
    }
    Ok(rows)
}
