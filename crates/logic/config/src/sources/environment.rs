//! Maps `KAFKA_*` environment variables to keys, as Kafka's container images do.
//!
//! `KAFKA_` is removed and the rest becomes lower case. `_` becomes `.`, `__` becomes `_`, and `___` becomes `-`. The
//! caller passes the variables in.

use crate::differences::OWN_KEYS;
use crate::sources::properties::Properties;

/// Environment variables that are meant for the JVM or for the start scripts of Kafka's container images. They aren't
/// configuration keys.
const IGNORED: &[&str] = &[
    "KAFKA_VERSION",
    "KAFKA_HEAP_OPTS",
    "KAFKA_TOOLS_LOG4J_LOGLEVEL",
    "KAFKA_OPTS",
    "KAFKA_DEBUG",
    "KAFKA_HOME",
    "KAFKA_CLASSPATH",
    "KAFKA_ZOOKEEPER_CONNECT",
];

const IGNORED_PREFIXES: &[&str] = &[
    "KAFKA_JVM_",
    "KAFKA_LOG4J_",
    "KAFKA_JMX_",
    "KAFKA_GC_",
    "KAFKA_ADVERTISED_HOST_NAME",
];

/// The properties that the environment sets. Besides `KAFKA_*`, these are `CLUSTER_ID` for `cluster.id` and variables
/// of Klamm's own keys, as in `KLAMM_HTTP_LISTENER` for `klamm.http.listener`.
#[must_use]
pub fn properties_from_environment<I, K, V>(variables: I) -> Properties
where
    I: IntoIterator<Item = (K, V)>,
    K: AsRef<str>,
    V: Into<String>,
{
    variables
        .into_iter()
        .filter_map(|(name, value)| Some((key_of(name.as_ref())?, value.into())))
        .collect()
}

/// The key that a variable sets, if there is one.
pub(crate) fn key_of(variable: &str) -> Option<String> {
    if variable == "CLUSTER_ID" {
        return Some("cluster.id".to_owned());
    }
    if variable.starts_with("KLAMM_") {
        let key = variable.to_ascii_lowercase().replace('_', ".");
        return OWN_KEYS.contains(&key.as_str()).then_some(key);
    }
    let name = variable.strip_prefix("KAFKA_").filter(|name| !name.is_empty())?;
    if IGNORED.contains(&variable) || IGNORED_PREFIXES.iter().any(|prefix| variable.starts_with(prefix)) {
        return None;
    }
    let mut key = String::with_capacity(name.len());
    let mut underscores = 0_usize;
    for letter in name.chars() {
        if letter == '_' {
            underscores += 1;
        } else {
            push_separators(&mut key, underscores);
            underscores = 0;
            key.push(letter.to_ascii_lowercase());
        }
    }
    push_separators(&mut key, underscores);
    Some(key)
}

/// Appends the separators for a run of underscores, as Kafka's images do. Every three underscores become `-`. A
/// remaining two become `_`, and a remaining one becomes `.`.
fn push_separators(key: &mut String, underscores: usize) {
    for _ in 0..underscores / 3 {
        key.push('-');
    }
    match underscores % 3 {
        1 => key.push('.'),
        2 => key.push('_'),
        _ => {}
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn underscores_stand_for_dots_underscores_and_dashes() {
        assert_eq!(key_of("KAFKA_LOG_DIRS").as_deref(), Some("log.dirs"));
        assert_eq!(key_of("KAFKA_A__B___C_D").as_deref(), Some("a_b-c.d"));
        assert_eq!(key_of("CLUSTER_ID").as_deref(), Some("cluster.id"));
        assert_eq!(key_of("KLAMM_HTTP_LISTENER").as_deref(), Some("klamm.http.listener"));
    }

    #[test]
    fn variables_of_the_jvm_and_of_other_programs_are_ignored() {
        for name in [
            "KAFKA_HEAP_OPTS",
            "KAFKA_LOG4J_LOGGERS",
            "KAFKA_JVM_PERFORMANCE_OPTS",
            "KLAMM_BOOT_ID",
            "PATH",
            "KAFKA_",
            "HOME",
        ] {
            assert_eq!(key_of(name), None, "{name}");
        }
    }
}
