//! Warnings about connection limits that are so low that they lock out ordinary clients. The limits are still enforced.

use crate::error::Warning;
use crate::host_limits::host_limits;
use crate::sources::properties::Properties;
use crate::value;

/// A connection limit below this causes a warning. One consumer already opens two or three connections per broker.
const CONNECTIONS: i64 = 10;

pub(crate) fn warnings(properties: &Properties) -> Vec<Warning> {
    let given = |key| properties.get(key).unwrap_or_default();
    // A limit of 0 causes no warning, because an operator who sets it means to lock out clients.
    let tight = |limit: i64| (1..CONNECTIONS).contains(&limit);
    let mut warnings = Vec::new();
    let mut warn = |key: &str, message: String| warnings.push(Warning::doubtful(key, message));
    for (key, what) in [
        ("max.connection.creation.rate", "new connections a second"),
        ("max.connections", "connections"),
        ("max.connections.per.ip", "connections from an address"),
    ] {
        if let Some(limit) = value::int(given(key)).ok().map(i64::from).filter(|limit| tight(*limit)) {
            warn(key, format!("{limit} {what} may be too few: each client opens several"));
        }
    }
    let key = "max.connections.per.ip.overrides";
    for (host, limit) in host_limits(given(key)).filter(|(_, limit)| tight(*limit)) {
        warn(
            key,
            format!("{limit} connections from {host} may be too few: each client opens several"),
        );
    }
    warnings
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn limits_that_lock_out_ordinary_clients_cause_a_warning() {
        let named = |text: &str| {
            warnings(&Properties::parse(text))
                .iter()
                .map(Warning::to_string)
                .collect::<Vec<_>>()
        };
        assert_eq!(
            named("max.connection.creation.rate=5\nmax.connections.per.ip.overrides=10.0.0.1:5,10.0.0.2:0,b:50\n"),
            [
                "configuration max.connection.creation.rate: 5 new connections a second may be too few: each client opens several",
                "configuration max.connections.per.ip.overrides: 5 connections from 10.0.0.1 may be too few: each client opens several",
            ]
        );
        assert!(named("max.connections=100\nmax.connections.per.ip=50\nnode.id=1\n").is_empty());
    }
}
