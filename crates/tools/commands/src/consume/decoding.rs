//! Decides whether records with a schema are decoded, and decodes them.

use std::cell::{Cell, RefCell};
use std::collections::BTreeSet;
use std::io::{self, IsTerminal as _};

use admin::connection::Connection;
use admin::printable::printable;
use admin::schemas::{Decoder, Framed};
use anyhow::{Result, ensure};
use clap::Args;
use schema::framing::{KEY_HEADER, SchemaId, VALUE_HEADER};
use terminal::clients::RawHeaders;
use terminal::output::note;
use terminal::registry_option::RegistryOption;

use crate::record_format::{Part, Parts};

/// The most schemas that get a warning. Each gets one.
const WARNINGS_MAX: usize = 10;

#[derive(Debug, Args)]
pub(super) struct Decoding {
    /// Treat keys and values that have a schema as JSON; -o json adds keyDecoded and valueDecoded
    /// [default: on a terminal, and with --registry]
    #[arg(long)]
    decode: bool,
    /// Use the bytes, even on a terminal
    #[arg(long, conflicts_with = "decode")]
    raw: bool,
    #[command(flatten)]
    pub(super) registry: RegistryOption,
    #[arg(skip)]
    decoder: Option<Box<Decoder>>,
    #[arg(skip)]
    is_terminal: bool,
    #[arg(skip)]
    was_unanswered: Cell<bool>,
    #[arg(skip)]
    warned: RefCell<BTreeSet<SchemaId>>,
}

impl Decoding {
    /// Fails if the options ask for decoding, and there is no registry.
    pub(super) async fn start(&mut self, connection: &Connection) -> Result<()> {
        let is_asked = self.is_asked();
        self.is_terminal = io::stdout().is_terminal();
        if !self.raw && (is_asked || self.is_terminal) {
            let decoder = Decoder::new(&self.registry.applied_to(connection)?);
            if is_asked {
                decoder.find_registry().await?;
            }
            self.decoder = Some(Box::new(decoder));
        }
        Ok(())
    }

    fn is_asked(&self) -> bool {
        self.decode || self.registry.is_given()
    }

    /// Fails if the options ask for decoding, and the registry has failed for a record.
    pub(super) fn check(&self) -> Result<()> {
        ensure!(
            !(self.was_unanswered.get() && self.is_asked()),
            "not all records are decoded, because the registry couldn't be asked"
        );
        Ok(())
    }

    /// The record's key and value, as they are filtered and printed.
    pub(super) async fn parts<'a>(&self, record: &'a impl RawHeaders) -> Parts<'a> {
        let mut parts = Parts::of(record);
        let Some(decoder) = &self.decoder else {
            return parts;
        };
        for (part, name, header) in [
            (&mut parts.key, "key", KEY_HEADER),
            (&mut parts.value, "value", VALUE_HEADER),
        ] {
            let header = record.raw_headers().filter(|(key, _)| *key == header.as_bytes()).last();
            if let Some(bytes) = part.bytes
                && let Some(framed) = Framed::of(bytes, header.and_then(|(_, value)| value))
                && let Some(decoded) = decoder.decode(framed).await
            {
                self.was_unanswered
                    .set(self.was_unanswered.get() || decoded.is_unanswered);
                let text = match &decoded.json {
                    Ok(json) => Some(printable(json).into_owned()),
                    Err(reason) => {
                        self.warn(record, name, decoded.id, reason);
                        self.is_terminal
                            .then(|| printable(&String::from_utf8_lossy(bytes)).into_owned())
                    }
                };
                *part = Part {
                    bytes: Some(bytes),
                    text,
                    failure: decoded.json.err(),
                };
            }
        }
        parts
    }

    fn warn(&self, record: &impl RawHeaders, part: &str, id: SchemaId, reason: &str) {
        let mut warned = self.warned.borrow_mut();
        if warned.len() < WARNINGS_MAX && warned.insert(id) {
            let (topic, partition, offset) = (record.topic(), record.partition(), record.offset());
            note(&format!(
                "warning: the {part} at offset {offset} of {topic}-{partition} isn't decoded with schema {id}: {reason}"
            ));
        }
    }
}
