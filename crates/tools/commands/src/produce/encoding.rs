//! `--schema` and `--key-schema`: turn JSON into the bytes that a serializer would write.

use std::sync::Once;
use std::time::Duration;

use admin::connection::Connection;
use admin::schemas::{Encoder, Registry, RegistryError, subject_and_version};
use anyhow::{Context as _, Result, bail, ensure};
use clap::Args;
use schema::framing::{VALUE_HEADER, split};
use terminal::output::note;
use terminal::registry_option::RegistryOption;
use tokio::time::timeout;
use types::shell;

use super::input::Record;

/// How long plain records wait for the registry, which is asked only for a warning.
const LOOKUP_WAIT: Duration = Duration::from_secs(1);

#[derive(Debug, Args)]
pub(super) struct Encoding {
    /// Values are JSON, and are written with a registered schema [default: the latest version of TOPIC-value]
    #[arg(long, value_name = "SUBJECT[@VERSION]", num_args = 0..=1, require_equals = true, default_missing_value = "")]
    schema: Option<String>,
    /// The same for keys, where a string needs no quotes [default: the latest version of TOPIC-key]
    #[arg(long, value_name = "SUBJECT[@VERSION]", num_args = 0..=1, require_equals = true, default_missing_value = "")]
    key_schema: Option<String>,
    /// The Protobuf message of the values [default: the schema's first]
    #[arg(long, value_name = "NAME", requires = "schema")]
    message: Option<String>,
    /// The Protobuf message of the keys [default: the schema's first]
    #[arg(long, value_name = "NAME", requires = "key_schema")]
    key_message: Option<String>,
    #[command(flatten)]
    registry: RegistryOption,
    #[arg(skip)]
    keys: Option<Encoder>,
    #[arg(skip)]
    values: Option<Encoder>,
    /// The warning for a plain value, if the topic has a schema or a named registry can't tell.
    #[arg(skip)]
    warning: Option<String>,
}

impl Encoding {
    /// Fetches the schemas.
    pub(super) async fn start(&mut self, connection: &Connection, topic: &str) -> Result<()> {
        ensure!(
            !self.registry.is_given() || self.schema.is_some() || self.key_schema.is_some(),
            "--registry needs --schema or --key-schema"
        );
        let registry = Registry::of(&self.registry.applied_to(connection)?);
        if let Some(choice) = &self.key_schema {
            self.keys =
                Some(fetch_encoder(&registry, choice, &format!("{topic}-key"), self.key_message.as_deref()).await?);
        }
        if let Some(choice) = &self.schema {
            self.values =
                Some(fetch_encoder(&registry, choice, &format!("{topic}-value"), self.message.as_deref()).await?);
        } else {
            let subject = format!("{topic}-value");
            let unknown =
                |why| format!("can't tell whether {subject} has a schema, so plain values are written: {why}");
            self.warning = match timeout(LOOKUP_WAIT, registry.versions(&subject)).await {
                Ok(Ok(_)) => Some(format!(
                    "consumers that use the schema of {subject} can't read plain values; --schema encodes them"
                )),
                _ if registry.named_url().is_none() => None,
                Ok(Err(error)) => (!RegistryError::is_missing(&error)).then(|| unknown(format!("{error:#}"))),
                Err(_) => Some(unknown("the registry doesn't respond".to_owned())),
            };
        }
        Ok(())
    }

    /// The record with its key and value encoded. A null stays null. `None` for an empty line among JSON values.
    pub(super) fn encoded(&self, mut record: Record) -> Result<Option<Record>> {
        static WARNING: Once = Once::new();
        if let Some(warning) = &self.warning
            && record.value.as_ref().is_some_and(|value| split(value, None).is_none())
            && record.headers.iter().all(|(name, _)| name != VALUE_HEADER)
        {
            WARNING.call_once(|| note(&format!("warning: {warning}")));
        }
        if let Some((encoder, value)) = self.values.as_ref().zip(record.value.as_mut()) {
            if record.key.is_none() && value.trim_ascii().is_empty() {
                return Ok(None);
            }
            let json = admin::text_files::decode_text(value).context("can't read the value")?;
            *value = encoder.value(&json, self.message.as_deref())?;
        }
        if let Some((encoder, key)) = self.keys.as_ref().zip(record.key.as_mut()) {
            let text = str::from_utf8(key).context("the key isn't UTF-8")?;
            *key = encoder.key(text, self.key_message.as_deref())?;
        }
        Ok(Some(record))
    }
}

/// The encoder for `SUBJECT[@VERSION]`, in which both parts are optional.
pub(crate) async fn fetch_encoder(
    registry: &Registry,
    choice: &str,
    usual_subject: &str,
    message: Option<&str>,
) -> Result<Encoder> {
    let (subject, version) = subject_and_version(choice);
    let subject = if subject.is_empty() { usual_subject } else { subject };
    let encoder = match Encoder::fetch(registry, subject, version).await {
        Err(error) if RegistryError::is_missing(&error) => {
            bail!(
                "{error:#}\n`klamm schema register {} FILE` adds a version",
                shell::name(subject)
            )
        }
        encoder => encoder?,
    };
    if let Some(caution) = encoder.caution(message) {
        note(&format!("warning: {caution}"));
    }
    Ok(encoder)
}
