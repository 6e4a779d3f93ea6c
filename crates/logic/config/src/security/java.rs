//! Reads the security settings that are specific to Java: system properties (`-Dname=value`), and keys whose value is
//! the name of a Java class.

use super::view::View;
use crate::sources::providers::ProviderSources;

/// The package of Kafka's own security classes.
pub(super) const PACKAGE: &str = "org.apache.kafka.common.security.";

/// The environment variables from which Kafka's scripts and the JVM take Java options. A variable later in this list
/// overrides an earlier one.
const VARIABLES: [&str; 7] = [
    "JAVA_TOOL_OPTIONS",
    "JDK_JAVA_OPTIONS",
    "KAFKA_HEAP_OPTS",
    "KAFKA_JVM_PERFORMANCE_OPTS",
    "KAFKA_JMX_OPTS",
    "KAFKA_OPTS",
    "EXTRA_ARGS",
];

/// Looks up a Java system property, which `-Dname=value` sets in one of the `VARIABLES`.
pub(super) fn system_property(sources: &dyn ProviderSources, name: &str) -> Option<String> {
    let (start, quotes) = (format!("-D{name}="), ['"', '\'']);
    VARIABLES.iter().rev().find_map(|variable| {
        let options = sources.variable(variable)?;
        let mut options = options.split_whitespace().rev();
        let value = options.find_map(|option| option.trim_start_matches(quotes).strip_prefix(&start))?;
        Some(value.trim_matches(quotes).to_owned())
    })
}

impl<'a> View<'_, 'a> {
    /// Returns the Java class that `key` names, without [`PACKAGE`]. A class outside `built_in` is reported as an
    /// error: Klamm can't load it, and ignoring it could drop an access restriction.
    pub(super) fn class(&mut self, key: &str, built_in: &[&str]) -> Option<&'a str> {
        let given = self.given(key)?;
        let class = given
            .value
            .strip_prefix(PACKAGE)
            .or_else(|| given.value.starts_with("io.strimzi.").then_some(given.value))
            .filter(|class| built_in.contains(class));
        if class.is_none() {
            self.invalid(
                &given,
                "Java classes can't be loaded: leave the setting out to get Kafka's default behavior",
            );
        }
        class
    }
}
