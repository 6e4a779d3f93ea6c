//! Tests of logins with OAuth tokens.

use config::security::{JwksConfig, OAuthLogin, OAuthValidation, Setting, TlsConfig, TokenSource, Verifier};

use super::*;

fn bearer(token: &str) -> Connector {
    let source = Setting {
        key: String::new(),
        value: TokenSource::Given(Secret::new(token)),
    };
    let extensions = Vec::new();
    let sasl = Some(SaslLogin::OAuthBearer(OAuthLogin { source, extensions }));
    Connector::new(&ClientSecurity { tls: None, sasl }).unwrap()
}

/// A token that expires in less than three hours.
fn unsigned_token(subject: &str, issued: f64) -> String {
    let claims = URL_SAFE_NO_PAD.encode(format!(r#"{{"sub":"{subject}","iat":{issued},"exp":9999}}"#));
    format!("{}.{claims}.", URL_SAFE_NO_PAD.encode(r#"{"alg":"none"}"#))
}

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
    let dave = bearer(token.trim());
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
    let token = |issued: f64| unsigned_token("dave", issued);
    let log_in = async |issued: f64| {
        let connector = bearer(&token(issued));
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

#[tokio::test]
async fn an_internal_connection_ends_with_a_disconnection_and_with_its_token() {
    let settings = format!(
        "{AUTHORIZER}\nlistener.name.c.sasl.enabled.mechanisms=OAUTHBEARER,SCRAM-SHA-256\n\
         listener.name.c.oauthbearer.sasl.jaas.config=\
         org.apache.kafka.common.security.oauthbearer.OAuthBearerLoginModule required unsecuredLoginStringClaim_sub=n;"
    );
    for mechanism_of_nodes in ["SCRAM-SHA-256", "OAUTHBEARER"] {
        let settings = format!("{settings}\nsasl.mechanism.controller.protocol={mechanism_of_nodes}");
        let node = Node::blank(&settings).await.in_cluster();
        node.replay(proto::ClusterLevel { level: 6 });
        let call = async |subject: &str, issued: f64| {
            let permission = node.call_with(bearer(&unsigned_token(subject, issued)), "").await;
            permission.unwrap().unwrap()
        };
        let with_password = node.call("alice", "").await.unwrap().unwrap();
        let earlier = [call("dave", 0.5).await, call("node", 0.5).await, with_password];
        for (holds, name) in earlier.iter().zip(["dave", "node", "alice"]) {
            assert!(holds(), "{name}");
            let name = name.to_owned();
            node.replay(proto::UserDisconnection { name, time_ms: 500 });
            assert!(!holds());
        }

        let (user, super_user) = (call("dave", 0.6).await, call("node", 0.6).await);
        tokio::time::pause();
        tokio::time::advance(2 * HOUR).await;
        assert!(user() && super_user(), "connections.max.reauth.ms doesn't apply");
        tokio::time::advance(HOUR).await;
        assert!(!user());
        assert_eq!(super_user(), mechanism_of_nodes == "OAUTHBEARER");
        tokio::time::resume();
    }
}

#[tokio::test]
async fn a_token_expires_by_the_clusters_time_unless_that_is_in_doubt() {
    #[derive(Debug)]
    struct Cluster(types::WallTime);

    impl Clock for Cluster {
        fn now(&self) -> TimestampMs {
            self.0.now
        }

        fn time(&self) -> types::WallTime {
            self.0
        }
    }

    let settings = "listener.name.b.sasl.enabled.mechanisms=OAUTHBEARER,SCRAM-SHA-256\n\
        listener.name.b.oauthbearer.sasl.jaas.config=\
        org.apache.kafka.common.security.oauthbearer.OAuthBearerLoginModule required unsecuredLoginStringClaim_sub=n;";
    let (now, client) = (TimestampMs(86_400_000), bearer(&unsigned_token("dave", 0.5)));
    for (agreed, is_accepted) in [(now, false), (TimestampMs(NOW_MS), true)] {
        let node = Node::blank(settings).await.in_cluster();
        let cluster: Arc<dyn Clock> = Arc::new(Cluster(types::WallTime { now, agreed }));
        node.security.follow_clock(&cluster);
        assert_eq!(node.log_in("B", &client).await.is_ok(), is_accepted);
    }
}
