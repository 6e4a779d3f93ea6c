//! The keys and values that `kafka-producer-perf-test` sends.

use admin::text_files::read_text;
use anyhow::{Context as _, Result, bail, ensure};
use rand::RngExt as _;
use rand::rngs::StdRng;
use regex::Regex;

use crate::toolkit::options::Options;
use crate::toolkit::report::write_line;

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

    pub(super) fn make(&mut self, number: u64, random: &mut StdRng) -> &[u8] {
        match self {
            Self::Letters(bytes) => {
                random.fill(&mut bytes[..]);
                bytes.iter_mut().for_each(|byte| *byte = b'A' + *byte % 26);
                bytes
            }
            Self::OneOf(payloads) => payloads[random.random_range(0..payloads.len())].as_bytes(),
            Self::Monotonic(text) => {
                *text = number.to_string();
                text.as_bytes()
            }
        }
    }
}

/// The keys, which are numbers below a limit.
#[derive(Debug, Clone, Copy)]
pub(super) enum Keys {
    None,
    InTurn(u64),
    Random(u64),
}

impl Keys {
    pub(super) fn of(options: &Options) -> Result<Self> {
        let distribution = options.value("key-distribution")?.unwrap_or("none");
        Ok(match (distribution, options.number("record-key-range")?) {
            (_, Some(0)) => bail!("--record-key-range should be greater than zero."),
            ("none", None) => Self::None,
            ("range", Some(limit)) => Self::InTurn(limit),
            ("random", Some(limit)) => Self::Random(limit),
            _ => bail!(
                "--key-distribution should be 'range' or 'random' with --record-key-range, and 'none' without it."
            ),
        })
    }

    pub(super) fn make(self, number: u64, random: &mut StdRng) -> Option<String> {
        match self {
            Self::None => None,
            Self::InTurn(limit) => Some((number % limit).to_string()),
            Self::Random(limit) => Some(random.random_range(0..limit).to_string()),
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
