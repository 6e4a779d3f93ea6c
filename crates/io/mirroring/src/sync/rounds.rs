//! Repeats the copies once in each refresh interval.

use std::sync::Arc;

use metadata::proto::{MirrorFinding, MirrorSeverity};
use mirror::Pattern;
use tokio::time::sleep;

use super::{copy_acls, copy_group_settings, copy_own_groups, copy_topics, find_leftovers};
use crate::Mirrors;
use crate::calls::Asked;
use crate::refusal::Refusal;
use crate::running::{Running, UNUSABLE_PAUSE};

/// Runs until the mirror is deleted.
pub(crate) async fn run(mirrors: Arc<Mirrors>, mirror: Arc<Running>) {
    let all = Asked::about_all(&mirrors, &mirror.name);
    loop {
        let setup = mirror.setup(&mirrors).await;
        sleep(setup.map_or(UNUSABLE_PAUSE, |setup| setup.source.settings.refresh_interval)).await;
        let (metadata, groups) = tokio::join!(copy_metadata(&mirrors, &mirror), copy_own_groups(&all, None));
        mirror.report("metadata", metadata.map(lasting));
        mirror.report("groups", groups.map(|reply| lasting(reply.findings)));
    }
}

/// The unfenced broker with the lowest id copies topics, ACLs and groups' settings. It does no harm if two brokers do.
async fn copy_metadata(mirrors: &Mirrors, mirror: &Running) -> Result<Vec<MirrorFinding>, Refusal> {
    let (image, setup) = (mirrors.image(), mirror.setup(mirrors).await?);
    let lowest = image.brokers().find(|registration| !registration.fenced);
    if !setup.is_active(&image) || lowest.is_none_or(|lowest| lowest.id != mirrors.shared.local) {
        return Ok(Vec::new());
    }
    // The ACLs come first, so that a new topic is never without them.
    let metadata = setup.source.metadata(None).await?;
    let mut findings = copy_acls(mirrors, &setup).await?;
    findings.extend(copy_topics(mirrors, &setup, &metadata, &Pattern::default()).await?);
    findings.extend(find_leftovers(mirrors, &setup, &Pattern::default()).await?);
    findings.extend(copy_group_settings(mirrors, &setup, &[]).await);
    Ok(findings)
}

/// `describe` shows what needs the operator, and what couldn't be looked at. `check` shows the rest.
fn lasting(mut findings: Vec<MirrorFinding>) -> Vec<MirrorFinding> {
    findings.retain(|finding| finding.severity() == MirrorSeverity::Blocking || finding.is_unchecked);
    findings
}
