//! This crate's log macros. They are those of `tracing`, with targets below `broker`.
//!
//! Each log line shows its target, and operators' filters name it: `RUST_LOG=broker::replication=debug`. So the released
//! targets stay, although `tracing` would take the module path. The module `replicas::x` logs as `broker::x`, and
//! `replicas::manager` logs as `broker::replicas`.

use std::time::Duration;

use parking_lot::Mutex;
use tokio::time::Instant;

/// The time between two log lines about a failure that repeats.
const REMINDER_INTERVAL: Duration = Duration::from_secs(300);

/// Lets a failure that repeats be logged the first time, and then rarely.
#[derive(Debug, Default)]
pub(crate) struct Reminder(Mutex<Option<Instant>>);

impl Reminder {
    /// Whether to log the failure now.
    pub(crate) fn is_due(&self) -> bool {
        let mut logged = self.0.lock();
        let is_due = logged.is_none_or(|at| at.elapsed() >= REMINDER_INTERVAL);
        if is_due {
            *logged = Some(Instant::now());
        }
        is_due
    }
}

/// The length of the longest target, with room to spare. A longer one doesn't compile.
const TARGET_BYTES: usize = 96;

/// A log target that is computed at compile time, as `tracing` requires.
pub(crate) struct Target {
    bytes: [u8; TARGET_BYTES],
    length: usize,
}

impl Target {
    /// The target of the module with this path.
    pub(crate) const fn of(module: &str) -> Self {
        let (start, rest) = match after(module, "replicas::manager") {
            Some(rest) => ("broker::replicas", rest),
            None => ("broker", module.split_at("replicas".len()).1),
        };
        let mut bytes = [0; TARGET_BYTES];
        let length = start.len() + rest.len();
        let (head, tail) = bytes.split_at_mut(length).0.split_at_mut(start.len());
        head.copy_from_slice(start.as_bytes());
        tail.copy_from_slice(rest.as_bytes());
        Self { bytes, length }
    }

    pub(crate) const fn as_str(&self) -> &str {
        match str::from_utf8(self.bytes.split_at(self.length).0) {
            Ok(target) => target,
            Err(_) => "broker",
        }
    }
}

/// `str::strip_prefix` for constants.
const fn after<'a>(text: &'a str, prefix: &str) -> Option<&'a str> {
    match text.split_at_checked(prefix.len()) {
        Some((start, rest)) if start.eq_ignore_ascii_case(prefix) => Some(rest),
        _ => None,
    }
}

macro_rules! event {
    ($level:ident, $($line:tt)+) => {
        tracing::event!(
            target: {
                const TARGET: &$crate::logging::Target = &$crate::logging::Target::of(module_path!());
                const { TARGET.as_str() }
            },
            tracing::Level::$level,
            $($line)+
        )
    };
}

macro_rules! error {
    ($($line:tt)+) => { $crate::logging::event!(ERROR, $($line)+) };
}

macro_rules! warning {
    ($($line:tt)+) => { $crate::logging::event!(WARN, $($line)+) };
}

macro_rules! info {
    ($($line:tt)+) => { $crate::logging::event!(INFO, $($line)+) };
}

macro_rules! debug {
    ($($line:tt)+) => { $crate::logging::event!(DEBUG, $($line)+) };
}

macro_rules! trace {
    ($($line:tt)+) => { $crate::logging::event!(TRACE, $($line)+) };
}

// A macro that is defined as `warn` can't be exported, because the attribute has the same name.
pub(crate) use {debug, error, event, info, trace, warning as warn};

#[cfg(test)]
mod tests {
    use std::fs::{self, File};
    use std::path::PathBuf;

    use tempfile::NamedTempFile;

    use super::*;

    #[test]
    fn modules_keep_their_released_targets() {
        for (module, target) in [
            ("replicas", "broker"),
            ("replicas::metadata::session", "broker::metadata::session"),
            (
                "replicas::replication::follower_side::lane",
                "broker::replication::follower_side::lane",
            ),
            ("replicas::manager::cleaner", "broker::replicas::cleaner"),
        ] {
            assert_eq!(Target::of(module).as_str(), target);
        }
    }

    #[test]
    fn released_filters_select_the_same_lines() {
        let line = "DEBUG broker::logging::tests: truncating offset=7\n";
        for (filter, expected) in [
            ("broker=debug", line),
            ("info,broker::logging=debug", line),
            ("debug,broker=info", ""),
            ("broker::replication=debug", ""),
        ] {
            let file = NamedTempFile::new().unwrap();
            let subscriber = tracing_subscriber::fmt()
                .with_env_filter(filter)
                .with_writer::<File>(file.reopen().unwrap())
                .with_ansi(false)
                .without_time()
                .finish();
            tracing::subscriber::with_default(subscriber, || debug!(offset = 7, "truncating"));
            assert_eq!(fs::read_to_string(file.path()).unwrap(), expected, "{filter}");
        }
    }

    #[test]
    fn no_file_logs_past_these_macros() {
        let mut paths = vec![PathBuf::from("src")];
        while let Some(path) = paths.pop() {
            if path.is_dir() {
                paths.extend(fs::read_dir(path).unwrap().map(|entry| entry.unwrap().path()));
            } else if !path.ends_with("logging.rs") {
                let text = fs::read_to_string(&path).unwrap();
                assert!(!text.contains("tracing::"), "{path:?} must use crate::logging");
            }
        }
    }
}
