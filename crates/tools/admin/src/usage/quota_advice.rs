//! Chooses the quota that would slow down a row of `klamm top`.

use metadata::proto::Usage;
use metadata::usage::{NAME_BYTES_MAX, REQUEST_BYTES};

use super::report::UsageReport;
use super::row::{Names, Order, Row};

/// A client with fewer requests a second gets no quota for its requests.
const MANY_REQUESTS: f64 = 100.0;

/// The arguments of `klamm quota set`.
#[derive(Debug)]
pub struct QuotaAdvice {
    /// What the quota does, and to whom.
    pub effect: String,
    /// The quota, as `KEY=VALUE`.
    pub quota: String,
    /// The options that name the clients, each with its value.
    pub options: Vec<(&'static str, String)>,
}

impl UsageReport {
    /// A quota for the figure `order` of the first row. `None` if the row uses too little, or if no quota can name it.
    pub fn advice(&self, first: &Row, order: Order) -> Option<QuotaAdvice> {
        let options = entity(&first.names);
        let is_cut = options.iter().any(|(_, name)| name.len() > NAME_BYTES_MAX);
        let whom = match options.as_slice() {
            [] => return None,
            _ if is_cut => return None,
            [("--ip", _)] => "address",
            [("--user", _)] => "user",
            [_] => "client id",
            _ => "user and client id",
        };
        let usage = self.on_busiest_broker(&options, order);
        let reads = order == Order::Out || (order != Order::In && usage.bytes_out > usage.bytes_in);
        let (key, bytes) = if reads {
            ("consumer", usage.bytes_out)
        } else {
            ("producer", usage.bytes_in)
        };
        let is_chatty = order == Order::Requests || (order == Order::Load && usage.requests * REQUEST_BYTES > bytes);
        let half = |rate: f64| Some((rate / 2.0) as u64).filter(|half| *half > 0);
        let (effect, quota) = if whom == "address" {
            (
                "halve the new connections",
                format!("connection_creation_rate={}", half(usage.connections)?),
            )
        } else if is_chatty && usage.requests >= MANY_REQUESTS {
            ("limit the CPU time", "request_percentage=10".to_owned())
        } else {
            (
                "halve the bytes",
                format!("{key}_byte_rate={}KB", half(bytes / 1_024.0)?),
            )
        };
        Some(QuotaAdvice {
            effect: format!("To {effect} of all clients with the first row's {whom}"),
            quota,
            options,
        })
    }

    /// Each broker applies a quota on its own, and all rows of the entity share it.
    fn on_busiest_broker(&self, options: &[(&'static str, String)], order: Order) -> Usage {
        let sums = self.rows_of_brokers.iter().map(|rows| {
            let mut sum = Usage::default();
            for row in rows {
                let own = entity(&row.names);
                if options.iter().all(|option| own.contains(option)) {
                    sum += row.per_second;
                }
            }
            sum
        });
        sums.max_by(|a, b| order.of(a).total_cmp(&order.of(b)))
            .unwrap_or_default()
    }
}

/// No quota names a topic or an empty client id, and an address can't be combined with other names.
fn entity(names: &Names) -> Vec<(&'static str, String)> {
    // `--user` removes this prefix once.
    let prefixed = |user: String| {
        if user.starts_with("User:") {
            format!("User:{user}")
        } else {
            user
        }
    };
    let options = [
        ("--user", names.user.clone().map(prefixed)),
        ("--client-id", names.client_id.clone()),
        ("--ip", names.address.clone().filter(|_| names.user.is_none())),
    ];
    let named = options.into_iter().filter_map(|(option, name)| Some((option, name?)));
    named.filter(|(_, name)| !name.is_empty()).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    /// The advice if one broker has the row twice, as from two addresses, and another once.
    fn advice(names: [Option<&str>; 3], requests: f64, order: Order) -> String {
        let mut row = Row::default();
        [row.names.user, row.names.client_id, row.names.address] = names.map(|name| name.map(str::to_owned));
        row.per_second = Usage {
            bytes_in: 10_240.0,
            bytes_out: 102_400.0,
            requests,
            connections: 30.0,
            throttle_ms: 0.0,
        };
        let report = UsageReport {
            rows_of_brokers: vec![vec![row.clone(); 2], vec![row.clone()]],
            ..UsageReport::default()
        };
        report.advice(&row, order).map_or_else(String::new, |advice| {
            let options = advice.options.iter().map(|(option, name)| format!(" {option} {name}"));
            advice.quota + &String::from_iter(options)
        })
    }

    #[test]
    fn the_quota_fits_the_row_and_the_busiest_broker() {
        let long = "x".repeat(259);
        #[rustfmt::skip]
        let cases = [
            ([Some("u"), Some("c"), Some("::1")], 1.0, Order::Load, "consumer_byte_rate=100KB --user u --client-id c"),
            ([Some("User:u"), Some(""), None], 900.0, Order::In, "producer_byte_rate=10KB --user User:User:u"),
            ([None, Some("c"), None], 900.0, Order::Load, "request_percentage=10 --client-id c"),
            ([None, None, Some("::1")], 1.0, Order::Load, "connection_creation_rate=30 --ip ::1"),
            ([None, Some(""), None], 1.0, Order::Load, ""),
            ([Some("u"), Some(long.as_str()), None], 1.0, Order::Load, ""),
        ];
        for (names, requests, order, expected) in cases {
            assert_eq!(advice(names, requests, order), expected);
        }
    }
}
