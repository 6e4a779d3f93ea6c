//! Turns the key and value of a record into text.

use admin::internal_records::{decode_group_record, decode_share_state_record, decode_transaction_record};
use admin::printable::printable;
use anyhow::{Context as _, Result, bail};
use records::Record;

use crate::toolkit::options::Options;

/// Decodes the offset, key and value of a record in an internal topic.
type DecodeInternal = fn(i64, &[u8], Option<&[u8]>) -> Result<(String, Option<String>)>;

#[derive(Debug, Clone, Copy)]
pub(super) enum Decoder {
    Classes { key: Class, value: Class },
    Internal(DecodeInternal),
}

/// The supported decoder classes of Kafka's package `org.apache.kafka.tools.api`.
#[derive(Debug, Clone, Copy)]
pub(super) enum Class {
    String,
    Integer,
    Long,
}

impl Decoder {
    /// The decoder that the options select. `None` if keys and values aren't printed.
    pub(super) fn of(options: &Options) -> Result<Option<Self>> {
        if options.has("offsets-decoder") {
            return Ok(Some(Self::Internal(decode_group_record)));
        }
        if options.has("transaction-log-decoder") {
            return Ok(Some(Self::Internal(decode_transaction_record)));
        }
        if options.has("share-group-state-decoder") {
            return Ok(Some(Self::Internal(decode_share_state_record)));
        }
        let key = Class::of(options.value("key-decoder-class")?)?;
        let value = Class::of(options.value("value-decoder-class")?)?;
        let is_printed = options.has_any(&["print-data-log", "key-decoder-class", "value-decoder-class"]);
        Ok(is_printed.then_some(Self::Classes { key, value }))
    }

    /// Decodes the record's key and value into text.
    pub(super) fn decode(self, record: &Record) -> Result<(Option<String>, Option<String>)> {
        let offset = record.offset.0;
        match self {
            Self::Classes { key, value } => Ok((
                key.decode(record.key.as_deref())?,
                value.decode(record.value.as_deref())?,
            )),
            Self::Internal(decode) => {
                let key = record
                    .key
                    .as_deref()
                    .with_context(|| format!("the record at offset {offset} has no key"))?;
                let (key, value) = decode(offset, key, record.value.as_deref())
                    .unwrap_or_else(|error| (format!("Error at offset {offset}, skipping. {error}"), None));
                // JSON leaves some control characters as they are.
                let shown = |json: String| printable(&json).into_owned();
                Ok((Some(shown(key)), value.map(shown)))
            }
        }
    }
}

impl Class {
    fn of(name: Option<&str>) -> Result<Self> {
        match name {
            None | Some("org.apache.kafka.tools.api.StringDecoder") => Ok(Self::String),
            Some("org.apache.kafka.tools.api.IntegerDecoder") => Ok(Self::Integer),
            Some("org.apache.kafka.tools.api.LongDecoder") => Ok(Self::Long),
            Some(name) => bail!("the decoder {name} is not supported by klamm"),
        }
    }

    fn decode(self, bytes: Option<&[u8]>) -> Result<Option<String>> {
        const SHORT: &str = "the record is too short for a number";
        let Some(bytes) = bytes else { return Ok(None) };
        Ok(Some(match self {
            Self::String => String::from_utf8_lossy(bytes).into_owned(),
            Self::Integer => i32::from_be_bytes(*bytes.first_chunk().context(SHORT)?).to_string(),
            Self::Long => i64::from_be_bytes(*bytes.first_chunk().context(SHORT)?).to_string(),
        }))
    }
}
