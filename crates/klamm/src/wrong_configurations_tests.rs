//! Tests the errors and warnings of `klamm server` for wrong configurations. `wrong_configurations.txt` lists all these
//! messages, so that they can be reviewed together. Each message must enable an operator to correct the configuration
//! within a minute.

use std::fmt::Write as _;
use std::path::Path;
use std::time::Duration;

use ::node::{DirectoryRefusal, NodeError};
use admin::explain::explain;
use storage::{FileSystem as _, RealFileSystem};
use tokio::runtime::Runtime;
use tokio::time::timeout;

use super::located;
use crate::node::{self, advised};
use crate::settings::{Settings, SettingsSource};

const GOLDEN: &str = include_str!("wrong_configurations.txt");
const FILE: &str = "server.properties";

/// A correct configuration. `DIR` stands for the test's folder.
const RIGHT: &str = "\
process.roles=broker,controller
node.id=1
controller.listener.names=CONTROLLER
controller.quorum.voters=1@127.0.0.1:9093
listeners=PLAINTEXT://127.0.0.1:0,CONTROLLER://127.0.0.1:0
log.dirs=DIR/data
";

/// Changes to `RIGHT` that are detected when the configuration is read, each with a title. Each line of a change
/// replaces the line with the same key. A key without `=` removes that line.
const READ: &[(&str, &str)] = &[
    ("a word for a number", "node.id=one"),
    ("quotes", "node.id=\"1\""),
    ("a required key misspelt", "node.id\nnode.idd=1"),
    ("a role misspelt", "process.roles=broker,controler"),
    ("the directory's key misspelt", "log.dirs\nlog.dirz=/data"),
    ("a unit", "log.retention.hours=7d"),
    ("a size with a unit", "log.segment.bytes=1GB"),
    ("too large a number", "log.segment.bytes=4294967296"),
    ("yes for true", "auto.create.topics.enable=yes"),
    (
        "a port out of range",
        "listeners=PLAINTEXT://127.0.0.1:90920,CONTROLLER://127.0.0.1:9093",
    ),
    (
        "a listener without a name",
        "listeners=127.0.0.1:9092,CONTROLLER://127.0.0.1:9093",
    ),
    ("no listener for the controller", "listeners=PLAINTEXT://127.0.0.1:9092"),
    (
        "one port for two listeners",
        "listeners=PLAINTEXT://127.0.0.1:9092,CONTROLLER://127.0.0.1:9092",
    ),
    (
        "TLS without a keystore",
        "listener.security.protocol.map=PLAINTEXT:SSL,CONTROLLER:PLAINTEXT",
    ),
    (
        "SASL without mechanisms",
        "listener.security.protocol.map=PLAINTEXT:SASL_PLAINTEXT,CONTROLLER:PLAINTEXT",
    ),
    (
        "JAAS without its last semicolon",
        "listener.security.protocol.map=PLAINTEXT:PLAINTEXT,CONTROLLER:SASL_PLAINTEXT\n\
         sasl.enabled.mechanisms=PLAIN\nsasl.mechanism.controller.protocol=PLAIN\n\
         listener.name.controller.plain.sasl.jaas.config=\
         org.apache.kafka.common.security.plain.PlainLoginModule required user_a=\"secret\"",
    ),
    ("a keystore without TLS", "ssl.keystore.location=/etc/kafka/node.p12"),
    (
        "ZooKeeper's authorizer",
        "authorizer.class.name=kafka.security.authorizer.AclAuthorizer",
    ),
    (
        "a listener's name without a protocol",
        "listeners=INSIDE://127.0.0.1:9092,CONTROLLER://127.0.0.1:9093",
    ),
    (
        "no listener for the brokers",
        "listeners=INSIDE://127.0.0.1:9092,CONTROLLER://127.0.0.1:9093\n\
         listener.security.protocol.map=INSIDE:PLAINTEXT,CONTROLLER:PLAINTEXT",
    ),
    (
        "an advertised address that clients can't use",
        "advertised.listeners=PLAINTEXT://0.0.0.0:9092",
    ),
    (
        "one port for clients and for metrics",
        "klamm.http.listener=127.0.0.1:9092\nlisteners=PLAINTEXT://127.0.0.1:9092,CONTROLLER://127.0.0.1:9093",
    ),
    (
        "limits for listeners that the node hasn't",
        "listener.name.PLAINTEXT.max.connections=3\nlistener.name.plaintxt.max.connections=3",
    ),
    ("two keys for the directories", "log.dir=/old"),
    ("a voter without a port", "controller.quorum.voters=1@127.0.0.1"),
    ("a voter without an id", "controller.quorum.voters=127.0.0.1:9093"),
    ("a controller that isn't listed", "node.id=4"),
    ("no controllers", "controller.quorum.voters"),
    (
        "a broker with a controller's id",
        "process.roles=broker\nlisteners=PLAINTEXT://127.0.0.1:9092",
    ),
    ("a key twice", "broker.rack=a\nbroker.rack=b"),
    (
        "more in-sync replicas than replicas",
        "default.replication.factor=3\nmin.insync.replicas=4",
    ),
    ("a variable without its provider", "broker.rack=${env:RACK}"),
    (
        "a variable that isn't set",
        "node.id=${env:KLAMM_NO_SUCH_ID}\nconfig.providers=env\n\
         config.providers.env.class=org.apache.kafka.common.config.provider.EnvVarConfigProvider",
    ),
    (
        "a provider that needs a JVM",
        "broker.rack=${vault:a:b}\nconfig.providers=vault\nconfig.providers.vault.class=com.example.Vault",
    ),
];

/// Changes to `RIGHT` that are detected only while the node starts. `BUSY` stands for a port on which another socket
/// listens.
const START: &[(&str, &str)] = &[
    (
        "the controller's port is taken",
        "listeners=PLAINTEXT://127.0.0.1:0,CONTROLLER://127.0.0.1:BUSY",
    ),
    (
        "the broker's port is taken",
        "process.roles=broker\nnode.id=2\nlisteners=PLAINTEXT://127.0.0.1:BUSY",
    ),
    ("the port for metrics is taken", "klamm.http.listener=127.0.0.1:BUSY"),
    (
        "another machine's address",
        "listeners=PLAINTEXT://127.0.0.1:0,CONTROLLER://192.0.2.1:9093",
    ),
    ("another node's directory", "log.dirs=DIR/of-node-7"),
    ("another cluster's directory", "log.dirs=DIR/of-cluster-a\ncluster.id=b"),
    ("a file for a directory", "log.dirs=DIR/file"),
    ("a damaged directory", "log.dirs=DIR/damaged"),
    (
        "directories that were formatted for two clusters",
        "log.dirs=DIR/formatted-a,DIR/formatted-b",
    ),
    ("the directory of a Kafka node", "log.dirs=DIR/of-kafka"),
    ("a directory in use", "log.dirs=DIR/in-use"),
    (
        "a disk that isn't mounted",
        "log.dirs=DIR/unmounted\nklamm.empty.log.dirs.enable=false",
    ),
    ("a metadata log within a file", "metadata.log.dir=DIR/file/metadata"),
];

/// The cases of `START` that `--check` can't find, because it opens no port and takes no lock.
const UNCHECKED: &[&str] = &[
    "the controller's port is taken",
    "the broker's port is taken",
    "the port for metrics is taken",
    "another machine's address",
    "a directory in use",
];

/// The correct configuration with these changes.
fn with(changes: &str) -> String {
    let key = |line: &str| line.split('=').next().unwrap_or_default().trim().to_owned();
    let changed: Vec<String> = changes.lines().map(key).collect();
    let kept = RIGHT.lines().filter(|line| !changed.contains(&key(line)));
    let added = changes.lines().filter(|line| line.contains('='));
    kept.chain(added).fold(String::new(), |text, line| text + line + "\n")
}

struct Case<'a> {
    folder: &'a Path,
    busy: String,
    runtime: &'a Runtime,
    report: String,
}

impl Case<'_> {
    /// Writes the configuration file, reads it back, and records all errors and warnings. If `starts` is true, also
    /// starts a node with that file.
    fn run(&mut self, title: &str, changes: &str, content: Option<&[u8]>, starts: bool) {
        let path = self.folder.join(FILE);
        let text = with(changes)
            .replace("DIR", &self.folder.display().to_string())
            .replace("BUSY", &self.busy);
        std::fs::write(&path, content.unwrap_or(text.as_bytes())).unwrap();
        self.read(title, changes, &path, starts);
    }

    fn read(&mut self, title: &str, changes: &str, path: &Path, starts: bool) {
        let source = SettingsSource {
            file: Some(path),
            ..SettingsSource::default()
        };
        let settings = Settings::read(&source, []);
        let mut said: Vec<String> = settings.warnings.iter().map(|text| format!("WARN  {text}")).collect();
        let error = match settings.config {
            Err(error) => Some(error),
            Ok(config) if starts => {
                let checked = self.runtime.block_on(node::check(&config));
                let memory = crate::memory_watch::MemoryWatch::new(config.memory);
                let start = async { timeout(Duration::from_secs(20), node::start(config, memory, None)).await };
                let refused = self.runtime.block_on(start).unwrap().err().unwrap();
                let expected = (!UNCHECKED.contains(&title)).then(|| explain(&refused));
                assert_eq!(checked.err().map(|error| explain(&error)), expected, "{title}");
                Some(located(refused, &settings.gathered))
            }
            Ok(_) => None,
        };
        said.extend(error.map(|error| format!("ERROR {}", explain(&error))));
        self.note(title, changes, &said);
    }

    fn note(&mut self, title: &str, changes: &str, said: &[String]) {
        assert!(!said.is_empty(), "nothing is said about {title}");
        let said = said.join("\n").replace(&self.folder.display().to_string(), "/srv");
        let said = said.replace(&self.busy, "9092");
        let changes = changes.replace("DIR", "/srv").replace("BUSY", "9092");
        writeln!(self.report, "# {title}").unwrap();
        for line in changes.lines() {
            writeln!(self.report, "    {line}").unwrap();
        }
        writeln!(self.report, "{said}\n").unwrap();
    }
}

fn prepare(folder: &Path) {
    for (name, meta) in [
        ("of-node-7", "version=1\nnode.id=7\ncluster.id=a\n"),
        ("of-cluster-a", "version=1\nnode.id=1\ncluster.id=a\n"),
        ("damaged", "version=1\nnode.id=x\n"),
        (
            "formatted-a",
            "#\n#Sun Dec 20 23:40:55 UTC 2026\nnode.id=1\nversion=1\ncluster.id=a\n",
        ),
        (
            "formatted-b",
            "#\n#Sun Dec 20 23:40:55 UTC 2026\nnode.id=1\nversion=1\ncluster.id=b\n",
        ),
        ("of-kafka/__cluster_metadata-0", ""),
        ("in-use/__cluster_metadata-0", ""),
        ("unmounted", ""),
    ] {
        let directory = folder.join(name);
        std::fs::create_dir_all(&directory).unwrap();
        if !meta.is_empty() {
            std::fs::write(directory.join("meta.properties"), meta).unwrap();
        }
    }
    std::fs::write(folder.join("file"), "").unwrap();
    let segment = "of-kafka/__cluster_metadata-0/00000000000000000000.log";
    std::fs::write(folder.join(segment), "records").unwrap();
}

#[test]
fn every_wrong_configuration_gets_a_message_that_mends_it() {
    let folder = tempfile::tempdir().unwrap();
    prepare(folder.path());
    let busy = std::net::TcpListener::bind("127.0.0.1:0").unwrap();
    let lock = RealFileSystem
        .lock(&folder.path().join("in-use/__cluster_metadata-0/lock"))
        .unwrap();
    let runtime = Runtime::new().unwrap();
    let mut case = Case {
        folder: folder.path(),
        busy: busy.local_addr().unwrap().port().to_string(),
        runtime: &runtime,
        report: String::new(),
    };
    for (title, changes) in READ {
        case.run(title, changes, None, false);
    }
    case.run("an empty file", "", Some(b""), false);
    case.run("UTF-16 without a byte-order mark", "", Some(b"n\0o\0d\0e\0"), false);
    case.read("no such file", "", &folder.path().join("sever.properties"), false);
    case.read("a directory for a file", "", &folder.path().join("unmounted"), false);
    for (title, changes) in START {
        case.run(title, changes, None, true);
    }
    // Construct the "permission denied" error by hand. The test may run as root, and root can open every directory.
    let config = Settings::read(
        &SettingsSource {
            overrides: &[],
            file: Some(&right(folder.path())),
            strict: false,
        },
        [],
    );
    let lock_file = folder.path().join("data/__cluster_metadata-0/lock");
    let denied = std::io::Error::from_raw_os_error(13);
    let denied = std::io::Error::new(denied.kind(), format!("{}: {denied}", lock_file.display()));
    let error = NodeError::Directory {
        key: "log.dirs",
        refusal: DirectoryRefusal::Unusable {
            directory: folder.path().join("data"),
            source: denied,
        },
    };
    let text = explain(&located(advised(error), &config.gathered));
    let (text, _) = text.split_once(" runs as ").unwrap();
    case.note(
        "a directory of another user",
        "",
        &[format!("ERROR {text} runs as USER, which needs access")],
    );
    drop(lock);
    if case.report != GOLDEN {
        let place = std::env::temp_dir().join("wrong_configurations.txt");
        std::fs::write(&place, &case.report).unwrap();
        panic!(
            "the messages have changed: read {}, and keep it if each says what to do",
            place.display()
        );
    }
}

fn right(folder: &Path) -> std::path::PathBuf {
    let path = folder.join(FILE);
    std::fs::write(&path, with("").replace("DIR", &folder.display().to_string())).unwrap();
    path
}
