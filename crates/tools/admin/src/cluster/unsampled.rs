//! The problems of `klamm cluster describe` that the console's other samples don't show.

use anyhow::Result;
use types::Check;

use super::care::{Care, CareKind, needs_care};
use super::certificates::add_controller_certificates;
use super::description::describe_brokers;
use super::failed_mirrors::failed_mirrors;
use crate::connection::Cluster;
use crate::quorum::describe_quorum;

/// Failed mirrors, a stuck drain, and the certificates of separate controllers.
pub async fn unsampled_care(cluster: &mut Cluster) -> Result<Vec<Care>> {
    let mut description = describe_brokers(cluster).await?;
    description.add_quorum(describe_quorum(cluster).await?);
    // The sample of the quorum already has the limits of the view.
    description.check = Check::default();
    add_controller_certificates(cluster, &mut description.nodes).await?;
    description.add_balance(cluster).await;
    let mut care = needs_care(&description);
    care.retain(|it| matches!(it.kind, CareKind::DrainStuck | CareKind::CertificateExpires));
    care.extend(failed_mirrors(cluster).await?);
    description.check.into_result()?;
    Ok(care)
}
