use super::*;
use crate::listeners::{Listener, SecurityProtocol};
use crate::sources::environment::properties_from_environment;

/// A `server.properties` for Apache Kafka, as `xtask bench` writes it.
const PASTED: &str = "\
process.roles=broker,controller
node.id=2
controller.quorum.voters=1@127.0.0.1:19093,2@127.0.0.1:29093,3@127.0.0.1:39093
listeners=PLAINTEXT://127.0.0.1:29092,CONTROLLER://127.0.0.1:29093
advertised.listeners=PLAINTEXT://127.0.0.1:29092
controller.listener.names=CONTROLLER
inter.broker.listener.name=PLAINTEXT
log.dirs=/tmp/data/2
default.replication.factor=3
min.insync.replicas=2
offsets.topic.replication.factor=3
transaction.state.log.replication.factor=3
transaction.state.log.min.isr=2
share.coordinator.state.topic.replication.factor=3
share.coordinator.state.topic.min.isr=2
";

fn read(text: &str) -> Result<(ServerConfig, Vec<Warning>), ConfigErrors> {
    ServerConfig::from_properties(&Properties::parse(text))
}

/// Reads the configuration `PASTED` with `lines` appended. The appended lines override earlier ones.
fn with(lines: &str) -> Result<(ServerConfig, Vec<Warning>), ConfigErrors> {
    read(&format!("{PASTED}{lines}"))
}

fn errors(lines: &str) -> String {
    with(lines).unwrap_err().to_string()
}

fn endpoint(text: &str) -> Endpoint {
    Endpoint::parse(text).unwrap()
}

#[test]
fn the_voters_have_the_ports_of_the_first_controller_listener() {
    let found = errors(
        "listeners=PLAINTEXT://:29092,CONTROLLER://:29093,TLS://:29095\ncontroller.listener.names=TLS,CONTROLLER\n\
         listener.security.protocol.map=PLAINTEXT:PLAINTEXT,CONTROLLER:PLAINTEXT,TLS:SSL",
    );
    assert!(
        found.contains("this is the port of CONTROLLER: list the ports of TLS"),
        "{found}"
    );
}

#[test]
fn a_configuration_file_of_apache_kafka_works_unchanged() {
    let (config, warnings) = read(PASTED).unwrap();
    assert_eq!(warnings, []);
    assert_eq!(config.node_id, BrokerId(2));
    assert_eq!(
        config.roles,
        ProcessRoles {
            broker: true,
            controller: true
        }
    );
    assert_eq!(config.quorum.voters.len(), 3);
    assert_eq!(config.quorum.voters[2].to_string(), "3@127.0.0.1:39093");
    let plain = |name: &str, address: &str| Listener {
        name: name.to_owned(),
        endpoint: endpoint(address),
        protocol: SecurityProtocol::Plaintext,
    };
    assert_eq!(config.listeners.broker, [plain("PLAINTEXT", "127.0.0.1:29092")]);
    assert_eq!(config.listeners.controller, [plain("CONTROLLER", "127.0.0.1:29093")]);
    assert_eq!(config.listeners.advertised, config.listeners.broker);
    assert_eq!(config.listeners.inter_broker, "PLAINTEXT");
    assert_eq!(config.log_dirs, [PathBuf::from("/tmp/data/2")]);
    assert_eq!(config.metadata_log_dir, PathBuf::from("/tmp/data/2"));
    assert_eq!(config.topics.default_replication_factor, Some(3));
    assert_eq!(config.defaults.topic_value("min.insync.replicas").as_deref(), Some("2"));
    assert_eq!(config.groups.offsets_topic_num_partitions, 50);
    assert_eq!(config.sessions.heartbeat_interval, Duration::from_millis(250));
    assert_eq!(config.sessions.session_timeout, Duration::from_secs(2));
    assert_eq!(config.http_listener, None);
    assert_eq!(config.network.socket_request_max_bytes, 104_857_600);
}

#[test]
fn a_cluster_of_one_node_is_valid() {
    let lone = PASTED.replace("node.id=2", "node.id=1").replace(
        "1@127.0.0.1:19093,2@127.0.0.1:29093,3@127.0.0.1:39093",
        "1@127.0.0.1:29093",
    );
    assert_eq!(read(&lone).unwrap().0.quorum.voters.len(), 1);
}

#[test]
fn the_environment_of_kafkas_container_image_works_unchanged() {
    let variables = [
        ("PATH", "/usr/bin"),
        ("CLUSTER_ID", "4L6g3nShT-eMCtK--X86sw"),
        ("KAFKA_HEAP_OPTS", "-Xmx1G"),
        ("KAFKA_NODE_ID", "1"),
        ("KAFKA_PROCESS_ROLES", "broker,controller"),
        (
            "KAFKA_CONTROLLER_QUORUM_VOTERS",
            "1@kafka-1:29093,2@kafka-2:29093,3@kafka-3:29093",
        ),
        (
            "KAFKA_LISTENERS",
            "PLAINTEXT://:19092,CONTROLLER://:29093,PLAINTEXT_HOST://:9092",
        ),
        (
            "KAFKA_ADVERTISED_LISTENERS",
            "PLAINTEXT://kafka-1:19092,PLAINTEXT_HOST://localhost:29092",
        ),
        (
            "KAFKA_LISTENER_SECURITY_PROTOCOL_MAP",
            "CONTROLLER:PLAINTEXT,PLAINTEXT:PLAINTEXT,PLAINTEXT_HOST:PLAINTEXT",
        ),
        ("KAFKA_CONTROLLER_LISTENER_NAMES", "CONTROLLER"),
        ("KAFKA_INTER_BROKER_LISTENER_NAME", "PLAINTEXT"),
        ("KAFKA_OFFSETS_TOPIC_REPLICATION_FACTOR", "3"),
        ("KAFKA_TRANSACTION_STATE_LOG_REPLICATION_FACTOR", "3"),
        ("KAFKA_TRANSACTION_STATE_LOG_MIN_ISR", "2"),
        ("KAFKA_GROUP_INITIAL_REBALANCE_DELAY_MS", "0"),
        ("KAFKA_LOG_DIRS", "/tmp/kraft-combined-logs"),
        ("KLAMM_HTTP_LISTENER", "0.0.0.0:9644"),
    ];
    let (config, warnings) = ServerConfig::from_properties(&properties_from_environment(variables)).unwrap();
    assert_eq!(warnings, []);
    assert_eq!(config.cluster_id, Some(ClusterId("4L6g3nShT-eMCtK--X86sw".to_owned())));
    assert_eq!(config.listeners.broker.len(), 2);
    assert_eq!(
        config.listeners.advertised[1].to_string(),
        "PLAINTEXT_HOST://localhost:29092"
    );
    assert_eq!(config.groups.initial_rebalance_delay, Duration::ZERO);
    assert_eq!(config.http_listener, Some(endpoint("0.0.0.0:9644")));
}

#[test]
fn a_node_may_be_only_a_broker_or_only_a_controller() {
    let broker = with("process.roles=broker\nnode.id=4\nlisteners=PLAINTEXT://127.0.0.1:29092\n")
        .unwrap()
        .0;
    assert!(broker.listeners.controller.is_empty());
    let controller = "process.roles=controller\nlisteners=CONTROLLER://127.0.0.1:29093\n\
                      advertised.listeners=CONTROLLER://127.0.0.1:29093\n";
    let controller = with(controller).unwrap().0;
    assert!(controller.listeners.broker.is_empty() && controller.listeners.inter_broker.is_empty());
    assert_eq!(controller.listeners.advertised_controller.len(), 1);
}

#[test]
fn every_error_is_reported_at_once() {
    let report = read("node.id=x\nlisteners=nonsense\nnum.partitions=0\nlog.retention.ms=0").unwrap_err();
    let keys: Vec<&str> = report.0.iter().map(ConfigError::key).collect();
    for key in [
        "node.id",
        "listeners",
        "num.partitions",
        "log.retention.ms",
        "process.roles",
        "controller.listener.names",
        "controller.quorum.voters",
    ] {
        assert!(keys.contains(&key), "{key} in {keys:?}");
    }
    assert!(
        report
            .to_string()
            .contains("invalid value 0 for configuration num.partitions: must be at least 1")
    );
}

#[test]
fn roles_and_listeners_must_agree() {
    assert!(errors("listeners=PLAINTEXT://:29092").contains("must listen on one of controller.listener.names"));
    assert!(errors("process.roles=broker\nnode.id=9").contains("process.roles has no controller"));
    assert!(errors("process.roles=controller").contains("without the broker role"));
    assert!(errors("listeners=CONTROLLER://:29093").contains("needs a listener that isn't among"));
    assert!(errors("process.roles=broker\nlisteners=PLAINTEXT://:1").contains("this broker's node.id"));
    assert!(errors("node.id=7").contains("add 7@host:port"));
    assert!(errors("broker.id=3").contains("must be the same as node.id"));
}

#[test]
fn an_address_for_all_interfaces_cannot_be_advertised() {
    let report = errors("advertised.listeners=PLAINTEXT://0.0.0.0:29092");
    assert!(report.contains("clients can't connect"), "{report}");
    let text = PASTED
        .replace("advertised.listeners=PLAINTEXT://127.0.0.1:29092\n", "")
        .replace("127.0.0.1:29092", "0.0.0.0:29092");
    assert!(read(&text).unwrap_err().to_string().contains("advertised.listeners"));
    assert!(errors("controller.quorum.voters=1@0.0.0.0:1,2@b:2").contains("can't connect to 0.0.0.0"));
}

#[test]
fn listener_names_need_a_protocol_and_are_unique() {
    assert!(errors("listeners=FOO://:1,CONTROLLER://:2,PLAINTEXT://:3").contains("add FOO:PLAINTEXT"));
    assert!(errors("listeners=PLAINTEXT://:1,PLAINTEXT://:3,CONTROLLER://:2").contains("PLAINTEXT occurs twice"));
    assert!(errors("listeners=PLAINTEXT://:1,CONTROLLER://:1").contains("port 1 occurs twice"));
    assert!(
        errors("inter.broker.listener.name=OTHER").contains("must be a listener in advertised.listeners (PLAINTEXT)")
    );
    assert!(errors("inter.broker.listener.name=CONTROLLER").contains("name a broker listener"));
}

#[test]
fn a_heartbeat_is_at_most_an_eighth_of_the_session_and_a_quarter_of_a_second() {
    let interval = |lines: &str| {
        let (config, warnings) = with(lines).unwrap();
        let keys: Vec<_> = warnings.iter().map(|warning| warning.key().to_owned()).collect();
        (config.sessions.heartbeat_interval.as_millis(), keys)
    };
    let warned = || vec!["broker.heartbeat.interval.ms".to_owned()];
    assert_eq!(interval(""), (250, vec![]));
    assert_eq!(interval("broker.heartbeat.interval.ms=100"), (100, vec![]));
    assert_eq!(interval("broker.heartbeat.interval.ms=2000"), (250, warned()));
    assert_eq!(
        interval("broker.heartbeat.interval.ms=2000\nbroker.session.timeout.ms=9000"),
        (250, warned())
    );
    assert_eq!(interval("broker.session.timeout.ms=800"), (100, vec![]));
    assert_eq!(
        interval("broker.heartbeat.interval.ms=5\nbroker.session.timeout.ms=1"),
        (1, warned())
    );
}

#[test]
fn unknown_keys_are_warned_about_and_refused_when_strict() {
    let (_, warnings) = with("log.dirz=/x\nzookeeper.connect=z:2181\nrsm.config.chunk.size=1").unwrap();
    let texts: Vec<String> = warnings.iter().map(ToString::to_string).collect();
    assert_eq!(texts.len(), 3, "{texts:?}");
    assert_eq!(
        texts[0],
        "unknown configuration log.dirz is ignored; did you mean log.dirs?"
    );
    assert!(texts[1].contains("removed"));
    assert!(texts[2].contains("tiered storage is built in"));
    let refused = refuse_unknown_keys(warnings).unwrap_err();
    assert_eq!(refused.0.len(), 1);
    assert_eq!(refuse_unknown_keys(Vec::new()), Ok(Vec::new()));
}

#[test]
fn the_port_for_metrics_is_none_of_the_listeners() {
    let both = |http: &str, listener: &str| {
        with(&format!(
            "klamm.http.listener={http}:9092\nlisteners=PLAINTEXT://{listener}:9092,CONTROLLER://127.0.0.1:29093"
        ))
    };
    for (http, listener) in [
        ("127.0.0.1", "127.0.0.1"),
        ("127.0.0.1", ""),
        ("0.0.0.0", "127.0.0.1"),
        ("localhost", "127.0.0.1"),
    ] {
        let error = both(http, listener).unwrap_err().to_string();
        assert!(
            error.contains("klamm.http.listener: listeners has the port 9092 for PLAINTEXT"),
            "{error}"
        );
    }
    for (http, listener) in [("127.0.0.1", "10.0.0.1"), ("0.0.0.0", "[::1]"), ("[::1]", "127.0.0.1")] {
        assert!(both(http, listener).is_ok(), "{http} and {listener}");
    }
}

/// The warnings for the configuration `PASTED` with the lines in `more` appended.
fn said(more: &str) -> Vec<String> {
    let (_, warnings) = with(more).unwrap();
    warnings.iter().map(ToString::to_string).collect()
}

#[test]
fn limits_of_listeners_that_this_node_hasnt_are_named() {
    let name = with("").unwrap().0.listeners.broker[0].name.clone();
    let key = |name: &str| format!("listener.name.{name}.max.connections=3");
    assert_eq!(said(&key(&name.to_ascii_lowercase())), Vec::<String>::new());
    let capitals = said(&key(&name));
    assert_eq!(capitals.len(), 1, "{capitals:?}");
    assert!(capitals[0].contains("lower case"), "{capitals:?}");
    let slip = said(&key(&format!("{}x", name.to_ascii_lowercase())));
    assert!(slip[0].contains("did you mean"), "{slip:?}");
    assert!(said(&key("zzz"))[0].contains("listeners has no zzz"));
}

#[test]
fn of_two_keys_for_one_thing_the_one_without_effect_is_named() {
    let both = said("log.dirs=/a\nlog.dir=/b\nlog.retention.ms=5\nlog.retention.hours=7");
    let expected = [
        "log.dir: it has no effect, because log.dirs is set",
        "log.retention.hours: it has no effect",
    ];
    assert_eq!(both.len(), expected.len(), "{both:?}");
    for (said, expected) in both.iter().zip(expected) {
        assert!(said.contains(expected), "{said}");
    }
}

#[test]
fn a_limit_of_0_connections_needs_hosts_with_a_limit_of_their_own() {
    assert!(errors("max.connections.per.ip=0").contains("max.connections.per.ip.overrides"));
    assert_eq!(
        with("max.connections.per.ip=0\nmax.connections.per.ip.overrides=10.0.0.1:50")
            .unwrap()
            .1,
        []
    );
}

#[test]
fn the_consumer_protocol_may_be_turned_off_and_the_classic_one_not() {
    let key = "group.coordinator.rebalance.protocols";
    assert!(with("").unwrap().0.groups.consumer_protocol);
    assert!(!with(&format!("{key}=classic")).unwrap().0.groups.consumer_protocol);
    assert!(errors(&format!("{key}=consumer")).contains("must contain classic"));
}

#[test]
fn a_loopback_address_in_a_cluster_of_machines_causes_a_warning() {
    let lines = "controller.quorum.voters=1@a:1,2@b:1,3@c:1\nlisteners=PLAINTEXT://:29092,CONTROLLER://:29093\n\
                 advertised.listeners=PLAINTEXT://localhost:29092";
    assert_eq!(with(lines).unwrap().1[0].key(), "advertised.listeners");
}

#[test]
fn broker_id_and_log_dir_may_replace_node_id_and_log_dirs() {
    let text = PASTED
        .replace("node.id=2", "broker.id=2")
        .replace("log.dirs=", "log.dir=");
    let (config, warnings) = read(&text).unwrap();
    assert_eq!((config.node_id, config.log_dirs.len()), (BrokerId(2), 1));
    assert_eq!(warnings, []);
}

#[test]
fn endpoints_are_read_and_written_with_brackets_for_v6() {
    for (text, host, port) in [("[::1]:9092", "::1", 9092), (":0", "", 0), ("a-b.c_d:1", "a-b.c_d", 1)] {
        let read = endpoint(text);
        assert_eq!((read.host.as_str(), read.port), (host, port));
        assert_eq!(read.to_string(), text);
    }
    for text in ["", "host", "host:", "host:99999", "host:-1", "[::1:1", "ho st:1"] {
        assert_eq!(Endpoint::parse(text), None, "{text}");
    }
}

proptest::proptest! {
    #[test]
    fn no_properties_make_it_panic(
        entries in proptest::collection::vec((proptest::sample::select(KEYS.to_vec()), "[ -~]{0,30}"), 0..12),
    ) {
        let _ = ServerConfig::from_properties(&entries.into_iter().collect());
    }
}

const KEYS: &[&str] = &[
    "process.roles",
    "node.id",
    "broker.id",
    "listeners",
    "advertised.listeners",
    "controller.listener.names",
    "controller.quorum.voters",
    "controller.quorum.bootstrap.servers",
    "listener.security.protocol.map",
    "log.dirs",
    "log.retention.ms",
    "broker.session.timeout.ms",
    "klamm.http.listener",
    "inter.broker.listener.name",
    "nonsense",
];

#[test]
fn defaults_that_no_group_could_set_refuse_the_start() {
    assert!(errors("group.share.heartbeat.interval.ms=100").contains("between 5000 and 15000"));
    let short = "group.streams.min.session.timeout.ms=1\ngroup.streams.session.timeout.ms=5000";
    assert!(errors(short).contains("above group.streams.heartbeat.interval.ms"));
    with("group.share.min.heartbeat.interval.ms=100\ngroup.share.heartbeat.interval.ms=100").unwrap();
}

/// Kafka 4.4 accepts all of the first list, and none of the second.
#[test]
fn javas_spellings_are_read() {
    for text in ["0.5f", "0.5D", ".5", "+5e-1d", "0x1p-1", "0X.8P0F"] {
        let (config, _) = with(&format!("log.cleaner.min.cleanable.ratio={text}")).unwrap();
        let ratio = crate::value::double(config.defaults.get("log.cleaner.min.cleanable.ratio").unwrap());
        assert_eq!(ratio, Ok(0.5), "{text}");
    }
    for text in ["f", "0.5ff", "0.5 f", "0,5", "0x1", "0xp1", "00x1p-1"] {
        assert!(
            errors(&format!("log.cleaner.min.cleanable.ratio={text}")).contains("a decimal number"),
            "{text}"
        );
    }
    let broker = crate::BrokerDefaults::default();
    let own = [
        ("min.cleanable.dirty.ratio", "0.25f"),
        ("leader.replication.throttled.replicas", "0:1,"),
    ];
    let described = crate::describe::describe_topic(own, 1, |key| own.iter().any(|(name, _)| *name == key), &broker);
    let values = Vec::from_iter(described.iter().map(|entry| entry.value.as_deref().unwrap()));
    assert_eq!(values, ["0:1,", "0.25"]);
}

#[test]
fn the_protocol_map_may_end_in_a_comma_and_its_last_entry_counts() {
    let map = "listener.security.protocol.map=PLAINTEXT:PLAINTEXT,PLAINTEXT:SSL,controller:plaintext, ";
    let config = ServerConfig::without_security(&Properties::parse(&format!("{PASTED}{map}"))).unwrap();
    assert_eq!(config.listeners.broker[0].protocol, crate::SecurityProtocol::Ssl);
    let weakened = errors("listener.security.protocol.map=PLAINTEXT:SSL,CONTROLLER:PLAINTEXT,PLAINTEXT:PLAINTEXT");
    assert!(weakened.contains("take its protection away"), "{weakened}");
}
