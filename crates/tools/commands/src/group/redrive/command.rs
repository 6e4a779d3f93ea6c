//! The options of `klamm group redrive`, the course of a run, and its result.

use std::collections::{BTreeMap, BTreeSet};
use std::ops::Range;

use admin::brokers::Brokers;
use admin::groups::{
    DEAD_LETTER_TOPIC, QueueSettings, REDRIVE_GROUP_PREFIX, SHARE, TopicPartition, committed_offsets, listed_groups,
    readers_by_topic, share_offsets,
};
use admin::printable::printable;
use admin::topics::describe_topics;
use anyhow::{Context as _, Result, bail, ensure};
use clap::Args;
use serde::Serialize;
use terminal::clients::CODECS;
use terminal::connection_options::ConnectionArgs;
use terminal::output::{Output, note, table};

use super::letter::{Content, Letter};
use super::reader::Reader;
use super::sender::{Outgoing, Sender};

/// A transaction ends after this many records, or when it has this many bytes.
const RECORDS_MAX: usize = 1_000;
const BYTES_MAX: usize = 4 << 20;
/// A run remembers this many letters, to recognise a second letter of one record.
const REMEMBERED_MAX: usize = 1_000_000;
/// The number of unsendable letters that are named one by one.
const NOTES_MAX: u64 = 10;

/// `klamm group redrive`.
#[derive(Debug, Args)]
pub struct RedriveArgs {
    /// The share group. The consumer group and the transactional id klamm-redrive-NAME keep the progress
    name: String,
    /// The dead-letter topic [default: the group's errors.deadletterqueue.topic.name]
    #[arg(long, value_name = "TOPIC")]
    from: Option<String>,
    /// Skip dead letters whose record is gone, or that their topic refuses [default: stop at the first]
    #[arg(long)]
    skip_unsendable: bool,
    /// Send records back although other groups may read their topic, and get them twice [default: refuse]
    #[arg(long)]
    repeat_for_others: bool,
    /// Compression codec, for records that are too large for their topic without one
    #[arg(short = 'z', long, value_parser = CODECS, default_value = "none")]
    codec: String,
    /// Count the dead letters without sending them
    #[arg(long)]
    dry_run: bool,
    #[command(flatten)]
    connection: ConnectionArgs,
    #[command(flatten)]
    output: Output,
}

#[derive(Debug, Default, Serialize)]
#[serde(rename_all = "camelCase")]
struct Redriven {
    group: String,
    dead_letter_topic: String,
    executed: bool,
    partitions: Vec<RedrivenPartition>,
    /// Second letters of one record.
    duplicates: u64,
    /// Letters that can't be sent.
    unsendable: u64,
    /// Records that aren't letters of this group.
    foreign: u64,
}

#[derive(Debug, Serialize)]
#[serde(rename_all = "camelCase")]
struct RedrivenPartition {
    topic: String,
    partition: i32,
    records: u64,
}

/// One run of the command.
struct Run<'a> {
    args: &'a RedriveArgs,
    /// The group's partitions. Nothing is read from or written to others, because a letter's headers prove nothing:
    /// any producer of the dead-letter topic can write them.
    queues: BTreeSet<TopicPartition>,
    /// The topics that must get no record, each with the reason.
    shared: BTreeMap<String, String>,
    letters: Reader,
    sources: Reader,
    /// The offsets that the sources held when they were first read.
    extents: BTreeMap<TopicPartition, Range<i64>>,
    /// `None` in a dry run.
    sender: Option<Sender>,
    seen: BTreeSet<(i64, u64)>,
    sent: BTreeMap<TopicPartition, u64>,
    /// The size of the largest record that each topic has taken, with and without a key.
    largest: BTreeMap<(String, bool), usize>,
    result: Redriven,
}

impl RedriveArgs {
    pub(crate) async fn run(self) -> Result<()> {
        let (group, shown) = (&self.name, printable(&self.name));
        let mut brokers = Brokers::reach(&self.connection).await?;
        let listed = listed_groups(&mut brokers).await?;
        ensure!(
            listed.iter().any(|it| it.group == *group && it.kind == SHARE),
            "no share group {shown}; see `klamm group list`"
        );
        // With --from, the user needs no permission to see the settings.
        let settings = QueueSettings::of(&mut brokers, group).await;
        if settings.as_ref().is_ok_and(|settings| settings.ordered == Some(true)) {
            note(&format!(
                "warning: group {shown} keeps the order of each key, but a record that is sent back comes after the \
                 later records of its key"
            ));
        }
        let topic = match &self.from {
            Some(topic) => Some(topic.clone()),
            None => settings?.dead_letter_topic,
        };
        let topic =
            topic.with_context(|| format!("group {shown} has no {DEAD_LETTER_TOPIC}: name a topic with --from"))?;
        let described = describe_topics(&mut self.connection.connect().await?, std::slice::from_ref(&topic)).await?;
        let partitions = described.iter().flat_map(|topic| &topic.partitions);
        let places: Vec<TopicPartition> = partitions.map(|it| (topic.clone(), it.partition)).collect();

        let id = self.progress_id();
        // Without the permission on this group, librdkafka would only report a time-out.
        committed_offsets(&mut brokers, &id).await?;
        let queues = share_offsets(&mut brokers, group).await?.into_keys().collect();
        let shared = self.shared_topics(&mut brokers, &queues).await;
        let letters = Reader::new(&self.connection, &id, !self.dry_run)?;
        let sender = (!self.dry_run).then(|| self.sender(&letters));
        let mut run = Run {
            args: &self,
            sender: sender.transpose()?,
            queues,
            shared,
            letters,
            sources: Reader::new(&self.connection, &id, false)?,
            extents: BTreeMap::new(),
            seen: BTreeSet::new(),
            sent: BTreeMap::new(),
            largest: BTreeMap::new(),
            result: Redriven {
                group: group.clone(),
                dead_letter_topic: topic,
                executed: !self.dry_run,
                ..Redriven::default()
            },
        };
        let ended = run.all(&places, &id).await;
        if ended.is_ok() || !run.sent.is_empty() {
            self.output.write(&run.into_result(), text)?;
        }
        ended
    }

    /// Those topics of the group in which a record that is sent back may reach another group, each with the reason.
    async fn shared_topics(
        &self,
        brokers: &mut Brokers,
        queues: &BTreeSet<TopicPartition>,
    ) -> BTreeMap<String, String> {
        if self.repeat_for_others {
            return BTreeMap::new();
        }
        let readers = readers_by_topic(brokers).await;
        let shared = queues.iter().filter_map(|(topic, _)| {
            let reason = match &readers {
                Ok(readers) => {
                    let others = readers.get(topic)?.iter();
                    let others = others.filter(|it| **it != self.name && !it.starts_with(REDRIVE_GROUP_PREFIX));
                    let others = Vec::from_iter(others.map(|it| printable(it).to_string()));
                    if others.is_empty() {
                        return None;
                    }
                    format!(
                        "other groups read {topic}, and would get its records twice: {}",
                        others.join(", ")
                    )
                }
                Err(error) => format!("other groups may read {topic}, and would get its records twice: {error:#}"),
            };
            Some((topic.clone(), reason))
        });
        shared.collect()
    }

    fn progress_id(&self) -> String {
        format!("{REDRIVE_GROUP_PREFIX}{}", self.name)
    }

    fn sender(&self, letters: &Reader) -> Result<Sender> {
        Sender::new(&self.connection, &self.progress_id(), letters.group()?, &self.codec)
    }
}

impl Run<'_> {
    /// Sends the letters that exist now. A record that fails again at once is left to the next run.
    async fn all(&mut self, places: &[TopicPartition], progress_group: &str) -> Result<()> {
        let committed = self.letters.committed(places);
        let committed = committed.with_context(|| format!("reading the offsets of group {progress_group} failed"))?;
        for (place, held) in self.letters.extents(places)? {
            let start = committed.get(&place.1).copied();
            let start = start.filter(|next| (held.start..=held.end).contains(next));
            if held.end > 0 {
                self.partition(&place, start.unwrap_or(held.start)..held.end).await?;
            }
        }
        Ok(())
    }

    /// Sends the letters at these offsets. It commits even without letters, so that the progress doesn't expire.
    async fn partition(&mut self, place: &TopicPartition, mut unread: Range<i64>) -> Result<()> {
        let (mut records, mut bytes) = (Vec::new(), 0);
        while !unread.is_empty() {
            // A new leader may end the partition early. So only what was read counts as progress.
            let found = self.letters.first_from(place, unread.start).await?;
            let Some(found) = found.filter(|found| unread.contains(&found.offset)) else {
                break;
            };
            let offset = found.offset;
            unread.start = offset + 1;
            let Some(mut letter) = Letter::parse(found, &self.args.name) else {
                self.result.foreign += 1;
                continue;
            };
            match self.record_of(&mut letter).await?.and_then(Content::if_sendable) {
                Ok(content) if self.is_first(&letter, &content) => {
                    self.check_unshared(&letter.source.0)?;
                    let record = Outgoing {
                        letter_offset: offset,
                        source: letter.source,
                        content,
                    };
                    if self.is_untried(&record) {
                        if !records.is_empty() {
                            self.commit(&std::mem::take(&mut records), place, offset)?;
                        }
                        self.commit(&[record], place, unread.start)?;
                    } else {
                        bytes += record.content.size_bytes();
                        records.push(record);
                    }
                }
                Ok(_) => self.result.duplicates += 1,
                Err(reason) => {
                    if !self.args.skip_unsendable {
                        self.commit(&std::mem::take(&mut records), place, offset)?;
                    }
                    self.pass_over(place, offset, &reason)?;
                }
            }
            if records.len() >= RECORDS_MAX || bytes >= BYTES_MAX {
                self.commit(&std::mem::take(&mut records), place, unread.start)?;
                bytes = 0;
            }
        }
        self.commit(&records, place, unread.start)
    }

    /// Fails if another group may read the topic. A dry run warns once.
    fn check_unshared(&mut self, topic: &str) -> Result<()> {
        if let Some(reason) = self.shared.remove(topic) {
            let text = format!(
                "{reason}\nif they can take that, add --repeat-for-others; otherwise let a worker read {} itself",
                printable(&self.result.dead_letter_topic)
            );
            ensure!(self.args.dry_run, text);
            note(&format!("warning: {text}"));
        }
        Ok(())
    }

    /// Whether the topic hasn't yet taken such a record. It then goes alone, because a refusal aborts the transaction,
    /// and a group with `read_uncommitted` would get the other records twice.
    fn is_untried(&self, Outgoing { source, content, .. }: &Outgoing) -> bool {
        let largest = self.largest.get(&(source.0.clone(), content.key.is_some()));
        largest.is_none_or(|largest| content.size_bytes() > *largest)
    }

    /// Names a letter that can't be sent. Fails unless the run may go on.
    fn pass_over(&mut self, place: &TopicPartition, offset: i64, reason: &str) -> Result<()> {
        let fault = format!("the letter at offset {offset} of {}-{} {reason}", place.0, place.1);
        if !self.args.skip_unsendable && !self.args.dry_run {
            bail!("{}\n--skip-unsendable passes over such letters", printable(&fault));
        }
        self.result.unsendable += 1;
        if self.result.unsendable <= NOTES_MAX {
            note(&printable(&fault));
        }
        Ok(())
    }

    /// The letter's record, or the reason why it can't be sent.
    async fn record_of(&mut self, letter: &mut Letter) -> Result<Result<Content, String>> {
        let (source, offset) = (&letter.source, letter.source_offset);
        let name = format!("{}-{}", source.0, source.1);
        if !self.queues.contains(source) {
            return Ok(Err(format!("belongs to {name}, which isn't a partition of the group")));
        }
        if let Some(copy) = letter.copy.take() {
            return Ok(Ok(copy));
        }
        if !self.extents.contains_key(source) {
            self.extents.extend(self.sources.extents(std::slice::from_ref(source))?);
        }
        if self.extents.get(source).is_some_and(|held| held.contains(&offset))
            && let Some(found) = self.sources.first_from(source, offset).await?
            && found.offset == offset
        {
            if !letter.is_about(&found) {
                return Ok(Err(format!(
                    "has no copy, and {name} now has another record at offset {offset}"
                )));
            }
            return Ok(Ok(found.content));
        }
        Ok(Err(format!("has no copy, and {name} has no record at offset {offset}")))
    }

    fn is_first(&mut self, letter: &Letter, content: &Content) -> bool {
        if self.seen.len() >= REMEMBERED_MAX {
            self.seen.clear();
        }
        self.seen.insert(letter.identity(content))
    }

    fn commit(&mut self, records: &[Outgoing], place: &TopicPartition, next: i64) -> Result<()> {
        if let Some(sender) = &self.sender
            && let Err(error) = sender.send(records, place, next)
        {
            let Some(refusal) = sender.take_refusal().filter(|_| !records.is_empty()) else {
                let (topic, partition) = place;
                return Err(error.context(format!(
                    "sending the letters of {topic}-{partition} below offset {next} failed"
                )));
            };
            // librdkafka would go on with a gap in its sequence numbers.
            self.sender = Some(self.args.sender(&self.letters)?);
            if let [record] = records {
                let reason = format!("is refused by topic {}: {refusal}", record.source.0);
                self.pass_over(place, record.letter_offset, &reason)?;
            } else {
                for record in records {
                    self.commit(std::slice::from_ref(record), place, record.letter_offset + 1)?;
                }
            }
            return self.commit(&[], place, next);
        }
        for Outgoing { source, content, .. } in records {
            *self.sent.entry(source.clone()).or_default() += 1;
            let largest = self
                .largest
                .entry((source.0.clone(), content.key.is_some()))
                .or_default();
            *largest = content.size_bytes().max(*largest);
        }
        Ok(())
    }

    fn into_result(self) -> Redriven {
        let partitions = self
            .sent
            .into_iter()
            .map(|((topic, partition), records)| RedrivenPartition {
                topic,
                partition,
                records,
            });
        Redriven {
            partitions: partitions.collect(),
            ..self.result
        }
    }
}

fn text(result: &Redriven) -> String {
    let rows = result.partitions.iter();
    let rows = rows.map(|one| [one.topic.clone(), one.partition.to_string(), one.records.to_string()]);
    let mut lines = vec![match (result.partitions.is_empty(), result.executed) {
        (true, _) => format!("{} has no new letters to send", printable(&result.dead_letter_topic)),
        (false, true) => table(&["topic", "partition", "sent back"], rows),
        (false, false) => table(&["topic", "partition", "to send back"], rows),
    }];
    for (count, what) in [
        (result.duplicates, "second letters of one record"),
        (result.unsendable, "letters that can't be sent"),
        (result.foreign, "records that aren't letters of this group"),
    ] {
        lines.extend((count > 0).then(|| format!("{what}: {count}")));
    }
    lines.join("\n")
}
