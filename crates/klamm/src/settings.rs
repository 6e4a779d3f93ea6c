//! Reads a node's configuration from its file, the environment and the command line, with the warnings about it.

use std::path::Path;

use admin::client_properties::Machine;
use admin::text_files::{read_properties_text, read_text};
use anyhow::{Context as _, Result, anyhow, bail, ensure};
use config::{
    BucketConfig, ConfigErrors, GatheredProperties, Properties, ServerConfig, Warning, refuse_unknown_keys,
    resolve_providers,
};
use terminal::output::note;

use crate::kafka_format::KafkaFormat;
use crate::pod_secrets::PodSources;
use crate::{first_users_file, first_version_file};

/// Environment variables that name a file whose content is the value of a configuration key. Containers get their
/// secrets as such files.
const SECRET_FILES: [(&str, &str); 4] = [
    ("KLAMM_BOOTSTRAP_SCRAM_FILE", "klamm.bootstrap.scram"),
    ("KLAMM_BUCKET_SEAL_KEY_FILE", "klamm.bucket.seal.key"),
    ("KLAMM_BUCKET_SECRET_KEY_FILE", "klamm.bucket.secret.key"),
    ("KLAMM_CLUSTER_SECRET_FILE", "klamm.cluster.secret"),
];

/// The variable with the container image's default of `klamm.http.listener`. Every other source wins over it.
const HTTP_DEFAULT: &str = "KLAMM_DEFAULT_HTTP_LISTENER";

/// The parts of the command line that concern the configuration.
#[derive(Debug, Default)]
pub(crate) struct SettingsSource<'a> {
    /// The properties file.
    pub(crate) file: Option<&'a Path>,
    /// `key=value`, one for each `--override`.
    pub(crate) overrides: &'a [String],
    /// Whether an unknown key is an error.
    pub(crate) strict: bool,
}

/// The configuration and its warnings. The warnings are kept even if the configuration is invalid. For example, an
/// "unknown key" warning may show that a missing key is only misspelt.
#[derive(Debug)]
pub(crate) struct Settings {
    pub(crate) config: Result<ServerConfig>,
    pub(crate) warnings: Vec<String>,
    /// The properties, each with the file line, environment variable or override that set it.
    pub(crate) gathered: GatheredProperties,
    has_http_default: bool,
}

impl Settings {
    /// Reads the file, then the environment, then the overrides. Later values win. Finally, config providers replace
    /// the `${...}` variables in the values.
    pub(crate) fn read(source: &SettingsSource<'_>, variables: impl IntoIterator<Item = (String, String)>) -> Self {
        let mut settings = Self::unread();
        let properties = settings.gather(source, variables.into_iter().collect());
        settings.config = properties.and_then(|properties| settings.check(&properties, source.strict));
        if let Ok(config) = &mut settings.config {
            config.is_http_listener_implied = settings.has_http_default;
        }
        settings
    }

    /// Reads a configuration file without its security settings, for `kafka-storage`. As in Kafka, that tool doesn't
    /// need the node's JAAS file.
    pub(crate) fn without_security(file: &Path) -> Result<ServerConfig> {
        let mut settings = Self::unread();
        let source = SettingsSource {
            file: Some(file),
            ..SettingsSource::default()
        };
        let properties = settings.gather(&source, Vec::new())?;
        ServerConfig::without_security(&properties).map_err(|errors| settings.explain(&errors))
    }

    /// Checks only the bucket's settings, for `klamm bucket`. Prints the warnings about them.
    pub(crate) fn bucket(
        source: &SettingsSource<'_>,
        variables: Vec<(String, String)>,
    ) -> Result<(BucketConfig, Properties)> {
        let mut settings = Self::unread();
        let properties = settings.gather(source, variables)?;
        let (config, warnings) = BucketConfig::from_properties(&properties);
        settings.warn(&warnings);
        for warning in &settings.warnings {
            note(&format!("warning: {warning}"));
        }
        let config = config.map_err(|errors| settings.explain(&errors))?;
        let config = config.context("these settings have no bucket: set klamm.bucket.url")?;
        Ok((config, properties))
    }

    fn unread() -> Self {
        Self {
            config: Err(anyhow!("not read")),
            warnings: Vec::new(),
            gathered: GatheredProperties::new(),
            has_http_default: false,
        }
    }

    fn gather(&mut self, source: &SettingsSource<'_>, variables: Vec<(String, String)>) -> Result<Properties> {
        if let Some(path) = source.file {
            self.gathered
                .add_file(&path.display().to_string(), &read_properties_text(path)?);
        }
        self.gathered.add_environment(variables.clone());
        let secrets = self.add_secret_files(&variables);
        for assignment in source.overrides {
            self.gathered.add_override(assignment)?;
        }
        // Return an error from reading the secret files only now, after the overrides are applied. `kafka-server-stop`
        // needs the overrides to identify a node, even if that node's secret files are unreadable.
        secrets?;
        if self.gathered.properties().is_empty() {
            let place = source.file.map(|path| format!("{} is empty", path.display()));
            bail!(
                "{}: give a properties file, KAFKA_* variables, or --override; `klamm dev` needs none",
                place.as_deref().unwrap_or("no configuration")
            );
        }
        self.add_http_default(&variables);
        let doubtful = self.gathered.warnings().to_vec();
        self.warn(&doubtful);
        let resolved = resolve_providers(self.gathered.properties(), &PodSources::default());
        let (properties, warnings) = resolved.map_err(|errors| self.explain(&errors))?;
        self.warn(&warnings);
        Ok(properties)
    }

    fn add_http_default(&mut self, variables: &[(String, String)]) {
        let key = "klamm.http.listener";
        if let Some((_, address)) = variables.iter().find(|(name, _)| name == HTTP_DEFAULT)
            && self.gathered.properties().get(key).is_none()
        {
            let place = format!("environment variable {HTTP_DEFAULT}");
            self.gathered.set(key.to_owned(), address.clone(), place);
            self.has_http_default = true;
        }
    }

    fn add_secret_files(&mut self, variables: &[(String, String)]) -> Result<()> {
        for (variable, key) in SECRET_FILES {
            if let Some((_, path)) = variables
                .iter()
                .find(|(name, path)| name == variable && !path.is_empty())
            {
                let secret = read_secret(variable, Path::new(path))?;
                ensure!(!secret.trim().is_empty(), "{variable}: {path} is empty");
                self.gathered.set(key.to_owned(), secret, path.clone());
            }
        }
        Ok(())
    }

    fn check(&mut self, properties: &Properties, strict: bool) -> Result<ServerConfig> {
        let (config, mut warnings) = ServerConfig::with_sources(properties, &Machine);
        if strict && config.is_ok() {
            warnings = refuse_unknown_keys(warnings).map_err(|errors| self.explain(&errors))?;
        }
        self.warn(&warnings);
        let mut config = config.map_err(|errors| self.explain(&errors))?;
        config
            .security
            .add_first_users(first_users_file::read(&config.metadata_log_dir)?);
        config.quorum.first_features = first_version_file::read(&config.metadata_log_dir)?;
        if config.roles.controller
            && let Some(format) = KafkaFormat::read(&config.metadata_log_dir)?
        {
            config.security.add_first_users(format.users);
            config.quorum.first_features = Some(format.features);
        }
        Ok(config)
    }

    fn warn(&mut self, warnings: &[Warning]) {
        for warning in warnings {
            self.warnings.push(self.gathered.locate(warning.key(), warning));
        }
    }

    fn explain(&self, errors: &ConfigErrors) -> anyhow::Error {
        anyhow!(self.gathered.explain(errors))
    }
}

/// Reads the secret file at `path`, without its trailing line break. An error message starts with `variable`, the
/// environment variable or configuration key for which the file is read.
pub(crate) fn read_secret(variable: &str, path: &Path) -> Result<String> {
    let text = read_text(path).with_context(|| variable.to_owned())?;
    Ok(text.trim_end_matches(['\n', '\r']).to_owned())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_file_moves_or_closes_the_images_http_port() {
        let node =
            "process.roles=broker\nnode.id=1\nlog.dirs=/a\ncontroller.quorum.voters=2@c:1\ncontroller.listener.names=C";
        for (line, expected) in [
            ("", Some(9644)),
            ("klamm.http.listener=:7", Some(7)),
            ("klamm.http.listener=", None),
        ] {
            let file = tempfile::NamedTempFile::new().unwrap();
            std::fs::write(&file, format!("{node}\n{line}")).unwrap();
            let source = SettingsSource {
                file: Some(file.path()),
                ..SettingsSource::default()
            };
            let settings = Settings::read(&source, [(HTTP_DEFAULT.to_owned(), "0.0.0.0:9644".to_owned())]);
            let config = settings.config.unwrap();
            assert_eq!(config.is_http_listener_implied, line.is_empty());
            assert_eq!(config.http_listener.map(|http| http.port), expected);
        }
    }

    #[test]
    fn a_secret_comes_from_the_file_that_a_variable_names() {
        let file = tempfile::NamedTempFile::new().unwrap();
        let variables = [
            ("KLAMM_CLUSTER_SECRET_FILE", file.path().to_str().unwrap()),
            ("KLAMM_CLUSTER_SECRET", "loses"),
            ("KAFKA_PROCESS_ROLES", "broker"),
            ("KAFKA_NODE_ID", "1"),
            ("KAFKA_LOG_DIRS", "/data"),
            ("KAFKA_CONTROLLER_QUORUM_VOTERS", "2@c:1"),
            ("KAFKA_CONTROLLER_LISTENER_NAMES", "C"),
        ];
        let read = || {
            Settings::read(
                &SettingsSource::default(),
                variables.map(|(name, value)| (name.into(), value.into())),
            )
            .config
        };
        assert!(read().unwrap_err().to_string().ends_with("is empty"));
        std::fs::write(file.path(), "wins\r\n").unwrap();
        assert_eq!(read().unwrap().security.cluster_secret.unwrap().secret.expose(), "wins");
    }
}
