//! Which stores a listener uses while its node starts (STORES-1, STORES-2).

use std::sync::Arc;

use config::security::{Secret, Setting, Store, TlsConfig};
use config::{Properties, ServerConfig};
use futures::FutureExt as _;
use metadata::MetadataImage;
use metadata::proto::{Config, ConfigResourceType, FindingKind};
use rpc::{Certificates as _, Permission};
use tempfile::TempDir;
use tls::Authority;
use tokio::io::AsyncWriteExt as _;
use tokio::net::{TcpListener, TcpStream};
use types::{Clock, TimestampMs};

use crate::{Images, NodeSecurity};

const SETTINGS: &str = "node.id=1
process.roles=broker,controller
log.dirs=/data
controller.quorum.voters=1@localhost:2
listeners=B://localhost:1,C://localhost:2
listener.security.protocol.map=B:PLAINTEXT,C:SSL
inter.broker.listener.name=B
controller.listener.names=C
ssl.client.auth=required
ssl.keystore.location=FILES/old.key
ssl.truststore.location=FILES/old.ca
";

#[derive(Debug)]
struct StoppedClock(i64);

impl Clock for StoppedClock {
    fn now(&self) -> TimestampMs {
        TimestampMs(self.0)
    }
}

/// A node whose file names the stores of the authority `old`. The stores of `new` are beside them.
struct Node {
    files: TempDir,
    config: ServerConfig,
    security: NodeSecurity,
    old: Authority,
    new: Authority,
}

impl Node {
    async fn start() -> Self {
        let files = tempfile::tempdir().unwrap();
        let [old, new] = ["old", "new"].map(|name| {
            let authority = Authority::new(name).unwrap();
            let write = |kind, text: String| std::fs::write(files.path().join(format!("{name}.{kind}")), text).unwrap();
            write("key", authority.issue(name, &["localhost"]).unwrap());
            write("ca", authority.certificate_pem());
            authority
        });
        let text = SETTINGS.replace("FILES", &files.path().display().to_string());
        let config = ServerConfig::from_properties(&Properties::parse(&text)).unwrap().0;
        let clock: Arc<dyn Clock> = Arc::new(StoppedClock(0));
        let security = NodeSecurity::start(&config, &clock).await.unwrap();
        Self {
            files,
            config,
            security,
            old,
            new,
        }
    }

    /// Metadata that sets the stores with this name for the controller listener.
    fn metadata(&self, name: &str) -> MetadataImage {
        let mut image = MetadataImage::new();
        for (store, kind) in [("keystore", "key"), ("truststore", "ca")] {
            let record = Config {
                resource_type: ConfigResourceType::Broker.into(),
                resource_name: "1".to_owned(),
                key: format!("listener.name.c.ssl.{store}.location"),
                value: Some(format!("{}/{name}.{kind}", self.files.path().display())),
            };
            image.replay(&record.into()).unwrap();
        }
        image
    }

    /// Connects as a node that has a certificate of `authority`, and trusts only that authority.
    async fn admit(&self, authority: &Authority) -> Option<Permission> {
        let inline = |text: String| {
            let value = Store::Pem(Secret::new(text));
            Some(Setting {
                key: String::new(),
                value,
            })
        };
        let client = tls::Client::for_node(&TlsConfig {
            keystore: inline(authority.issue("peer", &["localhost"]).unwrap()),
            truststore: inline(authority.certificate_pem()),
            ..TlsConfig::default()
        });
        let socket = TcpListener::bind("127.0.0.1:0").await.unwrap();
        let outgoing = TcpStream::connect(socket.local_addr().unwrap()).await.unwrap();
        let (tcp, address) = socket.accept().await.unwrap();
        let call = async {
            let mut stream = client.unwrap().connect("localhost", outgoing).await.ok()?;
            stream.write_all(b"PRI").await.ok()?;
            stream.flush().await.ok()?;
            Some(stream)
        };
        let images: Images = Arc::new(|| Arc::new(MetadataImage::new()));
        let serve = async {
            let listener = self.security.listener("C").unwrap();
            let peer = listener
                .accept(tcp, address, &images, &|_, _| async { None }.boxed())
                .await?;
            self.security.admit_node(peer, "C", address, &images).await?.1
        };
        tokio::join!(call, serve).1
    }
}

#[tokio::test]
async fn connections_under_the_stores_of_the_file_end_when_the_metadata_names_others() {
    let node = Node::start().await;
    let (security, config, image) = (&node.security, &node.config, node.metadata("new"));
    security.start_with_stored_metadata(config, &MetadataImage::new());
    // Metadata that the node replays on its way to the end of the log has no effect.
    security.reload_stores_at_once(config, &image);
    let early = node.admit(&node.old).await.unwrap();
    assert!(early());

    security.start_with_current_metadata(config, &image).unwrap();
    assert!(!early());
    security.reload_stores_at_once(config, &MetadataImage::new());
    assert!(node.admit(&node.old).await.is_none());
    assert!(node.admit(&node.new).await.unwrap()());
}

#[tokio::test]
async fn a_controller_begins_with_the_stores_in_its_own_metadata() {
    let node = Node::start().await;
    let (security, config, image) = (&node.security, &node.config, node.metadata("new"));
    security.start_with_stored_metadata(config, &image);
    assert!(node.admit(&node.old).await.is_none());
    let early = node.admit(&node.new).await.unwrap();
    security.start_with_current_metadata(config, &image).unwrap();
    assert!(early());
}

#[tokio::test]
async fn a_dynamic_store_that_is_gone_fails_the_start() {
    let node = Node::start().await;
    let started = node
        .security
        .start_with_current_metadata(&node.config, &node.metadata("gone"));
    assert!(started.unwrap_err().to_string().contains("gone.key"));
}

#[tokio::test]
async fn a_certificate_is_reported_for_two_weeks_before_nodes_refuse_it() {
    let mut security = Node::start().await.security;
    let expiry = security.stores["C"].server.as_ref().unwrap().expires_at();
    for (days, kind) in [
        (-15, None),
        (-13, Some(FindingKind::CertificateExpires)),
        (1, Some(FindingKind::CertificateRefused)),
    ] {
        security.clock = Some(Arc::new(crate::clock::LoginClock {
            machine: Arc::new(StoppedClock((expiry + days * 86_400) * 1000)),
            cluster: std::sync::OnceLock::new(),
        }));
        assert_eq!(security.findings().first().map(|it| it.kind()), kind);
    }
}
