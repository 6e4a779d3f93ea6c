//! Looks up the settings that apply to one listener, one SASL mechanism or a client.
//!
//! `listener.name.NAME.MECHANISM.KEY` overrides `listener.name.NAME.KEY`, which overrides `KEY`. This holds even if the
//! more specific key has an empty value.

use sasl::{Mechanism, Secret};

use super::Setting;
use crate::reader::Reader;
use crate::sources::providers::ProviderSources;
use crate::value;

/// Looks up configuration keys under their listener and SASL mechanism prefixes. It records each key that it reads, so
/// that the unread keys can be reported as unused.
pub(super) struct View<'r, 'a> {
    pub(super) reader: &'r mut Reader<'a>,
    pub(super) sources: &'r dyn ProviderSources,
    /// The listener's name in lower case. `None` for a client, and for the keys of the whole node.
    pub(super) listener: Option<String>,
    /// Whether a login module without credentials only causes a warning. This holds for the inter-broker listener of a
    /// cluster's only controller, which may never have another broker to log in to.
    pub(super) is_login_optional: bool,
    /// The prefixes under which keys are looked up. The most specific one is last.
    prefixes: Vec<String>,
}

impl<'r, 'a> View<'r, 'a> {
    pub(super) fn new(reader: &'r mut Reader<'a>, sources: &'r dyn ProviderSources) -> Self {
        Self {
            reader,
            sources,
            listener: None,
            is_login_optional: false,
            prefixes: vec![String::new()],
        }
    }

    pub(super) fn with_prefix(&mut self, prefix: String) -> View<'_, 'a> {
        View {
            reader: self.reader,
            sources: self.sources,
            listener: self.listener.clone(),
            is_login_optional: self.is_login_optional,
            prefixes: self.prefixes.iter().cloned().chain([prefix]).collect(),
        }
    }

    pub(super) fn of_listener(&mut self, name: &str) -> View<'_, 'a> {
        let name = name.to_ascii_lowercase();
        let mut view = self.with_prefix(format!("listener.name.{name}."));
        view.listener = Some(name);
        view
    }

    /// The view for one mechanism of a listener. A client has only one mechanism, so its keys get no prefix.
    pub(super) fn of_mechanism(&mut self, mechanism: Mechanism) -> View<'_, 'a> {
        let prefix = match self.listener {
            Some(_) => self.own_key(&format!("{}.", mechanism.name().to_ascii_lowercase())),
            None => String::new(),
        };
        self.with_prefix(prefix)
    }

    /// Prepends this view's most specific prefix to `key`, such as `listener.name.NAME.`.
    pub(super) fn own_key(&self, key: &str) -> String {
        format!("{}{key}", self.prefixes.last().map_or("", String::as_str))
    }

    /// The value of `key` under this view's most specific prefix. Shorter prefixes and the plain key aren't tried.
    pub(super) fn own(&mut self, key: &str) -> Option<Setting<&'a str>> {
        let key = self.own_key(key);
        let value = self.reader.use_key(&key).filter(|value| !value.is_empty())?;
        Some(Setting { key, value })
    }

    /// The configured value, even if it is empty.
    pub(super) fn written(&mut self, key: &str) -> Option<Setting<&'a str>> {
        self.prefixes.iter().rev().find_map(|prefix| {
            let key = format!("{prefix}{key}");
            let value = self.reader.use_key(&key)?;
            Some(Setting { key, value })
        })
    }

    /// The configured value, unless it is empty.
    pub(super) fn given(&mut self, key: &str) -> Option<Setting<&'a str>> {
        self.written(key).filter(|setting| !setting.value.is_empty())
    }

    /// The value of a key that only librdkafka or Java's client has. Always `None` in the view of a listener.
    pub(super) fn of_client(&mut self, key: &str) -> Option<Setting<&'a str>> {
        self.listener.is_none().then(|| self.given(key))?
    }

    pub(super) fn secret(&mut self, key: &str) -> Option<Secret> {
        self.given(key).map(|setting| Secret::new(setting.value))
    }

    /// The entries of a list-valued key. If the key isn't set, the list is empty: the key's default isn't applied.
    pub(super) fn list(&mut self, key: &str) -> Setting<Vec<String>> {
        let given = self.given(key).unwrap_or_default();
        given.map(|text| value::list(text).into_iter().map(str::to_owned).collect())
    }

    /// Applies one of the reader's typed getters to the most specific key that is set.
    pub(super) fn get<T>(&mut self, key: &str, getter: fn(&Reader<'a>, &str) -> T) -> T {
        let written = self.written(key);
        getter(self.reader, written.as_ref().map_or(key, |setting| &setting.key))
    }

    pub(super) fn invalid(&mut self, setting: &Setting<&str>, expected: impl Into<String>) {
        self.reader.invalid(&setting.key, setting.value, expected);
    }

    /// Reports an invalid value without showing it, because it may be a secret.
    pub(super) fn invalid_secret(&mut self, key: &str, expected: impl Into<String>) {
        self.reader.invalid(key, value::HIDDEN, expected);
    }
}
