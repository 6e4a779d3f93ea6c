use std::path::{Path, PathBuf};
use std::time::Duration;

use sasl::scram::ScramMechanism;

use super::*;
use crate::describe::describe_broker;
use crate::sources::providers::NoSources;
use crate::{BrokerScope, Properties, ProviderSources, ServerConfig, stored_without_effect};

mod accepted;
mod kerberos;
mod strimzi;

const NODE: &str = "process.roles=broker,controller\nnode.id=1\nlog.dirs=/a\ncontroller.quorum.voters=1@c:3\n\
    listeners=OUT://:1,IN://:2,C://:3\ncontroller.listener.names=C\ninter.broker.listener.name=IN\n";
const KEYSTORE: &str = "ssl.keystore.location=/k\nssl.keystore.password=geheim\n";
const AUTHORIZER: &str = "authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer\n";
const PEM: &str = "-----BEGIN X----- geheim -----END X-----";
const LOGIN_FILE: &str = r#"
KafkaServer {
    com.sun.security.auth.module.Krb5LoginModule required useKeyTab=true;
    <plain> username="node" password="${own}" user_node="${own}";
    <scram> username="voter" password="geheim";
};
out.KafkaServer { <plain> user_alice="geheim"; };
KafkaClient { <plain> username="alice" password="geheim"; };
"#;

/// A fake environment with this value of `KAFKA_OPTS`.
struct Options(&'static str);

const URLS: Options = Options("-Dorg.apache.kafka.sasl.oauthbearer.allowed.urls=https://a/keys,file:///token");
const FILE: Options = Options("-Xmx1g -Down=geheim -Djava.security.auth.login.config=/jaas");

impl ProviderSources for Options {
    fn variable(&self, name: &str) -> Option<String> {
        (name == "KAFKA_OPTS").then(|| self.0.to_owned())
    }

    fn real_path(&self, _: &Path) -> Option<PathBuf> {
        None
    }

    fn bytes(&self, path: &Path) -> Result<Vec<u8>, String> {
        match path.to_str() {
            Some("/jaas") => Ok(expanded(LOGIN_FILE).into()),
            Some("/pem") => Ok(PEM.into()),
            _ => Err("no such file".to_owned()),
        }
    }
}

fn expanded(text: &str) -> String {
    let module = |mechanism| format!("{} required", login_module(mechanism));
    text.replace("<plain>", &module(Mechanism::Plain))
        .replace("<scram>", &module(Mechanism::Scram(ScramMechanism::Sha256)))
        .replace("<oauth>", &module(Mechanism::OAuthBearer))
}

/// Parses a node's configuration, and returns it with its errors and warnings. Listeners that aren't listed in
/// `protocols` are PLAINTEXT.
///
/// Every secret in these tests is the word `geheim`. This function asserts that the word appears in no output.
fn node_on(options: &Options, protocols: &str, lines: &str) -> (Option<ServerConfig>, String) {
    let map = format!("listener.security.protocol.map=OUT:PLAINTEXT,IN:PLAINTEXT,C:PLAINTEXT,{protocols}");
    let properties = Properties::parse(&expanded(&format!("{NODE}{map}\n{lines}")));
    let (config, warnings) = ServerConfig::with_sources(&properties, options);
    let mut said: Vec<String> = warnings.iter().map(ToString::to_string).collect();
    said.extend(config.as_ref().err().map(ToString::to_string));
    let described = config.as_ref().map(|config| describe_broker(&config.defaults));
    assert!(
        !format!("{said:?} {properties:?} {config:?} {described:?}").contains("geheim"),
        "{lines}"
    );
    (config.ok(), said.join("\n"))
}

fn node(protocols: &str, lines: &str) -> ServerConfig {
    let (config, said) = node_on(&URLS, protocols, lines);
    config.expect(&said)
}

fn client(lines: &str) -> Result<ClientSecurity, String> {
    let read = ClientSecurity::with_sources(&Properties::parse(&expanded(lines)), &FILE);
    assert!(!format!("{read:?}").contains("geheim"));
    read.map(|(client, _)| client).map_err(|errors| errors.to_string())
}

fn secret() -> Secret {
    Secret::new("geheim")
}

fn plain(user: &str) -> Option<SaslLogin> {
    Some(SaslLogin::Plain {
        user: user.into(),
        password: secret(),
    })
}

#[test]
fn a_plaintext_node_starts_whatever_its_unused_keys_say() {
    let options = Options("-Djava.security.auth.login.config=/missing");
    assert_eq!(node_on(&options, "C:PLAINTEXT", "").1, "");
    let lines = "ssl.keystore.type=PKCS11\nprincipal.builder.class=a.B\nsasl.jaas.config=geheim\nsuper.users=a\n\
        allow.everyone.if.no.acl.found=yes\nlistener.name.out.plain.sasl.jaas.config=geheim\nsasl.enabled.mechanisms=X\n\
        sasl.server.max.receive.size=-1\nsecurity.providers=a.B\nmy.password=geheim";
    let (config, said) = node_on(&options, "C:PLAINTEXT", lines);
    assert_eq!(config.unwrap().security, SecurityConfig::default());
    assert!(
        Properties::parse(lines).iter().all(|(key, _)| said.contains(key)),
        "{said}"
    );
}

#[test]
fn a_listeners_own_value_wins_even_if_it_is_empty() {
    let lines = format!(
        "{KEYSTORE}ssl.client.auth=required\nsasl.enabled.mechanisms=SCRAM-SHA-512\nconnections.max.reauth.ms=9\n\
         listener.name.out.scram-sha-512.connections.max.reauth.ms=7\nlistener.name.in.ssl.keystore.location=\n\
         listener.name.in.ssl.keystore.key={PEM}\nlistener.name.in.ssl.keystore.certificate.chain={PEM}\n\
         listener.name.in.ssl.endpoint.identification.algorithm=\nssl.truststore.location=/t"
    );
    let config = node("OUT:SASL_SSL,IN:SSL", &lines).security;
    let [outer, inner] = ["OUT", "IN"].map(|name| config.listeners[name].tls.clone().unwrap());
    assert_eq!(
        (outer.client_auth, inner.client_auth),
        (ClientAuth::None, ClientAuth::Required)
    );
    assert_eq!(
        outer.keystore.unwrap().value,
        Store::File {
            path: "/k".into(),
            password: Some(secret())
        }
    );
    assert_eq!(inner.keystore.unwrap().key, "listener.name.in.ssl.keystore.key");
    assert!(config.to_brokers.tls.unwrap().skips_host_check && !outer.skips_host_check);
    assert_eq!(
        config.listeners["OUT"].mechanisms[0].max_session,
        Some(Duration::from_millis(7))
    );
}

#[test]
fn the_login_file_serves_listeners_and_a_brokers_login_at_the_controllers() {
    let protocols = "OUT:SASL_PLAINTEXT,IN:SASL_PLAINTEXT,C:SASL_PLAINTEXT";
    let lines = "process.roles=broker\nnode.id=2\nlisteners=OUT://:1,IN://:2\nsasl.enabled.mechanisms=GSSAPI,PLAIN\n\
        sasl.mechanism.inter.broker.protocol=PLAIN\nsasl.mechanism.controller.protocol=SCRAM-SHA-256\n\
        klamm.bootstrap.scram=SCRAM-SHA-256=[name=bob,password=geheim]";
    let config = node_on(&FILE, protocols, lines).0.unwrap().security;
    for (listener, user) in [("OUT", "alice"), ("IN", "node")] {
        assert_eq!(
            config.listeners[listener].mechanisms[0].verifier,
            Verifier::Plain([(user.into(), secret())].into())
        );
    }
    assert_eq!(config.to_brokers.sasl, plain("node"));
    assert!(config.first_users.iter().map(|user| &user.name).eq(["bob", "voter"]));
    let (_, said) = node_on(&Options("-Djava.security.auth.login.config=/missing"), protocols, lines);
    assert_eq!(said.matches("no such file").count(), 1, "{said}");
}

#[test]
fn the_authorizer_tokens_and_the_cluster_secret_are_read() {
    let lines = format!(
        "{AUTHORIZER}super.users=User:a; User:CN=b,O=c;\nallow.everyone.if.no.acl.found=TRUE\n\
         delegation.token.secret.key=geheim\nklamm.cluster.secret=geheim\nklamm.cluster.secret.required=true"
    );
    let config = node("C:PLAINTEXT", &lines).security;
    let authorizer = config.authorizer.unwrap();
    assert_eq!(authorizer.super_users, ["a", "CN=b,O=c"]);
    assert!(authorizer.allows_without_acl && config.cluster_secret.unwrap().is_required);
    assert_eq!(config.tokens.unwrap().expiry_time, Duration::from_secs(86_400));
}

#[test]
fn signed_tokens_win_over_an_unsecured_claim() {
    let lines = "sasl.enabled.mechanisms=OAUTHBEARER\nsasl.mechanism.inter.broker.protocol=OAUTHBEARER\n\
        listener.name.in.oauthbearer.sasl.jaas.config=<oauth> unsecuredLoginStringClaim_sub=x ssl.truststore.location='/t';\n\
        sasl.server.callback.handler.class=org.apache.kafka.common.security.oauthbearer.OAuthBearerValidatorCallbackHandler\n\
        sasl.oauthbearer.token.endpoint.url=file:///token\n";
    assert!(node_on(&URLS, "IN:SASL_PLAINTEXT", lines).0.is_none());
    let lines = format!(
        "{lines}listener.name.in.oauthbearer.sasl.oauthbearer.jwks.endpoint.url=https://a/keys\n\
         sasl.oauthbearer.expected.audience=a,b\nsasl.oauthbearer.allow.unverified.issuer=true"
    );
    let config = node("IN:SASL_PLAINTEXT", &lines).security;
    let Verifier::OAuthBearer(OAuthValidation::Jwks(jwks)) = &config.listeners["IN"].mechanisms[0].verifier else {
        panic!("{config:?}")
    };
    assert_eq!(jwks.audiences, ["a", "b"]);
    assert_eq!((jwks.subject_claim.as_str(), jwks.clock_skew.as_secs()), ("sub", 30));
    assert!(jwks.tls.truststore.is_some());
    let file = TokenSource::File("/token".into());
    assert!(matches!(config.to_brokers.sasl, Some(SaslLogin::OAuthBearer(login)) if login.source.value == file));
}

/// Checks each line of `table`, which has the form `protocols | settings | part of the expected message`. Settings are
/// separated by ` & `. `starts` says whether the configuration must be accepted.
fn check_messages(starts: bool, table: &str) {
    for line in table.trim().lines() {
        let parts: Vec<&str> = line.trim().split(" | ").collect();
        let lines = parts[1].replace(" & ", "\n").replace("<acls>", AUTHORIZER);
        let (config, said) = node_on(&URLS, parts[0], &format!("{KEYSTORE}{lines}"));
        assert!(config.is_some() == starts && said.contains(parts[2]), "{line}\n{said}");
    }
}

#[test]
fn each_mistake_names_its_key() {
    let table = "
        OUT:SSL | ssl.keystore.location= | ssl.keystore.location: the listener OUT
        OUT:SSL | ssl.client.auth=required & ssl.truststore.location= | its truststore can't be empty
        OUT:SSL | ssl.client.auth=requested & ssl.truststore.location=/t & listener.name.out.ssl.truststore.location= | be empty
        OUT:SSL | ssl.client.auth=required | all public CAs
        OUT:SSL | ssl.keystore.type=PKCS11 | ssl.keystore.type: must be
        OUT:SSL | ssl.keystore.key=-----BEGIN X----- & MIIgeheim/+ & -----END X----- | ssl.keystore.key: expected PEM
        OUT:SSL | ssl.truststore.location=/t & ssl.truststore.certificates=-----END X | is set, too
        OUT:SSL | listener.name.out.ssl.engine.factory.class=a.B | out.ssl.engine.factory.class: Java
        OUT:SSL | listener.security.protocol.map= & listeners=SSL://:1,C://:3 | which security protocol C has
        OUT:SSL | process.roles=broker & listeners=OUT://:1 & controller.listener.names=D | which security protocol D has
        OUT:SASL_SSL | a.b=c | sasl.enabled.mechanisms: the default, GSSAPI
        OUT:SASL_SSL | sasl.enabled.mechanisms=GSSAPI | GSSAPI (Kerberos) isn't served without
        OUT:SASL_SSL | sasl.enabled.mechanisms=PLAIN & sasl.jaas.config=<plain> user_a=geheim; | out.plain.sasl.jaas.config
        OUT:SASL_SSL | sasl.enabled.mechanisms=PLAIN & listener.name.out.plain.sasl.jaas.config=a.B required; | Java class
        OUT:SASL_SSL | sasl.enabled.mechanisms=PLAIN & listener.name.out.plain.sasl.jaas.config=<plain> a= & 'geheim'; | column
        OUT:SASL_SSL | sasl.enabled.mechanisms=SCRAM-SHA-256 & sasl.server.callback.handler.class=a.B | handler.class: Java
        OUT:SASL_SSL | sasl.enabled.mechanisms=OAUTHBEARER | unsecuredLoginStringClaim_sub
        OUT:SASL_SSL | sasl.enabled.mechanisms=GSSAPI,GSSAPI,NTLM | NTLM isn't supported
        OUT:SASL_SSL | sasl.enabled.mechanisms=OAUTHBEARER & sasl.oauthbearer.jwks.endpoint.url=https://a | allowed.urls
        OUT:SASL_SSL | sasl.enabled.mechanisms=OAUTHBEARER & sasl.oauthbearer.jwks.endpoint.url=https://a/keys | every issuer
        C:SASL_SSL | sasl.enabled.mechanisms=SCRAM-SHA-256 | sasl.mechanism.controller.protocol: the default
        C:SASL_SSL | sasl.enabled.mechanisms=SCRAM-SHA-256 & sasl.mechanism.controller.protocol=SCRAM-SHA-256 | username=
        C:SASL_SSL | sasl.enabled.mechanisms=SCRAM-SHA-256 & sasl.mechanism.controller.protocol=PLAIN & \
            listener.name.c.plain.sasl.jaas.config=<plain> username=a password=geheim; | must be in sasl.enabled.mechanisms
        C:PLAINTEXT | authorizer.class.name=kafka.security.authorizer.AclAuthorizer | StandardAuthorizer
        C:PLAINTEXT | <acls>principal.builder.class=a.B | principal.builder.class: Java
        C:PLAINTEXT | <acls>super.users=admin | super.users: expected User:NAME
        C:PLAINTEXT | klamm.cluster.secret.required=true | klamm.cluster.secret:
        C:PLAINTEXT | klamm.bootstrap.scram=a:geheim | klamm.bootstrap.scram: entry 1";
    check_messages(false, table);
}

#[test]
fn gaps_that_kafka_allows_cause_warnings() {
    let table = "
        OUT:SSL | a.b=c | authorizer.class.name: it isn't set
        OUT:SSL | a.b=c | the listener IN can act as a node
        OUT:SSL | listener.name.OUT.ssl.client.auth=required | must be in lower case
        OUT:SSL | <acls>super.users=User:ANONYMOUS | every client of the listener OUT
        OUT:SSL | <acls>super.users=User:a,User:b | matches no user
        OUT:SSL | <acls> | User:ANONYMOUS on the listener IN isn't a super user
        C:SSL | <acls>allow.everyone.if.no.acl.found=true & controller.quorum.voters=1@a:1,2@b:1,3@c:1 | to elect a leader
        OUT:SASL_SSL | sasl.enabled.mechanisms=SCRAM-SHA-256,GSSAPI | Kerberos
        OUT:SASL_SSL | sasl.enabled.mechanisms=SCRAM-SHA-256 & ssl.client.auth=required | set listener.name.out.ssl.client.auth
        OUT:SASL_PLAINTEXT | sasl.enabled.mechanisms=PLAIN & listener.name.out.plain.sasl.jaas.config=<plain>; | unencrypted
        OUT:SASL_SSL | sasl.enabled.mechanisms=OAUTHBEARER & \
            listener.name.out.oauthbearer.sasl.jaas.config=<oauth> unsecuredLoginStringClaim_sub=a; | as any user
        C:SASL_SSL | sasl.enabled.mechanisms=PLAIN & sasl.mechanism.controller.protocol=PLAIN & \
            listener.name.c.plain.sasl.jaas.config=<plain> username=a password=geheim user_a=b; | add user_a
        C:SASL_SSL | sasl.enabled.mechanisms=SCRAM-SHA-256 & sasl.mechanism.controller.protocol=SCRAM-SHA-256 & \
            listener.name.c.scram-sha-256.sasl.jaas.config=<scram> username=a password=geheim; & \
            klamm.bootstrap.scram=SCRAM-SHA-256=[name=a,password=b] | different passwords for a";
    check_messages(true, table);
    let closed =
        format!("{KEYSTORE}{AUTHORIZER}ssl.truststore.location=/t\nssl.client.auth=required\nsuper.users=User:CN=a");
    assert_eq!(node_on(&URLS, "OUT:SSL,IN:SSL,C:SSL", &closed).1, "");
}

#[test]
fn only_stores_change_at_run_time() {
    let (open, secured) = (node("C:PLAINTEXT", KEYSTORE), node("OUT:SSL", KEYSTORE));
    let changes = [
        ("listener.name.out.ssl.keystore.location", "/new", true, true),
        ("listener.name.out.ssl.key.password", "geheim", true, true),
        ("listener.name.out.ssl.client.auth", "required", true, false),
        ("listener.name.out.plain.sasl.jaas.config", "geheim", true, false),
        ("listener.name.in.ssl.keystore.location", "/new", true, false),
        ("listener.name.out.ssl.keystore.type", "PKCS11", true, false),
        ("listener.security.protocol.map", "OUT:SSL,IN:SSL,C:SSL", false, false),
    ];
    for (key, value, on_open, on_secured) in changes {
        let accepts = |node: &ServerConfig| node.defaults.check_change(BrokerScope::Broker, [(key, value)]).is_ok();
        assert_eq!((accepts(&open), accepts(&secured)), (on_open, on_secured), "{key}");
        assert!(
            !on_open || stored_without_effect(key, value, &open.defaults).is_some(),
            "{key}"
        );
        assert!(
            !on_secured || stored_without_effect(key, value, &secured.defaults).is_none(),
            "{key}"
        );
    }
    let stored = changes[..4].iter().map(|(key, value, ..)| (*key, *value));
    let changed = secured.defaults.with_dynamic([], stored.clone());
    assert_eq!(changed.check_change(BrokerScope::Broker, stored.take(3)), Ok(()));
    assert!(!format!("{changed:?} {:?}", describe_broker(&changed)).contains("geheim"));
    let described = describe_broker(&changed)
        .into_iter()
        .find(|entry| entry.name == changes[0].0);
    assert_eq!(described.unwrap().value.as_deref(), Some("/new"));
    let tls = |configs| TlsConfig::of_listener(configs, &secured.listeners.broker[0], &NoSources).unwrap();
    assert_eq!(Some(tls(&secured.defaults)), secured.security.listeners["OUT"].tls);
    assert_eq!(tls(&changed).keystore.unwrap().key, changes[0].0);
    assert_eq!(tls(&changed).client_auth, ClientAuth::None);
}

#[test]
fn a_client_logs_in_with_the_keys_of_java_or_librdkafka_or_with_the_file() {
    let login = |lines: &str| {
        client(&format!("security.protocol=sasl_plaintext\n{lines}"))
            .unwrap()
            .sasl
    };
    assert_eq!(login("sasl.mechanism=PLAIN"), plain("alice"));
    assert_eq!(
        login("sasl.mechanism=PLAIN\nsasl.jaas.config=<plain> username=a password=geheim;"),
        plain("a")
    );
    assert_eq!(
        login("sasl.mechanisms=PLAIN\nsasl.username=b\nsasl.password=geheim"),
        plain("b")
    );
    let token = login("sasl.mechanism=SCRAM-SHA-512\nsasl.jaas.config=<scram> username=a password=b tokenauth=true;");
    assert!(matches!(token, Some(SaslLogin::Scram { is_token: true, .. })));
    let oauth = |lines| {
        login(&format!(
            "sasl.mechanism=OAUTHBEARER\nsasl.oauthbearer.token.endpoint.url=https://a\n{lines}"
        ))
    };
    let java = "sasl.jaas.config=<oauth> clientId='a/b' clientSecret=geheim scope=s extension_x=y;\n\
        sasl.oauthbearer.header.urlencode=true";
    let librdkafka = "sasl.oauthbearer.method=OIDC\nsasl.oauthbearer.client.id=a%2Fb\nsasl.oauthbearer.client.secret=geheim\n\
        sasl.oauthbearer.scope=s\nsasl.oauthbearer.extensions=x=y";
    assert_eq!(oauth(java).unwrap(), oauth(librdkafka).unwrap());
}

#[test]
fn a_client_reads_librdkafkas_certificates() {
    let lines = "security.protocol=ssl\nssl.ca.location=/ca\nssl.key.location=/pem\nssl.certificate.location=/pem\n\
        ssl.endpoint.identification.algorithm=none";
    let tls = client(lines).unwrap().tls.unwrap();
    assert_eq!(
        tls.keystore.unwrap().value,
        Store::Pem(Secret::new(format!("{PEM}\n{PEM}")))
    );
    assert_eq!(tls.truststore.unwrap().key, "ssl.ca.location");
    assert!(tls.skips_host_check);
}

#[test]
fn a_client_refuses_keys_that_it_cannot_honor() {
    for line in [
        "security.protocol=TLS",
        "ssl.crl.location=/a",
        "ssl.key.location=/missing",
        "sasl.mechanism=NTLM",
        "sasl.client.callback.handler.class=a.B",
    ] {
        let error = client(&format!("security.protocol=SASL_SSL\nsasl.mechanism=PLAIN\n{line}")).unwrap_err();
        assert!(error.contains(line.split_once('=').unwrap().0), "{error}");
    }
    let (_, warnings) =
        ClientSecurity::with_sources(&Properties::parse("sasl.username=a\nacks=1"), &NoSources).unwrap();
    assert!(warnings.iter().map(crate::Warning::key).eq(["sasl.username"]));
}

#[test]
fn a_secured_node_refuses_settings_that_only_look_like_protection() {
    for line in [
        "delegation.token.secret.key=${env:UNSET}",
        "create.topic.policy.class.name=a.B",
    ] {
        assert!(node_on(&URLS, "OUT:PLAINTEXT", line).0.is_some(), "{line}");
        let (config, said) = node_on(&URLS, "OUT:SSL", &format!("{KEYSTORE}{line}"));
        assert!(
            config.is_none() && said.contains(line.split_once('=').unwrap().0),
            "{said}"
        );
    }
}

#[test]
fn a_plaintext_client_may_have_leftovers_of_tls_and_sasl() {
    let read = |lines| ClientSecurity::with_sources(&Properties::parse(lines), &URLS);
    assert!(read("enable.ssl.certificate.verification=false\nsasl.kerberos.principal=x").is_ok());
    assert!(read("ssl.crl.location=/a").is_ok());
}

#[test]
fn javas_options_that_restrict_tls_are_refused_or_named() {
    let revocation = Options("-Dcom.sun.net.ssl.checkRevocation=true");
    assert!(node_on(&revocation, "OUT:PLAINTEXT", "").0.is_some());
    let (config, said) = node_on(&revocation, "OUT:SSL", KEYSTORE);
    assert!(config.is_none() && said.contains("checkRevocation"), "{said}");
    let (config, said) = node_on(&Options("-Djava.security.properties=/p"), "OUT:SSL", KEYSTORE);
    assert!(config.is_some() && said.contains("java.security.properties"), "{said}");
    let truststore = Options("-Djavax.net.ssl.trustStore=/java");
    assert!(node_on(&truststore, "OUT:SSL", KEYSTORE).0.is_some());
    let asking = format!("{KEYSTORE}ssl.client.auth=requested");
    assert!(node_on(&truststore, "OUT:SSL", &asking).0.is_none());
    let (client, _) = ClientSecurity::with_sources(&Properties::parse("security.protocol=SSL"), &truststore).unwrap();
    assert_eq!(
        client.tls.unwrap().truststore.unwrap().key,
        "-Djavax.net.ssl.trustStore"
    );
    let (config, said) = node_on(&truststore, "IN:SSL", KEYSTORE);
    assert!(config.is_none() && said.contains("javax.net.ssl.trustStore"), "{said}");
    let own = format!("{KEYSTORE}ssl.truststore.location=/own");
    assert!(node_on(&truststore, "IN:SSL", &own).0.is_some());
}

#[test]
fn an_error_doesnt_repeat_the_url_of_the_identity_provider() {
    let lines = "sasl.enabled.mechanisms=OAUTHBEARER\nsasl.oauthbearer.jwks.endpoint.url=https://a?key=private";
    let (_, said) = node_on(&URLS, "OUT:SASL_PLAINTEXT", lines);
    assert!(said.contains("allowed.urls") && !said.contains("private"), "{said}");
}
