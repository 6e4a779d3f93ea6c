//! Repeats the copies once in each refresh interval.

use std::sync::Arc;

use metadata::proto::{MirrorFinding, MirrorSeverity};
use mirror::Pattern;
use tokio::time::sleep;

use super::{copy_acls, copy_group_settings, copy_own_groups, copy_topics, find_leftovers};
use crate::context::BrokerContext;
use crate::mirrors::calls::Asked;
use crate::mirrors::refusal::Refusal;
use crate::mirrors::running::{Running, UNUSABLE_PAUSE};

/// Runs until the mirror is deleted.
pub(in crate::mirrors) async fn run(broker: Arc<BrokerContext>, mirror: Arc<Running>) {
    let all = Asked::about_all(&broker, &mirror.name);
    loop {
        let setup = mirror.setup(&broker).await;
        sleep(setup.map_or(UNUSABLE_PAUSE, |setup| setup.source.settings.refresh_interval)).await;
        let (metadata, groups) = tokio::join!(copy_metadata(&broker, &mirror), copy_own_groups(&all, None));
        mirror.report("metadata", metadata.map(lasting));
        mirror.report("groups", groups.map(|reply| lasting(reply.findings)));
    }
}

/// The unfenced broker with the lowest id copies topics, ACLs and groups' settings. It does no harm if two brokers do.
async fn copy_metadata(broker: &BrokerContext, mirror: &Running) -> Result<Vec<MirrorFinding>, Refusal> {
    let (image, setup) = (broker.mirrors.image(), mirror.setup(broker).await?);
    let lowest = image.brokers().find(|registration| !registration.fenced);
    if !setup.is_active(&image) || lowest.is_none_or(|lowest| lowest.id != broker.shared.local) {
        return Ok(Vec::new());
    }
    // The ACLs come first, so that a new topic is never without them.
    let metadata = setup.source.metadata(None).await?;
    let mut findings = copy_acls(broker, &setup).await?;
    findings.extend(copy_topics(broker, &setup, &metadata, &Pattern::default()).await?);
    findings.extend(find_leftovers(broker, &setup, &Pattern::default()).await?);
    findings.extend(copy_group_settings(broker, &setup, &[]).await);
    Ok(findings)
}

/// `describe` shows what needs the operator, and what couldn't be looked at. `check` shows the rest.
fn lasting(mut findings: Vec<MirrorFinding>) -> Vec<MirrorFinding> {
    findings.retain(|finding| finding.severity() == MirrorSeverity::Blocking || finding.is_unchecked);
    findings
}
