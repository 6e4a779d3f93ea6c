//! What groups lose when a topic is deleted so that a mirror copies it anew. Their offsets can't stay, because the new
//! copy may have other records at them.

use std::collections::BTreeSet;

use anyhow::{Context, Result, bail};

use super::{Call, MirrorClient, NoArguments, mirrors_by_topic};
use crate::brokers::Brokers;
use crate::command_line::CommandLine;
use crate::connection::Connection;
use crate::groups::{SHARE, committed_offsets, listed_groups, start_offsets};
use crate::topics::Deletion;

/// A group's offset in a partition of the topic.
struct Position {
    group: String,
    partition: i32,
    offset: i64,
}

/// Fails if a mirror would copy the topic again after its deletion, and groups have committed in it here.
/// The error has the commands that set their offsets again.
pub async fn check_no_group_has_moved(connection: &Connection, deletion: &Deletion) -> Result<()> {
    let topic = deletion.topic.as_str();
    // Only a user with Describe on the cluster learns the mirror's name.
    let mirror = mirrors_by_topic(connection).await.remove(topic);
    if mirror.is_none() && !deletion.is_mirrored {
        return Ok(());
    }
    let positions = positions_in(connection, topic).await;
    let mut positions = positions.with_context(|| {
        format!("couldn't check whether groups have moved to the mirrored topic {topic}; --accept-lost-offsets deletes it anyway")
    })?;
    // If the brokers can't tell, every group may have moved.
    if !positions.is_empty()
        && let Some(mirror) = mirror
        && let Some(moved) = moved_groups(connection, &mirror, topic).await
    {
        positions.retain(|position| moved.contains(&position.group));
    }
    if positions.is_empty() {
        return Ok(());
    }
    let reset = |position: &Position| {
        let command = CommandLine::new(connection, ["group", "reset-offsets"])
            .name(&position.group)
            .option("--topic", format!("{topic}:{}", position.partition))
            .option("--to-offset", position.offset)
            .flag("--execute");
        format!("  {command}")
    };
    bail!(
        "topic {topic} wasn't deleted, because groups have committed offsets in it here, and its new copy would get those of the source.\n\
         Stop these groups, and run this command again for their final offsets. Then add --accept-lost-offsets.\n\
         When the mirror has copied the same records again, set the offsets:\n{}",
        Vec::from_iter(positions.iter().map(reset)).join("\n")
    )
}

async fn moved_groups(connection: &Connection, mirror: &str, topic: &str) -> Option<BTreeSet<String>> {
    let mut client = MirrorClient::new(connection, mirror, &topic.replace('.', r"\."));
    let reply = client.call_once(&Call::MovedGroups(NoArguments {})).await.ok()?;
    reply.is_done.then_some(reply.groups?.moved.into_iter().collect())
}

async fn positions_in(connection: &Connection, topic: &str) -> Result<Vec<Position>> {
    let (mut brokers, mut positions) = (Brokers::reach(connection).await?, Vec::new());
    for group in listed_groups(&mut brokers).await? {
        let offsets = if group.kind == SHARE {
            start_offsets(&mut brokers, &group.group).await?
        } else {
            let commits = committed_offsets(&mut brokers, &group.group).await?.into_iter();
            commits.map(|(place, commit)| (place, commit.offset)).collect()
        };
        for ((name, partition), offset) in offsets {
            if name == topic {
                let group = group.group.clone();
                positions.push(Position {
                    group,
                    partition,
                    offset,
                });
            }
        }
    }
    Ok(positions)
}
