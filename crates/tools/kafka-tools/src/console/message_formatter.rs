//! The formatters that `kafka-console-consumer --formatter` selects by their Java class names.

use std::collections::BTreeMap;

use anyhow::{Context as _, Result, bail};
use rdkafka::message::Message;

use super::record_lines::LineWriter;
use crate::dump_log::format_transaction_record;

const DEFAULT: &str = "org.apache.kafka.tools.consumer.DefaultMessageFormatter";
const TRANSACTION_LOG: &str = "org.apache.kafka.tools.consumer.TransactionLogMessageFormatter";

/// Converts records to output.
#[derive(Debug)]
pub(super) enum MessageFormatter {
    Default(LineWriter),
    /// Prints `__transaction_state` records as JSON objects. As in Kafka, nothing separates the objects.
    TransactionLog,
}

impl MessageFormatter {
    pub(super) fn new(class: Option<&str>, properties: &BTreeMap<String, String>) -> Result<Self> {
        match class.unwrap_or(DEFAULT) {
            DEFAULT => Ok(Self::Default(LineWriter::new(properties)?)),
            TRANSACTION_LOG => Ok(Self::TransactionLog),
            class => bail!("--formatter {class} is not supported by klamm: use {DEFAULT} or {TRANSACTION_LOG}"),
        }
    }

    pub(super) fn write(&self, record: &impl Message, out: &mut Vec<u8>) -> Result<()> {
        match self {
            Self::Default(writer) => writer.write(record, out),
            Self::TransactionLog => {
                let Some(key) = record.key() else { return Ok(()) };
                let text = format_transaction_record(key, record.payload())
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
        MessageFormatter::new(Some(TRANSACTION_LOG), &BTreeMap::new())?.write(&record, &mut out)?;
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
