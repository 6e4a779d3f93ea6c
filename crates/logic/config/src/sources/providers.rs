//! `config.providers` (KIP-297, KIP-421): replaces `${PROVIDER:[PATH:]KEY}` in configuration values by the value of an
//! environment variable, or by text from a file.
//!
//! Klamm implements Kafka's `EnvVarConfigProvider`, `FileConfigProvider` and `DirectoryConfigProvider`, with the rules
//! of Kafka's `ConfigTransformer` and `AbstractConfig`. A `${...}` variable that can't be resolved is left unchanged,
//! as in Kafka, and causes a warning. The caller reads the environment and the files.
//! Strimzi's `KubernetesSecretConfigProvider` is built in, too.

use std::cell::Cell;
use std::collections::BTreeMap;
use std::path::{Path, PathBuf};

use regex::Regex;

use crate::error::{ConfigError, ConfigErrors, Warning};
use crate::sources::properties::Properties;
use crate::sources::text::{EncodingError, decode_properties, decode_text};
use crate::value;

const PROVIDERS: &str = "config.providers";
const PACKAGE: &str = "org.apache.kafka.common.config.provider.";
const KUBERNETES_SECRETS: &str = "io.strimzi.kafka.KubernetesSecretConfigProvider";

/// Access to the environment and to files.
pub trait ProviderSources {
    /// A variable of the process's environment.
    fn variable(&self, name: &str) -> Option<String>;
    /// The canonical path, with symbolic links, `.` and `..` resolved. `None` if the path doesn't exist.
    fn real_path(&self, path: &Path) -> Option<PathBuf>;
    /// The content of a file.
    ///
    /// # Errors
    /// The file can't be read. The error gives the reason, but not the path.
    fn bytes(&self, path: &Path) -> Result<Vec<u8>, String>;
    /// The entries of the Kubernetes Secret `NAMESPACE/NAME` or `NAME`.
    ///
    /// # Errors
    /// The Secret can't be read. The error gives the reason.
    fn kubernetes_secret(&self, _name: &str) -> Result<BTreeMap<String, String>, String> {
        Err("only the settings with which a node starts can name a Secret".to_owned())
    }
}

/// A `ProviderSources` that has no environment variables and no files.
#[derive(Debug, Clone, Copy)]
pub struct NoSources;

impl ProviderSources for NoSources {
    fn variable(&self, _: &str) -> Option<String> {
        None
    }

    fn real_path(&self, _: &Path) -> Option<PathBuf> {
        None
    }

    fn bytes(&self, _: &Path) -> Result<Vec<u8>, String> {
        Err("files can't be used here".to_owned())
    }
}

/// Replaces the `${...}` variables in all values, except in `config.providers` and `config.providers.*`.
///
/// # Errors
/// A provider with an invalid configuration, or a file that can't be read.
pub fn resolve_providers(
    properties: &Properties,
    sources: &dyn ProviderSources,
) -> Result<(Properties, Vec<Warning>), ConfigErrors> {
    let (mut resolved, mut warnings, mut errors) = (properties.clone(), Vec::new(), Vec::new());
    let providers = Providers::read(properties, sources, &mut errors);
    let is_providers_own = |key: &str| {
        key.strip_prefix(PROVIDERS)
            .is_some_and(|rest| rest.is_empty() || rest.starts_with('.'))
    };
    let is_used = Cell::new(false);
    for (key, value) in properties.iter().filter(|(key, _)| !is_providers_own(key)) {
        let value_of = |variable: Variable<'_>| {
            is_used.set(true);
            providers.value_of(variable)
        };
        match replace(value, value_of) {
            Ok((text, unresolved)) => {
                if text != value {
                    resolved.set(key, text);
                }
                warnings.extend(unresolved.into_iter().map(|message| Warning::doubtful(key, message)));
            }
            Err((variable, reason)) => errors.push(ConfigError::invalid(key, variable, reason)),
        }
    }
    if !is_used.get() && properties.get(PROVIDERS).is_some_and(|names| !names.trim().is_empty()) {
        let message = "it has no effect: no value contains a variable like ${env:NAME}";
        warnings.push(Warning::doubtful(PROVIDERS, message));
    }
    if errors.is_empty() {
        Ok((resolved, warnings))
    } else {
        Err(ConfigErrors(errors))
    }
}

/// A variable in a configuration value, written as `${provider:path:key}`. The path is optional.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
struct Variable<'a> {
    provider: &'a str,
    path: &'a str,
    key: &'a str,
}

impl<'a> Variable<'a> {
    fn parse(text: &'a str) -> Option<Self> {
        let (provider, rest) = text.split_once(':')?;
        let (path, key) = rest.split_once(':').unwrap_or(("", rest));
        Some(Self { provider, path, key })
    }
}

/// Whether a key sets the class or a parameter of one provider, such as `config.providers.file.class`.
pub(crate) fn is_of_provider(key: &str) -> bool {
    let own = key.strip_prefix("config.providers.");
    own.is_some_and(|own| own.ends_with(".class") || own.contains(".param."))
}

/// Whether a value contains a `${provider:path:key}` variable.
pub(crate) fn has_variable(value: &str) -> bool {
    replace(value, |_| Err(Unresolved::Fails(String::new()))).is_err()
}

/// Why a variable isn't replaced.
enum Unresolved {
    /// The variable stays in the value, and the node starts with a warning, as in Kafka.
    Warns(String),
    /// The node doesn't start, as in Kafka.
    Fails(String),
}

/// Replaces the variables in a value. Returns the new value, and a warning for each variable that stays unresolved. On
/// failure, returns the variable that couldn't be resolved and the reason.
///
/// The rest of the value may be a secret, so no message contains it.
fn replace(
    text: &str,
    value_of: impl Fn(Variable<'_>) -> Result<String, Unresolved>,
) -> Result<(String, Vec<String>), (String, String)> {
    let (mut out, mut reasons) = (String::with_capacity(text.len()), Vec::new());
    let mut rest = text;
    while let Some((before, behind)) = rest.split_once("${") {
        out.push_str(before);
        let variable = behind
            .split_once('}')
            .and_then(|(inner, after)| Some((inner, Variable::parse(inner)?, after)));
        let Some((inner, variable, after)) = variable else {
            out.push_str("${");
            rest = behind;
            continue;
        };
        let written = format!("${{{inner}}}");
        match value_of(variable) {
            Ok(value) => out.push_str(&value),
            Err(Unresolved::Fails(reason)) => return Err((written, reason)),
            Err(Unresolved::Warns(reason)) => {
                reasons.push(format!("{written} isn't replaced: {reason}"));
                out.push_str(&written);
            }
        }
        rest = after;
    }
    out.push_str(rest);
    Ok((out, reasons))
}

enum Provider {
    /// `EnvVarConfigProvider`, with its `allowlist.pattern`.
    Environment(Option<Regex>),
    /// `FileConfigProvider`.
    File(AllowedPaths),
    /// `DirectoryConfigProvider`.
    Directory(AllowedPaths),
    /// `KubernetesSecretConfigProvider`.
    KubernetesSecret { separator: String },
    /// A custom provider class, which Klamm can't load. That is an error only if a variable refers to this provider.
    Foreign { key: String, class: String },
}

struct Providers<'a> {
    by_name: BTreeMap<&'a str, Provider>,
    sources: &'a dyn ProviderSources,
}

impl<'a> Providers<'a> {
    fn read(properties: &'a Properties, sources: &'a dyn ProviderSources, errors: &mut Vec<ConfigError>) -> Self {
        let mut by_name = BTreeMap::new();
        for name in value::list(properties.get(PROVIDERS).unwrap_or_default()) {
            let key = format!("{PROVIDERS}.{name}.class");
            // Like Kafka, skip a provider that has no class. Its variables aren't replaced, which causes a warning.
            let Some(class) = properties.get(&key).map(str::trim) else {
                continue;
            };
            let parameter = |parameter: &str| {
                let key = format!("{PROVIDERS}.{name}.param.{parameter}");
                properties.get(&key).map(|value| (key, value.trim()))
            };
            let provider = match class.strip_prefix(PACKAGE) {
                Some("EnvVarConfigProvider") => read_pattern(parameter("allowlist.pattern")).map(Provider::Environment),
                Some("FileConfigProvider") => {
                    AllowedPaths::read(parameter("allowed.paths"), sources).map(Provider::File)
                }
                Some("DirectoryConfigProvider") => {
                    AllowedPaths::read(parameter("allowed.paths"), sources).map(Provider::Directory)
                }
                None if class == KUBERNETES_SECRETS => {
                    let separator = properties.get(&format!("{PROVIDERS}.{name}.param.separator"));
                    let separator = separator.unwrap_or("\n").to_owned();
                    Ok(Provider::KubernetesSecret { separator })
                }
                Some(_) | None => Ok(Provider::Foreign {
                    key,
                    class: class.to_owned(),
                }),
            };
            match provider {
                Ok(provider) => drop(by_name.insert(name, provider)),
                Err(error) => errors.push(error),
            }
        }
        Self { by_name, sources }
    }

    fn value_of(&self, variable: Variable<'_>) -> Result<String, Unresolved> {
        let Variable {
            provider: name,
            path,
            key,
        } = variable;
        match self.by_name.get(name) {
            None => Err(Unresolved::Warns(format!(
                "the provider {name} isn't configured; set {PROVIDERS} and {PROVIDERS}.{name}.class"
            ))),
            Some(Provider::Foreign { key, class }) => Err(Unresolved::Fails(format!(
                "{key}={class} is a Java class that can't be loaded here: use {PACKAGE}EnvVarConfigProvider, \
                 FileConfigProvider or DirectoryConfigProvider"
            ))),
            Some(Provider::Environment(pattern)) => self.variable(pattern.as_ref(), path, key),
            Some(Provider::KubernetesSecret { separator }) => self.secret(path, key, separator),
            Some(Provider::File(allowed)) => {
                let path = allowed.check(path, self.sources)?;
                let text = self.text(&path, decode_properties)?;
                let properties = Properties::parse(&text);
                let missing = || Unresolved::Warns(format!("{} has no key {key}", path.display()));
                properties.get(key).map(str::to_owned).ok_or_else(missing)
            }
            Some(Provider::Directory(allowed)) => {
                let directory = allowed.check(path, self.sources)?;
                let missing = || Unresolved::Warns(format!("{} has no file {key}", directory.display()));
                let is_name = !key.is_empty() && !key.contains('/') && key != "." && key != "..";
                let file = directory.join(key);
                if !is_name || self.sources.real_path(&file).is_none() {
                    return Err(missing());
                }
                self.text(&file, decode_text)
            }
        }
    }

    fn variable(&self, pattern: Option<&Regex>, path: &str, name: &str) -> Result<String, Unresolved> {
        if !path.is_empty() {
            return Err(Unresolved::Fails(format!(
                "EnvVarConfigProvider takes no path, leave out {path}"
            )));
        }
        if pattern.is_some_and(|pattern| !pattern.is_match(name)) {
            return Err(Unresolved::Warns(format!("allowlist.pattern doesn't match {name}")));
        }
        let missing = || Unresolved::Warns(format!("the environment has no variable {name}"));
        self.sources.variable(name).ok_or_else(missing)
    }

    /// Joins the entries of a Secret that match `key`, in the order of their names. `*` and `?` are wildcards.
    fn secret(&self, name: &str, key: &str, separator: &str) -> Result<String, Unresolved> {
        let unreadable = |reason: String| Unresolved::Fails(format!("can't read the Secret {name}: {reason}"));
        let mut entries = self.sources.kubernetes_secret(name).map_err(unreadable)?;
        let pattern = regex::escape(key).replace(r"\*", ".*").replace(r"\?", ".");
        let pattern = crate::compile_whole_match(&pattern);
        entries.retain(|entry, _| pattern.as_ref().is_ok_and(|pattern| pattern.is_match(entry)));
        if entries.is_empty() {
            return Err(Unresolved::Fails(format!("the Secret {name} has no key {key}")));
        }
        Ok(entries.into_values().collect::<Vec<_>>().join(separator))
    }

    fn text(&self, path: &Path, decode: fn(&[u8]) -> Result<String, EncodingError>) -> Result<String, Unresolved> {
        let unreadable = |reason: String| Unresolved::Fails(format!("can't read {}: {reason}", path.display()));
        let bytes = self.sources.bytes(path).map_err(unreadable)?;
        decode(&bytes).map_err(|error| unreadable(error.to_string()))
    }
}

/// Compiles `allowlist.pattern`. As in Kafka, it must match the whole name of a variable.
fn read_pattern(parameter: Option<(String, &str)>) -> Result<Option<Regex>, ConfigError> {
    let Some((key, pattern)) = parameter else {
        return Ok(None);
    };
    crate::compile_whole_match(pattern)
        .map(Some)
        .map_err(|_| ConfigError::invalid(key, pattern, "expected a regular expression"))
}

/// The value of `allowed.paths`; `None` allows every path.
struct AllowedPaths(Option<Vec<PathBuf>>);

impl AllowedPaths {
    fn read(parameter: Option<(String, &str)>, sources: &dyn ProviderSources) -> Result<Self, ConfigError> {
        let Some((key, text)) = parameter.filter(|(_, text)| !text.is_empty()) else {
            return Ok(Self(None));
        };
        let mut allowed = Vec::new();
        for path in text.split(',').map(str::trim) {
            if !path.starts_with('/') {
                return Err(ConfigError::invalid(key, path, "expected an absolute path"));
            }
            match sources.real_path(Path::new(path)) {
                Some(path) => allowed.push(path),
                None => return Err(ConfigError::invalid(key, path, "this path doesn't exist")),
            }
        }
        Ok(Self(Some(allowed)))
    }

    /// Checks a path against `allowed.paths`, and returns the path to read. Symbolic links are resolved first, so a
    /// link can't escape the allowed paths.
    fn check(&self, path: &str, sources: &dyn ProviderSources) -> Result<PathBuf, Unresolved> {
        if path.is_empty() {
            return Err(Unresolved::Warns(
                "it has no path: write ${PROVIDER:PATH:KEY}".to_owned(),
            ));
        }
        let Some(allowed) = &self.0 else {
            return Ok(PathBuf::from(path));
        };
        sources
            .real_path(Path::new(path))
            .filter(|real| allowed.iter().any(|allowed| real.starts_with(allowed)))
            .ok_or_else(|| Unresolved::Warns(format!("allowed.paths doesn't contain {path}")))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Fake files for tests, as pairs of path and content. The directories in these paths exist, too.
    struct TestSources(&'static [(&'static str, &'static str)]);

    impl ProviderSources for TestSources {
        fn variable(&self, name: &str) -> Option<String> {
            (name == "MY_RACK").then(|| "az-7".to_owned())
        }
        fn real_path(&self, path: &Path) -> Option<PathBuf> {
            let known = self.0.iter().any(|(known, _)| Path::new(known).starts_with(path));
            known.then(|| path.to_owned())
        }
        fn bytes(&self, path: &Path) -> Result<Vec<u8>, String> {
            let found = self.0.iter().find(|(known, _)| Path::new(known) == path);
            found
                .map(|(_, text)| (*text).into())
                .ok_or_else(|| "No such file".to_owned())
        }
        fn kubernetes_secret(&self, name: &str) -> Result<BTreeMap<String, String>, String> {
            if name != "shop/ca" {
                return Err("forbidden".to_owned());
            }
            let entries = [("a.crt", "A"), ("b.crt", "B"), ("a-crt", "C")];
            Ok(entries.map(|(key, value)| (key.to_owned(), value.to_owned())).into())
        }
    }

    const SOURCES: TestSources = TestSources(&[
        ("/secrets/a.properties", "rack=r1\nb=2"),
        ("/secrets/rack", "r2\n"),
        ("/etc/x", "y=1"),
    ]);

    const SETUP: &str = "config.providers=env, file,dir,vault,none,pod
config.providers.pod.class=io.strimzi.kafka.KubernetesSecretConfigProvider
config.providers.env.class=org.apache.kafka.common.config.provider.EnvVarConfigProvider
config.providers.env.param.allowlist.pattern=MY_.*
config.providers.file.class=org.apache.kafka.common.config.provider.FileConfigProvider
config.providers.file.param.allowed.paths=/secrets
config.providers.dir.class=org.apache.kafka.common.config.provider.DirectoryConfigProvider
config.providers.vault.class=com.example.Vault
";

    fn resolved(value: &str) -> Result<(String, String), String> {
        let mut properties = Properties::parse(SETUP);
        properties.set("broker.rack", value);
        match resolve_providers(&properties, &SOURCES) {
            Ok((properties, warnings)) => {
                let warnings: Vec<String> = warnings.iter().map(ToString::to_string).collect();
                Ok((properties.get("broker.rack").unwrap().to_owned(), warnings.join("\n")))
            }
            Err(errors) => Err(errors.to_string()),
        }
    }

    #[test]
    fn variables_are_replaced_anywhere_in_a_value() {
        for (value, expected) in [
            ("${env:MY_RACK}", "az-7"),
            ("a-${env:MY_RACK}-${file:/secrets/a.properties:rack}.", "a-az-7-r1."),
            ("${dir:/secrets:rack}", "r2\n"),
            ("${pod:shop/ca:a.crt}", "A"),
            ("${pod:shop/ca:*.cr?}", "A\nB"),
            ("${plain} ${env:MY_RACK} $${env:MY_RACK", "${plain} az-7 $${env:MY_RACK"),
        ] {
            assert_eq!(resolved(value), Ok((expected.to_owned(), String::new())), "{value}");
        }
        let (unchanged, warning) = resolved("${plain}").unwrap();
        assert_eq!(unchanged, "${plain}");
        assert!(warning.contains("no value contains a variable"), "{warning}");
    }

    #[test]
    fn a_variable_that_kafka_leaves_in_the_value_gets_a_warning() {
        for (value, reason) in [
            ("${env:MY_NAME}", "the environment has no variable MY_NAME"),
            ("${env:HOME}", "allowlist.pattern doesn't match HOME"),
            ("${none:a}", "config.providers.none.class"),
            ("${other:a}", "the provider other isn't configured"),
            ("${file:/secrets/a.properties:c}", "/secrets/a.properties has no key c"),
            ("${file:/etc/x:y}", "allowed.paths doesn't contain /etc/x"),
            ("${dir:/secrets:../etc/x}", "/secrets has no file ../etc/x"),
            ("${file:rack}", "it has no path"),
        ] {
            let (kept, warning) = resolved(value).unwrap();
            assert_eq!(kept, value);
            assert!(warning.contains(reason), "{warning}");
        }
    }

    #[test]
    fn a_variable_that_keeps_kafka_from_starting_is_an_error() {
        for (value, reason) in [
            ("${vault:a:b}", "com.example.Vault is a Java class"),
            ("${pod:shop/ca:c.crt}", "the Secret shop/ca has no key c.crt"),
            ("${pod:other:a.crt}", "can't read the Secret other: forbidden"),
            ("${env:path:MY_RACK}", "takes no path"),
            ("${file:/secrets/b:rack}", "allowed.paths"),
        ] {
            let text = resolved(value).map_or_else(|error| error, |(_, warning)| warning);
            assert!(text.contains(reason), "{text}");
        }
        let mut properties = Properties::parse(SETUP);
        properties.set("config.providers.file.param.allowed.paths", "/nowhere");
        properties.set("config.providers.env.param.allowlist.pattern", "a)|(b");
        let errors = resolve_providers(&properties, &SOURCES).unwrap_err();
        assert_eq!(errors.0.len(), 2, "{errors}");
    }
}
