//! Responses that no real provider gives. `tests/console` has the sign-ins at a real one.

use std::sync::Arc;

use config::security::{OpenIdClient, TokenKeeper as _};
use serde_json::{Value, json};

use super::provider::{Provider as Server, Signer, fails, setting};
use crate::openid::{Attempt, Provider, Tokens, TokensInMemory};
use crate::retriever::now_ms;

const BACK: &str = "http://127.0.0.1:1/back";

fn client(issuer: &str) -> OpenIdClient {
    OpenIdClient {
        issuer: setting(issuer.to_owned()),
        id: "console".to_owned(),
        secret: None,
        scope: "openid".to_owned(),
        parameters: Vec::new(),
        tls: Default::default(),
        allows_http: false,
    }
}

struct Flow {
    server: Arc<Server>,
    issuer: String,
    provider: Arc<Provider>,
    attempt: Attempt,
}

impl Flow {
    /// The server gives the same response at each URL. `changes` replace fields of the metadata.
    async fn start(changes: Value) -> Self {
        let server = Server::start("http").await;
        let issuer = server.url.split('?').next().unwrap().to_owned();
        let mut metadata = json!({ "issuer": issuer, "authorization_endpoint": issuer, "token_endpoint": issuer });
        metadata
            .as_object_mut()
            .unwrap()
            .extend(changes.as_object().unwrap().clone());
        server.answer(200, metadata);
        Self {
            provider: Arc::new(Provider::new(&client(&issuer)).unwrap()),
            attempt: Attempt::random(),
            server,
            issuer,
        }
    }

    /// A parameter of the authorization request.
    async fn sent(&self, name: &str) -> String {
        let url = self.provider.authorization_url(&self.attempt, BACK).await.unwrap();
        let mut pairs = form_urlencoded::parse(url.split_once('?').unwrap().1.as_bytes());
        pairs.find(|(key, _)| key == name).unwrap().1.into_owned()
    }
}

#[tokio::test]
async fn only_safe_urls_of_the_configured_issuer_are_used() {
    fails(Provider::new(&client("http://127.0.0.1.invalid")), "unencrypted");
    fails(Provider::new(&client("login.invalid")), "https://");
    for (changes, problem) in [
        (json!({ "issuer": "https://other.invalid" }), "must be exactly the same"),
        (json!({ "authorization_endpoint": "javascript:alert(1)" }), "https://"),
        (
            json!({ "authorization_endpoint": "http://other.invalid/" }),
            "unencrypted",
        ),
        (
            json!({ "authorization_endpoint": null }),
            "has no authorization_endpoint",
        ),
    ] {
        let flow = Flow::start(changes).await;
        fails(flow.provider.authorization_url(&flow.attempt, BACK).await, problem);
    }
}

#[tokio::test]
async fn a_code_is_sent_only_for_its_own_attempt_and_provider() {
    let flow = Flow::start(json!({ "authorization_response_iss_parameter_supported": true })).await;
    let state = flow.sent("state").await;
    for (query, problem) in [
        ("code=a".to_owned(), "another sign-in"),
        (format!("code=a&state={state}x"), "another sign-in"),
        (format!("code=a&state={state}"), "another identity provider"),
        (format!("code=a&state={state}&iss=other"), "another identity provider"),
        (format!("error=no%0Away&state={state}"), r#""no\nway""#),
    ] {
        fails(flow.provider.redeem(&flow.attempt, BACK, &query).await, problem);
    }
    assert_eq!(flow.server.count(), 1);
}

#[tokio::test]
async fn an_id_token_must_be_for_this_client_and_attempt() {
    let (flow, key) = (Flow::start(json!({})).await, Signer::new("a"));
    let (query, nonce) = (
        format!("code=a&state={}", flow.sent("state").await),
        flow.sent("nonce").await,
    );
    for (claim, value, problem) in [
        ("aud", json!(["other", "console"]), ""),
        ("aud", json!("other"), "another client"),
        ("azp", json!("other"), "another client"),
        ("iss", json!("other"), "another issuer"),
        ("nonce", json!(null), "another sign-in"),
        ("exp", json!(1), "expired"),
        ("exp", json!(null), "expired"),
    ] {
        let mut claims = json!({ "iss": flow.issuer, "aud": "console", "nonce": nonce, "exp": now_ms() });
        claims[claim] = value;
        let response = json!({ "access_token": "access", "id_token": key.sign(&claims).expose() });
        flow.server.answer(200, response);
        let tokens = flow.provider.redeem(&flow.attempt, BACK, &query).await;
        if problem.is_empty() {
            assert_eq!(tokens.unwrap().access.expose(), "access");
        } else {
            fails(tokens, problem);
        }
    }
}

#[tokio::test]
async fn a_sign_in_outlasts_an_outage_but_not_a_refusal() {
    let flow = Flow::start(json!({})).await;
    flow.sent("state").await;
    let due = |expires_at_ms| Tokens {
        access: config::security::Secret::new("old"),
        refresh: Some(config::security::Secret::new("refresh")),
        renew_at_ms: 0,
        expires_at_ms,
    };
    for status in [503, 404] {
        flow.server.answer(status, "");
        due(i64::MAX).renew(&flow.provider).await.unwrap();
        assert!(!due(0).renew(&flow.provider).await.unwrap_err().is_refusal());
    }

    flow.server
        .answer(200, json!({ "access_token": "new", "expires_in": 3600 }));
    let mut tokens = due(0);
    tokens.renew(&flow.provider).await.unwrap();
    assert_eq!(tokens.refresh.unwrap().expose(), "refresh");

    let keeper = |tokens| Arc::new(TokensInMemory::new(Arc::clone(&flow.provider), tokens));
    let (shared, before) = (keeper(due(0)), flow.server.count());
    let (one, other) = tokio::try_join!(Arc::clone(&shared).token(), shared.token()).unwrap();
    assert_eq!([one.expose(), other.expose()], ["new"; 2]);
    assert_eq!(flow.server.count(), before + 1);

    flow.server.answer(400, json!({ "error": "invalid_grant" }));
    assert!(keeper(due(i64::MAX)).token().await.unwrap_err().is_refusal);
}
