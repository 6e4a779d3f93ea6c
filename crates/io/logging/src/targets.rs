//! The log macros of the crates that make up a broker. They are those of `tracing`, with targets below `broker`.
//!
//! Each log line shows its target, and operators' filters name it: `RUST_LOG=broker::replication=debug`. So the released
//! targets stay, although `tracing` would take the module path.

/// Modules and their targets. A row also covers the modules inside its module, and the first row that matches applies.
/// A module without a row logs under its own path.
const RELEASED: &[(&str, &str)] = &[
    ("replicas::manager", "broker::replicas"),
    ("replicas", "broker"),
    ("coordinators::shards", "broker::coordinator"),
    ("coordinators", "broker"),
    ("queues::partitions", "broker::share"),
    ("queues::share_groups", "broker::coordinator::group::share_groups"),
    ("queues", "broker"),
    ("tiering", "broker::tier"),
    ("mirroring", "broker::mirrors"),
    #[cfg(test)]
    ("logging::targets", "broker::logging"),
];

/// The length of the longest target, with room to spare. A longer one doesn't compile.
const TARGET_BYTES: usize = 96;

/// A log target that is computed at compile time, as `tracing` requires.
#[derive(Debug)]
pub struct Target {
    bytes: [u8; TARGET_BYTES],
    length: usize,
}

impl Target {
    /// The target of the module with this path.
    pub const fn of(module: &str) -> Self {
        let (start, rest) = released(module, RELEASED);
        let mut bytes = [0; TARGET_BYTES];
        let length = start.len() + rest.len();
        let (head, tail) = bytes.split_at_mut(length).0.split_at_mut(start.len());
        head.copy_from_slice(start.as_bytes());
        tail.copy_from_slice(rest.as_bytes());
        Self { bytes, length }
    }

    /// The target as text.
    pub const fn as_str(&self) -> &str {
        match str::from_utf8(self.bytes.split_at(self.length).0) {
            Ok(target) => target,
            Err(_) => "broker",
        }
    }
}

/// The target of the first row that covers `module`, and the rest of the module's path.
const fn released<'a>(module: &'a str, rows: &[(&str, &'static str)]) -> (&'static str, &'a str) {
    let [(prefix, target), later @ ..] = rows else {
        return ("", module);
    };
    match module.split_at_checked(prefix.len()) {
        Some((start, rest)) if start.eq_ignore_ascii_case(prefix) && matches!(rest.as_bytes(), [] | [b':', ..]) => {
            (*target, rest)
        }
        _ => released(module, later),
    }
}

#[doc(hidden)]
#[macro_export]
macro_rules! event {
    ($level:ident, $($line:tt)+) => {
        $crate::tracing::event!(
            target: {
                const TARGET: &$crate::Target = &$crate::Target::of(module_path!());
                const { TARGET.as_str() }
            },
            $crate::tracing::Level::$level,
            $($line)+
        )
    };
}

/// `tracing::error!` with the released target.
#[macro_export]
macro_rules! error {
    ($($line:tt)+) => { $crate::event!(ERROR, $($line)+) };
}

/// `tracing::warn!` with the released target.
#[macro_export]
macro_rules! warn {
    ($($line:tt)+) => { $crate::event!(WARN, $($line)+) };
}

/// `tracing::info!` with the released target.
#[macro_export]
macro_rules! info {
    ($($line:tt)+) => { $crate::event!(INFO, $($line)+) };
}

/// `tracing::debug!` with the released target.
#[macro_export]
macro_rules! debug {
    ($($line:tt)+) => { $crate::event!(DEBUG, $($line)+) };
}

/// `tracing::trace!` with the released target.
#[macro_export]
macro_rules! trace {
    ($($line:tt)+) => { $crate::event!(TRACE, $($line)+) };
}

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
            ("replicas::managers", "broker::managers"),
            ("coordinators::shards::loader", "broker::coordinator::loader"),
            ("queues::partitions::task", "broker::share::task"),
            ("queues::share_state::client", "broker::share_state::client"),
            ("tiering::point", "broker::tier::point"),
            ("broker::apis", "broker::apis"),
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
        let crates = RELEASED.iter().filter_map(|(module, _)| module.split("::").next());
        let folders = crates
            .filter(|name| *name != "logging")
            .map(|name| PathBuf::from(format!("../{name}/src")));
        let mut paths: Vec<_> = folders.collect();
        while let Some(path) = paths.pop() {
            if path.is_dir() {
                paths.extend(fs::read_dir(path).unwrap().map(|entry| entry.unwrap().path()));
            } else if path.is_file() {
                let text = fs::read_to_string(&path).unwrap();
                assert!(!text.contains("tracing::"), "{path:?} must use the macros of `logging`");
            }
        }
    }
}
