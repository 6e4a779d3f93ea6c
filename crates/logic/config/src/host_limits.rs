//! `host:limit` pairs, as in `max.connections.per.ip.overrides`.

use crate::value;

/// Parses `host:limit` pairs, and skips invalid ones. An IPv6 address may be in brackets.
pub fn host_limits(text: &str) -> impl Iterator<Item = (&str, i64)> {
    value::list(text).into_iter().filter_map(host_limit)
}

pub(crate) fn host_limit(pair: &str) -> Option<(&str, i64)> {
    let (host, limit) = pair.rsplit_once(':')?;
    let limit = value::int(limit).ok().filter(|limit| *limit >= 0)?;
    Some((host.trim(), i64::from(limit))).filter(|(host, _)| !host.is_empty())
}
