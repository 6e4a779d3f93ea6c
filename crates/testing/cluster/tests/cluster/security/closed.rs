//! Uses plain sockets to check that a secured node serves nothing without authentication (LOGIN-1, LOGIN-2, NODE-1).

use std::io::{ErrorKind, Read as _, Write as _};
use std::net::TcpStream;
use std::time::Duration;

use cluster::{Cluster, ClusterBuilder, wait_until};
use tls::Authority;

use super::secured::Secured;

const METADATA: i16 = 3;
const SASL_HANDSHAKE: i16 = 17;
const SASL_AUTHENTICATE: i16 = 36;
const API_VERSIONS: i16 = 18;
const DESCRIBE_CLUSTER: i16 = 60;
const PLAIN: &[u8] = b"\0\x05PLAIN";
/// The first bytes of a gRPC connection: the HTTP/2 preface and an empty SETTINGS frame.
const GRPC: &[u8] = b"PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n\0\0\0\x04\0\0\0\0\0";
/// The header of a TLS record of 200 bytes, and the start of a ClientHello up to its version.
const PARTIAL_CLIENT_HELLO: &[u8] = &[22, 3, 1, 0, 200, 1, 0, 0, 196, 3, 3];
/// The maximum number of logins that a listener runs at a time for one client address. Further logins wait.
const LOGINS_PER_ADDRESS: usize = 256;
const TOO_MANY_LOGINS: usize = LOGINS_PER_ADDRESS + 14;
const JAAS: &str = "org.apache.kafka.common.security.plain.PlainLoginModule required \
                    username=node password=sesame user_node=sesame user_alice=sesame;";

struct Peer(TcpStream);

fn frame(message: &[u8]) -> Vec<u8> {
    [&(message.len() as u32).to_be_bytes(), message].concat()
}

fn request(key: i16, version: i16, body: &[u8]) -> Vec<u8> {
    frame(&[&key.to_be_bytes(), &version.to_be_bytes(), &[0; 6][..], body].concat())
}

/// Asks for the controllers. The header's and the body's empty tagged fields surround the two fields.
fn describe_controllers() -> Vec<u8> {
    request(DESCRIBE_CLUSTER, 1, &[0, 0, 2, 0])
}

impl Peer {
    fn to(port: u16) -> Self {
        let stream = TcpStream::connect(("127.0.0.1", port)).unwrap();
        stream.set_read_timeout(Some(Duration::from_secs(25))).unwrap();
        Self(stream)
    }

    fn logged_in(port: u16, user: &str) -> Self {
        let mut peer = Self::to(port);
        assert_eq!(peer.log_in(user, "sesame"), 0);
        peer
    }

    fn log_in(&mut self, user: &str, password: &str) -> i16 {
        assert_eq!(self.call(SASL_HANDSHAKE, 1, PLAIN), 0);
        self.call(SASL_AUTHENTICATE, 0, &frame(format!("\0{user}\0{password}").as_bytes()))
    }

    /// Sends a SASL request and returns the error code of its response.
    fn call(&mut self, key: i16, version: i16, body: &[u8]) -> i16 {
        let response = self.exchange(&request(key, version, body));
        i16::from_be_bytes([response[4], response[5]])
    }

    fn exchange(&mut self, bytes: &[u8]) -> Vec<u8> {
        self.0.write_all(bytes).unwrap();
        let mut size = [0; 4];
        self.0.read_exact(&mut size).unwrap();
        let mut response = vec![0; u32::from_be_bytes(size) as usize];
        self.0.read_exact(&mut response).unwrap();
        response
    }

    /// Sends `bytes` and returns whether the node responds. False means that it closed the connection instead.
    fn gets_answer(mut self, bytes: &[u8]) -> bool {
        let _ = self.0.write_all(bytes);
        match self.0.read(&mut [0]) {
            Err(error) if error.kind() == ErrorKind::ConnectionReset => false,
            read => read.unwrap() > 0,
        }
    }

    /// Whether the node has neither responded nor closed the connection. It doesn't wait.
    fn is_waiting(&self) -> bool {
        self.0.set_nonblocking(true).unwrap();
        matches!(self.0.peek(&mut [0]), Err(error) if error.kind() == ErrorKind::WouldBlock)
    }
}

fn secured_node() -> Cluster {
    let mut cluster = ClusterBuilder::new(1)
        .property(
            "listener.security.protocol.map",
            "PLAINTEXT:SASL_PLAINTEXT,CONTROLLER:SASL_PLAINTEXT",
        )
        .property("sasl.enabled.mechanisms", "PLAIN")
        .property("sasl.mechanism.inter.broker.protocol", "PLAIN")
        .property("sasl.mechanism.controller.protocol", "PLAIN")
        .property("listener.name.plaintext.plain.sasl.jaas.config", JAAS)
        .property("listener.name.controller.plain.sasl.jaas.config", JAAS)
        .property(
            "authorizer.class.name",
            "org.apache.kafka.metadata.authorizer.StandardAuthorizer",
        )
        .property("super.users", "User:node")
        .prepare_only()
        .unwrap();
    cluster.start_all().unwrap();
    cluster.nodes()[0].wait_until_ready(60).unwrap();
    cluster
}

#[test]
fn nothing_is_served_before_the_login_and_only_nodes_reach_grpc() {
    let cluster = secured_node();
    let (node, metadata) = (&cluster.nodes()[0], request(METADATA, 1, &[0; 4]));
    let ports = node.ports();
    for port in [ports.client, ports.controller] {
        let sizes = [0, -1, 512 * 1024 + 1, i32::MAX].map(i32::to_be_bytes);
        for early in sizes.iter().map(|size| &size[..]).chain([
            &metadata[..],
            &describe_controllers()[..],
            GRPC,
            b"NODE\0\0\0\x01+",
        ]) {
            assert!(!Peer::to(port).gets_answer(early), "{early:?}");
        }
        let mut halfway = Peer::to(port);
        assert_eq!(halfway.call(SASL_HANDSHAKE, 1, PLAIN), 0);
        assert!(!halfway.gets_answer(&metadata));
        let mut guessing = Peer::to(port);
        assert_eq!(guessing.log_in("node", "sesame!"), 58);
        assert!(!guessing.gets_answer(&metadata));
        assert_eq!(Peer::to(port).call(SASL_HANDSHAKE, 1, b"\0\x06GSSAPI"), 33);
        assert!(!Peer::logged_in(port, "alice").gets_answer(GRPC));
        assert!(Peer::logged_in(port, "node").gets_answer(GRPC));
    }

    for (user, error) in [("alice", 31), ("node", 0)] {
        let mut client = Peer::to(ports.controller);
        assert_eq!(client.call(API_VERSIONS, 0, b""), 0);
        assert_eq!(client.log_in(user, "sesame"), 0);
        assert_eq!(client.exchange(&describe_controllers())[9..11], [0, error]);
    }

    // A user without permissions can't take all connections for clients.
    let ask = |_| {
        let client = Peer::logged_in(ports.controller, "alice");
        Peer(client.0.try_clone().unwrap())
            .gets_answer(&describe_controllers())
            .then_some(client)
    };
    let held: Vec<Peer> = (0..33).map_while(ask).collect();
    assert!((1..=32).contains(&held.len()));
    assert!(Peer::logged_in(ports.controller, "node").gets_answer(&describe_controllers()));

    // After SaslHandshake v0, SASL messages have no Kafka header. The first request may follow in the same write.
    let mut old = Peer::to(ports.client);
    assert_eq!(old.call(SASL_HANDSHAKE, 0, PLAIN), 0);
    assert_eq!(
        old.exchange(&[frame(b"\0alice\0sesame"), metadata.clone()].concat()),
        b""
    );
    assert!(old.gets_answer(b""));
    let mut again = Peer::logged_in(ports.client, "alice");
    assert_eq!(again.call(SASL_HANDSHAKE, 1, PLAIN), 34);
    assert!(again.gets_answer(&metadata));

    for reason in [
        "wrong password",
        "sasl.server.max.receive.size",
        "User:alice has no ClusterAction",
    ] {
        node.wait_for_log(reason, 30).unwrap();
    }
    let metrics = node.http_get("metrics").unwrap().1;
    assert!(metrics.contains(r#"logins_total{listener="PLAINTEXT",mechanism="node",result="failure"} 1"#));
    assert!(!(node.log() + &metrics).contains("sesame"));
}

#[test]
fn clients_of_a_controller_leave_room_for_nodes_and_hostile_frames_end_only_their_connection() {
    let mut cluster = ClusterBuilder::new(1)
        .property("listener.name.controller.max.connections", "12")
        .start()
        .unwrap();
    let port = cluster.nodes()[0].ports().controller;
    let describe = describe_controllers();
    let connect = |_| {
        let mut client = Peer::to(port);
        assert_eq!(client.exchange(&describe)[9..11], [0, 0]);
        client
    };
    let mut clients: Vec<Peer> = (0..12).map(connect).collect();
    assert!(!Peer::to(port).gets_answer(&describe));
    assert!(Peer::to(port).gets_answer(GRPC));

    let sizes = [0, -1, (1 << 20) + 1, i32::MAX].map(|size| size.to_be_bytes().to_vec());
    let requests = [
        request(METADATA, 1, &[0; 4]),
        request(999, 0, b""),
        request(DESCRIBE_CLUSTER, 99, &[0, 0, 2, 0]),
        request(DESCRIBE_CLUSTER, 1, &[0, 0, 2, 0xff, 0xff, 0xff, 0x7f]),
        GRPC.to_vec(),
    ];
    for hostile in sizes.iter().chain(&requests) {
        assert!(!clients.pop().unwrap().gets_answer(hostile), "{hostile:?}");
    }
    assert!(clients.pop().unwrap().gets_answer(&describe));

    // The secret is all that protects this listener, and a Kafka client can't prove it (ADMIN-1).
    let node = cluster.node(1).unwrap();
    node.kill9().unwrap();
    node.set_property("klamm.cluster.secret", &"sesame".repeat(8)).unwrap();
    node.set_property("klamm.cluster.secret.required", "true").unwrap();
    node.start().unwrap();
    node.wait_until_ready(60).unwrap();
    assert!(!Peer::to(port).gets_answer(&describe));
    node.wait_for_log("klamm.cluster.secret is required", 30).unwrap();
}

#[test]
fn probes_are_not_logged_and_unfinished_logins_make_room() {
    let cluster = secured_node();
    let node = &cluster.nodes()[0];
    let port = node.ports().client;
    for _ in 0..40 {
        let probe = Peer::to(port);
        probe.0.shutdown(std::net::Shutdown::Write).unwrap();
        assert!(!probe.gets_answer(b""));
    }
    assert!(!node.log().contains("failed authentication"));
    // Opens more unfinished logins than the limit for an address. Each new connection gets its handshake
    // response, so the node must have closed earlier connections.
    let stall = |_| {
        let mut peer = Peer::to(port);
        assert_eq!(peer.call(SASL_HANDSHAKE, 1, PLAIN), 0);
        peer
    };
    let _stalled: Vec<Peer> = (0..TOO_MANY_LOGINS).map(stall).collect();
    Peer::logged_in(port, "alice");
    node.wait_for_log("the login took too long", 30).unwrap();
}

/// `tests/compat/security/run.sh` checks that the remaining connections are closed after 30 s.
#[test]
fn unfinished_tls_handshakes_are_bounded_and_a_client_is_served() {
    let secured = Secured::start(1, &Authority::new("cluster").unwrap());
    let node = &secured.cluster.nodes()[0];
    let port = node.ports().client;
    let serve_client = || secured.run("topic list --timeout 20s").unwrap();

    // A connection that sends nothing doesn't count as a login, so the node closes none of these to make room for the
    // client. Each group of 30 connections fits into the listen backlog. So a served client proves that the node has
    // accepted the whole group.
    let mut silent = Vec::new();
    while silent.len() < TOO_MANY_LOGINS {
        silent.extend((0..30).map(|_| Peer::to(port)));
        serve_client();
    }
    assert!(!node.log().contains("the login took too long"));

    let stall = |_| {
        let mut peer = Peer::to(port);
        peer.0.write_all(PARTIAL_CLIENT_HELLO).unwrap();
        peer
    };
    let stalled: Vec<Peer> = (0..TOO_MANY_LOGINS).map(stall).collect();
    serve_client();
    // The node closes any unfinished login after 30 s. This wait is shorter, so only the per-address limit can have
    // closed the connections.
    wait_until("fewer unfinished handshakes than the limit", 20, || {
        let waiting = stalled.iter().filter(|peer| peer.is_waiting()).count();
        Ok((waiting < LOGINS_PER_ADDRESS).then_some(()))
    })
    .unwrap();
    node.wait_for_log("the login took too long", 30).unwrap();
}
