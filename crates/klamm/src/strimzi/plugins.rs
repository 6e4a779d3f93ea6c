//! Finds the parts of a `Kafka` resource that need a JVM.
//!
//! Elsewhere a node only warns of these keys. Here the operator would report the cluster as ready, with a quota or a
//! backup that doesn't exist. The crate `config` refuses the classes that concern security.

use config::Properties;

/// The keys that name classes, each with the field of the resource that sets it.
const CLASS_KEYS: [(&str, &str); 4] = [
    ("client.quota.callback.class", "spec.kafka.quotas"),
    ("kafka.metrics.reporters", "spec.kafka.config"),
    ("metric.reporters", "spec.kafka.config"),
    ("replica.selector.class", "spec.kafka.config"),
];

/// The packages whose classes Klamm replaces: `/metrics` stands for the JMX reporter.
const REPLACED: [&str; 2] = ["org.apache.kafka.common.metrics.", "org.apache.kafka.common.replica."];

/// Why a node with these settings must not start. Each line names the field to change.
pub(super) fn refusals(settings: &Properties, has_jmx: bool) -> Vec<String> {
    let mut lines = Vec::new();
    for (key, field) in CLASS_KEYS {
        for class in settings.get(key).unwrap_or_default().split(',').map(str::trim) {
            if class.ends_with(".CruiseControlMetricsReporter") {
                let line = "Cruise Control needs a Java class in each broker: remove spec.cruiseControl, and use \
                            `klamm cluster balance`";
                lines.push(line.to_owned());
            } else if class.starts_with("io.strimzi.kafka.metrics.") {
                // The operator would fail to set the reporter's allowlist, and restart all brokers at each reconciliation.
                lines.push(format!(
                    "Klamm can't load {class}: set spec.kafka.metricsConfig.type to jmxPrometheusExporter"
                ));
            } else if !class.is_empty() && !REPLACED.iter().any(|package| class.starts_with(package)) {
                lines.push(format!(
                    "{key} names the Java class {class}, which Klamm can't load: change {field}"
                ));
            }
        }
    }
    if has_jmx {
        lines.push("Klamm has no JMX: remove spec.kafka.jmxOptions, and read /metrics on port 9404".to_owned());
    }
    lines
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_refusal_names_the_field_of_the_resource() {
        for (settings, has_jmx, field) in [
            (
                "metric.reporters=a.CruiseControlMetricsReporter",
                false,
                "spec.cruiseControl",
            ),
            (
                "metric.reporters=org.apache.kafka.common.metrics.A, a.B",
                false,
                "spec.kafka.config",
            ),
            ("client.quota.callback.class=a.B", false, "spec.kafka.quotas"),
            ("metric.reporters=io.strimzi.kafka.metrics.A", false, "metricsConfig"),
            ("", true, "spec.kafka.jmxOptions"),
        ] {
            let lines = refusals(&Properties::parse(settings), has_jmx);
            assert!(lines.len() == 1 && lines[0].contains(field), "{lines:?}");
        }
    }

    #[test]
    fn classes_that_klamm_replaces_are_accepted() {
        let settings = "metric.reporters=org.apache.kafka.common.metrics.JmxReporter\n\
            replica.selector.class=org.apache.kafka.common.replica.RackAwareReplicaSelector\n\
            remote.log.storage.manager.class.name=a.B";
        assert!(refusals(&Properties::parse(settings), false).is_empty());
    }
}
