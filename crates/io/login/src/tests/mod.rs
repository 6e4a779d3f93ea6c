//! Tests of logins over real sockets. They use the client of the `wire` crate, and metadata that each test can change.

mod oauth_tokens;

use std::sync::Arc;
use std::time::Duration;

use base64::Engine as _;
use base64::engine::general_purpose::{STANDARD, URL_SAFE_NO_PAD};
use client::{ConnectError, Connector, Opened};
use config::security::{ClientSecurity, SaslLogin, Secret};
use config::{Properties, ServerConfig};
use futures::FutureExt as _;
use metadata::MetadataImage;
use metadata::proto::{self, MetadataRecord};
use parking_lot::Mutex;
use rpc::{NodeLogin as _, PeerAddress, Permission};
use sasl::scram::ScramMechanism::Sha256;
use sasl::scram::token_password;
use tokio::net::{TcpListener, TcpStream};
use types::{Clock, TimestampMs};
use wire::FrameReader;

use crate::credentials::derive;
use crate::greeting::Greeter;
use crate::{Authenticated, Images, NodeSecurity};

const NOW_MS: i64 = 1_000;
const HOUR: Duration = Duration::from_secs(3_600);
const SETTINGS: &str = "node.id=1
process.roles=broker,controller
log.dirs=/data
controller.quorum.voters=1@localhost:2
listeners=B://localhost:1,C://localhost:2
listener.security.protocol.map=B:SASL_PLAINTEXT,C:SASL_PLAINTEXT
inter.broker.listener.name=B
controller.listener.names=C
sasl.enabled.mechanisms=SCRAM-SHA-256
sasl.mechanism.inter.broker.protocol=SCRAM-SHA-256
sasl.mechanism.controller.protocol=SCRAM-SHA-256
listener.name.b.scram-sha-256.sasl.jaas.config=JAAS
listener.name.c.scram-sha-256.sasl.jaas.config=JAAS
klamm.bootstrap.scram=SCRAM-SHA-256=[name=first,password=secret]
connection.failed.authentication.delay.ms=0
connections.max.reauth.ms=3600000
delegation.token.secret.key=key
";
const JAAS: &str = "org.apache.kafka.common.security.scram.ScramLoginModule required username=node password=secret;";
const PLAIN: &str = "org.apache.kafka.common.security.plain.PlainLoginModule required";
const AUTHORIZER: &str = "authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer
super.users=User:node
allow.everyone.if.no.acl.found=true";

#[derive(Debug)]
struct StoppedClock;

impl Clock for StoppedClock {
    fn now(&self) -> TimestampMs {
        TimestampMs(NOW_MS)
    }
}

struct Node {
    security: NodeSecurity,
    image: Arc<Mutex<MetadataImage>>,
    images: Images,
}

fn config(more: &str) -> ServerConfig {
    let text = SETTINGS.replace("JAAS", JAAS) + more;
    let properties: Properties = text.lines().filter_map(|line| line.split_once('=')).collect();
    ServerConfig::from_properties(&properties).unwrap().0
}

fn connector(user: &str, password: Secret, is_token: bool) -> Connector {
    let sasl = Some(SaslLogin::Scram {
        mechanism: Sha256,
        user: user.to_owned(),
        password,
        is_token,
    });
    Connector::new(&ClientSecurity { tls: None, sasl }).unwrap()
}

fn user(name: &str) -> Connector {
    connector(name, Secret::new("secret"), false)
}

async fn socket_pair() -> (TcpStream, TcpStream) {
    let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let client = TcpStream::connect(listener.local_addr().unwrap()).await.unwrap();
    (client, listener.accept().await.unwrap().0)
}

impl Node {
    async fn blank(more: &str) -> Self {
        Self::with(&config(more)).await
    }

    async fn with(config: &ServerConfig) -> Self {
        let clock: Arc<dyn Clock> = Arc::new(StoppedClock);
        let image = Arc::new(Mutex::new(MetadataImage::new()));
        Self {
            security: NodeSecurity::start(config, &clock).await.unwrap(),
            image: Arc::clone(&image),
            images: Arc::new(move || Arc::new(image.lock().clone())),
        }
    }

    /// Replays the metadata of a cluster with the users alice and bob on this node.
    fn in_cluster(self) -> Self {
        self.replay(proto::ClusterIdentity {
            cluster_id: "cluster".to_owned(),
        });
        self.replay(proto::ClusterLevel { level: 2 });
        self.set_password("alice", "secret");
        self.set_password("bob", "secret");
        self
    }

    fn replay(&self, record: impl Into<MetadataRecord>) {
        self.image.lock().replay(&record.into()).unwrap();
    }

    fn set_password(&self, name: &str, password: &str) {
        let keys = derive(Sha256, &Secret::new(password));
        self.replay(proto::UserScramCredential {
            name: name.to_owned(),
            mechanism: Sha256 as i32,
            salt: keys.salt.into(),
            stored_key: keys.stored_key.into(),
            server_key: keys.server_key.into(),
            iterations: keys.iterations,
        });
    }

    fn delete(&self, name: &str) {
        self.replay(proto::RemoveUserScramCredential {
            name: name.to_owned(),
            mechanism: Sha256 as i32,
        });
    }

    async fn accept(&self, listener: &str, tcp: TcpStream) -> Option<Authenticated> {
        let (listener, peer) = (self.security.listener(listener).unwrap(), tcp.peer_addr().unwrap());
        listener
            .accept(tcp, peer, &self.images, &|_, _| Box::pin(async { None }))
            .await
    }

    async fn log_in(&self, listener: &str, client: &Connector) -> Result<(Opened, Authenticated), String> {
        let (near, far) = socket_pair().await;
        let (opened, peer) = tokio::join!(client.log_in(near, "localhost", "test"), self.accept(listener, far));
        assert_eq!(opened.is_ok(), peer.is_some());
        Ok((opened.map_err(|error| error.to_string())?, peer.unwrap()))
    }

    /// Connects to the controller's listener as another node, which logs in as the user `name` and has these
    /// `settings`.
    async fn call(&self, name: &str, settings: &str) -> Result<Option<Permission>, String> {
        self.call_with(user(name), settings).await
    }

    async fn call_with(&self, connector: Connector, settings: &str) -> Result<Option<Permission>, String> {
        let greeter = Greeter {
            connector,
            secret: config(settings).security.cluster_secret,
            refusals: logging::Reminder::default(),
            failed: crate::FailedLogins::default(),
        };
        let ((near, far), to) = (socket_pair().await, PeerAddress::new("localhost", 2));
        let admit = async {
            let address = far.peer_addr().unwrap();
            self.security
                .admit_node(self.accept("C", far).await?, "C", address, &self.images)
                .await
        };
        match tokio::join!(greeter.log_in(&to, near), admit) {
            (Ok(_), admitted) => Ok(admitted.unwrap().1),
            (Err(error), None) => Err(format!("refused: {error}")),
            (Err(error), Some(_)) => Err(format!("gave up: {error}")),
        }
    }
}

async fn renew((opened, peer): &mut (Opened, Authenticated), client: &Connector) -> Result<(), ConnectError> {
    let server = async {
        let (mut reader, address) = (FrameReader::new(usize::MAX), peer.stream.tcp().peer_addr().unwrap());
        let handshake = reader.next_exact(&mut peer.stream).await.unwrap();
        let session = peer.session.take().unwrap();
        peer.session = session
            .renew(&mut peer.stream, &mut reader, handshake, address)
            .await
            .map(Box::new);
    };
    tokio::join!(client.reauthenticate(&mut opened.stream, &opened.host, "test"), server)
        .0
        .map(drop)
}

#[tokio::test]
async fn an_unknown_user_and_a_wrong_password_get_the_same_text() {
    let node = Node::blank("").await.in_cluster();
    let wrong = node
        .log_in("B", &connector("alice", Secret::new("guess"), false))
        .await
        .unwrap_err();
    assert!(wrong.contains("invalid credentials"), "{wrong}");
    assert_eq!(node.log_in("B", &user("nobody")).await.unwrap_err(), wrong);
}

/// The salt and the iterations in the server's first message.
async fn challenge(node: &Node, user: &str) -> (Vec<u8>, String) {
    use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _};

    let (mut near, far) = socket_pair().await;
    let ask = async move {
        // After version 0 of SaslHandshake, the messages are bare frames.
        let handshake = b"\0\x11\0\0\0\0\0\0\xff\xff\0\x0dSCRAM-SHA-256".to_vec();
        let mut answer = Vec::new();
        for frame in [handshake, format!("n,,n={user},r=nonce").into_bytes()] {
            near.write_u32(frame.len() as u32).await.unwrap();
            near.write_all(&frame).await.unwrap();
            answer = vec![0; near.read_u32().await.expect("the login was refused early") as usize];
            near.read_exact(&mut answer).await.unwrap();
        }
        String::from_utf8(answer).unwrap()
    };
    let message = tokio::join!(ask, node.accept("B", far)).0;
    let (salt, iterations) = message.split_once(",s=").unwrap().1.split_once(",i=").unwrap();
    (STANDARD.decode(salt).unwrap(), iterations.to_owned())
}

#[tokio::test]
async fn an_unknown_user_gets_a_steady_challenge_like_that_of_a_real_one() {
    let [one, two] = [Node::blank("").await.in_cluster(), Node::blank("").await.in_cluster()];
    let (real, decoy) = (challenge(&one, "alice").await, challenge(&one, "nobody").await);
    assert_eq!((real.0.len(), &real.1), (decoy.0.len(), &decoy.1));
    // The two nodes have other keys for the same users.
    assert_eq!(challenge(&two, "nobody").await, decoy);
    assert_ne!(challenge(&one, "another").await.0, decoy.0);
}

#[tokio::test]
async fn a_session_ends_with_its_password() {
    let node = Node::blank("").await.in_cluster();
    let session = node.log_in("B", &user("alice")).await.unwrap().1.session.unwrap();
    let keys = (node.images)().scram_credential("alice", Sha256).unwrap().clone();
    node.replay(proto::UserScramCredential::new("alice", Sha256, keys));
    node.set_password("bob", "new");
    assert_eq!(session.check(), Ok(()));
    node.set_password("alice", "new");
    assert!(session.check().is_err());
    let client = connector("alice", Secret::new("new"), false);
    let session = node.log_in("B", &client).await.unwrap().1.session.unwrap();
    assert_eq!(session.check(), Ok(()));
}

#[tokio::test]
async fn only_the_nodes_own_user_keeps_internal_connections_after_a_new_password() {
    for settings in [String::new(), AUTHORIZER.replace("User:node", "User:node;User:alice")] {
        let node = Node::blank(&settings).await.in_cluster();
        for (name, stays) in [("node", true), ("alice", false)] {
            node.set_password(name, "secret");
            let permission = node.call(name, "").await.unwrap();
            let holds = || permission.as_ref().is_none_or(|holds| holds());
            assert!(holds());
            node.set_password(name, "new");
            assert_eq!(holds(), stays, "{name} {settings}");
        }
    }
}

#[tokio::test]
async fn a_session_ends_with_the_deletion_of_its_user() {
    let node = Node::blank("").await.in_cluster();
    let (_, peer) = node.log_in("B", &user("alice")).await.unwrap();
    assert!(peer.principal.name == "alice" && peer.may_use_tokens());
    let session = peer.session.unwrap();
    assert_eq!(session.check(), Ok(()));
    node.delete("alice");
    assert!(session.check().is_err());
    node.set_password("alice", "of another person");
    assert!(session.check().is_err());
}

#[tokio::test]
async fn on_request_a_listeners_scram_users_log_in_with_plain_until_they_are_deleted() {
    let plain = |user: &str, password: &str| {
        let (user, password) = (user.to_owned(), Secret::new(password));
        let sasl = Some(SaslLogin::Plain { user, password });
        Connector::new(&ClientSecurity { tls: None, sasl }).unwrap()
    };
    let settings = "listener.name.b.sasl.enabled.mechanisms=PLAIN,SCRAM-SHA-256\n\
        listener.name.b.plain.sasl.jaas.config=\
        org.apache.kafka.common.security.plain.PlainLoginModule required user_bob=listed;";
    let node = Node::blank(settings).await.in_cluster();
    assert!(node.log_in("B", &plain("alice", "secret")).await.is_err());

    let settings = format!("{settings}\nklamm.sasl.plain.from.scram=true");
    let node = Node::blank(&settings).await.in_cluster();
    for (name, password) in [("alice", "guess"), ("bob", "secret"), ("nobody", "secret")] {
        let refusal = node.log_in("B", &plain(name, password)).await.unwrap_err();
        assert!(refusal.contains("Invalid username or password"), "{refusal}");
    }
    for (name, password, is_stored) in [("alice", "secret", true), ("bob", "listed", false)] {
        let (_, peer) = node.log_in("B", &plain(name, password)).await.unwrap();
        let session = peer.session.unwrap();
        assert_eq!(session.check(), Ok(()));
        node.delete(name);
        assert_eq!(session.check().is_err(), is_stored, "{name}");
    }
}

#[tokio::test]
async fn an_http_request_needs_a_current_password_or_token() {
    let settings = "listener.name.b.sasl.enabled.mechanisms=PLAIN,SCRAM-SHA-256,OAUTHBEARER\n\
        listener.name.b.plain.sasl.jaas.config=\
        org.apache.kafka.common.security.plain.PlainLoginModule required user_carol=listed;\n\
        listener.name.b.oauthbearer.sasl.jaas.config=\
        org.apache.kafka.common.security.oauthbearer.OAuthBearerLoginModule required unsecuredLoginStringClaim_sub=n;";
    let node = Node::blank(settings).await.in_cluster();
    let listener = node.security.listener("B").unwrap();
    let user_of = async |header: String| {
        let principal = listener.log_in_http(&header, [127, 0, 0, 1].into(), &node.images).await;
        principal.map(|it| it.principal.name).unwrap_or_default()
    };
    let basic = |pair: &str| format!("Basic {}", STANDARD.encode(pair));
    let bearer = |expiry: i32| {
        let claims = URL_SAFE_NO_PAD.encode(format!(r#"{{"sub":"dave","exp":{expiry}}}"#));
        format!("bearer {}.{claims}.", URL_SAFE_NO_PAD.encode(r#"{"alg":"none"}"#))
    };
    for (header, user) in [
        (basic("alice:guess"), ""),
        (basic("alice:secret"), "alice"),
        (basic("carol:listed"), "carol"),
        (basic("carol:"), ""),
        (basic("alice"), ""),
        (bearer(100), "dave"),
        (bearer(-100), ""),
    ] {
        assert_eq!(user_of(header.clone()).await, user, "{header}");
    }
    let without_derivation = user_of(basic("alice:secret")).now_or_never();
    assert_eq!(without_derivation.unwrap(), "alice");
    node.set_password("alice", "a:b");
    assert_eq!(user_of(basic("alice:secret")).await, "");
    assert_eq!(user_of(basic("alice:a:b")).await, "alice");
    assert_eq!(user_of(basic("alice:guess")).await, "");
    assert!(listener.scram.proven.lock().is_empty(), "the next guess must be slow");
    assert_eq!(user_of(basic("alice:a:b")).await, "alice");
    node.delete("alice");
    assert_eq!(user_of(basic("alice:a:b")).await, "");
}

#[tokio::test]
async fn an_expired_session_is_renewed_only_by_the_same_user() {
    let node = Node::blank("").await.in_cluster();
    let mut pair = node.log_in("B", &user("alice")).await.unwrap();
    assert!(pair.0.reauthenticate_at.is_some());
    tokio::time::pause();
    tokio::time::advance(2 * HOUR).await;
    tokio::time::resume();
    assert!(
        pair.1
            .session
            .as_ref()
            .is_some_and(|session| session.check().is_err() && session.is_renewable())
    );
    renew(&mut pair, &user("alice")).await.unwrap();
    assert_eq!(pair.1.session.as_ref().unwrap().check(), Ok(()));
    let refusal = renew(&mut pair, &user("bob")).await.unwrap_err().to_string();
    assert!(
        refusal.contains("Cannot change principals") && pair.1.session.is_none(),
        "{refusal}"
    );
}

#[tokio::test]
async fn a_renewal_has_the_size_limit_of_a_login() {
    let node = Node::blank("sasl.server.max.receive.size=500").await.in_cluster();
    let (mut opened, mut peer) = node.log_in("B", &user("alice")).await.unwrap();
    let (mut reader, address) = (FrameReader::new(usize::MAX), peer.stream.tcp().peer_addr().unwrap());
    wire::write_bare_frame(&mut opened.stream, &[7; 501]).await.unwrap();
    let handshake = b"\0\x11\0\x01\0\0\0\0\0\0\0\x0dSCRAM-SHA-256".as_slice().into();
    let session = peer.session.unwrap();
    assert!(
        session
            .renew(&mut peer.stream, &mut reader, handshake, address)
            .await
            .is_none()
    );
    assert_eq!(
        peer.stream.peek_byte().now_or_never().unwrap().unwrap(),
        Some(7),
        "the frame is unread"
    );
}

#[tokio::test]
async fn a_token_acts_as_its_owner_until_it_expires() {
    let node = Node::blank("").await.in_cluster();
    let token = |expiry_timestamp_ms| proto::DelegationToken {
        token_id: "id".to_owned(),
        owner: "alice".to_owned(),
        max_timestamp_ms: i64::MAX,
        expiry_timestamp_ms,
        ..Default::default()
    };
    let holder = |key| connector("id", token_password(&Secret::new(key), "id"), true);
    assert!(node.log_in("B", &holder("key")).await.is_err());
    node.replay(token(i64::MAX));
    assert!(node.log_in("B", &holder("other key")).await.is_err());
    let (_, peer) = node.log_in("B", &holder("key")).await.unwrap();
    assert!(peer.principal.name == "alice" && !peer.may_use_tokens());
    node.replay(token(NOW_MS));
    assert!(peer.session.unwrap().check().is_err());
    assert!(node.log_in("B", &holder("key")).await.is_err());
}

#[tokio::test]
async fn first_users_count_only_at_a_controller_without_metadata() {
    let node = Node::blank("").await;
    let provisional = node.call("first", "").await.unwrap().unwrap();
    assert!(provisional());
    assert!(node.log_in("B", &user("first")).await.is_err());
    let node = node.in_cluster();
    assert!(node.log_in("C", &user("first")).await.is_err());
    assert!(node.log_in("C", &user("node")).await.is_ok());
    assert!(node.log_in("B", &user("node")).await.is_err());
    node.set_password("first", "changed");
    assert!(!provisional());
}

#[tokio::test]
async fn a_controller_accepts_its_own_password_beside_that_of_the_metadata() {
    let node = Node::blank("").await.in_cluster();
    node.set_password("node", "stored");
    for (listener, password, is_accepted) in [
        ("C", "stored", true),
        ("C", "secret", true),
        ("C", "guess", false),
        ("B", "secret", false),
    ] {
        let login = node
            .log_in(listener, &connector("node", Secret::new(password), false))
            .await;
        assert_eq!(login.is_ok(), is_accepted, "{listener} {password}");
    }
    // The nodes' own user gets no permission check, so deleting it wouldn't disconnect them.
    assert!(node.call("node", "").await.unwrap().is_none());
}

#[tokio::test]
async fn a_node_needs_cluster_action_for_as_long_as_it_is_connected() {
    let node = Node::blank(AUTHORIZER).await;
    assert!(node.call("node", "").await.unwrap().is_none());
    assert!(
        node.call("first", "")
            .await
            .is_err_and(|reason| reason.starts_with("refused: User:first has no ClusterAction"))
    );
    let node = node.in_cluster();
    let alice = node.call("alice", "").await.unwrap().unwrap();
    let bob = node.call("bob", "").await.unwrap().unwrap();
    // Allows ClusterAction to bob. The cluster then has an ACL, so other users are denied.
    node.replay(proto::AccessControlEntry {
        resource_type: 4,
        resource_name: "kafka-cluster".to_owned(),
        pattern_type: 3,
        principal: "User:bob".to_owned(),
        host: "*".to_owned(),
        operation: 9,
        permission_type: 3,
    });
    assert!(!alice() && bob());
    node.delete("bob");
    assert!(!bob());
}

#[tokio::test]
async fn the_cluster_secret_comes_in_two_rolls() {
    let (none, known) = ("", "klamm.cluster.secret=a-long-enough-secret");
    let required = &*format!("{known}\nklamm.cluster.secret.required=true");
    for (server, caller, expected) in [
        (none, known, "admitted"),
        (known, none, "admitted"),
        (known, required, "admitted"),
        (required, known, "admitted"),
        (required, none, "refused: the connecting node has no"),
        (none, required, "gave up: the other node has no"),
        (
            known,
            "klamm.cluster.secret=another-long-secret",
            "refused: the nodes have different",
        ),
    ] {
        let outcome = Node::blank(server).await.call("node", caller).await.err();
        assert!(
            outcome.as_deref().unwrap_or("admitted").starts_with(expected),
            "{server}, {caller}: {outcome:?}"
        );
    }
}

#[tokio::test]
async fn a_node_logs_in_while_clients_from_its_address_wait() {
    use futures::FutureExt as _;

    let node = Node::blank("").await.in_cluster();
    let clients = &node.security.listener("C").unwrap().pending;
    let mut wave = Vec::new();
    while node.security.waiting_logins() == 0 {
        let computing = tls::peer_time::own_work(std::future::pending());
        let mut login = Box::pin(tokio::task::unconstrained(
            clients.run::<()>([127, 0, 0, 1].into(), computing),
        ));
        assert!(login.as_mut().now_or_never().is_none());
        wave.push(login);
    }
    assert!(node.call("alice", "").await.is_ok());
    assert_eq!(node.security.waiting_logins(), 1);
    drop(wave);
    assert_eq!(node.security.waiting_logins(), 0);
}
