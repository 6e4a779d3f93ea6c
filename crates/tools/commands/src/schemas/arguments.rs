//! The options of all schema commands, and the files that they read.

use std::path::Path;

use admin::schemas::Registry;
use admin::text_files::read_text;
use anyhow::{Context as _, Result, ensure};
use clap::Args;
use schema::Format;
use terminal::connection_options::ConnectionArgs;
use terminal::output::Output;
use terminal::registry_option::RegistryOption;

#[derive(Debug, Args)]
pub(super) struct Common {
    #[command(flatten)]
    registry: RegistryOption,
    #[command(flatten)]
    connection: ConnectionArgs,
    #[command(flatten)]
    pub(super) output: Output,
}

impl Common {
    pub(super) fn registry(&self) -> Result<Registry> {
        Ok(Registry::of(&self.registry.applied_to(&self.connection)?))
    }
}

/// The text of a schema's file, with line feeds whatever the editor wrote. `-` is standard input.
pub(super) fn read_schema(file: &Path) -> Result<String> {
    let text = read_text(if file == Path::new("-") {
        Path::new("/dev/stdin")
    } else {
        file
    })?;
    ensure!(!text.trim().is_empty(), "{} is empty", file.display());
    Ok(text.replace("\r\n", "\n").replace('\r', "\n"))
}

/// The format by the file's ending. Avro is often saved as `.json` too, and its named types give it away.
pub(super) fn format_of(file: &Path, text: &str) -> Result<Format> {
    let is_avro =
        |json: serde_json::Value| json.is_array() || matches!(json["type"].as_str(), Some("record" | "enum" | "fixed"));
    let format = match file.extension().unwrap_or_default().to_ascii_lowercase().to_str() {
        Some("avsc" | "avro") => Some(Format::Avro),
        Some("proto") => Some(Format::Protobuf),
        Some("json") if serde_json::from_str(text).is_ok_and(is_avro) => Some(Format::Avro),
        Some("json") => Some(Format::Json),
        _ => None,
    };
    format.with_context(|| {
        format!(
            "{} doesn't end with .avsc, .proto or .json: give --type",
            file.display()
        )
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_ending_gives_the_format() {
        for (file, text, expected) in [
            ("ORDER.AVSC", "", Some(Format::Avro)),
            ("a.b.proto", "", Some(Format::Protobuf)),
            ("order.json", r#"{"type":"record"}"#, Some(Format::Avro)),
            ("order.json", r#"{"type":"object"}"#, Some(Format::Json)),
            ("order.json", "true", Some(Format::Json)),
            ("-", "{}", None),
        ] {
            assert_eq!(format_of(Path::new(file), text).ok(), expected, "{file} {text}");
        }
    }
}
