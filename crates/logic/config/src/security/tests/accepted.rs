//! Settings that Apache Kafka 4.3 takes, and that lower no protection.

use super::*;

#[test]
fn a_node_starts_and_names_what_it_does_differently() {
    let table = "
        IN:SSL | ssl.endpoint.identification.algorithm=none | host names are checked
        OUT:SASL_SSL | sasl.enabled.mechanisms=SCRAM-SHA-256,NTLM | NTLM isn't supported
        OUT:SASL_SSL | sasl.enabled.mechanisms=OAUTHBEARER & sasl.oauthbearer.jwks.endpoint.url=https://a/keys | without an audience
        OUT:SASL_SSL | sasl.enabled.mechanisms=OAUTHBEARER & \
            listener.name.out.oauthbearer.sasl.jaas.config=<oauth> unsecuredValidatorRequiredScope=a; | as any user
        IN:SASL_SSL | sasl.enabled.mechanisms=OAUTHBEARER & sasl.mechanism.inter.broker.protocol=OAUTHBEARER & \
            sasl.oauthbearer.jwks.endpoint.url=https://a/keys | can't log in to other brokers
        IN:SASL_SSL | sasl.enabled.mechanisms=OAUTHBEARER & sasl.mechanism.inter.broker.protocol=OAUTHBEARER & \
            sasl.oauthbearer.jwks.endpoint.url=https://a/keys & sasl.oauthbearer.token.endpoint.url=file:///token & \
            sasl.oauthbearer.assertion.algorithm=ES256 | assertions aren't supported";
    check_messages(
        true,
        &table.replace("/keys", "/keys & sasl.oauthbearer.expected.issuer=a"),
    );
}

#[test]
fn tolerated_tls_settings_keep_their_protection() {
    let lines = format!(
        "{KEYSTORE}ssl.endpoint.identification.algorithm=none\nssl.truststore.type=PKCS11\n\
         listener.name.c.ssl.client.auth=Requested\nlistener.name.c.ssl.truststore.certificates={PEM}\n\
         listener.name.c.ssl.truststore.type=PEM"
    );
    let config = node("OUT:SSL,IN:SSL,C:SSL", &lines).security;
    assert!(!config.to_brokers.tls.unwrap().skips_host_check);
    let tls = ["OUT", "IN", "C"].map(|name| config.listeners[name].tls.as_ref().unwrap());
    assert_eq!(tls.map(|tls| tls.is_truststore_unused), [true, false, false]);
    assert_eq!(tls[2].client_auth, ClientAuth::Requested);
}

#[test]
fn oauthbearer_without_keys_lets_nobody_in_and_the_other_mechanisms_work() {
    let lines = "sasl.enabled.mechanisms=PLAIN,OAUTHBEARER\nlistener.name.out.plain.sasl.jaas.config=<plain> user_a=geheim;\n\
        listener.name.out.oauthbearer.sasl.jaas.config=<oauth>";
    for rest in [
        ";",
        " unsecuredLoginStringClaim_sub=a;\nsasl.oauthbearer.expected.issuer=a",
    ] {
        let (config, said) = node_on(&URLS, "OUT:SASL_PLAINTEXT", &format!("{lines}{rest}"));
        let config = config.expect(&said).security;
        let served = config.listeners["OUT"].mechanisms.iter();
        assert!(
            served
                .map(|enabled| enabled.verifier.mechanism())
                .eq([Mechanism::Plain])
        );
        assert!(said.contains("unsecuredLoginStringClaim_sub"), "{said}");
    }
}

#[test]
fn only_a_single_node_starts_without_credentials_for_other_brokers() {
    let lines = "sasl.enabled.mechanisms=SCRAM-SHA-256\nsasl.mechanism.inter.broker.protocol=SCRAM-SHA-256\n\
        listener.name.in.scram-sha-256.sasl.jaas.config=<scram>;\n";
    let (config, said) = node_on(&URLS, "IN:SASL_PLAINTEXT", lines);
    assert!(config.expect(&said).security.first_users.is_empty());
    assert!(
        said.contains("can't log in to other brokers") && !said.contains("listener IN can act"),
        "{said}"
    );
    let several = format!("{lines}controller.quorum.voters=1@a:3,2@b:3,3@c:3");
    assert!(node_on(&URLS, "IN:SASL_PLAINTEXT", &several).0.is_none());
}

#[test]
fn a_controllers_address_may_stand_for_this_machine() {
    let quorum = |lines| node("C:PLAINTEXT", lines).quorum;
    assert_eq!(
        quorum("controller.quorum.voters=1@:3").voters[0].to_string(),
        "1@localhost:3"
    );
    assert_eq!(
        quorum("controller.quorum.voters=1@0.0.0.0:3").voters[0].to_string(),
        "1@127.0.0.1:3"
    );
    assert_eq!(
        quorum("controller.quorum.bootstrap.servers=:3").bootstrap_servers[0].host,
        "localhost"
    );
}

#[test]
fn a_secured_broker_stores_keys_without_effect() {
    let broker = node("OUT:SSL", KEYSTORE).defaults;
    for (key, value) in [
        ("sasl.kerberos.min.time.before.relogin", "58000"),
        ("sasl.login.refresh.window.factor", "0.5"),
        ("listener.name.out.ssl.secure.random.implementation", "SHA1PRNG"),
    ] {
        assert_eq!(broker.check_change(BrokerScope::Broker, [(key, value)]), Ok(()));
        assert!(stored_without_effect(key, value, &broker).is_some(), "{key}");
    }
}

#[test]
fn a_client_with_a_misspelt_protocol_does_not_connect_in_plaintext() {
    let refusal = ClientSecurity::with_sources(&Properties::parse("security.protocl=SSL"), &NoSources);
    assert!(refusal.is_err());
}

#[test]
fn a_client_names_unknown_keys_and_goes_on() {
    for (line, expected) in [
        ("security.protocl=SSL", "did you mean security.protocol?"),
        ("sasl.pasword=geheim", "sasl.pasword is ignored"),
        ("ssl.vendor.option=geheim", "ssl.vendor.option is ignored"),
        ("enable.ssl.certificate.verification=false", "only true is supported"),
    ] {
        let properties = Properties::parse(&format!("security.protocol=SSL\n{line}"));
        let (_, warnings) = ClientSecurity::with_sources(&properties, &NoSources).unwrap();
        let said = warnings[0].to_string();
        assert!(said.contains(expected) && !said.contains("geheim"), "{said}");
    }
}
