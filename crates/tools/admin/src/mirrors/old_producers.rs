//! Finds producers of this cluster whose ids the mirrored logs have, too. Only ids from before level 3 can collide.

use std::collections::{BTreeMap, BTreeSet};

use anyhow::Result;
use metadata::proto::NoArguments;
use types::ProducerId;
use wire::messages::ListTransactionsRequest;

use super::{Call, Finding, MirrorClient, Severity};
use crate::brokers::Brokers;
use crate::connection::Connection;
use crate::transactions::{Selection, list_transactions, selected_producers};

/// A note for each producer of this cluster whose writes to one of the mirrored `topics` could pass as duplicates.
pub async fn shared_producer_ids(connection: &Connection, topics: &[String]) -> Vec<Finding> {
    search(connection, topics).await.unwrap_or_else(|error| {
        let cause = error.to_string();
        let text = format!(
            "their ids weren't compared: {}",
            cause.lines().next().unwrap_or_default()
        );
        vec![Finding::new(Severity::Note, "producers", text, "")]
    })
}

async fn search(connection: &Connection, topics: &[String]) -> Result<Vec<Finding>> {
    let mirrors = MirrorClient::new(connection, "", "")
        .call(Call::List(NoArguments {}))
        .await?
        .mirrors;
    let mirrored = mirrors
        .iter()
        .flat_map(|mirror| &mirror.topics)
        .map(|topic| topic.name.as_str())
        .collect();
    let mut brokers = Brokers::reach(connection).await?;
    let producers = selected_producers(
        &mut brokers,
        Selection {
            topic: None,
            partition: None,
            broker: None,
        },
    )
    .await?;
    let producers: Vec<_> = producers
        .iter()
        .map(|((topic, _), state)| (state.producer_id.0, topic.as_str()))
        .collect();
    let listed = list_transactions(&mut brokers, &ListTransactionsRequest::default()).await?;
    let ids: Vec<_> = listed
        .iter()
        .map(|(_, one)| (one.producer_id.0, one.transactional_id.as_str()))
        .collect();
    Ok(collisions(
        &topics.iter().map(String::as_str).collect(),
        &mirrored,
        &producers,
        &ids,
    ))
}

/// `producers` has producer ids with their topics, and `transactional` has them with their transactional ids.
fn collisions(
    selected: &BTreeSet<&str>,
    mirrored: &BTreeSet<&str>,
    producers: &[(i64, &str)],
    transactional: &[(i64, &str)],
) -> Vec<Finding> {
    let low = producers
        .iter()
        .copied()
        .filter(|(id, topic)| !ProducerId(*id).is_random() && selected.contains(topic));
    let mut foreign: BTreeMap<i64, &str> = low.collect();
    let named = transactional.iter().map(|(id, name)| {
        (
            id,
            format!("with transactional id {name}"),
            "give it a new transactional.id",
        )
    });
    let others = producers.iter().filter(|(_, topic)| !mirrored.contains(topic));
    let others = others.map(|(id, topic)| (id, format!("of topic {topic}"), "restart it"));
    let found = named.chain(others).filter_map(|(id, which, remedy)| {
        let text = format!(
            "the mirrored topic {} has the same producer id, so its records there could pass as duplicates",
            foreign.remove(id)?
        );
        Some(Finding::new(
            Severity::Note,
            format!("producer {id} {which}"),
            text,
            format!("{remedy} before it writes to a topic of the mirror"),
        ))
    });
    found.collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_low_ids_that_this_cluster_uses_itself_collide() {
        let random = ProducerId::random_start(5).0;
        let producers = [
            (1, "m"),
            (2, "m"),
            (3, "m"),
            (random, "m"),
            (1, "own"),
            (2, "own"),
            (4, "own"),
            (random, "own"),
            (3, "other"),
        ];
        let found = collisions(
            &["m"].into(),
            &["m", "other"].into(),
            &producers,
            &[(1, "pay"), (9, "ship")],
        );
        let subjects: Vec<_> = found.into_iter().map(|finding| finding.subject).collect();
        assert_eq!(
            subjects,
            ["producer 1 with transactional id pay", "producer 2 of topic own"]
        );
    }
}
