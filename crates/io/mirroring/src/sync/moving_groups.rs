//! `check --group`: a group can move only if each of its topics was looked at (TRUE).

use std::collections::BTreeSet;

use metadata::proto::MirrorFinding;
use mirror::finding::{note, unchecked};
use mirror::{Demand, group_findings};
use types::{ErrorCode, TopicName};

use super::{compare_groups, copy_group_settings};
use crate::Mirrors;
use crate::calls::Asked;
use crate::refusal::Refusal;
use crate::running::Setup;
use crate::source::{PROBE, Source};

/// What speaks against a move of these groups. A group moves with all its topics, so `--topics` doesn't count.
pub(crate) async fn check_move(
    mirrors: &Mirrors,
    setup: &Setup,
    groups: &[String],
) -> Result<Vec<MirrorFinding>, Refusal> {
    let asked = Asked::about_all(mirrors, &setup.record.name);
    // The other topics come first. One that starts meanwhile is then seen twice, and not missed.
    let mut findings = other_topics(&asked, &setup.source, groups).await?;
    findings.extend(hidden_topics(&setup.source).await?);
    findings.extend(copy_group_settings(mirrors, setup, groups).await);
    findings.extend(compare_groups(&asked, groups, Demand::Final).await.0);
    Ok(findings)
}

async fn other_topics(asked: &Asked<'_>, source: &Source, groups: &[String]) -> Result<Vec<MirrorFinding>, Refusal> {
    let metadata = source.metadata(None).await?;
    let mut others: BTreeSet<TopicName> = metadata.topics.keys().map(|name| TopicName::new(name)).collect();
    for (topic, _) in asked.selected() {
        others.remove(&topic.name);
    }
    let mut list = source
        .list_groups(&|id| groups.iter().any(|named| named == id), true)
        .await?;
    let mut gaps = Vec::new();
    for (id, group) in source.read_groups(&mut list, &others, true).await {
        gaps.extend(group.gaps_in_other_topics().into_iter().map(|gap| (id.clone(), gap)));
    }
    list.findings.extend(group_findings(&asked.name, &gaps, true));
    Ok(list.findings)
}

/// The source silently leaves out the offsets in topics that the mirror's user may not describe.
async fn hidden_topics(source: &Source) -> Result<Option<MirrorFinding>, Refusal> {
    let metadata = source.metadata(Some(&[TopicName::new(PROBE)])).await?;
    let is_denied = matches!(
        metadata.topics.get(PROBE),
        Some(Err(ErrorCode::TopicAuthorizationFailed))
    );
    let (subject, text) = (
        "topics of the source",
        "the mirror's user may not describe all of them, and a group may read hidden ones",
    );
    Ok(is_denied.then(|| {
        if source.settings.topics.takes(PROBE) {
            unchecked(
                subject,
                text,
                "allow it Describe on the topic '*' there, or name all topics of the groups in topics.include",
            )
        } else {
            note(subject, text, "topics.include must have all topics of the groups")
        }
    }))
}
