//! Strimzi's OAuth handler, and the claim of the groups.

use super::*;
use crate::security::strimzi::{HANDLER, PRINCIPAL_BUILDER};

const KEYS: &str = r#"oauth.jwks.endpoint.uri="https://a/keys" oauth.valid.issuer.uri="https://a""#;

fn with_options(environment: &Options, options: &str, lines: &str) -> (Option<ServerConfig>, String) {
    let lines = format!(
        "sasl.enabled.mechanisms=OAUTHBEARER\nprincipal.builder.class={PRINCIPAL_BUILDER}\n\
         listener.name.out.oauthbearer.sasl.server.callback.handler.class={HANDLER}\n\
         listener.name.out.oauthbearer.sasl.jaas.config=<oauth> unsecuredLoginStringClaim_sub=\"a\" {options};\n{lines}"
    );
    node_on(environment, "OUT:SASL_PLAINTEXT", &lines)
}

#[test]
fn strimzis_usual_options_are_read() {
    let options = format!(
        r#"{KEYS} oauth.check.audience="true" oauth.client.id="kafka" oauth.client.secret="geheim" oauth.config.id="a"
        oauth.username.claim="user.name" oauth.fallback.username.claim="['a'].['b']" oauth.fallback.username.prefix="c-"
        oauth.groups.claim="$.realm_access.roles" oauth.ssl.truststore.location="/t" oauth.ssl.truststore.password="geheim""#
    );
    let (config, said) = with_options(
        &Options(""),
        &options.replace('\n', " "),
        "klamm.oauth.groups.claim=other",
    );
    let security = config.expect(&said).security;
    let listener = &security.listeners["OUT"];
    let Verifier::OAuthBearer(OAuthValidation::Jwks(jwks)) = &listener.mechanisms[0].verifier else {
        panic!("unsigned tokens are accepted");
    };
    assert_eq!(
        (jwks.url.value.as_str(), jwks.issuer.as_deref()),
        ("https://a/keys", Some("https://a"))
    );
    assert!(jwks.audiences == ["kafka"] && !jwks.accepts_any_audience && jwks.tls.truststore.is_some());
    let rules = jwks.strimzi.as_ref().unwrap();
    let users = rules
        .user_claims
        .iter()
        .map(|it| format!("{}{}", it.prefix, it.path.0.join(" ")));
    assert_eq!(Vec::from_iter(users), ["user.name", "c-a b"]);
    assert!(rules.needs_bearer_type && security.has_token_groups);
    assert_eq!(
        listener.groups_claim.as_ref().unwrap().path.0,
        ["realm_access", "roles"]
    );
}

#[test]
fn an_option_whose_check_is_not_made_is_refused() {
    for option in [
        "oauth.custom.claim.check=geheim",
        "oauth.introspection.endpoint.uri=geheim",
        "oauth.access.token.is.jwt=false",
        "oauth.check.audience=true",
        "oauth.check.issuer=perhaps",
        "oauth.groups.claim=\"$..roles\"",
        "oauth.jwks.expiry.seconds=\"60\"",
        "oauth.username.prefix=a",
        "oauth.later.check=true",
    ] {
        let (config, said) = with_options(&Options(""), &format!("{KEYS} {option}"), "");
        assert!(
            config.is_none() && said.contains(option.split('=').next().unwrap()),
            "{option}: {said}"
        );
    }
    for (environment, options, lines, key) in [
        ("-Doauth.custom.claim.check=a", KEYS, "", "oauth.custom.claim.check"),
        ("", "oauth.check.issuer=false", "", "oauth.jwks.endpoint.uri"),
        (
            "",
            "oauth.jwks.endpoint.uri=\"https://a\"",
            "",
            "oauth.valid.issuer.uri",
        ),
        ("", KEYS, "klamm.oauth.groups.claim=a..b", "klamm.oauth.groups.claim"),
    ] {
        let (config, said) = with_options(&Options(environment), options, lines);
        assert!(config.is_none() && said.contains(key), "{key}: {said}");
    }
}
