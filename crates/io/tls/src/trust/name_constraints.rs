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
        let subject = certificate.x509.subject();
        let host = certificate
            .common_name()
            .filter(|name| depth == 0 && !certificate.has_dns_name() && could_be_host(name));
        let mut names = certificate.alternative_names().to_vec();
        names.extend(host.as_deref().map(GeneralName::DNSName));
        names.extend(
            subject
                .iter_email()
                .map(|email| GeneralName::RFC822Name(email.as_str().unwrap_or_default())),
        );
        names.extend(
            subject
                .iter()
                .next()
                .map(|_| GeneralName::DirectoryName(subject.clone())),
        );
        if let Some(name) = names.iter().find(|name| !allows(constraints.value, name)) {
            return Err(format!(
                "{certificate} has {name}, which the name constraints of '{}' don't allow",
                issuer.subject()
            ));
        }
    }
    Ok(())
}

fn could_be_host(name: &str) -> bool {
    !name.contains([' ', '@']) && name.parse::<IpAddr>().is_err()
}

fn allows<'a>(constraints: &NameConstraints<'a>, name: &GeneralName<'a>) -> bool {
    let of_same_type = |subtrees: &Option<Vec<GeneralSubtree<'a>>>| -> Vec<_> {
        let bases = subtrees.iter().flatten().map(|subtree| &subtree.base);
        bases
            .filter(|base| discriminant(*base) == discriminant(name))
            .cloned()
            .collect()
    };
    let permitted = of_same_type(&constraints.permitted_subtrees);
    let is_permitted = permitted.is_empty() || permitted.iter().any(|base| contains(base, name) == Some(true));
    is_permitted
        && of_same_type(&constraints.excluded_subtrees)
            .iter()
            .all(|base| contains(base, name) == Some(false))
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
