//! Tests that distinguished names, host name checks and principal mapping rules give the same results as in Java.

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use rustls::pki_types::UnixTime;
use x509_parser::prelude::{FromDer as _, X509Name};

use super::support::{der, fails, setup, table, trusting};
use crate::certificate::Certificate;
use crate::distinguished_name;
use crate::principal_mapping::PrincipalMapping;
use crate::trust::{Purpose, check_host};

#[test]
fn names_have_javas_text() {
    for [encoded, java] in table("java-names.tsv") {
        let encoded = STANDARD.decode(encoded).unwrap();
        assert_eq!(distinguished_name::text(&X509Name::from_der(&encoded).unwrap().1), java);
    }
}

#[test]
fn hosts_get_javas_verdict() {
    for [name, host, java] in table("java-hosts.tsv") {
        let ours = check_host(&Certificate::parse(&der(&name)[0]).unwrap(), &host);
        assert_eq!(ours.is_ok().to_string(), java, "{name} for {host}");
    }
}

#[test]
fn a_certificate_with_a_changed_byte_is_refused() {
    let setup = setup(&trusting("root")).unwrap();
    for leaf in der("root-v1 root-v3") {
        for (at, bit) in (0..leaf.len()).flat_map(|at| [(at, 1), (at, 0x80)]) {
            let mut changed = leaf.to_vec();
            changed[at] ^= bit;
            let verdict = setup
                .truststore()
                .verify(&[changed.into()], Purpose::Client, UnixTime::now());
            assert!(verdict.is_err(), "byte {at}, bit {bit}");
        }
    }
}

#[test]
fn mapping_rules_have_javas_syntax() {
    const SUBJECT: &str = "CN=Al/ice,OU=Data";
    for (rules, name) in [
        ("", Some(SUBJECT)),
        ("RULE:^CN=(.*?),OU=Web$/$1/,\n DEFAULT", Some(SUBJECT)),
        ("RULE:^CN=(.*?),OU=(.*)$/$1@$2/L, DEFAULT", Some("al/ice@data")),
        (r"RULE:CN\=(\w{1,2})\/(\p{Alpha}+)\,.*/$2_x\/$1/U", Some("ICE_X/AL")),
        (r"RULE:.*\QOU=\E(?<unit>[\w]*)/${unit}\$1/", Some("Data$1")),
        ("RULE:.*=(.*)/$10-$2/", Some("Data0-$2")),
        ("RULE:(x)?.+/$1$0/", Some(SUBJECT)),
        ("RULE:.*/x/", Some("xx")),
        ("RULE:CN=(.*?)/$1/", Some("Al/ice,OU=Data")),
        ("RULE:CN=Al|Data/x/", None),
    ] {
        assert_eq!(
            PrincipalMapping::parse(rules).unwrap().apply(SUBJECT).as_deref(),
            name,
            "{rules}"
        );
    }
    for (rules, problem) in [
        ("default", "expected DEFAULT or RULE"),
        ("DEFAULT,RULE:a/b", "rule 2"),
        ("RULE:a/b/LU", "a comma before `U`"),
        ("RULE:a/$x/", "names no group"),
        ("RULE:(?!a).*/b/", "look-around"),
    ] {
        fails(PrincipalMapping::parse(rules), problem);
    }
}
