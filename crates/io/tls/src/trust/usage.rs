//! What the extensions of a certificate allow it to do.

use rustls::CertificateError;
use x509_parser::prelude::{ParsedExtension, X509Version};

use super::Distrust;
use crate::certificate::Certificate;

/// The role in which a peer shows its certificate.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Purpose {
    Server,
    Client,
    /// A node that calls a node whose own certificate is for servers only, as those of public authorities are. It may
    /// present such a certificate, too.
    Node,
}

impl Purpose {
    pub(super) fn is_allowed(self, for_servers: bool, for_clients: bool) -> bool {
        match self {
            Self::Server => for_servers,
            Self::Client => for_clients,
            Self::Node => for_servers || for_clients,
        }
    }
}

pub(super) fn check_leaf(leaf: &Certificate<'_>, purpose: Purpose) -> Result<(), Distrust> {
    check_extensions(leaf)?;
    check_usage(leaf, purpose)
}

/// Checks that the key usages of a certificate allow this role.
pub(crate) fn check_usage(leaf: &Certificate<'_>, purpose: Purpose) -> Result<(), Distrust> {
    let role = if purpose == Purpose::Client { "client" } else { "server" };
    for extension in leaf.x509.extensions() {
        let missing = match extension.parsed_extension() {
            ParsedExtension::KeyUsage(usage) if !usage.digital_signature() => "key usage digitalSignature".to_owned(),
            ParsedExtension::ExtendedKeyUsage(usage)
                if !usage.any && !purpose.is_allowed(usage.server_auth, usage.client_auth) =>
            {
                format!("extended key usage {role}Auth")
            }
            ParsedExtension::NSCertType(usage) if !purpose.is_allowed(usage.ssl_server(), usage.ssl_client()) => {
                format!("nsCertType {role}")
            }
            _ => continue,
        };
        return Err(Distrust {
            alert: CertificateError::InvalidPurpose,
            reason: format!("{leaf} lacks the {missing}"),
        });
    }
    Ok(())
}

pub(super) fn check_issuer(issuer: &Certificate<'_>) -> Result<(), String> {
    if issuer.x509.version() != X509Version::V3 || !issuer.x509.is_ca() {
        return Err(format!(
            "{issuer} may not issue certificates: it lacks the basic constraint CA:TRUE"
        ));
    }
    if !issuer
        .x509
        .key_usage()
        .is_ok_and(|usage| usage.is_none_or(|usage| usage.value.key_cert_sign()))
    {
        return Err(format!(
            "{issuer} may not issue certificates: it lacks the key usage keyCertSign"
        ));
    }
    Ok(())
}

/// Checks that a trusted certificate may issue others. It needs the CA flag, unless it is a root of X.509 version 1,
/// which can't have the flag.
pub(super) fn check_anchor(anchor: &Certificate<'_>) -> Result<(), String> {
    if anchor.x509.version() == X509Version::V1 && anchor.names_as_issuer(anchor) {
        return Ok(());
    }
    check_issuer(anchor)
}

/// Refuses a certificate that has a malformed or repeated extension, or a critical extension that Klamm doesn't
/// support. An unsupported critical extension may restrict the certificate's use in a way that Klamm can't check.
pub(super) fn check_extensions(certificate: &Certificate<'_>) -> Result<(), String> {
    let x509 = &certificate.x509;
    let is_well_formed = x509.extensions_map().is_ok()
        && x509.key_usage().is_ok()
        && x509.extended_key_usage().is_ok()
        && x509.subject_alternative_name().is_ok();
    if !is_well_formed {
        return Err(format!("{certificate} has a malformed or repeated extension"));
    }
    let unknown = x509
        .extensions()
        .iter()
        .filter(|extension| extension.critical)
        .find(|extension| {
            use ParsedExtension as Known;
            !matches!(
                extension.parsed_extension(),
                Known::BasicConstraints(_)
                    | Known::KeyUsage(_)
                    | Known::ExtendedKeyUsage(_)
                    | Known::SubjectAlternativeName(_)
                    | Known::NameConstraints(_)
                    | Known::CertificatePolicies(_)
                    | Known::PolicyConstraints(_)
                    | Known::PolicyMappings(_)
                    | Known::InhibitAnyPolicy(_)
            )
        });
    unknown.map_or(Ok(()), |extension| {
        Err(format!(
            "{certificate} has the unsupported critical extension {}",
            extension.oid
        ))
    })
}
