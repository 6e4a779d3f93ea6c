//! The names for which an authority may issue certificates (RFC 5280, section 4.2.1.10).

use std::mem::discriminant;
use std::net::IpAddr;

use x509_parser::prelude::{GeneralName, GeneralSubtree, NameConstraints};

use super::host;
use crate::certificate::Certificate;
use crate::distinguished_name::canonical;

/// Checks the certificates in `below` against the name constraints of `issuer`. `below` begins with the leaf.
pub(super) fn check(issuer: &Certificate<'_>, below: &[&Certificate<'_>]) -> Result<(), String> {
    let constraints = issuer
        .x509
        .name_constraints()
        .map_err(|_| format!("{issuer} has malformed name constraints"))?;
    let Some(constraints) = constraints else { return Ok(()) };
    for (depth, certificate) in below.iter().enumerate() {
        // An authority that renews its own key may keep its name.
        if depth > 0 && certificate.names_as_issuer(certificate) {
            continue;
        }
        let subject = certificate.x509.subject();
        let mut names = certificate.alternative_names().to_vec();
        if names.is_empty() {
            let emails = subject.iter_email().map(|email| email.as_str().unwrap_or_default());
            names.extend(emails.map(GeneralName::RFC822Name));
        }
        // The leaf's CN counts as a host or an address, unless an alternative name has that type.
        let common_name = certificate.common_name().filter(|_| depth == 0);
        let address = common_name.as_deref().and_then(octets);
        if address.is_none() && !certificate.has_dns_name() {
            names.extend(
                common_name
                    .as_deref()
                    .filter(|name| could_be_host(name))
                    .map(GeneralName::DNSName),
            );
        } else if !names.iter().any(|name| matches!(name, GeneralName::IPAddress(_))) {
            names.extend(address.as_deref().map(GeneralName::IPAddress));
        }
        names.extend(
            subject
                .iter()
                .next()
                .map(|_| GeneralName::DirectoryName(subject.clone())),
        );
        for name in &names {
            let problem = match allows(constraints.value, name) {
                Some(true) => continue,
                Some(false) => "don't allow",
                None => "can't be applied to",
            };
            return Err(format!(
                "{certificate} has {name}, which the name constraints of '{}' {problem}",
                issuer.subject()
            ));
        }
    }
    Ok(())
}

fn octets(address: &str) -> Option<Vec<u8>> {
    Some(match address.parse().ok()? {
        IpAddr::V4(address) => address.octets().to_vec(),
        IpAddr::V6(address) => address.octets().to_vec(),
    })
}

/// Whether a client could take this CN for the name of the host that it connects to.
fn could_be_host(name: &str) -> bool {
    name.chars().all(|c| c.is_ascii_alphanumeric() || "-._*".contains(c))
}

/// The host of a URI, in lower case. `None` if it has none, as a URN, or if the host isn't plain labels.
fn uri_host(uri: &str) -> Option<String> {
    let (_scheme, rest) = uri.split_once(':')?;
    let authority = rest.strip_prefix("//")?.split(['/', '?', '#']).next()?;
    let host = authority.split_once('@').map_or(authority, |(_user, host)| host);
    let (host, port) = host.split_once(':').unwrap_or((host, ""));
    let is_label = |label: &str| !label.is_empty() && label.chars().all(|c| c.is_ascii_alphanumeric() || c == '-');
    let is_plain = host.split('.').all(is_label) && port.chars().all(|c| c.is_ascii_digit());
    is_plain.then(|| host.to_ascii_lowercase())
}

/// Whether the constraints allow a name. `None` if that is uncertain.
fn allows<'a>(constraints: &NameConstraints<'a>, name: &GeneralName<'a>) -> Option<bool> {
    let of_same_type = |subtrees: &Option<Vec<GeneralSubtree<'a>>>| -> Vec<_> {
        let bases = subtrees.iter().flatten().map(|subtree| &subtree.base);
        bases
            .filter(|base| discriminant(*base) == discriminant(name))
            .map(|base| contains(base, name))
            .collect()
    };
    let permitted = of_same_type(&constraints.permitted_subtrees);
    let excluded = of_same_type(&constraints.excluded_subtrees);
    if excluded.contains(&Some(true)) {
        Some(false)
    } else if permitted.is_empty() || permitted.contains(&Some(true)) {
        (!excluded.contains(&None)).then_some(true)
    } else {
        (!permitted.contains(&None)).then_some(false)
    }
}

/// Whether a certificate's `name` falls under the name constraint `base`. `None` if that is uncertain, or the type of
/// name isn't supported. The caller refuses such a name.
fn contains(base: &GeneralName<'_>, name: &GeneralName<'_>) -> Option<bool> {
    match (base, name) {
        (GeneralName::DNSName(base), GeneralName::DNSName(name)) => {
            let (base, name) = (base.to_ascii_lowercase(), name.to_ascii_lowercase());
            let domain = base.trim_start_matches('.');
            let is_inside = base.is_empty() || name == base || name.ends_with(&format!(".{domain}"));
            let may_overlap = name.contains('*')
                && name
                    .rsplit('.')
                    .zip(domain.rsplit('.'))
                    .all(|(a, b)| host::label_matches(a, b));
            (is_inside || !may_overlap).then_some(is_inside)
        }
        (GeneralName::RFC822Name(base), GeneralName::RFC822Name(name)) => {
            let (base, name) = (base.to_ascii_lowercase(), name.to_ascii_lowercase());
            let (_, domain) = name.rsplit_once('@')?;
            Some(name == base || domain == base || (base.starts_with('.') && domain.ends_with(&base)))
        }
        (GeneralName::URI(base), GeneralName::URI(uri)) => {
            // Unlike for DNS names, only a constraint with a leading dot covers the hosts below it.
            let (base, host) = (base.to_ascii_lowercase(), uri_host(uri)?);
            could_be_host(&base).then(|| host == base || (base.starts_with('.') && host.ends_with(&base)))
        }
        (GeneralName::IPAddress(base), GeneralName::IPAddress(address)) => {
            let (network, mask) = base.split_at(base.len() / 2);
            Some(
                network.len() == address.len()
                    && (0..address.len()).all(|at| (network[at] ^ address[at]) & mask[at] == 0),
            )
        }
        (GeneralName::DirectoryName(base), GeneralName::DirectoryName(name)) => {
            Some(canonical(name).starts_with(&canonical(base)))
        }
        _ => None,
    }
}
