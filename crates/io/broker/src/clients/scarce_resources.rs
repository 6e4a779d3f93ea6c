//! Joins the findings about scarce resources with the clients that use most of each.

use std::collections::BTreeMap;

use metadata::proto::{FindingKind, ScarceResource, Usage, UsageRow, UsageView};

use super::client_usage::UsageKey;
use crate::context::BrokerContext;

const HEAVIEST: usize = 3;

/// One entry for each resource for which this broker's clients wait.
pub(crate) fn scarce_resources(broker: &BrokerContext) -> Vec<ScarceResource> {
    let mut reasons: BTreeMap<String, Vec<String>> = BTreeMap::new();
    for finding in broker.shared.findings.all() {
        if finding.kind() == FindingKind::ResourceScarce {
            reasons.entry(finding.path).or_default().push(finding.reason);
        }
    }
    let scarce = reasons.into_iter().map(|(resource, reasons)| ScarceResource {
        heaviest: heaviest(broker, &resource),
        reason: reasons.join(", and "),
        resource,
    });
    scarce.collect()
}

/// The addresses of one user and client id count together, as they do for a quota.
fn heaviest(broker: &BrokerContext, resource: &str) -> Vec<UsageRow> {
    let weight = |usage: &Usage| match resource {
        "logins" => usage.connections,
        "network" | "memory" => usage.bytes(),
        // The page cache serves most reads.
        "disk" => usage.bytes_in + usage.bytes_out / 10.0,
        _ => usage.load(),
    };
    let mut clients: BTreeMap<UsageKey, Usage> = BTreeMap::new();
    for (key, usage) in broker.usage.rates(UsageView::Client).rows {
        *clients.entry(UsageKey { address: None, ..key }).or_default() += usage;
    }
    let mut clients = Vec::from_iter(clients);
    clients.sort_by(|(_, a), (_, b)| weight(b).total_cmp(&weight(a)).then(b.load().total_cmp(&a.load())));
    let first = clients.into_iter().take(HEAVIEST);
    first.map(|(key, usage)| key.row(None, usage)).collect()
}

#[cfg(test)]
mod tests {
    use metadata::proto::{Finding, Findings, Message as _};
    use wire::FINDINGS_TAG;
    use wire::messages::DescribeLogDirsRequest;

    use super::*;
    use crate::ClientConnection;
    use crate::apis::fixture::{LoneBroker, topic_id_of};

    #[tokio::test]
    async fn each_resource_has_its_own_three_heaviest_clients() {
        let lone = LoneBroker::with_topics(&[]).await;
        let broker = lone.context();
        for (client_id, addresses, requests, produced, fetched) in [
            ("writer", 1, 1, 500_000, 0),
            ("reader", 1, 1, 0, 900_000),
            ("chatty", 1, 1_000, 0, 0),
            ("many", 9, 1, 1, 0),
        ] {
            for host in 0..addresses {
                let client = ClientConnection::new("PLAINTEXT", ([192, 0, 2, host], 1).into(), 0);
                (0..requests).for_each(|_| broker.usage.on_request(&client, client_id));
                broker.usage.on_produce(&client, None, produced);
                broker.usage.on_fetch(&client, topic_id_of("t"), fetched);
                broker.usage.on_connection_end(&client);
            }
        }
        assert_eq!(scarce_resources(broker), []);
        let findings = ["cpu", "disk", "logins", "memory", "memory"].map(|resource| Finding {
            path: resource.to_owned(),
            ..Finding::default()
        });
        broker
            .shared
            .findings
            .set(FindingKind::ResourceScarce, "", findings.into());
        let request = DescribeLogDirsRequest::default().with_unknown_tagged_field(FINDINGS_TAG, "".into());
        let report = lone.ask(4, &request).await.unknown_tagged_fields[&FINDINGS_TAG].clone();
        let named = Findings::decode(report).unwrap().scarce.into_iter().map(|scarce| {
            let ids = Vec::from_iter(scarce.heaviest.iter().map(UsageRow::client_id));
            format!("{}: {}", scarce.resource, ids.join(" "))
        });
        let expected = [
            "cpu: chatty reader writer",
            "disk: writer reader many",
            "logins: many chatty reader",
            "memory: reader writer many",
        ];
        assert_eq!(Vec::from_iter(named), expected);
    }
}
