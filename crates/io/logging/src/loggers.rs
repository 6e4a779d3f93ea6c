//! Decides which lines are logged. The levels can change while the process runs (KIP-412).
//!
//! - LOGGERS-1: the root level raises only Klamm's own lines above INFO. The debug lines of libraries may have tokens
//!   and records in them, so only the filter at the start can turn them on, by name.
//! - LOGGERS-2: a line that is off costs one comparison. `tracing` caches the answer for each place in the code, and
//!   a change renews that cache.

use std::collections::BTreeMap;
use std::sync::Arc;

use parking_lot::{Mutex, RwLock};
use tracing::level_filters::LevelFilter;
use tracing::subscriber::Interest;
use tracing::{Metadata, Subscriber};
use tracing_subscriber::filter::Targets;
use tracing_subscriber::layer::{Context, Layer};

/// The logger whose level applies to those without their own.
pub const ROOT_LOGGER: &str = "root";
/// The logger with a line for each request of a client.
pub const REQUEST_LOGGER: &str = "kafka.request.logger";
/// It logs each allowed request at DEBUG. So it doesn't follow the root above INFO, as in Kafka's configuration.
const AUTHORIZER_LOGGER: &str = "kafka.authorizer.logger";

/// All loggers: Kafka's three, and each crate that logs in a node.
pub const LOGGERS: &[&str] = &[
    ROOT_LOGGER,
    REQUEST_LOGGER,
    AUTHORIZER_LOGGER,
    "admin",
    "broker",
    "bucket",
    "console",
    "controller",
    "coordinators",
    "gssapi",
    "klamm",
    "login",
    "mirroring",
    "node",
    "oauth",
    "queues",
    "registry",
    "replicas",
    "rpc",
    "storage",
    "tiering",
];

/// The libraries whose warnings an operator can't act on, with the most that they log.
///
/// The Raft library warns of each lost heartbeat, and reports an orderly stop as an error. The network libraries warn
/// of each stream that an unresponsive peer left open. Klamm has its own log lines for unresponsive voters and peers,
/// and for the reason why the process exits. The bucket's library logs each retry.
const NOISY: [(&str, LogLevel); 7] = [
    ("openraft", LogLevel::OFF),
    ("object_store", LogLevel::OFF),
    ("h2", LogLevel::ERROR),
    ("hyper_util", LogLevel::ERROR),
    ("tonic", LogLevel::ERROR),
    ("tower", LogLevel::ERROR),
    ("sled", LogLevel::ERROR),
];

/// A level of log4j. The greater one logs more.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub struct LogLevel {
    filter: LevelFilter,
    /// The name in Kafka's protocol.
    pub name: &'static str,
}

impl LogLevel {
    const OFF: Self = Self::new("OFF", LevelFilter::OFF);
    const ERROR: Self = Self::new("ERROR", LevelFilter::ERROR);
    const INFO: Self = Self::new("INFO", LevelFilter::INFO);
    const TRACE: Self = Self::new("TRACE", LevelFilter::TRACE);

    /// The levels that a client may set. FATAL keeps the errors, because one of them says why a process exits.
    pub const VALID: [Self; 6] = [
        Self::new("DEBUG", LevelFilter::DEBUG),
        Self::ERROR,
        Self::new("FATAL", LevelFilter::ERROR),
        Self::INFO,
        Self::TRACE,
        Self::new("WARN", LevelFilter::WARN),
    ];

    const fn new(name: &'static str, filter: LevelFilter) -> Self {
        Self { filter, name }
    }

    fn of(filter: LevelFilter) -> Self {
        let level = Self::VALID.into_iter().find(|level| level.filter == filter);
        level.unwrap_or(Self::OFF)
    }
}

/// The levels of a process, as a layer of its subscriber. Clones share them.
#[derive(Debug, Clone)]
pub struct Loggers(Arc<Levels>);

#[derive(Debug)]
struct Levels {
    at_start: Targets,
    /// What clients have set. It has at most one entry for each of [`LOGGERS`].
    changed: RwLock<BTreeMap<&'static str, LogLevel>>,
    /// Held while the cache is renewed, so that the last renewal has seen the last change.
    changing: Mutex<()>,
}

impl Loggers {
    /// `filter` has the syntax of `RUST_LOG`, as in `info,broker=debug`. An invalid one counts as `info`.
    #[must_use]
    pub fn new(filter: &str) -> Self {
        let parts: Vec<&str> = filter.split(',').map(str::trim).filter(|it| !it.is_empty()).collect();
        let at_start = parts.join(",").parse();
        Self(Arc::new(Levels {
            at_start: at_start.unwrap_or_else(|_| Targets::new().with_default(LevelFilter::INFO)),
            changed: RwLock::default(),
            changing: Mutex::default(),
        }))
    }

    /// Those of the current subscriber. The nodes of a simulation have none.
    #[must_use]
    pub fn current() -> Option<Self> {
        tracing::dispatcher::get_default(|dispatch| dispatch.downcast_ref::<Self>().cloned())
    }

    /// The level in effect for a logger, or for the target of a line.
    #[must_use]
    pub fn level(&self, target: &str) -> LogLevel {
        let (logger, changed) = (target.split("::").next().unwrap_or(target), self.0.changed.read());
        let named = self.0.at_start.iter().filter(|(prefix, _)| target.starts_with(prefix));
        let named = named.max_by_key(|(prefix, _)| prefix.len());
        if let Some(level) = changed.get(logger).copied().or(named.map(|(_, it)| LogLevel::of(it))) {
            return level;
        }
        let most = match NOISY.iter().find(|(library, _)| logger.starts_with(library)) {
            Some((_, most)) => *most,
            None if logger != AUTHORIZER_LOGGER && LOGGERS.contains(&logger) => LogLevel::TRACE,
            None => LogLevel::INFO,
        };
        let at_start = self.0.at_start.default_level().map_or(LogLevel::OFF, LogLevel::of);
        changed.get(ROOT_LOGGER).copied().unwrap_or(at_start).min(most)
    }

    /// Sets the level of one of [`LOGGERS`]. With `None`, it follows the filter of the start and the root again.
    pub fn set(&self, logger: &'static str, level: Option<LogLevel>) {
        let _changing = self.0.changing.lock();
        match level {
            Some(level) => self.0.changed.write().insert(logger, level),
            None => self.0.changed.write().remove(logger),
        };
        tracing::callsite::rebuild_interest_cache();
    }

    fn shows(&self, line: &Metadata<'_>) -> bool {
        *line.level() <= self.level(line.target()).filter
    }
}

impl<S: Subscriber> Layer<S> for Loggers {
    fn register_callsite(&self, line: &'static Metadata<'static>) -> Interest {
        if self.shows(line) {
            Interest::always()
        } else {
            Interest::never()
        }
    }

    fn enabled(&self, line: &Metadata<'_>, _: Context<'_, S>) -> bool {
        self.shows(line)
    }

    fn max_level_hint(&self) -> Option<LevelFilter> {
        let named = self.0.at_start.iter().map(|(_, level)| level);
        LOGGERS.iter().map(|it| self.level(it).filter).chain(named).max()
    }
}

#[cfg(test)]
mod tests {
    use tracing_subscriber::layer::SubscriberExt as _;

    use super::*;

    #[derive(Clone, Default)]
    struct Seen(Arc<Mutex<Vec<&'static str>>>);

    impl<S: Subscriber> Layer<S> for Seen {
        fn on_event(&self, event: &tracing::Event<'_>, _: Context<'_, S>) {
            self.0.lock().push(event.metadata().target());
        }
    }

    #[test]
    fn a_change_applies_to_lines_that_have_run_before_and_never_to_libraries() {
        let seen = Seen::default();
        let subscriber = tracing_subscriber::registry()
            .with(Loggers::new("info"))
            .with(seen.clone());
        let _default = tracing::subscriber::set_default(subscriber);
        let logged = || {
            tracing::warn!(target: "h2::proto::streams::recv", "noise");
            tracing::error!(target: "openraft", "noise");
            tracing::debug!(target: "rustls", "secret");
            tracing::debug!(target: "kafka.authorizer.logger", "allowed");
            tracing::debug!(target: "broker::network", "closed");
            tracing::warn!(target: "controller::session", "silent");
            std::mem::take(&mut *seen.0.lock())
        };
        let loggers = Loggers::current().unwrap();
        assert_eq!(logged(), ["controller::session"]);
        loggers.set(ROOT_LOGGER, Some(LogLevel::TRACE));
        assert_eq!(logged(), ["broker::network", "controller::session"]);
        loggers.set("controller", Some(LogLevel::ERROR));
        loggers.set(AUTHORIZER_LOGGER, Some(LogLevel::TRACE));
        assert_eq!(logged(), [AUTHORIZER_LOGGER, "broker::network"]);
        for logger in LOGGERS {
            loggers.set(logger, None);
        }
        assert_eq!(logged(), ["controller::session"]);
        assert_eq!(LevelFilter::current(), LevelFilter::INFO, "LOGGERS-2");
    }

    #[test]
    fn only_the_filter_at_the_start_can_name_a_module_or_a_library() {
        let targets = ["root", "broker", "broker::network::listener", "h2::codec", "rustls"];
        for (filter, levels) in [
            ("debug", ["DEBUG", "DEBUG", "DEBUG", "ERROR", "INFO"]),
            (
                "warn, broker::network=trace,h2=debug,",
                ["WARN", "WARN", "TRACE", "DEBUG", "WARN"],
            ),
            ("broker=info", ["OFF", "INFO", "INFO", "OFF", "OFF"]),
            ("broker=loud", ["INFO", "INFO", "INFO", "ERROR", "INFO"]),
        ] {
            let loggers = Loggers::new(filter);
            assert_eq!(targets.map(|it| loggers.level(it).name), levels, "{filter}");
        }
    }

    #[test]
    fn each_crate_of_a_node_that_logs_is_a_logger() {
        for folder in std::fs::read_dir("..").unwrap() {
            let manifest = std::fs::read_to_string(folder.unwrap().path().join("Cargo.toml")).unwrap_or_default();
            let name = manifest.split('"').nth(1).unwrap_or_default().replace('-', "_");
            let logs = manifest.contains("\ntracing.workspace") && name != "logging";
            assert!(!logs || LOGGERS.contains(&name.as_str()), "add {name} to LOGGERS");
        }
    }
}
