//! `klamm get`: prints the latest value of a key.

use std::process::ExitCode;

use admin::brokers::Brokers;
use admin::key_places::{KeySearch, Partitioner, search_key};
use admin::schemas::Registry;
use admin::topics::describe_topics;
use admin::words::{join_ids, utc_text};
use anyhow::{Context as _, Result, bail};
use clap::Args;
use terminal::choices::Choice as _;
use terminal::connection_options::ConnectionArgs;
use terminal::output::{Output, note, write_bytes};
use terminal::progress::Progress;

use super::decoding::Decoding;
use crate::partition_faults::missing_partition;
use crate::produce::{fetch_encoder, from_hex};
use crate::record_format::{RecordFormat, json_of, message_of, write_json};

/// The exit code if no record has the key. An error has 1, and a wrong command line 2.
const MISSING: u8 = 3;
/// The exit code if the key's latest record is a tombstone.
const DELETED: u8 = 4;

/// `klamm get`.
#[derive(Debug, Args)]
pub struct GetArgs {
    /// The topic
    topic: String,
    /// The whole key
    #[arg(allow_negative_numbers = true)]
    key: String,
    /// KEY has two hexadecimal digits for each byte
    #[arg(long, conflicts_with = "key_schema")]
    hex: bool,
    /// KEY is JSON, and was written with a registered schema. A string needs no quotes [default: the latest version of TOPIC-key]
    #[arg(long, value_name = "SUBJECT[@VERSION]", num_args = 0..=1, require_equals = true, default_missing_value = "")]
    key_schema: Option<String>,
    /// The Protobuf message of the key [default: the schema's first]
    #[arg(long, value_name = "NAME", requires = "key_schema")]
    key_message: Option<String>,
    /// Search only this partition [default: all, because a key's partition can change]
    #[arg(short, long, value_parser = clap::value_parser!(i32).range(0..))]
    partition: Option<i32>,
    /// Search only the partition that this partitioner chooses today, which is faster
    #[arg(long, value_parser = Partitioner::parser(), conflicts_with = "partition")]
    partitioner: Option<Partitioner>,
    /// How to print the record: %k key, %v value, %t topic, %p partition, %o offset, %T timestamp, %h headers
    #[arg(short, long, value_parser = RecordFormat::parse)]
    format: Option<RecordFormat>,
    #[command(flatten)]
    decoding: Decoding,
    #[command(flatten)]
    connection: ConnectionArgs,
    #[command(flatten)]
    output: Output,
}

impl GetArgs {
    /// Searches the key and prints its value. Returns the exit code.
    pub async fn run(mut self) -> Result<ExitCode> {
        let mut brokers = Brokers::reach(&self.connection).await?;
        let topics = describe_topics(&mut brokers.take_any().await?, std::slice::from_ref(&self.topic)).await?;
        let topic = topics
            .first()
            .context("the response doesn't contain the topic; try again")?;
        self.decoding.start(&self.connection).await?;
        let (key, mut scope) = self.encoded_key().await?;
        let hashed = self
            .partitioner
            .and_then(|it| it.partition(&key, topic.partition_count));
        let partitions = match self.partition.or(hashed) {
            Some(index) => {
                if let Some(missing) = missing_partition(topic, index) {
                    bail!("{missing}");
                }
                scope += &format!(" in partition {index}. The others weren't searched");
                vec![index]
            }
            None => topic.partitions.iter().map(|it| it.partition).collect(),
        };
        let mut progress = Progress::begin();
        let search = search_key(brokers, &self.topic, &key, &partitions, &mut progress).await;
        progress.clear();
        self.print(&search?, &scope).await
    }

    /// The key's bytes, and words for how they were made.
    async fn encoded_key(&self) -> Result<(Vec<u8>, String)> {
        if let Some(choice) = &self.key_schema {
            let registry = Registry::of(&self.decoding.registry.applied_to(&self.connection)?);
            let (subject, message) = (format!("{}-key", self.topic), self.key_message.as_deref());
            let encoder = fetch_encoder(&registry, choice, &subject, message).await?;
            return Ok((encoder.key(&self.key, message)?, format!(" with {}", encoder.title)));
        }
        let bytes = match self.hex {
            true => {
                from_hex(&self.key).context("with --hex, the key must have two hexadecimal digits for each byte")?
            }
            false => self.key.clone().into_bytes(),
        };
        Ok((bytes, String::new()))
    }

    async fn print(&self, search: &KeySearch, scope: &str) -> Result<ExitCode> {
        let undecided = (!search.undecided.is_empty()).then(|| {
            let partitions = join_ids(&Vec::from_iter(search.undecided.iter().copied()));
            format!(
                "a record with this key waits behind an open transaction in partition {partitions}: see `klamm transaction list`"
            )
        });
        let Some((partition, record)) = search.latest() else {
            if let Some(undecided) = undecided {
                bail!("the key has no committed value yet, but {undecided}");
            }
            note(&format!("{} has no record with this key{scope}", self.topic));
            if search.has_binary_keys && !self.hex && self.key_schema.is_none() {
                note("some of its keys are binary: give such a key with --key-schema or --hex");
            }
            return Ok(ExitCode::from(MISSING));
        };
        if let Some(undecided) = undecided {
            note(&format!("warning: {undecided}"));
        }
        let (message, mut bytes) = (message_of(&self.topic, partition, record), Vec::new());
        let parts = self.decoding.parts(&message).await;
        self.decoding.check()?;
        if self.output.is_json() {
            write_json(&json_of(&message), &parts, &mut bytes)?;
        } else if record.value.is_some() {
            let format = self.format.clone().unwrap_or_else(|| RecordFormat::plain(false));
            format.write(&message, &parts, &mut bytes);
        }
        write_bytes(bytes)?;
        if record.value.is_some() {
            return Ok(ExitCode::SUCCESS);
        }
        let (time, offset) = (utc_text(record.timestamp.0), record.offset.0);
        note(&format!(
            "the key was deleted at {time}, by offset {offset} of {}-{partition}",
            self.topic
        ));
        Ok(ExitCode::from(DELETED))
    }
}
