//! A fuzz target that checks arbitrary certificates as a peer's chain: their path, constraints, host names and subject.
//!
//! A changed certificate would fail at its signature, before most checks. So an input has only the fields that are
//! signed. The target signs them with one key, which it also puts into each certificate that has a P-256 key.

use std::sync::LazyLock;

use aws_lc_rs::rand::SystemRandom;
use aws_lc_rs::signature::{ECDSA_P256_SHA256_ASN1_SIGNING, EcdsaKeyPair, KeyPair as _};
use base64::prelude::{BASE64_STANDARD, Engine as _};
use config::security::{ClientAuth, Secret, Setting, Store, TlsConfig};
use tls::fuzzing::ChainChecks;
use x509_parser::certificate::X509Certificate;
use x509_parser::der_parser::asn1_rs::Any;
use x509_parser::prelude::FromDer as _;

const CERTIFICATES: &str = include_str!("../../testdata/generated/certificates.tsv");
const TRUSTED: [&str; 2] = ["root", "old-root"];
const HOSTS: [&str; 4] = ["localhost", "kafka-1.b.test", "127.0.0.1", "::1"];
const RULES: &str = "RULE:^CN=([^,]*),O=(.*)$/$1@$2/L,RULE:CN=(.)(.*)/$2$1/U,DEFAULT";
/// The byte between two certificates of an input, four times.
const SEPARATOR: [u8; 4] = [0xee; 4];
/// The end of the identifier of P-256, and the header of the key that follows it.
const BEFORE_KEY: [u8; 6] = [3, 1, 7, 3, 0x42, 0];
const ECDSA_WITH_SHA256: [u8; 12] = [0x30, 10, 6, 8, 0x2a, 0x86, 0x48, 0xce, 0x3d, 4, 3, 2];
const BEGIN: &str = "-----BEGIN CERTIFICATE-----";
const END: &str = "-----END CERTIFICATE-----";

static KEY: LazyLock<EcdsaKeyPair> = LazyLock::new(|| EcdsaKeyPair::generate(&ECDSA_P256_SHA256_ASN1_SIGNING).unwrap());

static CHECKS: LazyLock<ChainChecks> = LazyLock::new(|| {
    let mut pem = String::new();
    for (_, der) in certificates().filter(|(name, _)| TRUSTED.contains(name)) {
        let signed = sign(fields(&X509Certificate::from_der(&der).unwrap().1));
        pem.extend([BEGIN, "\n", &BASE64_STANDARD.encode(signed), "\n", END, "\n"]);
    }
    let config = TlsConfig {
        truststore: Some(setting(Store::Pem(Secret::new(pem)))),
        client_auth: ClientAuth::Required,
        principal_mapping_rules: setting(RULES.into()),
        ..TlsConfig::default()
    };
    ChainChecks::new(&config).unwrap()
});

/// Reads the first byte as the choice of a host, and the others as a chain. Returns whether the chain is accepted.
pub(crate) fn read(input: &[u8]) -> bool {
    let Some((&host, mut rest)) = input.split_first() else {
        return false;
    };
    let mut chain = Vec::new();
    while let Some(at) = find(rest, &SEPARATOR) {
        chain.push(sign(&rest[..at]));
        rest = &rest[at + SEPARATOR.len()..];
    }
    chain.push(sign(rest));
    CHECKS.accept(&chain, HOSTS[usize::from(host) % HOSTS.len()])
}

/// Each certificate of the test data, with up to three of its issuers.
pub(crate) fn examples() -> Vec<Vec<u8>> {
    let all: Vec<_> = certificates().map(|(_, der)| der).collect();
    let parsed = all.iter().filter_map(|der| X509Certificate::from_der(der).ok());
    let all: Vec<_> = parsed.map(|(_, certificate)| certificate).collect();
    let issuer = |&of: &usize| {
        let is_issuer = |other: &X509Certificate<'_>| other.subject() == all[of].issuer();
        let found = all.iter().position(is_issuer);
        found.filter(|&at| all[at].subject() != all[at].issuer())
    };
    let example = |leaf: usize| {
        let chain = std::iter::successors(Some(leaf), issuer).take(4);
        let chain: Vec<_> = chain.map(|at| fields(&all[at])).collect();
        [vec![leaf as u8], chain.join(&SEPARATOR[..])].concat()
    };
    (0..all.len()).map(example).collect()
}

fn certificates() -> impl Iterator<Item = (&'static str, Vec<u8>)> {
    CERTIFICATES.lines().filter_map(|line| {
        let (name, pem) = line.split_once('\t')?;
        let base64 = pem.split_once(BEGIN)?.1.split_once(END)?.0;
        Some((name, BASE64_STANDARD.decode(base64).ok()?))
    })
}

/// The signed fields of a certificate, without the header of their sequence.
fn fields<'a>(certificate: &'a X509Certificate<'_>) -> &'a [u8] {
    Any::from_der(certificate.tbs_certificate.as_ref()).unwrap().1.data
}

fn sign(fields: &[u8]) -> Vec<u8> {
    let mut fields = fields.to_vec();
    if let Some(at) = find(&fields, &BEFORE_KEY) {
        let key = fields[at + BEFORE_KEY.len()..].iter_mut();
        key.zip(KEY.public_key().as_ref()).for_each(|(old, new)| *old = *new);
    }
    let signed = element(0x30, &fields);
    let signature = KEY.sign(&SystemRandom::new(), &signed).unwrap();
    let signature = element(3, &[&[0], signature.as_ref()].concat());
    element(0x30, &[&signed[..], &ECDSA_WITH_SHA256, &signature].concat())
}

/// An element of DER. The length is right up to 64 KiB.
fn element(tag: u8, content: &[u8]) -> Vec<u8> {
    let header = match (content.len() as u16).to_be_bytes() {
        [0, low @ ..0x80] => vec![tag, low],
        [0, low] => vec![tag, 0x81, low],
        [high, low] => vec![tag, 0x82, high, low],
    };
    [&header, content].concat()
}

fn find(bytes: &[u8], wanted: &[u8]) -> Option<usize> {
    bytes.windows(wanted.len()).position(|window| window == wanted)
}

fn setting<T>(value: T) -> Setting<T> {
    Setting {
        key: "fuzz".into(),
        value,
    }
}
