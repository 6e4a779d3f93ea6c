//! Parses a list of bootstrap servers, with the short forms that Kafka's Java client and librdkafka take.

use std::net::Ipv6Addr;

/// The lowest port that is recognised after an IPv6 address without brackets. A lower number is part of the address.
const LOWEST_BARE_PORT: u16 = 1_024;

/// Splits a comma-separated list, and writes each address as `host:port`.
pub(crate) fn addresses(list: &str) -> Vec<String> {
    // Strip a prefix such as `SASL_SSL://`, which Kafka's Java clients ignore too.
    let bare = list.split(',').filter_map(|server| server.rsplit("://").next());
    bare.map(str::trim)
        .filter(|address| !address.is_empty())
        .map(complete)
        .collect()
}

/// Whether two lists have a server in common, and so name one cluster.
pub fn share_an_address(one: &str, other: &str) -> bool {
    let other = comparable(other);
    comparable(one).iter().any(|address| other.contains(address))
}

/// Whether `all` has every server of `some`.
pub fn are_among(some: &str, all: &str) -> bool {
    let all = comparable(all);
    comparable(some).iter().all(|address| all.contains(address))
}

fn comparable(list: &str) -> Vec<String> {
    let plain = |address: String| match address.to_lowercase().strip_prefix("localhost:") {
        Some(port) => format!("127.0.0.1:{port}"),
        None => address.to_lowercase(),
    };
    addresses(list).into_iter().map(plain).collect()
}

/// Adds what is missing: `localhost` for an empty host, as in Java, and the port 9092, as in librdkafka.
fn complete(address: &str) -> String {
    let parts = address.rsplit_once(':');
    match parts.and_then(|(host, port)| Some((host, port.parse::<u16>().ok()?))) {
        Some(("" | "[]", port)) => format!("localhost:{port}"),
        Some((host, port)) if !host.contains(':') || host.ends_with(']') => format!("{host}:{port}"),
        Some((host, port)) if port >= LOWEST_BARE_PORT && host.parse::<Ipv6Addr>().is_ok() => {
            format!("[{host}]:{port}")
        }
        _ if address.contains(':') && !address.starts_with('[') => format!("[{address}]:9092"),
        _ => format!("{address}:9092"),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn short_forms_are_completed() {
        for (given, expected) in [
            ("a:1, b ,,", "a:1,b:9092"),
            (":9092,SASL_SSL://:9093", "localhost:9092,localhost:9093"),
            ("PLAINTEXT://a:1, SSL://[::1]:2", "a:1,[::1]:2"),
            ("::1,[::1],fe80::1:2", "[::1]:9092,[::1]:9092,[fe80::1:2]:9092"),
            ("::1:9093,0:0:0:0:0:0:0:1:29092", "[::1]:9093,[0:0:0:0:0:0:0:1]:29092"),
            (" , ", ""),
        ] {
            assert_eq!(addresses(given).join(","), expected);
            assert_eq!(addresses(expected).join(","), expected);
        }
    }
}
