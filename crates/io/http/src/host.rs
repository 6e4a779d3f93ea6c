//! The host names that another web site can't point at a server (DNS rebinding).

use std::net::IpAddr;

/// Whether DNS has no say in what the host means.
#[must_use]
pub fn is_fixed_host(host: &str) -> bool {
    let last_label = host.rsplit('.').next().unwrap_or(host);
    last_label.eq_ignore_ascii_case("localhost") || host.trim_matches(['[', ']']).parse::<IpAddr>().is_ok()
}
