//! Tests of token validation: signatures, claims and key rotation.

use std::time::Duration;

use aws_lc_rs::rand::SystemRandom;
use aws_lc_rs::signature::{KeyPair as _, RSA_PKCS1_SHA256, RSA_PSS_SHA512};
use aws_lc_rs::{hmac, rsa};
use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use config::security::{JwksConfig, OAuthValidation, Secret, TlsConfig};
use serde_json::json;

use super::provider::{NOW, NOW_MS, PATIENT, Provider, Signer, claims, fails, setting, token};
use crate::http::{MAX_DOCUMENT_BYTES, Patience};
use crate::key_refresh::UNKNOWN_KEY_INTERVAL_MS;
use crate::{OAuthError, Validator};

fn config(url: &str, tls: &TlsConfig) -> JwksConfig {
    JwksConfig {
        url: setting(url.into()),
        tls: tls.clone(),
        refresh: Duration::MAX,
        audiences: vec!["other".into(), "kafka".into()],
        accepts_any_audience: false,
        issuer: Some("issuer".into()),
        subject_claim: "sub".into(),
        scope_claim: "scope".into(),
        clock_skew: Duration::from_secs(30),
        strimzi: None,
    }
}

async fn start_with(config: JwksConfig, patience: Patience) -> Result<Validator, OAuthError> {
    let validator = Validator::start_with(&OAuthValidation::Jwks(Box::new(config)), patience).await?;
    validator.check_provider(0).await.map(|()| validator)
}

async fn start(provider: &Provider) -> Result<Validator, OAuthError> {
    start_with(config(&provider.url, &provider.trust), PATIENT).await
}

#[tokio::test]
async fn claims_follow_kafkas_rules() {
    let (provider, key) = (Provider::start("https").await, Signer::new("a"));
    provider.publish(&[&key]);
    let validator = start(&provider).await.unwrap();
    assert_eq!(
        validator
            .validate(&key.sign(&claims()), NOW_MS)
            .await
            .unwrap()
            .expires_at_ms,
        NOW_MS + 100_000
    );
    for (claim, value, problem) in [
        ("exp", json!(NOW - 29), ""),
        ("exp", json!(NOW - 30), "\"alice\" expired 30 s ago"),
        ("exp", json!(null), "lacks the claim exp"),
        ("exp", json!("never"), "not a time"),
        ("iat", json!(null), "lacks the claim iat"),
        ("iat", json!(NOW + 101), "before its iat"),
        ("nbf", json!(NOW + 30), ""),
        ("nbf", json!(NOW + 31), "in the future"),
        ("aud", json!(["x", "kafka"]), ""),
        ("aud", json!("kafka2"), "audience is \"kafka2\""),
        ("aud", json!(null), "expected.audience is other,kafka"),
        ("iss", json!("issuer/"), "issuer is \"issuer/\""),
        ("iss", json!(null), "expected.issuer"),
        ("sub", json!(" "), "lacks the claim sub"),
        ("sub", json!(7), "lacks the claim sub"),
        ("scope", json!(null), ""),
        ("scope", json!(["a", "a"]), "repeated scope"),
    ] {
        let mut claims = claims();
        claims[claim] = value;
        let result = validator.validate(&key.sign(&claims), NOW_MS).await;
        if problem.is_empty() {
            assert_eq!(result.unwrap().subject, "alice");
        } else {
            fails(result, problem);
        }
    }
    assert_eq!(provider.count(), 1);
}

#[tokio::test]
async fn only_an_asymmetric_signature_of_a_published_key_counts() {
    let (provider, key, stranger) = (Provider::start("http").await, Signer::new("a"), Signer::new("a"));
    let mut for_encryption = stranger.jwk();
    for_encryption["use"] = json!("enc");
    provider.answer(
        200,
        json!({ "keys": [7, { "kty": "oct", "kid": "a", "k": "c2VjcmV0" }, for_encryption, key.jwk()] }),
    );
    let validator = start(&provider).await.unwrap();
    let header = |algorithm: &str| json!({ "alg": algorithm, "kid": "a" });
    let mac = |bytes: &[u8]| hmac::sign(&hmac::Key::new(hmac::HMAC_SHA256, b"secret"), bytes);
    for (token, problem) in [
        (stranger.sign(&claims()), "signature is wrong"),
        (
            stranger.sign_with_header(&json!({ "alg": "ES256", "jwk": stranger.jwk() }), &claims()),
            "signature is wrong",
        ),
        (token(&header("ES256"), &claims(), |_| [0; 64]), "signature is wrong"),
        (token(&header("none"), &claims(), |_| ""), "\"none\" isn't allowed"),
        (token(&header("HS256"), &claims(), mac), "\"HS256\" isn't allowed"),
        (key.sign_with_header(&header("RS256"), &claims()), "no key for RS256"),
        (
            key.sign_with_header(&json!({ "alg": "ES256", "crit": ["b64"] }), &claims()),
            "critical",
        ),
        (Secret::new("opaque"), "not a JSON Web Token"),
    ] {
        let error = fails(validator.validate(&token, NOW_MS).await, problem);
        assert!(!error.to_string().contains(token.expose()));
    }
    let without_id = key.sign_with_header(&json!({ "alg": "ES256" }), &claims());
    validator.validate(&without_id, NOW_MS).await.unwrap();
    let text = without_id.expose();
    for at in 0..text.len() {
        let other = if text[at..].starts_with('A') { 'Q' } else { 'A' };
        for damaged in [
            text[..at].to_owned(),
            format!("{}{other}{}", &text[..at], &text[at + 1..]),
        ] {
            assert!(validator.validate(&Secret::new(damaged), NOW_MS).await.is_err(), "{at}");
        }
    }
}

#[tokio::test]
async fn a_file_may_have_an_rsa_key_with_padding_and_a_leading_zero() {
    let key = rsa::KeyPair::generate(rsa::KeySize::Rsa2048).unwrap();
    let public = rsa::PublicKeyComponents::<Vec<u8>>::from(key.public_key());
    let jwk = json!({ "kty": "RSA", "e": "AQAB", "n": STANDARD.encode([vec![0], public.n].concat()) });
    let folder = tempfile::tempdir().unwrap();
    let config = config(
        &format!("file://{}/my%20keys", folder.path().display()),
        &TlsConfig::default(),
    );
    fails(
        start_with(config.clone(), PATIENT).await,
        "my keys: can't read the file",
    );
    std::fs::write(folder.path().join("my keys"), json!({ "keys": [jwk] }).to_string()).unwrap();
    let validator = start_with(config, PATIENT).await.unwrap();
    for (name, padding) in [("RS256", &RSA_PKCS1_SHA256), ("PS512", &RSA_PSS_SHA512)] {
        let token = token(&json!({ "alg": name }), &claims(), |bytes| {
            let mut signature = [0; 256];
            key.sign(padding, &SystemRandom::new(), bytes, &mut signature).unwrap();
            signature
        });
        assert_eq!(validator.validate(&token, NOW_MS).await.unwrap().subject, "alice");
    }
}

#[tokio::test]
async fn an_unknown_kid_reads_the_keys_once_in_an_interval() {
    let provider = Provider::start("http").await;
    let [a, b, c] = ["a", "b", "c"].map(Signer::new);
    provider.publish(&[&a]);
    let validator = start(&provider).await.unwrap();
    let validate = async |key: &Signer, intervals: i64| {
        validator
            .validate(
                &key.sign(&claims()),
                NOW_MS + intervals * UNKNOWN_KEY_INTERVAL_MS as i64,
            )
            .await
    };
    provider.publish(&[&b]);
    tokio::try_join!(validate(&b, 0), validate(&b, 0)).unwrap();
    provider.publish(&[&c]);
    fails(validate(&a, 0).await, "kid \"a\"");
    fails(validate(&c, 0).await, "kid \"c\"");
    assert_eq!(provider.count(), 2);
    validate(&c, 1).await.unwrap();

    provider.answer(503, "");
    fails(validate(&a, 2).await, "kid \"a\"");
    validate(&c, 2).await.unwrap();
    assert_eq!(provider.count(), 4);
}

#[tokio::test]
async fn without_an_expected_audience_a_token_for_another_service_needs_the_waiver() {
    let (provider, key) = (Provider::start("http").await, Signer::new("a"));
    provider.publish(&[&key]);
    for (accepts_any_audience, audience, is_valid) in [
        (false, json!(null), true),
        (false, json!("shop"), false),
        (true, json!("shop"), true),
    ] {
        let config = JwksConfig {
            audiences: Vec::new(),
            accepts_any_audience,
            ..config(&provider.url, &provider.trust)
        };
        let validator = start_with(config, PATIENT).await.unwrap();
        let mut claims = claims();
        claims["aud"] = audience;
        assert_eq!(
            validator.validate(&key.sign(&claims), NOW_MS).await.is_ok(),
            is_valid,
            "{claims}"
        );
    }
}

#[tokio::test]
async fn the_regular_refresh_drops_a_withdrawn_key() {
    let (provider, key) = (Provider::start("http").await, Signer::new("a"));
    provider.publish(&[&key]);
    let config = JwksConfig {
        refresh: Duration::ZERO,
        ..config(&provider.url, &provider.trust)
    };
    let validator = start_with(config, PATIENT).await.unwrap();
    provider.publish(&[]);
    let before = provider.count();
    while provider.count() < before + 2 {
        tokio::task::yield_now().await;
    }
    fails(validator.validate(&key.sign(&claims()), NOW_MS).await, "no key");
}

#[tokio::test]
async fn a_check_without_keys_names_the_key_the_url_and_the_cause() {
    let provider = Provider::start("https").await;
    for (status, body, problem) in [
        (404, "", "/path: the server answered 404"),
        (302, "", "redirects"),
        (200, "<html>", "expected a JWKS"),
        (200, r#"{"keys":[]}"#, "no key for signatures"),
        (200, &" ".repeat(MAX_DOCUMENT_BYTES + 1), "length limit"),
    ] {
        provider.answer(status, body);
        let error = fails(start(&provider).await, problem).to_string();
        assert!(
            error.starts_with("the.key: https://127.0.0.1:") && !error.contains("hidden"),
            "{error}"
        );
    }
    let other = Provider::start("https").await;
    fails(
        start_with(config(&provider.url, &other.trust), PATIENT).await,
        "isn't trusted",
    );

    let silent = std::net::TcpListener::bind("127.0.0.1:0").unwrap();
    let config = config(&format!("http://{}", silent.local_addr().unwrap()), &other.trust);
    fails(
        start_with(
            config,
            Patience {
                per_request: Duration::ZERO,
                ..PATIENT
            },
        )
        .await,
        "no response within",
    );
}

#[tokio::test]
async fn a_start_needs_no_provider_and_refuses_tokens_until_it_has_keys() {
    let (provider, key) = (Provider::start("http").await, Signer::new("a"));
    provider.answer(503, "");
    let validation = OAuthValidation::Jwks(Box::new(config(&provider.url, &provider.trust)));
    let validator = Validator::start_with(&validation, PATIENT).await.unwrap();
    let problem = validator.problem().unwrap();
    assert!(problem.contains("503") && problem.ends_with("are refused"), "{problem}");
    fails(validator.validate(&key.sign(&claims()), NOW_MS).await, "503");

    provider.publish(&[&key]);
    while validator.problem().is_some() {
        tokio::time::sleep(Duration::from_millis(10)).await;
    }
    validator.validate(&key.sign(&claims()), NOW_MS).await.unwrap();
}

#[tokio::test]
async fn strimzis_rules_name_the_user_and_check_the_type_and_the_age_of_the_keys() {
    use config::security::{ClaimPath, StrimziRules, UserClaim};

    let (provider, key) = (Provider::start("http").await, Signer::new("a"));
    provider.publish(&[&key]);
    let start = async |keys_lifetime| {
        let user_claims = [("user.name", ""), ("sub", "client-")].map(|(path, prefix)| UserClaim {
            path: ClaimPath::parse(path).unwrap(),
            prefix: prefix.to_owned(),
        });
        let strimzi = Some(StrimziRules {
            user_claims: user_claims.into(),
            groups: None,
            needs_bearer_type: true,
            keys_lifetime,
        });
        start_with(
            JwksConfig {
                strimzi,
                ..config(&provider.url, &provider.trust)
            },
            PATIENT,
        )
        .await
        .unwrap()
    };
    let (validator, mut claims) = (start(Duration::MAX).await, claims());
    fails(validator.validate(&key.sign(&claims), NOW_MS).await, "asks for Bearer");
    claims["typ"] = json!("Bearer");
    assert_eq!(
        validator.validate(&key.sign(&claims), NOW_MS).await.unwrap().subject,
        "client-alice"
    );
    claims["user"] = json!({ "name": "ann" });
    assert_eq!(
        validator.validate(&key.sign(&claims), NOW_MS).await.unwrap().subject,
        "ann"
    );
    let expired = start(Duration::ZERO).await;
    fails(
        expired.validate(&key.sign(&claims), NOW_MS).await,
        "oauth.jwks.expiry.seconds",
    );
}
