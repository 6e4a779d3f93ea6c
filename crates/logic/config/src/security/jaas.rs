//! Finds the login modules of a listener's mechanism or of a client, as Kafka's `JaasContext` does.
//!
//! `sasl.jaas.config` takes precedence. Without it, a listener uses the section `NAME.KafkaServer` or `KafkaServer` of
//! Java's login file, and a client uses `KafkaClient`. The file is read only if it is needed.

use std::collections::BTreeMap;
use std::path::Path;

use sasl::Mechanism;

use super::jaas_syntax::{Module, parse_file, parse_module};
use super::java::{PACKAGE, system_property};
use super::view::View;
use crate::sources::providers::ProviderSources;

pub(super) const JAAS_KEY: &str = "sasl.jaas.config";
const FILE_PROPERTY: &str = "java.security.auth.login.config";

/// The JAAS login modules from `sasl.jaas.config` or from a section of Java's login file. Empty if neither exists.
pub(super) struct Jaas {
    /// Where the modules were configured, for messages: the key, or the section and its file.
    pub(super) origin: String,
    pub(super) modules: Vec<Module>,
}

/// The class of Kafka's login module for a mechanism.
#[must_use]
pub fn login_module(mechanism: Mechanism) -> String {
    let class = match mechanism {
        Mechanism::Plain => "plain.PlainLoginModule",
        Mechanism::Scram(_) => "scram.ScramLoginModule",
        Mechanism::OAuthBearer => "oauthbearer.OAuthBearerLoginModule",
        Mechanism::Gssapi => return "com.sun.security.auth.module.Krb5LoginModule".to_owned(),
    };
    format!("{PACKAGE}{class}")
}

impl Jaas {
    /// Finds the login modules for a mechanism. If the JAAS configuration is invalid, records an error in `view` and
    /// returns `None`.
    pub(super) fn read(view: &mut View<'_, '_>, mechanism: Mechanism) -> Option<Self> {
        let mut jaas = Self {
            origin: view.own_key(JAAS_KEY),
            modules: Vec::new(),
        };
        if let Some(given) = view.own(JAAS_KEY) {
            let parsed = parse_module(given.value).map_err(|error| view.invalid_secret(&given.key, error));
            jaas.modules.push(parsed.ok()?);
        } else if let Some(file) = system_property(view.sources, FILE_PROPERTY) {
            // Strip a leading `=` and `file:` from the path. Java accepts a `file:` URL here, and also the form
            // `-Dproperty==path`, which disables its default login files.
            let path = file.trim_start_matches('=').trim_start_matches("file:");
            let section = Self::from_file(view, path).map_err(|error| view.reader.invalid(FILE_PROPERTY, path, error));
            jaas = section.ok()?.unwrap_or(jaas);
        }
        // One JAAS section may configure Kerberos alongside other mechanisms, which don't depend on its module.
        jaas.modules
            .retain(|module| mechanism == Mechanism::Gssapi || !module.class.ends_with(".Krb5LoginModule"));
        let built_in = Mechanism::ALL.map(login_module);
        if jaas.modules.iter().any(|module| !built_in.contains(&module.class)) {
            let expected = format!(
                "the login module is a Java class that can't be loaded: use {}",
                login_module(mechanism)
            );
            view.invalid_secret(&jaas.origin, expected);
            return None;
        }
        Some(jaas)
    }

    fn from_file(view: &View<'_, '_>, path: &str) -> Result<Option<Self>, String> {
        let bytes = view.sources.bytes(Path::new(path));
        let bytes = bytes.map_err(|reason| format!("can't read the file: {reason}"))?;
        let mut sections = parse_file(&crate::decode_lossy(&bytes))?;
        let own = view.listener.as_ref().map(|name| format!("{name}.KafkaServer"));
        let own = own.and_then(|name| sections.remove_entry(&name));
        let Some((name, mut modules)) = own.or_else(|| sections.remove_entry(general_section(view))) else {
            return Ok(None);
        };
        for (option, value) in modules.iter_mut().flat_map(|module| &mut module.options) {
            if option.contains(char::REPLACEMENT_CHARACTER) || value.contains(char::REPLACEMENT_CHARACTER) {
                return Err(format!(
                    "the option {option} in {name} isn't UTF-8: save the file as UTF-8"
                ));
            }
            let unset = || format!("the option {option} in {name} has a ${{property}} that no -D in KAFKA_OPTS sets");
            *value = expand(value, view.sources).ok_or_else(unset)?;
        }
        let origin = format!("{name} in {path}");
        Ok(Some(Self { origin, modules }))
    }

    /// Whether there is a login module for this mechanism.
    pub(super) fn has(&self, mechanism: Mechanism) -> bool {
        let class = login_module(mechanism);
        self.modules.iter().any(|module| module.class == class)
    }

    /// The options whose names begin with `start`, from this mechanism's login modules. If several modules have the
    /// same option, the first module wins.
    pub(super) fn options(&self, mechanism: Mechanism, start: &str) -> BTreeMap<String, String> {
        let class = login_module(mechanism);
        let modules = self.modules.iter().rev().filter(|module| module.class == class);
        let options = modules.flat_map(|module| module.options.clone());
        options.filter(|(name, _)| name.starts_with(start)).collect()
    }

    /// A copy in which each login module has these options in place of its own.
    pub(super) fn with_options(&self, options: BTreeMap<String, String>) -> Self {
        let module = |own: &Module| Module {
            class: own.class.clone(),
            options: options.clone(),
        };
        Self {
            origin: self.origin.clone(),
            modules: self.modules.iter().map(module).collect(),
        }
    }

    /// Reports which login module and `options` the mechanism needs.
    pub(super) fn report_missing(&self, view: &mut View<'_, '_>, mechanism: Mechanism, options: &str) {
        let needs = format!(
            "{} needs `{} required {options};`",
            mechanism.name(),
            login_module(mechanism)
        );
        if self.modules.is_empty() {
            let section = general_section(view);
            let expected = format!(
                "{needs} in this setting, or in the section {section} of the file in KAFKA_OPTS=-D{FILE_PROPERTY}=FILE"
            );
            view.reader.missing(&view.own_key(JAAS_KEY), expected);
        } else if view.is_login_optional {
            let message = format!("this broker can't log in to other brokers: {needs}");
            view.reader.doubtful(&self.origin, message);
        } else {
            view.invalid_secret(&self.origin, needs);
        }
    }
}

fn general_section(view: &View<'_, '_>) -> &'static str {
    if view.listener.is_some() {
        "KafkaServer"
    } else {
        "KafkaClient"
    }
}

/// Replaces each `${name}` by the value of that Java system property, as Java does in login files. Returns `None` if a
/// property isn't set.
fn expand(mut text: &str, sources: &dyn ProviderSources) -> Option<String> {
    let mut expanded = String::new();
    while let Some((before, rest)) = text.split_once("${")
        && let Some((name, after)) = rest.split_once('}')
    {
        expanded.extend([before, &system_property(sources, name)?]);
        text = after;
    }
    Some(expanded + text)
}
