//! Decides whether a topic's check of schemas comes along.
//!
//! The source's producers use the ids of the source's registry. Without a copy of those ids, the check would refuse
//! all their records after the stop.

use std::collections::BTreeMap;

use config::topic_schema::{OWNED_KEY, SCHEMA_KEYS, schema_key, turns_check_on};

use crate::SourceConfig;

/// Prepares the source's configs for [`crate::config_changes`]. `has_schemas` says whether this cluster's registry gets
/// the source's schemas. Returns a sentence for each check that is left out.
pub fn settle_schema_keys(source: &mut BTreeMap<String, SourceConfig>, has_schemas: bool) -> Vec<String> {
    source.remove(OWNED_KEY);
    let rows = SCHEMA_KEYS.iter().filter(|row| row.name != OWNED_KEY);
    let unknown = rows.clone().find(|row| {
        source
            .get(row.name)
            .is_some_and(|config| row.validate(&config.value).is_err())
    });
    let why = match unknown {
        _ if !has_schemas => "it needs Klamm's schema registry and a mirror of _schemas".to_owned(),
        Some(row) => format!("Klamm lacks the source's value of {}", row.name),
        None => {
            // Klamm describes these keys only while they are set. The default stands for a removed one.
            for row in rows {
                source.entry(row.name.to_owned()).or_insert_with(|| SourceConfig {
                    value: row.default_text().unwrap_or_default().to_owned(),
                    is_own: false,
                });
            }
            return Vec::new();
        }
    };
    let checks = source.iter().filter(|(key, config)| turns_check_on(key, &config.value));
    let left_out = checks
        .map(|(key, config)| format!("{key}={} isn't copied, because {why}", config.value))
        .collect();
    source.retain(|key, _| schema_key(key).is_none());
    left_out
}

#[cfg(test)]
mod tests {
    use super::*;

    const CHECK: &str = "confluent.value.schema.validation";

    fn source(keys: &[&str]) -> BTreeMap<String, SourceConfig> {
        let set = SourceConfig {
            value: "true".to_owned(),
            is_own: true,
        };
        keys.iter().map(|key| ((*key).to_owned(), set.clone())).collect()
    }

    #[test]
    fn a_check_comes_along_with_its_schemas_but_the_registrys_mark_does_not() {
        let mut configs = source(&[CHECK, OWNED_KEY]);
        assert!(settle_schema_keys(&mut configs, true).is_empty());
        assert!(configs[CHECK].is_own && !configs.contains_key(OWNED_KEY));
        assert_eq!(configs["klamm.schema.value"].value, "off");
    }

    #[test]
    fn a_check_that_would_refuse_good_records_is_left_out_and_named() {
        let with_unknown_strategy = source(&[CHECK, "confluent.value.subject.name.strategy"]);
        for (mut configs, has_schemas) in [(source(&[CHECK]), false), (with_unknown_strategy, true)] {
            assert_eq!(settle_schema_keys(&mut configs, has_schemas).len(), 1);
            assert!(configs.is_empty());
        }
    }
}
