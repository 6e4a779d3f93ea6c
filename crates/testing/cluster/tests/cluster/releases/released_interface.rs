//! Checks that this build still has every command, option, API version, metric and setting of earlier releases (promise
//! UPGRADE). `tests/upgrade/record_release.py` wrote the list of each release.

use std::collections::{BTreeMap, BTreeSet};
use std::fs;
use std::path::Path;
use std::process::Command;

use cluster::{Cluster, TopicSpec, wait_until};

/// The metrics of the current build. The tests in `metrics` check this list against the metrics that nodes serve.
const METRICS: &str = include_str!("../../../../../klamm/src/metrics/names.txt");

/// What was removed on purpose. The changelog explains each line. A node only warns of an unknown setting.
const REMOVED: [&str; 1] = ["setting broker klamm.producer.retry.window.ms"];

#[test]
fn nothing_of_an_earlier_release_is_gone() {
    let read = |release| fs::read_to_string(format!("../../../tests/upgrade/{release}/interface.txt")).unwrap();
    let lists = ["0.1", "0.2", "0.3", "0.4", "0.5"].map(read);
    let released: BTreeSet<&str> = lists.iter().flat_map(|list| list.lines()).collect();
    let build = Build::start();
    let gone: Vec<&str> = released.into_iter().filter(|line| !build.has(line)).collect();
    assert_eq!(gone, REMOVED, "released names must stay");

    for absent in [
        "command topic absent: --help",
        "command kafka-topics: --absent",
        "alias topic describe --absent",
        "alias kafka-cluster -x",
        "subcommands kafka-cluster absent",
        "subcommands kafka-features absent",
        "subcommands kafka-metadata-quorum absent",
        "api Produce(0) 3 999",
        "metric klamm_raft_voters gauge absent",
        "setting topic absent",
        "internal-setting absent",
    ] {
        assert!(!build.has(absent), "the check doesn't notice: {absent}");
    }
}

/// A running node of the current build, with the interface that it reports.
struct Build {
    cluster: Cluster,
    api_versions: String,
    settings: BTreeMap<&'static str, String>,
}

impl Build {
    fn start() -> Self {
        let cluster = Cluster::start(1).unwrap();
        // The topic is named `1`, like the broker, so that one name works for describing every type of config resource.
        cluster.create_topic(&TopicSpec::new("1", 1, 1)).unwrap();
        // A broker offers the telemetry APIs only while a subscription exists.
        ask(&cluster, "config alter client-metrics 1 -c interval.ms=70000");
        let api_versions = wait_until("the telemetry APIs", 60, || {
            let versions = ask(&cluster, "kafka-broker-api-versions");
            Ok(versions.contains("PushTelemetry(72): 0").then_some(versions))
        });
        let describe = |resource| (resource, ask(&cluster, &format!("config describe {resource} 1 --all")));
        Self {
            api_versions: api_versions.unwrap(),
            settings: ["broker", "topic", "group", "client-metrics"].map(describe).into(),
            cluster,
        }
    }

    fn has(&self, line: &str) -> bool {
        let (kind, rest) = line.split_once(' ').unwrap();
        let words: Vec<&str> = rest.split(' ').collect();
        match (kind, &words[..]) {
            ("command", _) => {
                let (command, words) = rest.split_once(": ").unwrap();
                self.help(command)
                    .is_some_and(|help| words.split_whitespace().all(|word| lists(&help, word)))
            }
            ("alias", _) => self.help(rest).is_some(),
            ("subcommands", [tool, names @ ..]) => names.iter().all(|name| {
                let answer = |word: &str| ask(&self.cluster, &format!("{tool} {word}"));
                answer(name) != answer("no-such-command").replace("no-such-command", name)
            }),
            ("api", [api, oldest, newest]) => self.serves(api, oldest.parse().unwrap(), newest.parse().unwrap()),
            ("metric", _) => METRICS.lines().any(|metric| {
                // Prometheus reserves the ending `_count`, so such gauges are served without a type since 0.2.
                let metric = metric.replace("_count untyped", "_count untyped gauge");
                let parts: Vec<&str> = metric.split(['{', ',', '}', ' ']).collect();
                words.iter().all(|word| parts.contains(word))
            }),
            ("setting", [resource, key]) => self.settings[resource].split_whitespace().any(|word| word == *key),
            ("internal-setting", [key]) => is_defined(key),
            _ => panic!("unknown line: {line}"),
        }
    }

    /// The help text of a command. `None` if the command or one of its options is unknown.
    fn help(&self, command: &str) -> Option<String> {
        let text = run(&self.cluster, &format!("{command} --help"));
        (!text.starts_with("error:") && !text.contains("is not a recognized option")).then_some(text)
    }

    fn serves(&self, api: &str, oldest: i16, newest: i16) -> bool {
        let line = self.api_versions.lines().find_map(|line| line.trim().strip_prefix(api));
        let words = line
            .unwrap_or_default()
            .split(' ')
            .take_while(|word| !word.starts_with('['));
        let limits: Vec<i16> = words.filter_map(|word| word.parse().ok()).collect();
        limits.first().is_some_and(|min| *min <= oldest) && limits.last().is_some_and(|max| *max >= newest)
    }
}

/// Whether a help text lists an option or a value. A mention in another option's description doesn't count.
fn lists(help: &str, word: &str) -> bool {
    help.lines().map(str::trim).any(|line| {
        let names = match line.split_once("[possible values: ") {
            Some((before, values)) => format!("{before}{values}"),
            None if line.starts_with('-') => line.split("  ").take(1).collect(),
            None => String::new(),
        };
        let aliases = line.split_once("[alias").map_or("", |(_, aliases)| aliases);
        [&names, aliases]
            .iter()
            .flat_map(|names| names.split([' ', ',', ':', '[', ']']))
            .any(|name| name == word)
    })
}

/// Whether the source of the crate `config` defines this key. DescribeConfigs can't tell, as it omits internal
/// settings.
fn is_defined(key: &str) -> bool {
    let tables = Path::new("../../logic/config/src");
    let row = format!("\"{key}\":");
    Command::new("grep")
        .args(["-rqF", &row])
        .arg(tables)
        .status()
        .unwrap()
        .success()
}

fn ask(cluster: &Cluster, command: &str) -> String {
    run(
        cluster,
        &format!("{command} --bootstrap-server {}", cluster.bootstrap()),
    )
}

/// Runs a command, and returns its stderr followed by its stdout.
fn run(cluster: &Cluster, command: &str) -> String {
    let output = cluster.klamm(&command.split_whitespace().collect::<Vec<_>>()).unwrap();
    String::from_utf8([output.stderr, output.stdout].concat()).unwrap()
}
