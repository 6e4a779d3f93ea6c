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

/// Resolves the host names in the background, until all are found or the limits change. Each name has its own task, so
/// a hanging lookup doesn't delay the limits of other hosts.
pub(crate) fn look_up(connections: &Arc<ConnectionLimits>, by_host: &[(String, usize)]) {
    let all: Arc<[(String, usize)]> = by_host.into();
    for (host, limit) in by_host.iter().filter(|(host, _)| address(host).is_none()).cloned() {
        let (connections, all) = (Arc::downgrade(connections), Arc::clone(&all));
        tokio::spawn(async move {
            let mut is_first = true;
            loop {
                let answer = lookup_host((host.as_str(), 0)).await.map(Vec::from_iter);
                if is_first && let Err(error) = &answer {
                    tracing::warn!(
                        host,
                        %error,
                        effect = "the host's limit doesn't apply yet",
                        hint = "use the host's IP address",
                        "can't resolve a host in max.connections.per.ip.overrides"
                    );
                }
                let addresses = answer.iter().flatten();
                let found = addresses.map(|address| (address.ip().to_canonical(), limit)).collect();
                let is_current = connections
                    .upgrade()
                    .is_some_and(|connections| connections.add_addresses(&all, &found));
                if answer.is_ok() || !is_current {
                    return;
                }
                is_first = false;
                sleep(AGAIN).await;
            }
        });
    }
}

fn address(host: &str) -> Option<IpAddr> {
    let address: IpAddr = host.trim_start_matches('[').trim_end_matches(']').parse().ok()?;
    Some(address.to_canonical())
}
