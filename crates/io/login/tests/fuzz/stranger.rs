//! A node with all SASL mechanisms and a cluster secret, and a stranger that sends bytes to it.

use std::io::Write as _;
use std::net::{Shutdown, SocketAddr, TcpListener};
use std::sync::Arc;

use config::{Properties, ServerConfig};
use login::{Authenticated, Images, NodeSecurity};
use metadata::MetadataImage;
use tokio::net::TcpStream;
use tokio::runtime::{Builder, Runtime};
use types::{Clock, TimestampMs};

const SETTINGS: &str = "node.id=1
process.roles=broker,controller
log.dirs=/data
controller.quorum.voters=1@localhost:2
listeners=B://localhost:1,C://localhost:2
listener.security.protocol.map=B:PLAINTEXT,C:SASL_PLAINTEXT
inter.broker.listener.name=B
controller.listener.names=C
sasl.enabled.mechanisms=PLAIN,SCRAM-SHA-256,OAUTHBEARER
sasl.mechanism.controller.protocol=PLAIN
listener.name.c.plain.sasl.jaas.config=SECURITY.plain.PlainLoginModule required username=n password=p user_n=p;
listener.name.c.scram-sha-256.sasl.jaas.config=SECURITY.scram.ScramLoginModule required;
listener.name.c.oauthbearer.sasl.jaas.config=SECURITY.oauthbearer.OAuthBearerLoginModule required CLAIM;
klamm.bootstrap.scram=SCRAM-SHA-256=[name=first,password=secret]
klamm.cluster.secret=a-long-enough-secret
connection.failed.authentication.delay.ms=0
";
/// The most bytes of an input that are sent. They fit into the socket, so the stranger needs no thread.
const INPUT_BYTES_MAX: usize = 8192;

#[derive(Debug)]
struct StoppedClock;

impl Clock for StoppedClock {
    fn now(&self) -> TimestampMs {
        TimestampMs(1_000)
    }
}

pub(crate) struct Node {
    pub(crate) images: Images,
    security: NodeSecurity,
    socket: TcpListener,
    /// Its clock is paused, so the delay of a refusal takes no time.
    runtime: Runtime,
}

impl Node {
    pub(crate) fn new(more_settings: &str) -> Self {
        let text = SETTINGS.replace("SECURITY", "org.apache.kafka.common.security");
        let text = text.replace("CLAIM", "unsecuredLoginStringClaim_sub=n") + more_settings;
        let properties: Properties = text.lines().filter_map(|line| line.split_once('=')).collect();
        let config = ServerConfig::from_properties(&properties).unwrap().0;
        let runtime = Builder::new_current_thread().enable_all().start_paused(true).build();
        let (runtime, image) = (runtime.unwrap(), Arc::new(MetadataImage::new()));
        let clock: Arc<dyn Clock> = Arc::new(StoppedClock);
        Self {
            images: Arc::new(move || Arc::clone(&image)),
            security: runtime.block_on(NodeSecurity::start(&config, &clock)).unwrap(),
            socket: TcpListener::bind("127.0.0.1:0").unwrap(),
            runtime,
        }
    }

    /// Whether a client that sends `input` is logged in.
    pub(crate) fn logs_in(&self, input: &[u8]) -> bool {
        self.receive(input, async |tcp, address| {
            let listener = self.security.listener("C").unwrap();
            let peer = listener.accept(tcp, address, &self.images, &|header, _| {
                Box::pin(async move { Some(wire::api_versions_fallback(header.correlation_id)) })
            });
            peer.await.is_some()
        })
    }

    /// Whether a peer that sends `input` is admitted as a node.
    pub(crate) fn admits(&self, input: &[u8]) -> bool {
        self.receive(input, async |tcp, address| {
            let peer = Authenticated::anonymous(tcp);
            self.security
                .admit_node(peer, "B", address, &self.images)
                .await
                .is_some()
        })
    }

    fn receive(&self, input: &[u8], serve: impl AsyncFnOnce(TcpStream, SocketAddr) -> bool) -> bool {
        let mut stranger = std::net::TcpStream::connect(self.socket.local_addr().unwrap()).unwrap();
        stranger.write_all(&input[..input.len().min(INPUT_BYTES_MAX)]).unwrap();
        stranger.shutdown(Shutdown::Write).unwrap();
        let (tcp, address) = self.socket.accept().unwrap();
        // The paused clock would skip to the login's deadline if the bytes hadn't arrived.
        tcp.peek(&mut [0]).unwrap();
        tcp.set_nonblocking(true).unwrap();
        self.runtime.block_on(async {
            let tcp = TcpStream::from_std(tcp).unwrap();
            tcp.readable().await.unwrap();
            serve(tcp, address).await
        })
    }
}

/// `message` after its length.
pub(crate) fn frame(message: &[u8]) -> Vec<u8> {
    [&(message.len() as u32).to_be_bytes(), message].concat()
}

/// A request without a client id, in a version without tagged fields.
pub(crate) fn request(key: u8, version: u8, body: &[u8]) -> Vec<u8> {
    frame(&[&[0, key, 0, version, 0, 0, 0, 1, 0, 0], body].concat())
}

/// A SaslHandshake request, and then the `messages` in the form that its version needs.
pub(crate) fn login(version: u8, mechanism: &str, messages: &[&[u8]]) -> Vec<u8> {
    let mut bytes = request(17, version, &frame(mechanism.as_bytes())[2..]);
    for message in messages.iter().map(|message| frame(message)) {
        bytes.extend(if version == 0 {
            message
        } else {
            request(36, 1, &message)
        });
    }
    bytes
}
