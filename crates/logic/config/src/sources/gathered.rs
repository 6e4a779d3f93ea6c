//! A node's properties from all sources, and where each was set, so that a message can name the file and line.
//!
//! `--override` arguments win over the environment, and the environment wins over the file.

use std::collections::BTreeMap;
use std::fmt::Display;

use crate::broker_keys::broker_key;
use crate::error::{ConfigError, ConfigErrors, Warning};
use crate::key::ConfigKey;
use crate::sources::environment::key_of;
use crate::sources::properties::Properties;

/// A node's properties, each with the file line, environment variable or override that sets it.
#[derive(Debug, Clone, Default)]
pub struct GatheredProperties {
    properties: Properties,
    places: BTreeMap<String, String>,
    file: Option<String>,
    warnings: Vec<Warning>,
}

impl GatheredProperties {
    /// Creates an empty set of properties.
    #[must_use]
    pub fn new() -> Self {
        Self::default()
    }

    /// Adds the entries of a file. If a key occurs twice, the last line wins, as in Java, and a warning is recorded.
    pub fn add_file(&mut self, name: &str, text: &str) {
        self.file = Some(name.to_owned());
        let in_ascii = Properties::parse_lines(&text.replace(|letter: char| !letter.is_ascii(), "?"));
        for ((line, key, value), (_, _, in_ascii)) in Properties::parse_lines(text).into_iter().zip(in_ascii) {
            if value != in_ascii && broker_key(&key).is_some_and(ConfigKey::is_sensitive) {
                let message = "Klamm reads its non-ASCII characters as UTF-8, and Java as Latin-1, which gives another secret: \
                               write them as \\uXXXX";
                self.warnings.push(Warning::doubtful(&key, message));
            }
            if self
                .properties
                .get(&key)
                .is_some_and(|before| before.trim() != value.trim())
            {
                let message = "an earlier line sets it to another value; this line overrides it";
                self.warnings.push(Warning::doubtful(&key, message));
            }
            self.set(key, value, format!("{name}:{line}"));
        }
    }

    /// Adds the properties that environment variables set.
    pub fn add_environment(&mut self, variables: impl IntoIterator<Item = (String, String)>) {
        for (name, value) in variables {
            if let Some(key) = key_of(&name) {
                self.set(key, value, format!("environment variable {name}"));
            }
        }
    }

    /// Adds one `--override key=value`.
    ///
    /// # Errors
    /// `ConfigError::Invalid` when there is no `=` or nothing before it.
    pub fn add_override(&mut self, assignment: &str) -> Result<(), ConfigError> {
        self.properties.apply_override(assignment)?;
        let key = assignment.split_once('=').map_or(assignment, |(key, _)| key).trim();
        self.places.insert(key.to_owned(), "--override".to_owned());
        Ok(())
    }

    /// Sets a value that comes from neither the file, the environment nor an override. `place` describes the value's
    /// source in messages.
    pub fn set(&mut self, key: String, value: String, place: String) {
        self.places.insert(key.clone(), place);
        self.properties.set(key, value);
    }

    /// The properties of all sources together.
    #[must_use]
    pub fn properties(&self) -> &Properties {
        &self.properties
    }

    /// Warnings about keys that a file sets twice, and about secrets that Java would read differently.
    #[must_use]
    pub fn warnings(&self) -> &[Warning] {
        &self.warnings
    }

    /// Where a key is set, for example `server.properties:12`.
    #[must_use]
    pub fn place_of(&self, key: &str) -> Option<&str> {
        self.places.get(key).map(String::as_str)
    }

    /// Prefixes a message about a key with the place that sets the key, such as `server.properties:12`.
    #[must_use]
    pub fn locate(&self, key: &str, message: impl Display) -> String {
        match self.place_of(key) {
            Some(place) => format!("{place}: {message}"),
            None => message.to_string(),
        }
    }

    /// Formats all errors, each prefixed with where its key is set. An error about a missing key is prefixed with the
    /// file's name.
    #[must_use]
    pub fn explain(&self, errors: &ConfigErrors) -> String {
        let explain = |error: &ConfigError| match (error, &self.file) {
            (ConfigError::Missing { .. }, Some(file)) => format!("{file}: {error}"),
            _ => self.locate(error.key(), error),
        };
        let lines: Vec<String> = errors.0.iter().map(explain).collect();
        match lines.as_slice() {
            [one] => one.clone(),
            many => format!(
                "{} errors in the configuration:\n  - {}",
                many.len(),
                many.join("\n  - ")
            ),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_secret_that_java_reads_differently_is_named_and_not_shown() {
        let mut gathered = GatheredProperties::new();
        let text = "broker.rack=zürich\nssl.key.password=h\\u00e4\nlistener.name.a.ssl.keystore.password=hä";
        gathered.add_file("file", text);
        let [warning] = gathered.warnings() else {
            panic!("{:?}", gathered.warnings());
        };
        assert_eq!(warning.key(), "listener.name.a.ssl.keystore.password");
        assert!(!warning.to_string().contains('ä'));
    }

    #[test]
    fn messages_name_the_place_that_counts() {
        let mut gathered = GatheredProperties::new();
        gathered.add_file(
            "s.properties",
            "# a\r\nnode.id=1\nlisteners=a,\\\n  b\nnode.id=2\nbroker.rack=a\n",
        );
        gathered.add_environment([("KAFKA_BROKER_RACK".to_owned(), "b".to_owned())]);
        gathered.add_override("log.dirs = /data").unwrap();
        for (key, place) in [
            ("node.id", "s.properties:5: x"),
            ("listeners", "s.properties:3: x"),
            ("broker.rack", "environment variable KAFKA_BROKER_RACK: x"),
            ("log.dirs", "--override: x"),
            ("log.dir", "x"),
        ] {
            assert_eq!(gathered.locate(key, "x"), place);
        }
        assert_eq!(gathered.properties().get("broker.rack"), Some("b"));
        let twice: Vec<&str> = gathered.warnings().iter().map(Warning::key).collect();
        assert_eq!(twice, ["node.id"]);
        let missing = ConfigError::Missing {
            key: "a".to_owned(),
            expected: "b".to_owned(),
        };
        assert!(
            gathered
                .explain(&ConfigErrors(vec![missing]))
                .starts_with("s.properties: missing")
        );
    }
}
