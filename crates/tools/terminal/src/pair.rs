//! Parses `key=value` pairs in command-line arguments.

use crate::size::plain_value;

/// Reads `key=value`.
pub fn parse_pair(text: &str) -> Result<(String, String), String> {
    match text.split_once('=') {
        Some((key, value)) if !key.is_empty() => Ok((key.to_owned(), value.to_owned())),
        Some(_) | None => Err("expected key=value".to_owned()),
    }
}

/// Reads a configuration as `key=value`. Times and sizes may have units, as in `retention.ms=7d`.
pub fn parse_config(text: &str) -> Result<(String, String), String> {
    match text.split_once('=') {
        Some((key, value)) if !key.trim().is_empty() => {
            Ok((key.trim().to_owned(), plain_value(key.trim(), value.trim())?))
        }
        Some(_) | None => Err("expected key=value, as in retention.ms=7d".to_owned()),
    }
}
