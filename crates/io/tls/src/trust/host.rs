//! Checks that a server's certificate names its host, like Java's `HostnameChecker`.

use std::net::IpAddr;

use x509_parser::prelude::GeneralName;

use crate::certificate::{Certificate, ip_address};

/// Checks that the certificate is valid for `host`. An IP address must be among the certificate's subject alternative
/// names. A host name may also match the CN, but only if the certificate has no DNS name.
pub(crate) fn check_host(leaf: &Certificate<'_>, host: &str) -> Result<(), String> {
    let address = host.parse::<IpAddr>().ok();
    let common_name = leaf.common_name().filter(|_| !leaf.has_dns_name());
    let fallback = common_name.as_deref().map(GeneralName::DNSName);
    let is_named = leaf.alternative_names().iter().chain(&fallback).any(|name| match name {
        GeneralName::IPAddress(bytes) => address.is_some() && ip_address(bytes) == address,
        GeneralName::DNSName(pattern) => address.is_none() && name_matches(pattern, host),
        _ => false,
    });
    if is_named {
        return Ok(());
    }
    let mut names = leaf.alternative_name_texts();
    names.extend(common_name.map(|name| format!("CN={name}")));
    Err(format!(
        "{leaf} is for [{}], not for the host {host}; add the host to its alternative names, or skip this check with an \
         empty ssl.endpoint.identification.algorithm",
        names.join(", ")
    ))
}

fn name_matches(pattern: &str, host: &str) -> bool {
    let (pattern, host) = (
        pattern.to_ascii_lowercase(),
        host.strip_suffix('.').unwrap_or(host).to_ascii_lowercase(),
    );
    let (patterns, labels): (Vec<_>, Vec<_>) = (pattern.split('.').collect(), host.split('.').collect());
    // The last label can't be a wildcard.
    patterns.len() == labels.len()
        && patterns.last() == labels.last()
        && patterns
            .iter()
            .zip(labels)
            .all(|(pattern, label)| !label.is_empty() && label_matches(pattern, label))
}

/// Whether one label of a host name matches its pattern. A `*` stands for any part of the label.
pub(super) fn label_matches(pattern: &str, label: &str) -> bool {
    match pattern.split_once('*') {
        Some((start, end)) => label.strip_prefix(start).is_some_and(|rest| rest.ends_with(end)),
        None => pattern == label,
    }
}
