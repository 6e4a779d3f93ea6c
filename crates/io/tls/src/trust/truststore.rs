//! The trusted certificates, and the check of a peer's chain against them.

use std::sync::LazyLock;

use rustls::DistinguishedName;
use rustls::pki_types::{CertificateDer, UnixTime};
use webpki::{EndEntityCert, KeyUsage, VerifiedPath};

use super::path::Search;
use super::{Distrust, Purpose, name_constraints, signatures, usage};
use crate::TlsError;
use crate::certificate::Certificate;
use crate::distinguished_name::canonical;
use crate::stores::Source;

/// The most certificates in a peer's chain, as in Java's `jdk.tls.maxCertificateChainLength`.
const MAX_CHAIN: usize = 10;
/// The size limit for the list of trusted subjects that a server sends to clients. A longer list is left out entirely,
/// because Java refuses handshake messages above 32 KiB.
const MAX_HINT_BYTES: usize = 24 << 10;

/// The trusted certificates. As in Java, the validity period of a trusted certificate isn't checked.
#[derive(Debug)]
pub(crate) struct Truststore {
    name: String,
    /// Each certificate with its subject, normalised for comparisons.
    certificates: Vec<(Vec<String>, CertificateDer<'static>)>,
    hints: Vec<DistinguishedName>,
    /// Whether SHA-1 signatures are accepted. Java allows them only in chains of private authorities.
    allows_sha1: bool,
}

impl Truststore {
    pub(crate) fn load(source: &Source<'_>) -> Result<Self, TlsError> {
        let mut store = Self::empty(&source.name, true);
        for der in source.trusted_certificates()? {
            store.add(der).map_err(|problem| source.error(problem))?;
        }
        if store.certificates.is_empty() {
            return Err(source.error("the truststore has no certificate"));
        }
        if store.hints.iter().map(|hint| hint.as_ref().len()).sum::<usize>() > MAX_HINT_BYTES {
            store.hints = Vec::new();
        }
        Ok(store)
    }

    /// The certificate authorities that the operating system trusts. They are read once, when the first certificate is
    /// checked.
    pub(crate) fn system() -> &'static Self {
        static SYSTEM: LazyLock<Truststore> = LazyLock::new(|| {
            let mut store = Truststore::empty("the system's authorities (ssl.truststore.location isn't set)", false);
            for der in rustls_native_certs::load_native_certs().certs {
                // Skip a malformed CA certificate, so that the other ones stay usable.
                let _ = store.add(der);
            }
            store.hints = Vec::new();
            store
        });
        &SYSTEM
    }

    fn empty(name: &str, allows_sha1: bool) -> Self {
        Self {
            name: name.to_owned(),
            certificates: Vec::new(),
            hints: Vec::new(),
            allows_sha1,
        }
    }

    fn add(&mut self, der: CertificateDer<'static>) -> Result<(), String> {
        let certificate = Certificate::parse(&der)?;
        let subject = certificate.x509.subject();
        self.hints.push(subject.as_raw().to_vec().into());
        self.certificates.push((canonical(subject), der.clone()));
        Ok(())
    }

    /// The trusted subjects that a server sends, so that a client can select its certificate. An empty list lets the
    /// client send any certificate.
    pub(crate) fn hints(&self) -> &[DistinguishedName] {
        &self.hints
    }

    /// Checks a peer's chain. The leaf must come first. The other certificates may be in any order.
    pub(crate) fn verify(&self, chain: &[CertificateDer<'_>], purpose: Purpose, now: UnixTime) -> Result<(), Distrust> {
        if !(1..=MAX_CHAIN).contains(&chain.len()) {
            return Err(format!("the chain has {} certificates, expected 1 to {MAX_CHAIN}", chain.len()).into());
        }
        if self.certificates.iter().any(|(_, trusted)| *trusted == chain[0]) {
            return Ok(());
        }
        let sent = chain
            .iter()
            .map(|der| Certificate::parse(der))
            .collect::<Result<Vec<_>, _>>()?;
        usage::check_leaf(&sent[0], purpose)?;
        let issuers: Vec<_> = sent
            .iter()
            .map(|certificate| canonical(certificate.x509.issuer()))
            .collect();
        let anchors = self
            .certificates
            .iter()
            .filter(|(subject, _)| issuers.contains(subject));
        let anchors = anchors
            .map(|(_, der)| Certificate::parse(der))
            .collect::<Result<Vec<_>, _>>()?;
        if anchors.iter().any(|anchor| webpki_accepts(chain, anchor, purpose, now)) {
            return Ok(());
        }
        Search {
            anchors: &anchors,
            intermediates: &sent[1..],
            truststore: &self.name,
            allows_sha1: self.allows_sha1,
            now,
        }
        .run(&sent[0])
    }
}

fn webpki_accepts(chain: &[CertificateDer<'_>], anchor: &Certificate<'_>, purpose: Purpose, now: UnixTime) -> bool {
    let anchor_der = CertificateDer::from(anchor.der);
    let (Ok(leaf), Ok(root)) = (
        EndEntityCert::try_from(&chain[0]),
        webpki::anchor_from_trusted_cert(&anchor_der),
    ) else {
        return false;
    };
    let usage = if purpose == Purpose::Client {
        KeyUsage::client_auth()
    } else {
        KeyUsage::server_auth()
    };
    let check = |path: &VerifiedPath<'_>| check_beyond_webpki(path, anchor).map_err(|_| webpki::Error::UnknownIssuer);
    leaf.verify_for_usage(
        signatures::ALGORITHMS.all,
        &[root],
        &chain[1..],
        now,
        usage,
        None,
        Some(&check),
    )
    .is_ok()
}

/// Adds the checks that Java has and webpki lacks: the key usage of issuers, the CA flag of the trusted root, and name
/// constraints for a host in the CN.
fn check_beyond_webpki(path: &VerifiedPath<'_>, anchor: &Certificate<'_>) -> Result<(), String> {
    let leaf = path.end_entity().der();
    let leaf = Certificate::parse(&leaf)?;
    for issuer in path.intermediate_certificates() {
        let issuer = issuer.der();
        let issuer = Certificate::parse(&issuer)?;
        usage::check_issuer(&issuer)?;
        name_constraints::check(&issuer, &[&leaf])?;
    }
    usage::check_anchor(anchor)?;
    name_constraints::check(anchor, &[&leaf])
}
