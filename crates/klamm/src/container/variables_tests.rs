use std::fs;

use anyhow::bail;
use config::ServerConfig;

use super::*;
use crate::container::data_directory::{BITNAMIS_DATA, DATA_VOLUME};
use crate::container::single_node::BOOTSTRAP_SERVERS;

const BROKER: &str =
    "KAFKA_NODE_ID=2 KAFKA_PROCESS_ROLES=broker KAFKA_CONTROLLER_QUORUM_VOTERS=1@c:1 KAFKA_CONTROLLER_LISTENER_NAMES=C";
const APACHE: &str = "KAFKA_NODE_ID=1 KAFKA_PROCESS_ROLES=broker,controller KAFKA_CONTROLLER_QUORUM_VOTERS=1@c:1 \
    KAFKA_CONTROLLER_LISTENER_NAMES=C";
/// One node of Bitnami's current image, which names no quorum.
const BITNAMI: &str =
    "KAFKA_CFG_NODE_ID=0 KAFKA_CFG_PROCESS_ROLES=controller,broker KAFKA_CFG_LISTENERS=PLAINTEXT://:1,CONTROLLER://:2";

/// Translates the variables in `line` for a test. Fails if they don't give a valid node configuration.
fn node(line: &str, mounts: Mounts) -> Result<NodeVariables> {
    let line = format!("KAFKA_LOG_DIRS={MARKED_DATA_VOLUME} {line}");
    let pairs = line.split_whitespace().filter_map(|pair| pair.split_once('='));
    let mut node = NodeVariables::new(pairs.map(|(name, value)| (name.into(), value.into())).collect(), mounts);
    node.translate()?;
    match ServerConfig::from_properties(&node.properties()) {
        Ok(_) => Ok(node),
        Err(errors) => bail!("{errors:?}"),
    }
}

/// The value of `key`, or an empty text.
fn value(line: &str, key: &str) -> String {
    node(line, Mounts::default()).unwrap().get(key).unwrap_or_default()
}

/// A node with volumes at the places in `volumes`, and with data in `used`. A place with `?` has an anonymous volume.
fn stored(line: &str, volumes: &[&str], used: &[&str]) -> NodeVariables {
    let root = tempfile::tempdir().unwrap();
    for directory in used {
        let directory = root.path().join(directory.trim_start_matches('/'));
        fs::create_dir_all(&directory).unwrap();
        fs::write(directory.join("meta.properties"), "").unwrap();
    }
    let mut mountinfo = "1 0 0:1 / / rw - overlay overlay rw\n".to_owned();
    for place in volumes {
        let (name, place) = place
            .strip_prefix('?')
            .map_or(("data".to_owned(), *place), |place| ("0f".repeat(32), place));
        mountinfo += &format!("2 1 8:1 /var/lib/docker/volumes/{name}/_data {place} rw,relatime - ext4 /dev/a rw\n");
    }
    let mut mounts = Mounts::new(root.path(), &BTreeMap::new());
    mounts.volumes = Volumes::parse(&mountinfo);
    node(line, mounts).unwrap()
}

#[test]
fn without_variables_a_single_node_serves_localhost() {
    assert_eq!(value("", "advertised.listeners"), "PLAINTEXT://localhost:9092");
    assert_eq!(value("", "log.dirs"), DATA_VOLUME);
    assert_eq!(value("CLUSTER_ID=", "cluster.id"), "");
}

#[test]
fn listeners_follow_from_the_advertised_ones_and_the_voters() {
    let broker = format!("{BROKER} KAFKA_ADVERTISED_LISTENERS=PLAINTEXT://[::1]:7");
    assert_eq!(value(&broker, "listeners"), "PLAINTEXT://:7");
    assert!(node(&broker, Mounts::default()).unwrap().keeps_default_port);
    let combined = format!("{broker} KAFKA_NODE_ID=1 KAFKA_PROCESS_ROLES=broker,controller");
    assert_eq!(value(&combined, "listeners"), "PLAINTEXT://:7,C://:1");
}

#[test]
fn leftovers_of_another_image_are_named_and_change_nothing() {
    let confluent = "KAFKA_ZOOKEEPER_CONNECT=z:1 KAFKA_BROKER_ID=1 KAFKA_GROUP_INITIAL_REBALANCE_DELAY_MS=0";
    for (line, leftovers) in [
        (
            APACHE,
            "ALLOW_PLAINTEXT_LISTENER=no KAFKA_CFG_LOG_DIRS=/a KAFKA_CFG_NODE_ID=7 KAFKA_CLIENT_USERS=a",
        ),
        (confluent, "KAFKA_CFG_ADVERTISED_LISTENERS=A://a:1"),
        (
            BITNAMI,
            "KAFKA_AUTHORIZER_CLASS_NAME=a.B KAFKA_CONTROLLER_LISTENER_NAMES=C",
        ),
        // Kubernetes sets these for a service.
        (
            BITNAMI,
            "KAFKA_PORT=1 KAFKA_PORT_1_TCP=a KAFKA_SERVICE_HOST=a KAFKA_SERVICE_PORT=1",
        ),
    ] {
        let [plain, mixed] = ["", leftovers].map(|more| node(&format!("{line} {more}"), Mounts::default()).unwrap());
        assert_eq!(mixed.variables, plain.variables, "{leftovers}");
        assert_eq!(mixed.ignored.len(), leftovers.split(' ').count());
        assert!(mixed.notes[0].starts_with("Reading the settings like"));
        assert!(mixed.notes[1].ends_with(&mixed.ignored.join(", ")));
    }
}

#[test]
fn a_mounted_file_decides_the_image_and_loses_against_variables() {
    for (image, line, expected) in [
        (Image::Apache, "", "/file"),
        (Image::Apache, "KAFKA_CFG_LOG_DIRS=/a", "/file"),
        (Image::Apache, "KAFKA_LOG_DIRS=/var/lib/kafka/data", DATA_VOLUME),
        (Image::Bitnami, "KAFKA_CFG_LOG_DIRS=/a", "/a"),
    ] {
        let mounts = Mounts {
            file: Properties::parse("log.dirs=/file"),
            file_image: Some(image),
            ..Mounts::default()
        };
        assert_eq!(node(line, mounts).unwrap().get("log.dirs").unwrap(), expected);
    }
}

#[test]
fn new_data_goes_to_the_volume() {
    let anonymous = "?/var/lib/kafka/data";
    let cases: [(&str, &[&str], &str); 8] = [
        (BITNAMI, &[], BITNAMIS_DATA),
        (BITNAMI, &[anonymous, "/bitnami"], BITNAMIS_DATA),
        (BITNAMI, &[anonymous, "?/bitnami/kafka"], BITNAMIS_DATA),
        (BITNAMI, &[anonymous, "/bitnami/kafka/config"], DATA_VOLUME),
        (BITNAMI, &[DATA_VOLUME], DATA_VOLUME),
        (APACHE, &[anonymous, "/bitnami"], BITNAMIS_DATA),
        (APACHE, &[anonymous, "/tmp"], DATA_VOLUME),
        (APACHE, &[anonymous, "/tmp/kafka-logs"], "/tmp/kafka-logs"),
    ];
    for (line, volumes, expected) in cases {
        assert_eq!(
            stored(line, volumes, &[]).get("log.dirs").unwrap(),
            expected,
            "{volumes:?}"
        );
    }
    let beside = stored(&format!("{APACHE} KAFKA_LOG_DIRS=/a"), &[DATA_VOLUME], &[]);
    assert!(beside.notes.iter().any(|note| note.starts_with("warning: /a is lost")));
}

#[test]
fn the_data_of_an_earlier_start_stays_in_use() {
    for (line, more, used, key) in [
        (APACHE, "ALLOW_PLAINTEXT_LISTENER=yes", BITNAMIS_DATA, "log.dirs"),
        (APACHE, "KAFKA_CFG_LOG_DIRS=/a KAFKA_LOG_DIRS=/b", "/a", "log.dirs"),
        (APACHE, "KAFKA_CFG_LOG_DIRS=/a", DATA_VOLUME, "log.dirs"),
        (APACHE, "KAFKA_CFG_METADATA_LOG_DIR=/a", "/a", "metadata.log.dir"),
        (BITNAMI, "", DATA_VOLUME, "log.dirs"),
        (BITNAMI, "KAFKA_LOG_DIR=/a", "/a", "log.dirs"),
        (BITNAMI, "KAFKA_LOGS_DIRS=/a", BITNAMIS_DATA, "log.dirs"),
    ] {
        let node = stored(&format!("{line} {more}"), &["/bitnami", DATA_VOLUME], &[used]);
        assert_eq!(node.get(key).unwrap(), used, "{more}");
    }
}

#[test]
fn the_data_of_release_0_2_is_not_opened_without_the_retention_that_it_had() {
    let root = tempfile::tempdir().unwrap();
    let data = root.path().join(DATA_VOLUME.trim_start_matches('/'));
    fs::create_dir_all(&data).unwrap();
    let start_with = |file: &str| {
        fs::write(data.join(file), "").unwrap();
        let line = format!("{APACHE} KAFKA_CFG_LOG_RETENTION_MS=-1");
        let started = node(&line, Mounts::new(root.path(), &BTreeMap::new()));
        started.err().map(|error| error.to_string())
    };
    assert_eq!(start_with("meta.properties"), None);
    let refusal = start_with("klamm.incarnation").unwrap();
    assert!(refusal.contains("KAFKA_CFG_LOG_RETENTION_MS"), "{refusal}");
    assert_eq!(start_with("klamm.metadata"), None);
}

#[test]
fn bitnamis_other_names_set_their_keys() {
    for (more, key, expected) in [
        ("KAFKA_CFG_NUM_PARTITIONS=4", "num.partitions", "4"),
        (
            "KAFKA_CFG_NUM_PARTITIONS=4 KAFKA_NUM_PARTITIONS=5",
            "num.partitions",
            "5",
        ),
        ("KAFKA_KRAFT_CLUSTER_ID=abc", "cluster.id", "abc"),
        ("KAFKA_KRAFT_CLUSTER_ID=abc KAFKA_CLUSTER_ID=def", "cluster.id", "def"),
        ("KAFKA_MAX_MESSAGE_BYTES=2000000", "message.max.bytes", "2000000"),
        ("KAFKA_SEGMENT_BYTES=2000000", "log.segment.bytes", "2000000"),
        ("KAFKA_LOGS_DIRS=/a", "log.dirs", "/a"),
        (
            "KAFKA_NODE_ID_COMMAND=echo${IFS}$((KAFKA_CFG_NODE_ID+7))",
            "node.id",
            "7",
        ),
        ("", BOOTSTRAP_SERVERS, "localhost:2"),
        (
            "KAFKA_INITIAL_CONTROLLERS=0@a:2:x,1@[::1]:2:y",
            BOOTSTRAP_SERVERS,
            "a:2,[::1]:2",
        ),
        (r"KAFKA_CFG_BROKER_RACK=a\u0062", "broker.rack", "ab"),
    ] {
        assert_eq!(value(&format!("{BITNAMI} {more}"), key), expected, "{more}");
    }
}

#[test]
fn the_controller_chooses_the_replicas_of_internal_topics() {
    for line in ["", APACHE, BROKER, BITNAMI] {
        for topic in ["offsets.topic", "transaction.state.log"] {
            assert_eq!(value(line, &format!("{topic}.replication.factor")), "", "{line}");
        }
    }
}

#[test]
fn only_a_single_broker_can_do_without_its_zookeeper() {
    let line = "KAFKA_ZOOKEEPER_CONNECT=z:2181 KAFKA_LISTENERS=PLAINTEXT://:9093 \
        KAFKA_LISTENER_SECURITY_PROTOCOL_MAP=PLAINTEXT:PLAINTEXT";
    for more in [
        "",
        "KAFKA_CONTROLLER_QUORUM_VOTERS=1@old:1",
        "KAFKA_CONTROLLER_QUORUM_BOOTSTRAP_SERVERS=old:1",
    ] {
        assert_eq!(value(&format!("{line} {more}"), VOTERS), "1@localhost:9094");
    }
    for more in [
        "KAFKA_BROKER_ID=2",
        "KAFKA_OFFSETS_TOPIC_REPLICATION_FACTOR=3",
        "KAFKA_CONTROLLER_QUORUM_VOTERS=3@c:1 KAFKA_ZOOKEEPER_METADATA_MIGRATION_ENABLE=true",
    ] {
        assert!(node(&format!("{line} {more}"), Mounts::default()).is_err(), "{more}");
    }
}
