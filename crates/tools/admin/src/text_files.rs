//! Reads files that users write: plans, offsets, properties. All commands accept the same encodings.

use std::path::Path;

use anyhow::{Context as _, Result, anyhow};
pub use config::decode_text;
use config::{EncodingError, Properties, decode_properties};
use serde::de::DeserializeOwned;

/// The text of a JSON or CSV file, or of a secret.
pub fn read_text(path: &Path) -> Result<String> {
    read(path, decode_text)
}

/// Reads a properties file with the syntax of Java's `Properties`.
pub fn read_properties(path: &Path) -> Result<Properties> {
    Ok(Properties::parse(&read_properties_text(path)?))
}

/// The text of a properties file.
pub fn read_properties_text(path: &Path) -> Result<String> {
    read(path, decode_properties)
}

/// Reads a JSON file. A parse error names the line number, so that the user can correct the file.
pub fn read_json<T: DeserializeOwned>(path: &Path) -> Result<T> {
    parse_json(&read_text(path)?).with_context(|| path.display().to_string())
}

/// Parses JSON text.
pub fn parse_json<T: DeserializeOwned>(text: &str) -> Result<T> {
    if text.trim().is_empty() {
        return Err(anyhow!("the file is empty"));
    }
    serde_json::from_str(text).context("The input string is not a valid JSON")
}

fn read(path: &Path, decode: fn(&[u8]) -> Result<String, EncodingError>) -> Result<String> {
    let bytes = std::fs::read(path).with_context(|| format!("can't read {}", path.display()))?;
    decode(&bytes).with_context(|| format!("can't read {}", path.display()))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn errors_name_the_file_and_the_line() {
        let folder = tempfile::tempdir().unwrap();
        let path = folder.path().join("plan.json");
        let error = |content: &[u8]| {
            std::fs::write(&path, content).unwrap();
            format!("{:#}", read_json::<Vec<i32>>(&path).unwrap_err())
        };
        for (content, cause) in [
            (&b""[..], "the file is empty"),
            (b"[1,\n\"2\"]", "at line 2 column 3"),
            (b"[1,\n\"\xfc\"]", "line 2 isn't UTF-8"),
        ] {
            let text = error(content);
            assert!(text.contains("plan.json") && text.contains(cause), "{text}");
        }
        std::fs::write(&path, b"\xff\xfe[\x001\0]\0").unwrap();
        assert_eq!(read_json::<Vec<i32>>(&path).unwrap(), [1]);
        assert!(format!("{:#}", read_json::<i32>(&folder.path().join("none")).unwrap_err()).contains("No such file"));
    }
}
