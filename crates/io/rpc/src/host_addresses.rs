//! Resolves the host names in `max.connections.per.ip.overrides`.

use std::collections::HashMap;
use std::net::IpAddr;
use std::sync::Arc;
use std::time::Duration;

use tokio::net::lookup_host;
use tokio::time::sleep;

use crate::connections::ConnectionLimits;

/// The delay before a failed DNS lookup is retried. A host's connection limit applies only once its name is resolved.
/// Without retries, a short DNS outage would leave that limit disabled.
const AGAIN: Duration = Duration::from_secs(30);

/// The per-host limits whose host is an IP address, and so needs no DNS lookup.
pub(crate) fn literal(by_host: &[(String, usize)]) -> HashMap<IpAddr, usize> {
    let known = by_host
        .iter()
        .filter_map(|(host, limit)| Some((address(host)?, *limit)));
    known.collect()
}

/// Resolves the host names in the background, until all are found or the limits change.
pub(crate) fn look_up(connections: &Arc<ConnectionLimits>, by_host: &[(String, usize)]) {
    let mut names: Vec<(String, usize)> = by_host.to_vec();
    names.retain(|(host, _)| address(host).is_none());
    if names.is_empty() {
        return;
    }
    let (connections, by_host) = (Arc::downgrade(connections), by_host.to_vec());
    tokio::spawn(async move {
        let mut is_first = true;
        loop {
            let (mut found, mut missing) = (HashMap::new(), Vec::new());
            for (host, limit) in names {
                let answer = lookup_host((host.as_str(), 0)).await.map(Vec::from_iter);
                match answer {
                    Ok(addresses) => {
                        let addresses = addresses.iter().map(|address| address.ip().to_canonical());
                        found.extend(addresses.map(|address| (address, limit)));
                    }
                    Err(error) => {
                        if is_first {
                            tracing::warn!(
                                host,
                                %error,
                                effect = "the host's limit doesn't apply yet",
                                hint = "use the host's IP address",
                                "can't resolve a host in max.connections.per.ip.overrides"
                            );
                        }
                        missing.push((host, limit));
                    }
                }
            }
            let is_current = connections
                .upgrade()
                .is_some_and(|connections| connections.add_addresses(&by_host, &found));
            if missing.is_empty() || !is_current {
                return;
            }
            (names, is_first) = (missing, false);
            sleep(AGAIN).await;
        }
    });
}

fn address(host: &str) -> Option<IpAddr> {
    let address: IpAddr = host.trim_start_matches('[').trim_end_matches(']').parse().ok()?;
    Some(address.to_canonical())
}
