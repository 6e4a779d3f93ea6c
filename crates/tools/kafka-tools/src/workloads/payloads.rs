//! The values that `kafka-producer-perf-test` sends.

use admin::text_files::read_text;
use anyhow::{Context as _, Result, ensure};
use rand::RngExt as _;
use regex::Regex;
use terminal::output::write_line;

use crate::toolkit::options::Options;

/// librdkafka's largest `message.max.bytes`.
pub(super) const MAX_RECORD_BYTES: usize = 1_000_000_000;

#[derive(Debug)]
pub(super) enum Payloads {
    /// Random capital letters, new for each record, so that batches compress like those of Kafka's tool.
    Letters(Vec<u8>),
    /// A random value from this list, which is never empty.
    OneOf(Vec<String>),
    /// Each value is the record's sequential number.
    Monotonic(String),
}

impl Payloads {
    pub(super) fn of(options: &Options) -> Result<Self> {
        options.one_of(&["record-size", "payload-file", "payload-monotonic"])?;
        if let Some(size) = options.number("record-size")? {
            ensure!(
                (1..=MAX_RECORD_BYTES).contains(&size),
                "--record-size should be from 1 to {MAX_RECORD_BYTES}."
            );
            return Ok(Self::Letters(vec![0; size]));
        }
        let Some(file) = options.value("payload-file")? else {
            return Ok(Self::Monotonic(String::new()));
        };
        let path = std::path::absolute(file)?;
        write_line(&format!("Reading payloads from: {}", path.display()))?;
        let payloads = split(&read_text(&path)?, options.value("payload-delimiter")?.unwrap_or("\n"))?;
        write_line(&format!("Number of records read: {}", payloads.len()))?;
        Ok(Self::OneOf(payloads))
    }

    pub(super) fn make(&mut self, number: u64) -> &[u8] {
        match self {
            Self::Letters(bytes) => {
                rand::rng().fill(&mut bytes[..]);
                bytes.iter_mut().for_each(|byte| *byte = b'A' + *byte % 26);
                bytes
            }
            Self::OneOf(payloads) => payloads[rand::random_range(0..payloads.len())].as_bytes(),
            Self::Monotonic(text) => {
                *text = number.to_string();
                text.as_bytes()
            }
        }
    }
}

/// Splits `text` into payloads like Java's `Scanner`. A delimiter at the start or the end doesn't produce an empty
/// payload.
fn split(text: &str, delimiter: &str) -> Result<Vec<String>> {
    let delimiter = Regex::new(delimiter).context("--payload-delimiter isn't a valid regular expression")?;
    let mut parts = delimiter.split(text).map(str::to_owned).peekable();
    parts.next_if(String::is_empty);
    let mut payloads: Vec<String> = parts.collect();
    payloads.pop_if(|last| last.is_empty());
    ensure!(!payloads.is_empty(), "--payload-file contains no payloads");
    Ok(payloads)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_inner_payloads_can_be_empty() {
        assert_eq!(split("\na\n\nb\n", "\\n").unwrap(), ["a", "", "b"]);
        split("\n", "\n").unwrap_err();
        split("a", "(").unwrap_err();
    }
}
