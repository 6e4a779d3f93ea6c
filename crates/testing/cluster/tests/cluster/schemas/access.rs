//! The registry has the TLS, the users and the ACLs of the cluster (ACCESS).

use std::fs;

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use cluster::{Cluster, Visitor, wait_until};
use config::security::{Secret, Setting, Store, TlsConfig};
use serde_json::json;
use tls::Authority;
use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _};
use tokio::net::TcpStream;

use super::rest::{LISTENER, Rest, SECONDS, record_with, with_registry};

const SCRAM: &str = "org.apache.kafka.common.security.scram.ScramLoginModule required;";

struct User {
    address: String,
    tls: TlsConfig,
    header: String,
}

impl User {
    fn new(cluster: &Cluster, node: i32, authority: &Authority, certificate: Option<&str>, login: &str) -> Self {
        let pem = |text: String| Setting {
            key: "test".to_owned(),
            value: Store::Pem(Secret::new(text)),
        };
        Self {
            address: Rest::of(cluster, node).address,
            tls: TlsConfig {
                truststore: Some(pem(authority.certificate_pem())),
                keystore: certificate.map(|name| pem(authority.issue(name, &[]).unwrap())),
                ..TlsConfig::default()
            },
            header: if login.is_empty() {
                String::new()
            } else {
                format!("Authorization: Basic {}\r\n", STANDARD.encode(login))
            },
        }
    }

    /// The first status other than 503. The body is a schema.
    fn status(&self, line: &str) -> u16 {
        let body = json!({"schema": record_with("id")}).to_string();
        let request = format!(
            "{line} HTTP/1.1\r\nHost: a\r\n{}Content-Length: {}\r\n\r\n{body}",
            self.header,
            body.len()
        );
        let runtime = tokio::runtime::Builder::new_current_thread()
            .enable_all()
            .build()
            .unwrap();
        let answered = || Ok(Some(runtime.block_on(self.send(&request))?).filter(|status| *status != 503));
        wait_until(line, SECONDS, answered).unwrap()
    }

    async fn send(&self, request: &str) -> anyhow::Result<u16> {
        let tcp = TcpStream::connect(&self.address).await?;
        let mut stream = tls::Client::new(&self.tls)?.connect("127.0.0.1", tcp).await?;
        stream.write_all(request.as_bytes()).await?;
        stream.flush().await?;
        let mut start = *b"HTTP/1.1 200";
        stream.read_exact(&mut start).await?;
        Ok(str::from_utf8(&start[9..])?.parse()?)
    }

    fn wait_for(&self, line: &str, status: u16) {
        let has_status = || Ok((self.status(line) == status).then_some(()));
        wait_until(&format!("{status} for {line}"), SECONDS, has_status).unwrap();
    }
}

#[test]
fn passwords_and_certificates_name_the_user_and_acls_also_apply_to_cached_schemas() {
    let (authority, files) = (Authority::new("test").unwrap(), tempfile::tempdir().unwrap());
    let file = |name: &str, text: String| {
        let path = files.path().join(name);
        fs::write(&path, text).unwrap();
        path.display().to_string()
    };
    let users = ["ann", "bob"].map(|name| format!("SCRAM-SHA-256=[name={name},password=of-{name}]"));
    let builder = with_registry(2)
        .voters(1)
        .property(LISTENER, "https://127.0.0.1:0")
        .property(
            "listener.security.protocol.map",
            "PLAINTEXT:PLAINTEXT,CONTROLLER:PLAINTEXT,A:SASL_SSL,B:SSL",
        )
        .property("ssl.keystore.type", "PEM")
        .property(
            "ssl.keystore.location",
            &file("key", authority.issue("node", &["127.0.0.1"]).unwrap()),
        )
        .property("ssl.truststore.type", "PEM")
        .property("ssl.truststore.location", &file("trust", authority.certificate_pem()))
        .property("listener.name.b.ssl.client.auth", "required")
        .property("ssl.principal.mapping.rules", "RULE:^CN=(.*)$/$1/")
        .property("sasl.enabled.mechanisms", "SCRAM-SHA-256")
        .property("listener.name.a.scram-sha-256.sasl.jaas.config", SCRAM)
        .property("klamm.bootstrap.scram", &users.join(","))
        .property(
            "authorizer.class.name",
            "org.apache.kafka.metadata.authorizer.StandardAuthorizer",
        )
        .property("super.users", "User:ANONYMOUS");
    let mut cluster = builder.prepare_only().unwrap();
    // Each node also has its open listener, which the registry must not choose.
    for (node, name) in cluster.nodes().iter().zip(["A", "B"]) {
        let properties = fs::read_to_string(node.properties_path()).unwrap();
        let open = properties
            .lines()
            .find_map(|line| line.strip_prefix("listeners="))
            .unwrap();
        node.set_property("listeners", &format!("{open},{name}://127.0.0.1:0"))
            .unwrap();
    }
    cluster.start_all().unwrap();
    cluster.wait_for_brokers(2, SECONDS).unwrap();
    let klamm = |line: &str| {
        let output = cluster.klamm(&Vec::from_iter(line.split(' '))).unwrap();
        assert!(output.status.success(), "{line}: {output:?}");
    };
    let by_password = |login: &str| User::new(&cluster, 1, &authority, None, login);
    let by_certificate = |name: &str| User::new(&cluster, 2, &authority, Some(name), "");
    let (register, by_id) = ("POST /subjects/orders-value/versions", "GET /schemas/ids/1");

    for login in ["", "ann:of-bob", "ANONYMOUS:"] {
        assert_eq!(by_password(login).status("GET /subjects"), 401);
    }
    assert!(Visitor::of(&by_password("").address).get("/subjects").is_err());
    let without_certificate = User::new(&cluster, 2, &authority, None, "");
    let refused = tokio::runtime::Runtime::new()
        .unwrap()
        .block_on(without_certificate.send("GET / HTTP/1.0\r\n\r\n"));
    assert!(refused.is_err());

    klamm("acl allow ann write --topic orders");
    let pairs = [
        (by_password("ann:of-ann"), by_password("bob:of-bob")),
        (by_certificate("ann"), by_certificate("bob")),
    ];
    for (ann, bob) in &pairs {
        ann.wait_for(register, 200);
        assert_eq!(
            [ann.status(by_id), bob.status(by_id), bob.status(register)],
            [200, 403, 403]
        );
        assert_eq!(ann.status("DELETE /subjects/orders-value"), 403);
    }
    klamm("acl deny ann all --topic orders");
    for (ann, _) in &pairs {
        ann.wait_for(by_id, 403);
    }
    klamm("user delete ann");
    pairs[0].0.wait_for(by_id, 401);
    assert!(cluster.nodes().iter().all(|node| !node.log().contains("of-ann")));
}

/// Gives a node the listener `SECURE` with SCRAM-SHA-256, beside its open one.
pub(crate) fn add_scram_listener(node: &cluster::Node) {
    let properties = fs::read_to_string(node.properties_path()).unwrap();
    let open = properties
        .lines()
        .find_map(|line| line.strip_prefix("listeners="))
        .unwrap();
    for (key, value) in [
        ("listeners", format!("{open},SECURE://127.0.0.1:0").as_str()),
        (
            "listener.security.protocol.map",
            "PLAINTEXT:PLAINTEXT,CONTROLLER:PLAINTEXT,SECURE:SASL_PLAINTEXT",
        ),
        ("sasl.enabled.mechanisms", "SCRAM-SHA-256"),
        ("listener.name.secure.scram-sha-256.sasl.jaas.config", SCRAM),
    ] {
        node.set_property(key, value).unwrap();
    }
}

#[test]
fn each_port_has_the_users_of_its_listener_and_commands_find_the_right_one() {
    let builder = with_registry(1)
        .property(LISTENER, "127.0.0.1:0,127.0.0.1:0")
        .property("klamm.schema.registry.client.listener", "SECURE,PLAINTEXT")
        .property("klamm.bootstrap.scram", "SCRAM-SHA-256=[name=ann,password=of-ann]");
    let mut cluster = builder.prepare_only().unwrap();
    add_scram_listener(&cluster.nodes()[0]);
    cluster.start_all().unwrap();
    let both = Rest::of(&cluster, 1).address;
    let (secure, open) = both.split_once(",http://").unwrap();
    assert_eq!(
        Rest {
            address: open.to_owned()
        }
        .register("orders-value", &record_with("id")),
        1
    );
    let login = format!("Basic {}", STANDARD.encode("ann:of-ann"));
    for (headers, status) in [(&[][..], 401), (&[("Authorization", login.as_str())][..], 200)] {
        let reply = Visitor::of(secure).send("GET", "/schemas/ids/1", headers, "");
        assert_eq!(reply.unwrap().status, status);
    }
    let output = cluster.klamm(&["schema", "list"]).unwrap();
    assert!(output.status.success(), "{output:?}");
}
