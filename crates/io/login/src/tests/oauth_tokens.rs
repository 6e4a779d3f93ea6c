//! Tests of logins with OAuth tokens.

use config::security::{JwksConfig, OAuthLogin, OAuthValidation, Setting, TlsConfig, TokenSource, Verifier};

use super::*;

/// A node whose listener B also takes PLAIN, and tokens that the key of `testdata/jwks.json` has signed.
async fn with_provider(more: &str) -> Node {
    let mut config = config(&format!(
        "listener.name.b.sasl.enabled.mechanisms=OAUTHBEARER,PLAIN,SCRAM-SHA-256\n\
         listener.name.b.plain.sasl.jaas.config={PLAIN} user_carol=listed;\n\
         listener.name.b.oauthbearer.sasl.jaas.config=\
         org.apache.kafka.common.security.oauthbearer.OAuthBearerLoginModule required unsecuredLoginStringClaim_sub=n;\n\
         {more}"
    ));
    let keys = JwksConfig {
        url: Setting {
            key: String::new(),
            value: format!(
                "file:{}",
                std::fs::canonicalize("testdata/jwks.json").unwrap().display()
            ),
        },
        tls: TlsConfig::default(),
        refresh: HOUR,
        audiences: Vec::new(),
        accepts_any_audience: false,
        issuer: None,
        subject_claim: "sub".to_owned(),
        scope_claim: "scope".to_owned(),
        clock_skew: Duration::ZERO,
        strimzi: None,
    };
    let listener = config.security.listeners.get_mut("B").unwrap();
    listener.mechanisms[0].verifier = Verifier::OAuthBearer(OAuthValidation::Jwks(Box::new(keys)));
    Node::with(&config).await.in_cluster()
}

#[tokio::test]
async fn a_token_acts_as_a_super_user_or_a_user_with_a_password_only_if_it_is_trusted() {
    let token = std::fs::read_to_string("testdata/dave.jwt").unwrap();
    let login = OAuthLogin {
        source: Setting {
            key: String::new(),
            value: TokenSource::Given(Secret::new(token.trim())),
        },
        extensions: Vec::new(),
    };
    let sasl = Some(SaslLogin::OAuthBearer(login));
    let dave = Connector::new(&ClientSecurity { tls: None, sasl }).unwrap();
    let is_super = AUTHORIZER.replace("User:node", "User:node;User:dave");
    let is_listed = format!("{AUTHORIZER}\nlistener.name.b.plain.sasl.jaas.config={PLAIN} user_dave=listed;");
    for (settings, is_accepted) in [
        (AUTHORIZER.to_owned(), true),
        (is_listed, false),
        (format!("{is_super}\nklamm.oauth.trusted.subjects=erin"), false),
        (format!("{is_super}\nklamm.oauth.trusted.subjects=erin,dave"), true),
        (
            format!("{is_super}\nsasl.mechanism.inter.broker.protocol=OAUTHBEARER"),
            true,
        ),
        (is_super, false),
    ] {
        let node = with_provider(&settings).await;
        assert_eq!(node.log_in("B", &dave).await.is_ok(), is_accepted, "{settings}");
        let (listener, header) = (node.security.listener("B").unwrap(), format!("Bearer {token}"));
        let principal = listener.log_in_http(&header, [127, 0, 0, 1].into(), &node.images).await;
        assert_eq!(principal.is_some(), is_accepted, "{settings}");
    }
    let node = with_provider(AUTHORIZER).await;
    let session = node.log_in("B", &dave).await.unwrap().1.session.unwrap();
    assert_eq!(session.check(), Ok(()));
    node.set_password("dave", "secret");
    assert!(session.check().is_err() && node.log_in("B", &dave).await.is_err());
}

#[tokio::test]
async fn a_disconnection_refuses_the_tokens_that_were_issued_until_then() {
    let settings = "listener.name.b.sasl.enabled.mechanisms=OAUTHBEARER,SCRAM-SHA-256\n\
        listener.name.b.oauthbearer.sasl.jaas.config=\
        org.apache.kafka.common.security.oauthbearer.OAuthBearerLoginModule required unsecuredLoginStringClaim_sub=n;";
    let node = Node::blank(settings).await.in_cluster();
    let token = |issued: f64| {
        let claims = URL_SAFE_NO_PAD.encode(format!(r#"{{"sub":"dave","iat":{issued},"exp":9999}}"#));
        format!("{}.{claims}.", URL_SAFE_NO_PAD.encode(r#"{"alg":"none"}"#))
    };
    let log_in = async |issued: f64| {
        let source = Setting {
            key: String::new(),
            value: TokenSource::Given(Secret::new(token(issued))),
        };
        let extensions = Vec::new();
        let sasl = Some(SaslLogin::OAuthBearer(OAuthLogin { source, extensions }));
        let connector = Connector::new(&ClientSecurity { tls: None, sasl }).unwrap();
        node.log_in("B", &connector).await.map(|pair| pair.1.session.unwrap())
    };
    let earlier = log_in(0.5).await.unwrap();
    let name = "dave".to_owned();
    node.replay(proto::ClusterLevel { level: 6 });
    node.replay(proto::UserDisconnection { name, time_ms: 500 });
    assert!(earlier.check().is_err() && earlier.check_late_response().is_err());
    for (issued, is_accepted) in [(0.5, false), (0.6, true)] {
        assert_eq!(log_in(issued).await.is_ok(), is_accepted);
        let (listener, header) = (
            node.security.listener("B").unwrap(),
            format!("Bearer {}", token(issued)),
        );
        let principal = listener.log_in_http(&header, [127, 0, 0, 1].into(), &node.images).await;
        assert_eq!(principal.is_some(), is_accepted);
    }

    let session = log_in(0.6).await.unwrap();
    tokio::time::pause();
    tokio::time::advance(HOUR + Duration::from_secs(6)).await;
    assert!(session.check_late_response().is_err());
}

#[tokio::test]
async fn no_delegation_token_leads_around_the_groups_of_an_oauth_token() {
    let claim = "klamm.oauth.groups.claim=groups";
    let trusting = format!("{claim}\nklamm.oauth.trusted.subjects=alice");
    for (settings, owner, is_incomplete) in [
        ("", "dave", false),
        (claim, "dave", true),
        (claim, "alice", false),
        (trusting.as_str(), "alice", true),
    ] {
        let node = Node::blank(settings).await.in_cluster();
        node.replay(proto::DelegationToken {
            token_id: "id".to_owned(),
            owner: owner.to_owned(),
            expiry_timestamp_ms: NOW_MS + 1_000,
            ..proto::DelegationToken::default()
        });
        let token = connector("id", token_password(&Secret::new("key"), "id"), true);
        let (_opened, peer) = node.log_in("B", &token).await.unwrap();
        assert_eq!(peer.token_groups().is_incomplete(), is_incomplete, "{settings} {owner}");
    }
}
