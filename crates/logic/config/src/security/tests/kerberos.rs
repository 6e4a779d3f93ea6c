//! The settings of Kerberos, in the forms of Java and of librdkafka.

use super::*;

const MODULE: &str = "com.sun.security.auth.module.Krb5LoginModule required";
const KEYTAB: &str = "useKeyTab=true storeKey=true keyTab=\"/k\" principal=\"kafka/h@R\"";

fn login(options: &Options, lines: &str) -> Result<KerberosLogin, String> {
    let properties = Properties::parse(&format!("security.protocol=SASL_PLAINTEXT\n{lines}"));
    match ClientSecurity::with_sources(&properties, options).map_err(|errors| errors.to_string())? {
        (
            ClientSecurity {
                sasl: Some(SaslLogin::Gssapi(login)),
                ..
            },
            warnings,
        ) if warnings.is_empty() => Ok(*login),
        other => panic!("{other:?}"),
    }
}

#[test]
fn a_node_with_a_keytab_uses_kerberos_by_default() {
    let lines = format!(
        "listener.name.in.gssapi.sasl.jaas.config={MODULE} {KEYTAB};\nsasl.kerberos.service.name=broker\n\
         listener.name.in.sasl.kerberos.principal.to.local.rules=RULE:[1:$1], DEFAULT\nklamm.console.listener=localhost:4"
    );
    let (config, said) = node_on(&Options("-Djava.security.krb5.conf=/conf"), "IN:SASL_PLAINTEXT", &lines);
    let config = config.expect(&said).security;
    let (Verifier::Gssapi(service), Some(SaslLogin::Gssapi(login))) =
        (&config.listeners["IN"].mechanisms[0].verifier, &config.to_brokers.sasl)
    else {
        panic!("{config:?}")
    };
    assert_eq!(service.rules.value, ["RULE:[1:$1]", "DEFAULT"]);
    assert_eq!(service.keytab.value, Keytab::File("/k".into()));
    assert_eq!(service.realms.value, Krb5Source::Files(vec!["/conf".into()]));
    assert_eq!(login.service, "broker");
    assert!(config.console.is_none() && said.contains("has only Kerberos"), "{said}");
    assert!(
        !said.contains("sasl.kerberos") && !said.contains("unencrypted"),
        "{said}"
    );
}

#[test]
fn a_client_takes_a_keytab_or_else_the_ticket_cache() {
    for (lines, has_keytab) in [
        (format!("sasl.jaas.config={MODULE} {KEYTAB};"), true),
        (
            format!("sasl.jaas.config={MODULE} useTicketCache=true useKeyTab=false keyTab=\"/k\";"),
            false,
        ),
        ("sasl.kerberos.keytab=/k\nsasl.kerberos.principal=a".to_owned(), true),
        (
            "sasl.kerberos.keytab.base64=geheim\nsasl.kerberos.principal=a".to_owned(),
            true,
        ),
        ("sasl.mechanisms=GSSAPI".to_owned(), false),
    ] {
        let login = login(&URLS, &lines).unwrap();
        let is_keytab = matches!(login.credentials, KerberosCredentials::Keytab { .. });
        assert_eq!((is_keytab, login.service.as_str()), (has_keytab, "kafka"), "{lines}");
        assert!(!format!("{login:?}").contains("geheim"));
    }
    let options = Options("-Djava.security.krb5.realm=R -Djava.security.krb5.kdc=a:89:b");
    let realms = login(&options, "sasl.mechanism=GSSAPI").unwrap().realms.value;
    assert!(matches!(realms, Krb5Source::Text(text) if text.contains("R = {\nkdc = a:89 b\n}")));
}

#[test]
fn an_incomplete_login_names_what_is_missing() {
    for (lines, expected) in [
        (String::new(), "sasl.mechanism: the default, GSSAPI"),
        (format!("sasl.jaas.config={MODULE} useKeyTab=true;"), "keyTab=\"FILE\""),
        ("sasl.kerberos.keytab=/k".to_owned(), "sasl.kerberos.principal"),
        (
            format!("sasl.jaas.config={MODULE} {KEYTAB} serviceName=a;\nsasl.kerberos.service.name=b"),
            "serviceName in sasl.jaas.config has another value",
        ),
    ] {
        let error = login(&URLS, &lines).unwrap_err();
        assert!(error.contains(expected), "{error}");
    }
}
