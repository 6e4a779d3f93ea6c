//! Tests of retrieving tokens from an identity provider, from a file and from JAAS options.

use config::security::{OAuthValidation, Secret, TokenSource};
use serde_json::json;

use super::provider::{NOW_MS, PATIENT, Provider, Signer, claims, fails, setting};
use crate::unsecured::Options;
use crate::{Retriever, Validator};

fn grant(provider: &Provider) -> Retriever {
    let source = TokenSource::Endpoint {
        url: provider.url.clone(),
        tls: Box::new(provider.trust.clone()),
        client_id: "app".into(),
        client_secret: Secret::new("s3cret"),
        scope: Some("read write".into()),
    };
    Retriever::with(&setting(source), PATIENT).unwrap()
}

fn options(prefix: &str, pairs: &[(&str, &str)]) -> Options {
    pairs
        .iter()
        .map(|&(key, value)| (format!("{prefix}{key}"), value.into()))
        .collect()
}

#[tokio::test]
async fn a_granted_token_is_shared_renewed_and_kept_during_an_outage() {
    let provider = Provider::start("https").await;
    let first = Signer::new("a").sign(&claims());
    provider.answer(200, json!({ "access_token": first.expose() }));
    let retriever = grant(&provider);
    let after = |seconds: i64| retriever.token_at(NOW_MS + seconds * 1000);
    assert_eq!(tokio::try_join!(after(0), after(79)).unwrap(), (first.clone(), first));
    let [request] = &provider.requests.lock().clone()[..] else {
        panic!("expected one request")
    };
    assert!(
        request.starts_with("POST /path?tenant=hidden HTTP/1.1\r\n"),
        "{request}"
    );
    assert!(
        request.contains("authorization: Basic YXBwOnMzY3JldA==\r\n"),
        "{request}"
    );
    assert!(
        request.ends_with("\r\ngrant_type=client_credentials&scope=read%20write"),
        "{request}"
    );

    provider.answer(200, json!({ "access_token": "second", "expires_in": 100 }));
    assert_eq!(after(80).await.unwrap().expose(), "second");
    provider.answer(503, "");
    assert_eq!(after(160).await.unwrap().expose(), "second");
    assert_eq!(after(161).await.unwrap().expose(), "second");
    assert_eq!(provider.count(), 3);
    assert!(!fails(after(180).await, "503").is_refusal());
}

#[tokio::test]
async fn a_token_that_a_node_refuses_is_replaced_but_not_at_each_login() {
    let provider = Provider::start("http").await;
    let retriever = grant(&provider);
    for (after_ms, offered, used) in [(0, "a", "a"), (999, "b", "a"), (1000, "c", "c"), (1001, "d", "c")] {
        provider.answer(200, json!({ "access_token": offered, "expires_in": 3600 }));
        assert_eq!(retriever.token_at(NOW_MS + after_ms).await.unwrap().expose(), used);
        retriever.note_refusal_at(NOW_MS + after_ms);
    }
}

#[tokio::test]
async fn refused_credentials_are_neither_shown_nor_repeated_at_once() {
    let provider = Provider::start("http").await;
    provider.answer(
        401,
        json!({ "error": "invalid_client", "error_description": "s3cret is wrong" }),
    );
    let retriever = grant(&provider);
    let error = fails(
        retriever.token_at(NOW_MS).await,
        "401 Unauthorized with the error \"invalid_client\"",
    );
    let shown = format!("{error} {retriever:?}");
    assert!(
        error.is_refusal() && !shown.contains("s3cret") && !shown.contains("YXBw"),
        "{shown}"
    );
    provider.answer(200, "{}");
    fails(retriever.token_at(NOW_MS + 999).await, "401");
    fails(retriever.token_at(NOW_MS + 1000).await, "no access_token");
}

#[tokio::test]
async fn a_token_file_is_read_for_each_login() {
    let file = tempfile::NamedTempFile::new().unwrap();
    let retriever = Retriever::new(&setting(TokenSource::File(file.path().into()))).unwrap();
    fails(retriever.token().await, "the file is empty");
    for token in ["first", "second"] {
        std::fs::write(&file, format!("{token}\r\n")).unwrap();
        assert_eq!(retriever.token().await.unwrap().expose(), token);
    }
}

#[tokio::test]
async fn unsecured_tokens_follow_the_jaas_options_on_both_sides() {
    let login = |pairs| Retriever::new(&setting(TokenSource::Unsecured(options("unsecuredLogin", pairs))));
    fails(login(&[]), "the.key: set unsecuredLoginStringClaim_sub");
    fails(login(&[("NumberClaim_exp", "1")]), "can't be set");
    fails(login(&[("NumberClaim_n", "x")]), "must be a number");
    let retriever = login(&[
        ("StringClaim_sub", "a\"b"),
        ("ListClaim_scope", "|x|y"),
        ("LifetimeSeconds", "2"),
    ]);
    let token = retriever.unwrap().token_at(NOW_MS + 1).await.unwrap();
    let validate = async |pairs: &[(&str, &str)], token: &Secret, after_ms: i64| {
        let validator = Validator::start(&OAuthValidation::Unsecured(options("unsecuredValidator", pairs))).await?;
        validator.validate(token, NOW_MS + after_ms).await
    };
    let valid = validate(&[("RequiredScope", "y x")], &token, 2000).await.unwrap();
    assert_eq!((valid.subject.as_str(), valid.expires_at_ms), ("a\"b", NOW_MS + 2001));
    validate(&[("AllowableClockSkewMs", "1")], &token, 2001).await.unwrap();
    fails(validate(&[], &token, 2001).await, "expired");
    fails(validate(&[], &token, -5000).await, "in the future");
    fails(
        validate(&[("RequiredScope", "x z")], &token, 0).await,
        "lacks the scope z",
    );
    fails(
        validate(&[("PrincipalClaimName", "user")], &token, 0).await,
        "lacks the claim user",
    );
    fails(validate(&[], &Signer::new("a").sign(&claims()), 0).await, "is signed");
}
