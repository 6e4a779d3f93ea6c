//! Parses an X.509 certificate, and reads its names and dates.

use std::fmt;
use std::net::IpAddr;

use rustls::pki_types::UnixTime;
use x509_parser::prelude::{ASN1Time, FromDer as _, GeneralName, X509Certificate};

use crate::distinguished_name;

/// A parsed certificate of any version. It is displayed with its subject and issuer.
#[derive(Debug)]
pub(crate) struct Certificate<'a> {
    pub(crate) der: &'a [u8],
    pub(crate) x509: X509Certificate<'a>,
}

impl<'a> Certificate<'a> {
    pub(crate) fn parse(der: &'a [u8]) -> Result<Self, String> {
        match X509Certificate::from_der(der) {
            Ok(([], x509)) => Ok(Self { der, x509 }),
            Ok(_) => Err("a certificate is followed by other data".to_owned()),
            Err(error) => Err(format!("a certificate is malformed: {error}")),
        }
    }

    pub(crate) fn subject(&self) -> String {
        distinguished_name::text(self.x509.subject())
    }

    /// The subject's common name (CN). If there are several, it is the last and most specific one.
    pub(crate) fn common_name(&self) -> Option<String> {
        distinguished_name::string(self.x509.subject().iter_common_name().last()?.attr_value())
    }

    pub(crate) fn alternative_names(&self) -> &[GeneralName<'a>] {
        match self.x509.tbs_certificate.subject_alternative_name() {
            Ok(Some(extension)) => &extension.value.general_names,
            _ => &[],
        }
    }

    pub(crate) fn has_dns_name(&self) -> bool {
        self.alternative_names()
            .iter()
            .any(|name| matches!(name, GeneralName::DNSName(_) | GeneralName::Invalid(..)))
    }

    /// The subject alternative names, formatted as openssl prints them.
    pub(crate) fn alternative_name_texts(&self) -> Vec<String> {
        let text = |name: &GeneralName<'_>| match name {
            GeneralName::DNSName(host) => format!("DNS:{host}"),
            GeneralName::IPAddress(bytes) if let Some(address) = ip_address(bytes) => format!("IP:{address}"),
            other => other.to_string(),
        };
        self.alternative_names().iter().map(text).collect()
    }

    /// Whether this certificate names the subject of `other` as its issuer. The signature isn't checked.
    pub(crate) fn names_as_issuer(&self, other: &Certificate<'_>) -> bool {
        distinguished_name::canonical(self.x509.issuer()) == distinguished_name::canonical(other.x509.subject())
    }

    pub(crate) fn expires_at(&self) -> i64 {
        self.x509.validity().not_after.timestamp()
    }

    pub(crate) fn check_dates(&self, now: UnixTime) -> Result<(), String> {
        let validity = self.x509.validity();
        let now = i64::try_from(now.as_secs()).unwrap_or(i64::MAX);
        if now < validity.not_before.timestamp() {
            Err(format!("{self} is not valid before {}", date(validity.not_before)))
        } else if now > self.expires_at() {
            Err(format!("{self} expired on {}", date(validity.not_after)))
        } else {
            Ok(())
        }
    }
}

impl fmt::Display for Certificate<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let issuer = distinguished_name::text(self.x509.issuer());
        write!(f, "the certificate '{}' (issuer '{issuer}')", self.subject())
    }
}

pub(crate) fn date(time: ASN1Time) -> String {
    let time = time.to_datetime();
    format!(
        "{} {:02}:{:02}:{:02} UTC",
        time.date(),
        time.hour(),
        time.minute(),
        time.second()
    )
}

pub(crate) fn ip_address(bytes: &[u8]) -> Option<IpAddr> {
    <[u8; 4]>::try_from(bytes)
        .map(IpAddr::from)
        .or_else(|_| <[u8; 16]>::try_from(bytes).map(IpAddr::from))
        .ok()
}
