//! The nodes' certificates that have expired or expire soon, and the identity provider's keys that they can't load.

use metadata::proto::{ClusterVersions, Finding, FindingKind, Message as _};
use wire::VERSIONS_TAG;

use super::care::{Care, CareKind};
use super::description::NodeDescription;
use super::versions::versions_request;
use crate::connection::Cluster;
use crate::error_advice::accepted;
use crate::printable::printable;

/// Adds the findings of controllers that clients can't ask, through a broker. Returns the controllers that have told theirs.
pub(super) async fn add_controller_certificates(
    cluster: &mut Cluster,
    nodes: &mut [NodeDescription],
) -> anyhow::Result<Vec<i32>> {
    let mut told = Vec::new();
    if nodes.iter().all(|node| node.fenced.is_some()) {
        return Ok(told);
    }
    let response = cluster.call(&versions_request()).await?;
    accepted(
        "asking the controllers",
        response.error_code,
        response.error_message.as_deref(),
    )?;
    let versions = response.unknown_tagged_fields.get(&VERSIONS_TAG).cloned();
    let versions = versions.map(ClusterVersions::decode).transpose()?;
    for controller in versions.unwrap_or_default().controllers {
        let node = nodes
            .iter_mut()
            .find(|node| node.id == controller.node_id && node.fenced.is_none());
        if let Some(node) = node.filter(|_| controller.release.is_some()) {
            node.findings = controller.certificates;
            told.push(node.id);
        }
    }
    Ok(told)
}

/// One line for each keystore with findings of this kind. Listeners often share a keystore.
pub(super) fn certificate_lines(node: &NodeDescription, kind: FindingKind) -> Vec<String> {
    let findings: Vec<&Finding> = node.findings.iter().filter(|it| it.kind() == kind).collect();
    let line = |same: &[&Finding]| {
        let listeners: Vec<&str> = same.iter().map(|it| it.path.as_str()).collect();
        let line = format!(
            "node {}, listener {}: {}",
            node.id,
            listeners.join(", "),
            same.first()?.reason
        );
        Some(printable(&line).into_owned())
    };
    findings
        .chunk_by(|one, next| one.reason == next.reason)
        .filter_map(line)
        .collect()
}

pub(super) fn care_for_certificates(node: &NodeDescription) -> Vec<Care> {
    let kinds = [
        (
            FindingKind::CertificateRefused,
            "; stop no node before that, because nodes refuse this certificate",
        ),
        (FindingKind::CertificateExpires, ""),
    ];
    let care = kinds.into_iter().flat_map(|(kind, warning)| {
        certificate_lines(node, kind).into_iter().map(move |problem| Care {
            kind: CareKind::CertificateExpires,
            problem,
            next: format!("replace the keystore's file, which the node reloads without a restart{warning}"),
        })
    });
    care.collect()
}

pub(super) fn care_for_identity_provider(node: &NodeDescription) -> Vec<Care> {
    let lines = certificate_lines(node, FindingKind::IdentityProviderFails);
    let care = lines.into_iter().map(|line| Care {
        kind: CareKind::IdentityProviderFails,
        problem: format!("can't load the identity provider's keys on {line}"),
        next: "check the provider, and the node's sasl.oauthbearer.jwks.endpoint.url; the node keeps trying".to_owned(),
    });
    care.collect()
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeMap;

    use super::*;
    use crate::cluster::{ClusterDescription, StopCheck, View, needs_care};

    #[test]
    fn every_expiry_is_named_and_a_refused_certificate_makes_each_stop_unsafe() {
        for (kind, safe) in [
            (FindingKind::CertificateExpires, true),
            (FindingKind::CertificateRefused, false),
        ] {
            let finding = |listener: &str| Finding {
                kind: kind.into(),
                path: listener.to_owned(),
                reason: "why".to_owned(),
                ..Finding::default()
            };
            let nodes = vec![NodeDescription {
                id: 1,
                findings: vec![finding("A"), finding("B")],
                ..NodeDescription::default()
            }];
            let verdict = StopCheck::new(&[], &BTreeMap::new(), &[], View::default())
                .with_findings(&nodes)
                .verdict(2);
            assert_eq!(verdict.safe, safe);
            let line = "node 1, listener A, B: why";
            assert_eq!([verdict.refused_certificates, verdict.warnings].concat(), [line]);
            let cluster = ClusterDescription {
                nodes,
                ..ClusterDescription::default()
            };
            assert_eq!(needs_care(&cluster)[0].problem, line);
        }
    }

    #[test]
    fn a_failing_identity_provider_is_a_warning_before_a_stop() {
        let nodes = [NodeDescription {
            id: 1,
            findings: vec![Finding {
                kind: FindingKind::IdentityProviderFails.into(),
                ..Finding::default()
            }],
            ..NodeDescription::default()
        }];
        let verdict = StopCheck::new(&[], &BTreeMap::new(), &[], View::default())
            .with_findings(&nodes)
            .verdict(2);
        assert!(verdict.safe && verdict.warnings.concat().contains("OAuth tokens"));
    }
}
