//! Reports the node's certificates that have expired, or expire soon. Open connections hide an expiry until a node restarts.

use metadata::proto::{Finding, FindingKind};
use rpc::Certificates;
use types::Clock as _;

use crate::NodeSecurity;

impl Certificates for NodeSecurity {
    fn findings(&self) -> Vec<Finding> {
        let findings = self.stores.iter().filter_map(|(listener, stores)| {
            let now_ms = self.clock.as_ref()?.now().0;
            let expiry = match &stores.server {
                Some(server) => server.expiry(now_ms),
                None => stores.clients.first()?.expiry(now_ms),
            }?;
            let is_between_nodes = !stores.clients.is_empty();
            let kind = if expiry.is_refused && is_between_nodes {
                FindingKind::CertificateRefused
            } else {
                FindingKind::CertificateExpires
            };
            Some(Finding {
                kind: kind.into(),
                path: listener.clone(),
                reason: expiry.problem,
                ..Finding::default()
            })
        });
        findings.chain(self.provider_findings()).collect()
    }
}
