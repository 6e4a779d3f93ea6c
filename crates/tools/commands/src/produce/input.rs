//! Turns a line of input into a record: text with an optional key, or the JSON that `klamm consume` writes.

use anyhow::{Context as _, Result, anyhow, bail, ensure};
use clap::{Args, ValueEnum};
use serde_json::{Map, Value};

use crate::record_time::RecordTime;

/// The format of the input.
#[derive(Debug, Clone, Copy, PartialEq, Eq, ValueEnum)]
enum InputFormat {
    Text,
    Json,
}

/// The options that say what a line means.
#[derive(Debug, Args)]
pub(super) struct Input {
    /// Split each record at this text, into key and value [default: records have no key]
    #[arg(short = 'k', long, visible_alias = "key", value_name = "SEPARATOR")]
    key_separator: Option<String>,
    /// The key of every record
    #[arg(long, value_name = "KEY", conflicts_with = "key_separator")]
    fixed_key: Option<String>,
    /// Write a null value for each key in the arguments or lines, or once for --fixed-key
    #[arg(long, conflicts_with = "key_separator")]
    tombstone: bool,
    /// Write empty values as null
    #[arg(short = 'Z', long)]
    empty_as_null: bool,
    /// With json, a line is a record as `klamm consume -o json` prints it, with key, value, headers and timestamp
    #[arg(short, long, value_enum, value_name = "FORMAT", default_value = "text")]
    input: InputFormat,
    /// With --input json, write each record to the partition that it names
    #[arg(long, conflicts_with = "partition")]
    keep_partitions: bool,
}

/// A record to write.
#[derive(Debug, Default, PartialEq, Eq)]
pub(super) struct Record {
    pub(super) key: Option<Vec<u8>>,
    pub(super) value: Option<Vec<u8>>,
    pub(super) headers: Vec<(String, Option<Vec<u8>>)>,
    pub(super) timestamp: Option<RecordTime>,
    pub(super) partition: Option<i32>,
}

impl Input {
    /// Whether a line can give its record a timestamp.
    pub(super) fn has_timestamps(&self) -> bool {
        matches!(self.input, InputFormat::Json)
    }

    /// Refuses options that contradict each other. Returns a warning if the separator looks like a key.
    pub(super) fn check(&self, has_arguments: bool) -> Result<Option<String>> {
        let is_json = self.input == InputFormat::Json;
        ensure!(
            !is_json || !(self.key_separator.is_some() || self.fixed_key.is_some() || self.tombstone),
            "with --input json, each record has its own key and value: omit -k, --fixed-key and --tombstone"
        );
        ensure!(is_json || !self.keep_partitions, "--keep-partitions needs --input json");
        ensure!(
            !(has_arguments && self.only_record().is_some()),
            "a tombstone has no value: give either --fixed-key, or the keys as arguments"
        );
        let word = self
            .key_separator
            .as_deref()
            .filter(|it| it.starts_with(char::is_alphanumeric));
        Ok(word.map(|word| {
            format!(
                "warning: -k splits each record at {word:?}, into key and value. To use it as the key, give --fixed-key"
            )
        }))
    }

    /// The record that the options describe completely, so that there is no input to read.
    pub(super) fn only_record(&self) -> Option<Record> {
        let key = self.fixed_key.as_ref().filter(|_| self.tombstone)?;
        Some(Record {
            key: Some(key.clone().into_bytes()),
            ..Record::default()
        })
    }

    /// The record in a line. `None` for an empty line among keys, pairs or JSON objects.
    pub(super) fn record(&self, line: Vec<u8>) -> Result<Option<Record>> {
        let mut record = Record::default();
        if self.input == InputFormat::Json {
            if line.trim_ascii().is_empty() {
                return Ok(None);
            }
            record = from_json(&line, self.keep_partitions)?;
        } else if self.tombstone {
            if line.is_empty() {
                return Ok(None);
            }
            record.key = Some(line);
        } else if let Some(separator) = self.key_separator.as_deref().filter(|it| !it.is_empty()) {
            let Some((key, value)) = split_once(&line, separator.as_bytes()) else {
                if line.trim_ascii().is_empty() {
                    return Ok(None);
                }
                bail!("no {separator:?} between key and value in {:?}", shortened(&line));
            };
            (record.key, record.value) = (Some(key.to_vec()), Some(value.to_vec()));
        } else {
            (record.key, record.value) = (self.fixed_key.clone().map(String::into_bytes), Some(line));
        }
        record.value.take_if(|value| self.empty_as_null && value.is_empty());
        Ok(Some(record))
    }
}

/// The reverse of `record_format::json_of`. Unknown fields and a missing value are errors, because a misspelt `value`
/// would otherwise write a tombstone.
fn from_json(line: &[u8], keep_partition: bool) -> Result<Record> {
    let mut object: Map<String, Value> = serde_json::from_slice(line).map_err(|error| {
        let (column, start) = (error.column(), shortened(line));
        anyhow!("no JSON object, at column {column} of {start:?}: each line needs a whole one, as from `jq -c`")
    })?;
    let key = take_bytes(&mut object, "key")?.flatten();
    let value = take_bytes(&mut object, "value")?.context("the field value is missing; for a tombstone, write null")?;
    let headers = match object.remove("headers") {
        None | Some(Value::Null) => Vec::new(),
        Some(Value::Array(headers)) => headers.into_iter().map(header).collect::<Result<_>>()?,
        Some(_) => bail!(HEADERS),
    };
    let timestamp = match object.remove("timestamp") {
        None | Some(Value::Null) => None,
        Some(Value::String(text)) => Some(RecordTime::parse(&text)),
        Some(time) => match time
            .as_i64()
            .context("timestamp must be milliseconds since 1970, or a time in quotes")?
        {
            -1 => None,
            // A copy keeps the timestamp that its original has.
            ms @ 0.. if object.contains_key("offset") => Some(Ok(RecordTime { ms, doubt: None })),
            ms => Some(RecordTime::parse(&ms.to_string())),
        },
    };
    let timestamp = timestamp.transpose().map_err(|why| anyhow!("timestamp: {why}"))?;
    let partition = object
        .remove("partition")
        .and_then(|it| i32::try_from(it.as_u64()?).ok());
    ensure!(
        partition.is_some() || !keep_partition,
        "--keep-partitions needs a number in the field partition"
    );
    let ignored = [
        "topic",
        "offset",
        "deliveryCount",
        "keyDecoded",
        "keyError",
        "valueDecoded",
        "valueError",
    ];
    if let Some(unknown) = object.keys().find(|name| !ignored.contains(&name.as_str())) {
        bail!("unknown field {unknown:?}: use key, keyHex, value, valueHex, headers, timestamp and partition");
    }
    Ok(Record {
        key,
        value,
        headers,
        timestamp,
        partition: partition.filter(|_| keep_partition),
    })
}

const HEADERS: &str = r#"headers must be a list, as in [{"name":"source","value":"web"}]"#;

fn header(header: Value) -> Result<(String, Option<Vec<u8>>)> {
    let Value::Object(mut object) = header else {
        bail!(HEADERS);
    };
    match (object.remove("name"), take_bytes(&mut object, "value")?) {
        (Some(Value::String(name)), Some(value)) if object.is_empty() => Ok((name, value)),
        _ => bail!(HEADERS),
    }
}

/// Removes the field `name` or its hexadecimal form. `None` if both are missing, and `Some(None)` for a null.
fn take_bytes(object: &mut Map<String, Value>, name: &str) -> Result<Option<Option<Vec<u8>>>> {
    match (object.remove(name), object.remove(&format!("{name}Hex"))) {
        (None, None) => Ok(None),
        (Some(Value::Null), None) => Ok(Some(None)),
        (Some(Value::String(text)), None) => Ok(Some(Some(text.into_bytes()))),
        (Some(_), None) => bail!("{name} must be a string or null; `jq -c '.{name} |= tojson'` makes it a string"),
        (None, Some(digits)) => {
            let bytes = digits.as_str().and_then(from_hex);
            let bytes = bytes.with_context(|| format!("{name}Hex must have two hexadecimal digits for each byte"))?;
            Ok(Some(Some(bytes)))
        }
        (Some(_), Some(_)) => bail!("give {name} or {name}Hex, not both"),
    }
}

pub(crate) fn from_hex(digits: &str) -> Option<Vec<u8>> {
    let digit = |byte: Option<&u8>| char::from(*byte?).to_digit(16);
    let byte = |pair: &[u8]| u8::try_from(digit(pair.first())? * 16 + digit(pair.get(1))?).ok();
    digits.as_bytes().chunks(2).map(byte).collect()
}

/// The beginning of a line, for an error message.
fn shortened(line: &[u8]) -> String {
    const LETTERS: usize = 60;
    let text = String::from_utf8_lossy(line);
    match text.char_indices().nth(LETTERS) {
        Some((end, _)) => format!("{}...", text.get(..end).unwrap_or_default()),
        None => text.into_owned(),
    }
}

/// Splits `line` at the first occurrence of `separator`. Returns `None` if the separator is empty or isn't found.
fn split_once<'a>(line: &'a [u8], separator: &[u8]) -> Option<(&'a [u8], &'a [u8])> {
    if separator.is_empty() {
        return None;
    }
    let at = line.windows(separator.len()).position(|window| window == separator)?;
    Some((line.get(..at)?, line.get(at + separator.len()..)?))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_line_splits_at_the_first_separator() {
        assert_eq!(split_once(b"a::b::c", b"::"), Some((&b"a"[..], &b"b::c"[..])));
        assert_eq!(split_once(b"abc", b":"), None);
        assert_eq!(split_once(b"abc", b""), None);
        assert_eq!(split_once(b":", b":"), Some((&b""[..], &b""[..])));
    }

    fn input(line: &str) -> Input {
        use clap::FromArgMatches as _;
        let command = clap::Command::new("")
            .no_binary_name(true)
            .arg(clap::Arg::new("partition").short('p'));
        Input::from_arg_matches(&Input::augment_args(command).get_matches_from(line.split_whitespace())).unwrap()
    }

    #[test]
    fn the_options_decide_what_is_key_and_value() {
        for (options, line, key, value) in [
            ("", "", None, Some("")),
            ("--key :", "a:b:c", Some("a"), Some("b:c")),
            ("-k : -Z", "a:", Some("a"), None),
            ("--fixed-key a", "bab", Some("a"), Some("bab")),
            ("--tombstone", "a", Some("a"), None),
        ] {
            let record = input(options).record(line.into()).unwrap().unwrap();
            let expected = (key.map(Vec::from), value.map(Vec::from));
            assert_eq!((record.key, record.value), expected, "{options}");
        }
        assert_eq!(input("-k ,").record(Vec::new()).unwrap(), None);
        let tombstone = input("--fixed-key a --tombstone");
        assert_eq!(tombstone.only_record().unwrap().value, None);
        tombstone.check(true).unwrap_err();
    }

    #[test]
    fn a_separator_that_is_a_word_gets_a_warning() {
        assert!(input("-k user1").check(false).unwrap().unwrap().contains("--fixed-key"));
        assert_eq!(input("-k ::").check(false).unwrap(), None);
    }

    #[test]
    fn json_keeps_nulls_empty_text_and_bytes() {
        let line = br#"{"topic":"t","partition":2,"offset":7,"timestamp":5,"keyHex":"fF00","value":null,
            "headers":[{"name":"a","value":null},{"name":"a","value":""},{"name":"b","valueHex":"80"}]}"#;
        let headers = [("a", None), ("a", Some(vec![])), ("b", Some(vec![0x80]))];
        let expected = Record {
            key: Some(vec![0xff, 0]),
            value: None,
            headers: headers.map(|(name, value)| (name.to_owned(), value)).into(),
            timestamp: Some(RecordTime { ms: 5, doubt: None }),
            partition: Some(2),
        };
        assert_eq!(from_json(line, true).unwrap(), expected);
        assert_eq!(from_json(line, false).unwrap().partition, None);
    }

    #[test]
    fn json_that_could_be_misread_is_refused() {
        for (line, cause) in [
            ("{", "jq -c"),
            (r#"{"key":"a","vaule":"b"}"#, "value is missing"),
            (r#"{"kye":"a","value":"b"}"#, "unknown field \"kye\""),
            (r#"{"value":{"a":1}}"#, "must be a string"),
            (r#"{"valueHex":"abc"}"#, "two hexadecimal digits"),
            (r#"{"value":"","valueHex":""}"#, "not both"),
            (r#"{"value":"","timestamp":"soon"}"#, "milliseconds"),
            (r#"{"value":"","timestamp":1798553840}"#, "1798553840000"),
            (r#"{"value":"","timestamp":1798553840.5}"#, "milliseconds"),
            (r#"{"value":"","headers":{"a":"b"}}"#, "must be a list"),
        ] {
            let error = from_json(line.as_bytes(), false).unwrap_err().to_string();
            assert!(error.contains(cause), "{line}: {error}");
        }
    }
}
