//! Replaces `${PROVIDER:PATH:KEY}` in the passwords and keys that are set at run time (KIP-421). The metadata log then
//! holds only the variable. If the node's file has providers, only those count, so that no request lifts their limits.
//! Otherwise a request may set providers for one broker, which checks them. Nobody checks providers for all brokers.
//!
//! Only secrets are replaced. Other values appear in error messages, which would show a client the broker's files.

use super::java::system_property;
use crate::broker_keys::broker_key;
use crate::defaults::BrokerDefaults;
use crate::error::{ConfigError, ConfigErrors};
use crate::key::ConfigKey;
use crate::sources::properties::Properties;
use crate::sources::providers::{ProviderSources, has_variable, resolve_providers};
use crate::value;

const PROVIDERS: &str = "config.providers";
/// The Java property that lists the provider classes which a request may use. Without it, a request may use all.
const ALLOWED_CLASSES: &str = "org.apache.kafka.automatic.config.providers";

pub(super) fn is_secret(key: &str) -> bool {
    broker_key(key).is_some_and(ConfigKey::is_sensitive)
}

/// Replaces the variables in the secrets of `values`. Without any provider, the values stay as they are.
pub(super) fn resolve_secrets(
    mut values: Properties,
    configs: &BrokerDefaults,
    sources: &dyn ProviderSources,
) -> Result<Properties, ConfigErrors> {
    let has_providers = |layer: &&Properties| layer.get(PROVIDERS).is_some_and(|names| !names.trim().is_empty());
    let Some(layer) = [configs.file(), configs.own_dynamic()].into_iter().find(has_providers) else {
        return Ok(values);
    };
    let providers: Properties = layer.iter().filter(|(key, _)| key.starts_with(PROVIDERS)).collect();
    let is_variable = |(key, text): &(&str, &str)| is_secret(key) && has_variable(text);
    let variables: Properties = values.iter().filter(is_variable).collect();
    for (key, text) in variables.iter() {
        let refused = |reason: String| ConfigErrors(vec![ConfigError::invalid(key, value::HIDDEN, reason)]);
        // A variable inside a certificate would show its value to every client.
        let is_whole = text
            .trim()
            .strip_suffix('}')
            .is_some_and(|rest| rest.starts_with("${") && !rest.contains('}'));
        if !key.ends_with("password") && !is_whole {
            return Err(refused("a variable must stand for the whole PEM text".to_owned()));
        }
        check_classes(text, &providers, sources).map_err(refused)?;
        let mut one = providers.clone();
        one.set(key, text);
        let (resolved, warnings) = resolve_providers(&one, sources)?;
        if let Some(warning) = warnings.first() {
            return Err(refused(warning.to_string()));
        }
        let secret = resolved.get(key).filter(|secret| !secret.trim().is_empty());
        values.set(key, secret.ok_or_else(|| refused("its variable is empty".to_owned()))?);
    }
    Ok(values)
}

/// Refuses a value that uses a provider whose class the operator hasn't allowed.
fn check_classes(text: &str, providers: &Properties, sources: &dyn ProviderSources) -> Result<(), String> {
    let Some(allowed) = system_property(sources, ALLOWED_CLASSES) else {
        return Ok(());
    };
    let names = value::list(providers.get(PROVIDERS).unwrap_or_default());
    let used = names.into_iter().filter(|name| text.contains(&format!("${{{name}:")));
    let mut classes = used.filter_map(|name| providers.get(&format!("{PROVIDERS}.{name}.class")));
    match classes.find(|class| !value::list(&allowed).contains(&class.trim())) {
        Some(class) => Err(format!("-D{ALLOWED_CLASSES} doesn't allow {class}")),
        None => Ok(()),
    }
}
