//! The formatters that `kafka-console-consumer --formatter` selects by their Java class names.

use std::collections::BTreeMap;

use admin::internal_records::{format_share_group_record, format_share_state_record, format_transaction_record};
use anyhow::{Context as _, Result, bail};
use terminal::clients::RawHeaders;

use super::record_lines::{LineWriter, line_properties};
use crate::toolkit::options::Options;

/// Formats the key and value of a record in an internal topic. Returns `None` for a record that isn't printed.
type FormatInternal = fn(&[u8], Option<&[u8]>) -> Result<Option<String>>;

const DEFAULT: &str = "org.apache.kafka.tools.consumer.DefaultMessageFormatter";
const TRANSACTION_LOG: &str = "org.apache.kafka.tools.consumer.TransactionLogMessageFormatter";
const SHARE_GROUP: &str = "org.apache.kafka.tools.consumer.ShareGroupMessageFormatter";
const SHARE_STATE: &str = "org.apache.kafka.tools.consumer.group.share.ShareGroupStateMessageFormatter";

/// Converts records to output.
#[derive(Debug)]
pub(super) enum MessageFormatter {
    Default(LineWriter),
    /// Prints the records of an internal topic as JSON objects. As in Kafka, nothing separates the objects.
    Internal(FormatInternal),
}

impl MessageFormatter {
    /// The formatter that the options select.
    pub(super) fn of(options: &Options) -> Result<Self> {
        let properties = line_properties(options, "formatter-config", "formatter-property")?;
        Self::new(options.value("formatter")?, &properties)
    }

    fn new(class: Option<&str>, properties: &BTreeMap<String, String>) -> Result<Self> {
        match class.unwrap_or(DEFAULT) {
            DEFAULT => Ok(Self::Default(LineWriter::new(properties)?)),
            TRANSACTION_LOG => Ok(Self::Internal(format_transaction_record)),
            SHARE_GROUP => Ok(Self::Internal(format_share_group_record)),
            SHARE_STATE => Ok(Self::Internal(format_share_state_record)),
            class => bail!(
                "--formatter {class} is not supported by klamm: use {DEFAULT}, {TRANSACTION_LOG}, {SHARE_GROUP} or {SHARE_STATE}"
            ),
        }
    }

    pub(super) fn write(&self, record: &impl RawHeaders, delivery_count: Option<i16>, out: &mut Vec<u8>) -> Result<()> {
        match self {
            Self::Default(writer) => writer.write(record, delivery_count, out),
            Self::Internal(format) => {
                let Some(key) = record.key() else { return Ok(()) };
                let text = format(key, record.payload())
                    .with_context(|| format!("Could not read record at offset {}", record.offset()))?;
                out.extend(text.unwrap_or_default().bytes());
            }
        }
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use rdkafka::Timestamp;
    use rdkafka::message::OwnedMessage;

    use super::*;

    fn formatted(key: &[u8], value: Option<&[u8]>) -> Result<String> {
        let record = OwnedMessage::new(
            value.map(Vec::from),
            Some(key.into()),
            String::new(),
            Timestamp::NotAvailable,
            0,
            9,
            None,
        );
        let mut out = Vec::new();
        MessageFormatter::new(Some(TRANSACTION_LOG), &BTreeMap::new())?.write(&record, None, &mut out)?;
        Ok(String::from_utf8(out)?)
    }

    #[test]
    fn transaction_records_become_json_and_unknown_types_are_skipped() {
        let key = b"\0\0\0\x01a";
        let removed = r#"{"key":{"type":0,"data":{"transactionalId":"a"}},"value":null}"#;
        assert_eq!(formatted(key, None).unwrap(), removed);
        let empty = formatted(key, Some(&[0; 37])).unwrap();
        assert!(
            empty.contains(r#""value":{"version":0,"data":{"producerId":0,"#),
            "{empty}"
        );
        assert_eq!(formatted(b"\0\x07", None).unwrap(), "");
        assert!(
            formatted(key, Some(&[0; 5]))
                .unwrap_err()
                .to_string()
                .ends_with("offset 9")
        );
    }

    #[test]
    fn other_classes_are_refused() {
        let error = MessageFormatter::new(Some("x.Y"), &BTreeMap::new()).unwrap_err();
        assert!(error.to_string().contains("not supported"));
    }
}
