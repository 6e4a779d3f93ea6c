//! Finds the topics that the mirror doesn't link to the source's topic of the same name.
//!
//! Clients that return to such a topic would miss records without an error. So only the operator can leave it out.

use std::collections::{BTreeMap, BTreeSet};

use anyhow::{Context as _, Result};
use bytes::Bytes;
use client::metadata_request;
use metadata::proto::{MirrorDescription, MirrorTopicDescription};
use metadata::record::uuid_bytes;
use mirror::{Filter, Pattern};
use wire::{ANCESTRY_TAG, ancestry_of};

use crate::mirrors::side::{Side, Sides};
use crate::mirrors::{Call, Finding, MirrorStatus, NoArguments, Severity, reply_in, request_for};

const LEAVE_OUT: &str =
    "To go back without it, choose the others with --topics, or add it to the mirror's topics.exclude";

/// Each topic's id and those of its predecessors, by name. A cluster without topic ids has none.
type Lineages = BTreeMap<String, Vec<Bytes>>;

/// A finding for each topic that `topics` selects, and whose records don't return.
pub(super) async fn unlinked_topics(sides: &mut Sides, mirror: &MirrorStatus, topics: &str) -> Result<Vec<Finding>> {
    let (pattern, filter) = (
        Pattern::parse("--topics", topics)?,
        Filter::of(&mirror.settings, "topics")?,
    );
    let all = list(&mut sides.own, "").await?;
    let listed = list(&mut sides.own, &mirror.name)
        .await?
        .pop()
        .context("the reply describes no mirror")?;
    let (here, there) = tokio::try_join!(lineages(&mut sides.own), lineages(&mut sides.source))?;
    let mut findings = replaced_on_source(mirror, &listed, &here, &there);
    let of_mirrors = BTreeSet::from_iter(all.iter().flat_map(|one| &one.topics).map(|topic| &topic.name));
    let mut others = BTreeSet::from_iter(here.keys().chain(&listed.removed_topics));
    for topic in &mirror.topics {
        others.remove(&topic.name);
    }
    others.retain(|name| pattern.matches(name) && !name.starts_with("__"));
    for name in others {
        let is_expected = there.contains_key(name)
            && filter.takes(name)
            && !of_mirrors.contains(name)
            && !bugs::is_planted(bugs::Bug::UndeleteForgetsMirror);
        let subject = format!("topic {name}");
        findings.push(if listed.removed_topics.contains(name) {
            Finding::new(
                if is_expected {
                    Severity::Blocking
                } else {
                    Severity::Note
                },
                subject,
                "it was deleted or replaced here, so its records since the stop aren't copied back",
                format!("undelete or rescue it under this name, or copy them with a consumer. {LEAVE_OUT}"),
            )
        } else if is_expected && has_records(&mut sides.own, name).await? {
            Finding::new(
                Severity::Blocking,
                subject,
                "both clusters have it, but the mirror doesn't link them, so its records here aren't copied back",
                format!("copy them with a consumer. {LEAVE_OUT}"),
            )
        } else {
            Finding::new(
                Severity::Note,
                subject,
                "it didn't come from this mirror, so it isn't copied back",
                "if the source needs it, create it there and copy it with a consumer",
            )
        });
    }
    Ok(findings)
}

/// The mirror's topics whose name the source has given to another topic.
fn replaced_on_source(
    mirror: &MirrorStatus,
    listed: &MirrorDescription,
    here: &Lineages,
    there: &Lineages,
) -> Vec<Finding> {
    // If nothing was mirrored, no offset refers to a record of the earlier topic.
    let with_copies = mirror
        .topics
        .iter()
        .filter(|topic| topic.partitions.iter().any(|one| one.stop_offset != Some(0)));
    let with_copies: BTreeSet<&String> = with_copies.map(|topic| &topic.name).collect();
    let is_replaced = |topic: &&MirrorTopicDescription| {
        let mut known = here.get(&topic.name).into_iter().flatten().chain([&topic.source_id]);
        let found = there
            .get(&topic.name)
            .filter(|ids| !ids.is_empty() && !topic.source_id.is_empty());
        with_copies.contains(&topic.name) && found.is_some_and(|ids| !known.any(|id| ids.contains(id)))
    };
    let findings = listed.topics.iter().filter(is_replaced).map(|topic| {
        Finding::new(
            Severity::Blocking,
            format!("topic {}", topic.name),
            "it was created again on the source, so the offsets here don't fit",
            "choose the other topics with --topics. Copy this one with a consumer, and reset its groups on the source",
        )
    });
    findings.collect()
}

async fn list(side: &mut Side, mirror: &str) -> Result<Vec<MirrorDescription>> {
    let request = request_for(mirror, "", Call::List(NoArguments {}));
    Ok(reply_in(&side.brokers.call_any(&request).await?)?.mirrors)
}

async fn lineages(side: &mut Side) -> Result<Lineages> {
    let request = metadata_request(None).with_unknown_tagged_field(ANCESTRY_TAG, Bytes::new());
    let topics = side.brokers.call_any(&request).await?.topics;
    let lineages = topics.iter().filter_map(|topic| {
        let mut ids = ancestry_of(topic).predecessors;
        ids.extend((!topic.topic_id.is_nil()).then(|| uuid_bytes(topic.topic_id)));
        Some((topic.name.as_ref()?.to_string(), ids))
    });
    Ok(lineages.collect())
}

async fn has_records(side: &mut Side, topic: &str) -> Result<bool> {
    let places = side.brokers.router.partitions(topic);
    for place in &places {
        let bounds = side.bounds(place).await?;
        if bounds.start < bounds.end {
            return Ok(true);
        }
    }
    Ok(false)
}
