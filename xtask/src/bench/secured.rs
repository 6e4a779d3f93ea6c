//! The measurements with TLS and ACLs. They run on a separate set of nodes.
//!
//! Clients, replication and controllers use mutual TLS. The load generator isn't a super user, so each of its requests
//! is checked against the ACLs.

use std::fs;
use std::path::Path;
use std::process::{Command, Stdio};

use anyhow::{Context as _, ensure};

use super::latency::FIXED_RATE;
use super::loaded::PARTITIONS;
use super::nodes::Nodes;
use super::session::{NODES, Session};
use super::throughput::{CONSUME, RECORDS, WRITE_MEMORY};

/// The number of unrelated topics that get ACLs, so that the authorizer has many ACLs to search.
const ACLS: usize = 1_000;
const SETTINGS: &str = "listener.security.protocol.map=PLAINTEXT:PLAINTEXT,SSL:SSL,CONTROLLER:SSL
ssl.client.auth=required
authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer
super.users=User:CN=node
";

pub(super) fn measure(session: &Session<'_>) -> anyhow::Result<()> {
    let mut nodes = session.prepare(session.programs, "tls", NODES)?;
    let folder = nodes.folder.clone();
    let stores = make_stores(&folder, "node")?;
    make_stores(&folder, "load")?;
    nodes.add_tls(&(stores + SETTINGS), folder.join("load.properties"))?;
    nodes.start(0)?;
    session.repeat("tls-idle", || session.idle(&nodes))?;
    session.add_acls(&nodes, &folder)?;
    let loaded = session.loaded(&nodes);
    loaded.warm_up_nodes()?;
    session.attempt("tls-consume", |name| loaded.consume(name, &CONSUME));
    session.attempt("tls-produce", |name| {
        loaded.repeat_warm(name, WRITE_MEMORY, || loaded.produce(RECORDS, ""))
    });
    session.attempt("tls-latency", |name| loaded.latency(name, FIXED_RATE, PARTITIONS, ""));
    nodes.wipe()
}

impl Session<'_> {
    fn add_acls(&self, nodes: &Nodes, folder: &Path) -> anyhow::Result<()> {
        let others: String = (0..ACLS).map(|number| format!(" --topic other-{number}")).collect();
        for resources in [
            &others,
            " --cluster --group *",
            " --topic bench --topic klamm --resource-pattern-type prefixed",
        ] {
            let arguments = format!(
                "kafka-acls --bootstrap-server {} --command-config node.properties --add --allow-principal User:CN=load{resources}",
                nodes.bootstrap()
            );
            run(&self.programs.klamm.canonicalize()?, &arguments, folder)?;
        }
        Ok(())
    }
}

/// Creates a self-signed certificate, adds it to the shared truststore, and writes a properties file for a client with
/// that certificate. Returns the `ssl.keystore.*` and `ssl.truststore.*` properties.
fn make_stores(folder: &Path, name: &str) -> anyhow::Result<String> {
    let arguments = format!(
        "req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -subj /CN={name} \
         -addext subjectAltName=IP:127.0.0.1 -keyout key -out certificate"
    );
    run(Path::new("openssl"), &arguments, folder)?;
    let (keystore, truststore) = (folder.join(format!("{name}.pem")), folder.join("trusted.pem"));
    let certificate = fs::read_to_string(folder.join("certificate"))?;
    fs::write(&keystore, fs::read_to_string(folder.join("key"))? + &certificate)?;
    fs::write(
        &truststore,
        fs::read_to_string(&truststore).unwrap_or_default() + &certificate,
    )?;
    let stores = format!(
        "ssl.keystore.type=PEM\nssl.keystore.location={}\nssl.truststore.type=PEM\nssl.truststore.location={}\n",
        keystore.display(),
        truststore.display()
    );
    fs::write(
        folder.join(format!("{name}.properties")),
        format!("security.protocol=SSL\n{stores}"),
    )?;
    Ok(stores)
}

fn run(program: &Path, arguments: &str, folder: &Path) -> anyhow::Result<()> {
    let output = Command::new(program)
        .args(arguments.split(' '))
        .current_dir(folder)
        .stdin(Stdio::null())
        .output();
    let output = output.with_context(|| format!("can't start {}", program.display()))?;
    ensure!(
        output.status.success(),
        "{}: {}",
        program.display(),
        String::from_utf8_lossy(&[output.stdout, output.stderr].concat())
    );
    Ok(())
}
