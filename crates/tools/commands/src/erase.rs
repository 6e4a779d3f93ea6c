//! `klamm erase`.

use std::collections::BTreeSet;
use std::path::PathBuf;
use std::time::Duration;

use admin::brokers::Brokers;
use admin::erase::{Erasing, ErasureStatus, Place, PlaceState, erased_topics, erasure_status, forget_erasures};
use admin::printable::printable;
use admin::text_files::read_text;
use admin::words::{join_ids, thousands, utc_text};
use anyhow::{Context as _, Result, bail, ensure};
use clap::Args;
use serde_json::json;
use terminal::connection_options::ConnectionArgs;
use terminal::output::{Output, note, table};
use terminal::progress::Progress;

use crate::question::confirm;

/// The interval of the checks while the command waits.
const POLL: Duration = Duration::from_millis(500);

/// `klamm erase`.
#[derive(Debug, Args)]
#[expect(clippy::struct_excessive_bools, reason = "options of the command line")]
pub struct EraseArgs {
    /// Name of the topic [default with --status and --forget: all topics that have requests]
    #[arg(required_unless_present_any = ["status", "forget"])]
    topic: Option<String>,
    /// The keys, exactly as the records have them
    #[arg(value_name = "KEY", required_unless_present_any = ["keys_from", "status", "forget"])]
    keys: Vec<String>,
    /// Read the keys from this file, one on each line
    #[arg(long, value_name = "FILE")]
    keys_from: Option<PathBuf>,
    /// The keys are bytes in hexadecimal
    #[arg(long)]
    hex: bool,
    /// Don't count the records, and don't ask
    #[arg(short, long)]
    yes: bool,
    /// End when the request is stored. The brokers then hide the records, and rewrite their logs
    #[arg(long)]
    no_wait: bool,
    /// Check each place that may have a copy, and exit with 0 only if none is left
    #[arg(long, conflicts_with_all = ["keys", "keys_from", "hex", "yes", "no_wait"])]
    status: bool,
    /// Drop the finished requests from the metadata
    #[arg(long, conflicts_with_all = ["keys", "keys_from", "hex", "yes", "no_wait", "status"])]
    forget: bool,
    #[command(flatten)]
    connection: ConnectionArgs,
    #[command(flatten)]
    output: Output,
}

impl EraseArgs {
    /// Runs the command.
    ///
    /// # Errors
    /// The cluster refuses, or `--status` finds a place that may have a copy.
    pub async fn run(self) -> Result<()> {
        let keys = self.keys()?;
        let mut brokers = Brokers::reach(&self.connection).await?;
        let (topics, has_hidden) = match &self.topic {
            Some(topic) if !self.status && !self.forget => return self.erase(&mut brokers, topic, keys).await,
            Some(topic) => (vec![topic.clone()], false),
            None => {
                let list = erased_topics(&mut brokers).await?;
                (list.topics, list.has_hidden_topics)
            }
        };
        if self.status {
            if !topics.is_empty() || !has_hidden {
                self.show_status(&mut brokers, topics).await?;
            }
            ensure!(
                !has_hidden,
                "topics that you may not describe have requests: name a topic to check only that one"
            );
            return Ok(());
        }
        let mut forgotten = 0;
        for topic in &topics {
            forgotten += forget_erasures(&mut brokers, topic).await?;
        }
        self.output.write(&json!({ "forgotten": forgotten }), |_| {
            format!("forgot {forgotten} finished request(s)")
        })
    }

    fn keys(&self) -> Result<BTreeSet<Vec<u8>>> {
        let file = self
            .keys_from
            .as_deref()
            .map(read_text)
            .transpose()?
            .unwrap_or_default();
        let lines = key_lines(&file)?;
        let mut keys = BTreeSet::new();
        for (at, key) in self.keys.iter().map(String::as_str).chain(lines).enumerate() {
            // A shell variable that isn't set would erase the records of everybody without a key.
            ensure!(!key.is_empty(), "key {} is empty", at + 1);
            let bytes = if self.hex { from_hex(key) } else { Some(key.into()) };
            keys.insert(bytes.with_context(|| format!("key {} isn't hexadecimal, such as 00ff", at + 1))?);
        }
        Ok(keys)
    }

    async fn erase(&self, brokers: &mut Brokers, topic: &str, keys: BTreeSet<Vec<u8>>) -> Result<()> {
        let mut erasing = Erasing::begin(brokers, topic, keys).await?;
        if !self.yes {
            erasing.count(brokers, &mut Progress::begin()).await?;
            note(&plan_text(&erasing, &printable(topic)));
            let cluster = self.connection.bootstrap();
            confirm(&format!("Erase these records at {cluster}? This can't be undone."))?;
        }
        let id = erasing.store(brokers, &mut Progress::begin()).await?;
        note(&format!("Stored request {id}. A broker that has it hides the records."));
        if self.no_wait {
            let result = json!({ "topic": topic, "request": id, "keys": erasing.key_count() });
            return self.output.write(&result, |_| format!("stored request {id}"));
        }
        note("Waiting for the brokers. If you stop this command, they go on.");
        loop {
            let status = erasure_status(brokers, topic).await;
            let status =
                status.context("the request is stored, but its status is unknown: see `klamm erase --status`")?;
            if status.places.iter().all(|place| place.state != PlaceState::Pending) {
                return self.output.write(&status, status_text);
            }
            tokio::time::sleep(POLL).await;
        }
    }

    async fn show_status(&self, brokers: &mut Brokers, mut topics: Vec<String>) -> Result<()> {
        let mut all: Vec<ErasureStatus> = Vec::new();
        while let Some(topic) = topics.get(all.len()) {
            let status = erasure_status(brokers, topic).await?;
            ensure!(
                status.requests > 0,
                "topic {} has no request to erase keys",
                printable(topic)
            );
            let new = Vec::from_iter(status.follow_ups.iter().filter(|it| !topics.contains(it)).cloned());
            topics.extend(new);
            all.push(status);
        }
        self.output.write(&all, |all| match all.is_empty() {
            true => "There is no request to erase keys.".to_owned(),
            false => Vec::from_iter(all.iter().map(status_text)).join("\n\n"),
        })?;
        if all.iter().any(|status| !status.is_erased) {
            bail!("copies may be left");
        }
        Ok(())
    }
}

/// An invisible character would make a key match nothing, and the status would call that erased.
fn key_lines(file: &str) -> Result<Vec<&str>> {
    let is_blank = |letter: char| letter.is_whitespace() || letter == '\u{feff}';
    let mut keys = Vec::new();
    for (at, line) in file.lines().enumerate() {
        let key = line.trim_matches(is_blank);
        if !key.is_empty() {
            ensure!(
                key == line,
                "line {} of the file begins or ends with a blank: remove it, or use --hex if the key has it",
                at + 1
            );
            keys.push(key);
        }
    }
    Ok(keys)
}

fn from_hex(text: &str) -> Option<Vec<u8>> {
    let digit = |letter: u8| u8::try_from(char::from(letter).to_digit(16)?).ok();
    let (pairs, rest) = text.as_bytes().as_chunks::<2>();
    let bytes = pairs
        .iter()
        .map(|[high, low]| Some((digit(*high)? << 4) | digit(*low)?));
    bytes.collect::<Option<_>>().filter(|_| rest.is_empty())
}

fn plan_text(erasing: &Erasing, topic: &str) -> String {
    let (records, found, keys) = (thousands(erasing.records()), erasing.found_keys(), erasing.key_count());
    let mut lines = vec![match erasing.description.topic_id.is_empty() {
        true => format!("Topic {topic} is deleted."),
        false => format!("Topic {topic} has {records} record(s) of {found} of the {keys} key(s)."),
    }];
    if erasing.writes_tombstones() && found > 0 {
        lines.push("The topic is compacted, so each of these keys gets a tombstone.".to_owned());
    }
    if let kept @ 1.. = erasing.description.kept_topics {
        lines.push(format!(
            "The keys are also erased in {kept} deleted topic(s) of this name, whose records aren't counted."
        ));
    }
    lines.join("\n")
}

fn status_text(status: &ErasureStatus) -> String {
    let row = |place: &Place| {
        let state = match (place.state, place.until_ms) {
            (PlaceState::Erased, _) => "erased".to_owned(),
            (PlaceState::Expiring, Some(until_ms)) => format!("until {}", utc_text(until_ms)),
            (PlaceState::Pending | PlaceState::Expiring, _) => "not yet".to_owned(),
            (PlaceState::Unchecked, _) => "couldn't check".to_owned(),
        };
        let detail = match place.details.as_slice() {
            [] => String::new(),
            [only] => only.clone(),
            [first, more @ ..] => format!("{first} (and {} more)", more.len()),
        };
        let brokers = join_ids(&Vec::from_iter(place.brokers.iter().copied()));
        [place.place.clone(), brokers, state, detail]
    };
    format!(
        "Topic {}: {} request(s) with {} key(s), the last at {}\n{}\n{}",
        printable(&status.topic),
        status.requests,
        thousands(status.keys),
        utc_text(status.requested_ms.unwrap_or_default()),
        table(&["place", "brokers", "state", "detail"], status.places.iter().map(row)),
        status.notes.join("\n")
    )
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_blank_around_a_key_in_a_file_is_refused() {
        assert_eq!(key_lines("ann\r\n\r\n \nbob b").unwrap(), ["ann", "bob b"]);
        for wrong in ["a\nb ", "a\n\tb", "a\nb\r", "a\nb\u{a0}", "a\n\u{feff}b"] {
            assert!(
                key_lines(wrong).unwrap_err().to_string().contains("line 2"),
                "{wrong:?}"
            );
        }
    }

    #[test]
    fn a_hexadecimal_key_has_whole_bytes() {
        assert_eq!(from_hex("00fF1a"), Some(vec![0, 255, 26]));
        for wrong in ["0", "0g", "+1", "0x00", "ä"] {
            assert_eq!(from_hex(wrong), None, "{wrong}");
        }
    }
}
