//! Finds configuration values that contradict each other, or that ask for a feature which Klamm doesn't have.

use super::groups::PROTOCOLS;
use super::server_config::ServerConfig;
use crate::group_keys::{bounds_of, broker_key_of, check_bounds, group_keys};
use crate::nearest::nearest;
use crate::reader::Reader;
use crate::without_effect::OF_ONE_LISTENER;

/// Each cleaner thread's share of `log.cleaner.dedupe.buffer.size` must be larger than this, as in Kafka.
const DEDUPE_BYTES_PER_THREAD: i64 = 1 << 20;

impl ServerConfig {
    /// Checks the keys that depend on each other.
    pub(super) fn check_together(&self, reader: &mut Reader<'_>) {
        check_retention(reader);
        check_cleaner(reader);
        self.check_cordoned(reader);
        check_assignment_intervals(reader);
        check_protocols(reader);
        check_group_bounds(reader);
        if self.groups.min_session_timeout > self.groups.max_session_timeout {
            let given = reader.text("group.min.session.timeout.ms").unwrap_or_default();
            reader.invalid(
                "group.min.session.timeout.ms",
                given,
                "must not exceed group.max.session.timeout.ms",
            );
        }
        if reader.long("max.connections.per.ip") == 0 && reader.given("max.connections.per.ip.overrides").is_none() {
            let expected = "must be at least 1 unless max.connections.per.ip.overrides names hosts that may connect";
            reader.invalid("max.connections.per.ip", "0", expected);
        }
        self.check_http_port(reader);
        self.check_voter_port(reader);
        self.warn(reader);
        self.warn_of_other_listeners(reader);
        self.check_directory_is_chosen(reader);
        let (least, replicas) = (
            reader.int("min.insync.replicas"),
            reader.int("default.replication.factor"),
        );
        if reader.given("min.insync.replicas").is_some() && least > replicas {
            let message = format!(
                "{least} is more than default.replication.factor ({replicas}): a topic with fewer replicas uses its replication factor as the minimum"
            );
            reader.doubtful("min.insync.replicas", message);
        }
    }

    /// Refuses a port that is used both by `klamm.http.listener` and by an entry of `listeners`. Without this check,
    /// the second bind would fail with an error that wrongly blames another process.
    fn check_http_port(&self, reader: &mut Reader<'_>) {
        let Some(http) = &self.http_listener else { return };
        let mut all = self.listeners.broker.iter().chain(&self.listeners.controller);
        if let Some(listener) = all.find(|listener| http.excludes(&listener.endpoint)) {
            let expected = format!(
                "listeners has the port {} for {}: choose another port for this setting",
                http.port, listener.name
            );
            reader.invalid("klamm.http.listener", http.to_string(), expected);
        }
    }

    /// Checks the port of this node's entry in `controller.quorum.voters`. Other nodes connect to that port with the
    /// security protocol of the first controller listener. Their connections would fail if the port belonged to a
    /// listener with another protocol.
    fn check_voter_port(&self, reader: &mut Reader<'_>) {
        let own = &self.listeners.controller;
        let first = own
            .iter()
            .find(|listener| Some(&listener.name) == self.listeners.controller_names.first());
        let voter = self.quorum.voters.iter().find(|voter| voter.id == self.node_id);
        if let (Some(first), Some(voter)) = (first, voter)
            && first.endpoint.port != voter.endpoint.port
            && let Some(other) = own.iter().find(|other| other.endpoint.port == voter.endpoint.port)
            && other.protocol != first.protocol
        {
            let expected = format!(
                "this is the port of {}: list the ports of {}, the first of controller.listener.names",
                other.name, first.name
            );
            reader.invalid("controller.quorum.voters", voter.to_string(), expected);
        }
    }

    /// Warns of `listener.name.NAME.KEY` if `NAME` isn't the lower-case name of one of this node's listeners. As in
    /// Kafka, such a key has no effect.
    fn warn_of_other_listeners(&self, reader: &mut Reader<'_>) {
        if reader.is_wrong("listeners") {
            return;
        }
        let all = self.listeners.broker.iter().chain(&self.listeners.controller);
        let own: Vec<String> = all.map(|listener| listener.name.to_ascii_lowercase()).collect();
        for key in reader.keys() {
            let rest = key.strip_prefix("listener.name.").unwrap_or_default();
            let Some((name, setting)) = rest
                .split_once('.')
                .filter(|(_, setting)| OF_ONE_LISTENER.contains(setting))
            else {
                continue;
            };
            let lower = name.to_ascii_lowercase();
            if own.iter().any(|own| own == name) {
                continue;
            }
            let known = own.iter().map(String::as_str);
            let message = match nearest(&lower, known) {
                Some(near) if near == lower => {
                    format!("it has no effect: write the listener's name in lower case, listener.name.{near}.{setting}")
                }
                Some(near) => format!("it has no effect: listeners has no {name}; did you mean {near}?"),
                None => format!("it has no effect: listeners has no {name}, only {}", own.join(", ")),
            };
            reader.doubtful(key, message);
        }
    }

    /// Refuses Kafka's default directory. It is under `/tmp`, which many systems clear.
    fn check_directory_is_chosen(&self, reader: &mut Reader<'_>) {
        let is_used = self.roles.broker || reader.given("metadata.log.dir").is_none();
        let is_given = ["log.dirs", "log.dir"].iter().any(|key| reader.given(key).is_some());
        if let Some(directory) = self.log_dirs.first().filter(|_| is_used && !is_given) {
            let message = format!(
                "a permanent directory for the data. If this node has run without it, its data is in {}",
                directory.display()
            );
            reader.missing("log.dirs", message);
        }
    }

    fn check_cordoned(&self, reader: &mut Reader<'_>) {
        let key = "cordoned.log.dirs";
        let cordoned = reader.list(key);
        let is_known = |directory: &&str| self.log_dirs.iter().any(|known| known.as_os_str() == *directory);
        if let Some(unknown) = cordoned.iter().find(|directory| !is_known(directory))
            && cordoned != ["*"]
        {
            reader.invalid(key, *unknown, "must be one of log.dirs, or * alone for all of them");
        }
    }

    fn warn(&self, reader: &mut Reader<'_>) {
        for key in ["klamm.broker.mode", "klamm.broker.remove", "klamm.broker.replacement"] {
            if reader.given(key).is_some() {
                let message = "it has no effect in a file: run `klamm cluster maintenance`, `drain` or `replace`";
                reader.doubtful(key, message);
            }
        }
        let (advertised, voters) = (&self.listeners.advertised, &self.quorum.voters);
        if let Some(listener) = advertised.first()
            && advertised.iter().all(|listener| listener.endpoint.is_loopback())
            && voters.len() > 1
            && voters.iter().any(|voter| !voter.endpoint.is_loopback())
        {
            let message = format!(
                "only this machine can connect to {listener}, but some controllers are on other machines: advertise a \
                 name that clients and the other brokers can resolve"
            );
            reader.doubtful("advertised.listeners", message);
        }
    }
}

/// Refuses 0 in `log.retention.minutes` or `log.retention.hours`, unless a key with a smaller unit overrides it.
/// `log.retention.ms` has its own validator.
fn check_retention(reader: &mut Reader<'_>) {
    let given = ["log.retention.ms", "log.retention.minutes", "log.retention.hours"];
    let Some(key) = given.into_iter().find(|key| reader.given(key).is_some()) else {
        return;
    };
    if key != "log.retention.ms" && reader.long(key) == 0 {
        let text = reader.given(key).unwrap_or_default();
        reader.invalid(key, text, "must be -1 (no limit) or at least 1");
    }
}

fn check_cleaner(reader: &mut Reader<'_>) {
    let (bytes, threads) = ("log.cleaner.dedupe.buffer.size", reader.long("log.cleaner.threads"));
    if reader.long(bytes) / threads.max(1) <= DEDUPE_BYTES_PER_THREAD {
        let text = reader.text(bytes).unwrap_or_default();
        reader.invalid(bytes, text, "must be more than 1 MiB for each of log.cleaner.threads");
    }
    let (least, most) = ("log.cleaner.min.compaction.lag.ms", "log.cleaner.max.compaction.lag.ms");
    if reader.long(least) > reader.long(most) {
        let text = reader.text(least).unwrap_or_default();
        reader.invalid(least, text, format!("must not exceed {most} ({})", reader.long(most)));
    }
}

fn check_protocols(reader: &mut Reader<'_>) {
    let protocols = reader.list(PROTOCOLS);
    if !protocols.contains(&"classic") {
        reader.invalid(
            PROTOCOLS,
            protocols.join(","),
            "must contain classic, which can't be turned off",
        );
    }
    if protocols.contains(&"share") {
        reader.doubtful(
            PROTOCOLS,
            "the entry share has no effect: the feature share.version enables share groups",
        );
    }
}

fn check_assignment_intervals(reader: &mut Reader<'_>) {
    for kind in ["consumer", "share", "streams"] {
        let key = |bound: &str| format!("group.{kind}.{bound}assignment.interval.ms");
        let (low, high) = (reader.long(&key("min.")), reader.long(&key("max.")));
        let interval = reader.long(&key(""));
        if !(low..=high).contains(&interval) {
            let expected = format!("must be between {} ({low}) and {} ({high})", key("min."), key("max."));
            reader.invalid(&key(""), interval.to_string(), expected);
        }
    }
}

/// Refuses defaults for share and streams groups that no group could set for itself, as Kafka does.
fn check_group_bounds(reader: &mut Reader<'_>) {
    for row in group_keys().filter(|row| !row.name.starts_with("consumer.")) {
        let Some(key) = broker_key_of(row.name).filter(|key| !reader.is_wrong(key)) else {
            continue;
        };
        let bounds = bounds_of(row.name, |bound| reader.number(bound));
        if let Some(Err(expected)) = reader.number(key).map(|number| check_bounds(number, bounds)) {
            let expected = format!("{expected} by this broker's own limits for groups: adjust them");
            reader.invalid(key, reader.text_or_empty(key), expected);
        }
    }
    for kind in ["share", "streams"] {
        let [session, heartbeat] =
            ["session.timeout", "heartbeat.interval"].map(|key| format!("group.{kind}.{key}.ms"));
        if !reader.is_wrong(&session) && reader.long(&session) <= reader.long(&heartbeat) {
            let expected = format!("must be above {heartbeat}, or members are removed between heartbeats");
            reader.invalid(&session, reader.text_or_empty(&session), expected);
        }
    }
}
