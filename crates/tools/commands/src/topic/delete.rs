//! `klamm topic delete`.

use std::collections::BTreeSet;

use admin::brokers::Brokers;
use admin::command_line::CommandLine;
use admin::connection::Cluster;
use admin::error_advice::{Refusal, is_refused_with};
use admin::mirrors::check_no_group_has_moved;
use admin::topics::{DeletedTopic, Deletion, Remains, check_room, deleted_topics, deletion_warning, parse_topic_id};
use admin::words::{join_ids, utc_text};
use anyhow::{Result, ensure};
use clap::Args;
use serde::Serialize;
use terminal::connection_options::ConnectionArgs;
use terminal::output::{Output, note, table};
use types::{ErrorCode, TopicId};

use crate::question::{ask, confirm};

/// `klamm topic delete`.
#[derive(Debug, Args)]
pub struct DeleteArgs {
    /// Names of the topics
    #[arg(required = true, value_name = "NAME")]
    names: Vec<String>,
    /// Succeed if a topic doesn't exist
    #[arg(long)]
    if_exists: bool,
    /// Keep nothing for `klamm topic undelete`. Also erases the deleted topics and the set-aside logs of this name, or fails
    #[arg(long)]
    purge: bool,
    /// Delete or purge only the topic with this id, if several have had the name
    #[arg(long, allow_hyphen_values = true, value_parser = parse_topic_id)]
    id: Option<TopicId>,
    /// Delete a mirrored topic although groups have committed offsets in it here
    #[arg(long)]
    accept_lost_offsets: bool,
    /// Don't ask about a topic that is internal or too large to keep, or before purging an existing one or set-aside logs
    #[arg(short, long)]
    yes: bool,
    #[command(flatten)]
    connection: ConnectionArgs,
    #[command(flatten)]
    output: Output,
}

#[derive(Debug, Serialize)]
#[serde(rename_all = "camelCase")]
struct Outcome {
    topic: String,
    deleted: bool,
    #[serde(skip_serializing_if = "Option::is_none")]
    kept_until_ms: Option<i64>,
    #[serde(skip_serializing_if = "Vec::is_empty")]
    brokers_without_room: Vec<i32>,
}

impl DeleteArgs {
    pub(crate) async fn run(self) -> Result<()> {
        let mut cluster = self.connection.connect().await?;
        let (mut deletions, mut failures, mut seen) = (Vec::new(), Vec::new(), BTreeSet::new());
        for name in self.names.iter().filter(|name| seen.insert(*name)) {
            match Deletion::plan(&mut cluster, name).await {
                Ok(other) if self.id.is_some() && self.id != other.id => deletions.push(Deletion {
                    id: None,
                    exists: false,
                    ..other
                }),
                Ok(deletion) => deletions.push(deletion),
                Err(error) if error.is::<Refusal>() => failures.push(error.to_string()),
                Err(error) => return Err(error),
            }
        }
        for deletion in deletions.iter().filter(|it| it.exists && !self.accept_lost_offsets) {
            check_no_group_has_moved(&self.connection, deletion).await?;
        }
        let kept = if self.purge {
            deleted_topics(&mut cluster).await?
        } else {
            None
        };
        let names = Vec::from_iter(deletions.iter().map(|it| it.topic.clone()));
        // Apache Kafka neither keeps topics nor sets logs aside.
        let aside = match &kept {
            Some(_) if !names.is_empty() => Some(self.aside_to_purge(&names).await?),
            _ => None,
        };
        let earlier = self.earlier_to_purge(kept.unwrap_or_default(), &deletions)?;
        self.warn(&mut deletions, &earlier).await?;
        let mut done = Vec::new();
        for deletion in deletions {
            let is_aside = aside
                .iter()
                .flat_map(|it| &it.logs)
                .any(|log| log.topic == deletion.topic);
            match self.delete(&mut cluster, &deletion, &earlier).await {
                Ok(()) => done.push((deletion, true)),
                Err(error)
                    if (self.if_exists || is_aside) && is_refused_with(&error, ErrorCode::UnknownTopicOrPartition) =>
                {
                    done.push((deletion, is_aside))
                }
                Err(error) if error.is::<Refusal>() => failures.push(error.to_string()),
                Err(error) => failures.push(format!("deleting topic {}: {error:#}", deletion.topic)),
            }
        }
        if !done.is_empty() {
            if let Some(aside) = aside {
                let purged = Vec::from_iter(done.iter().map(|(it, _)| it.topic.clone()));
                if let Err(error) = self.purge_aside(&purged, &aside).await {
                    let line = CommandLine::new(&self.connection, ["topic", "delete"]);
                    let line = purged
                        .iter()
                        .fold(line, |line, name| line.name(name))
                        .options("--id", self.id);
                    let line = line.flag("--purge").flag("--if-exists");
                    failures.push(format!("the purge isn't complete: {error:#}\n`{line}` finishes it"));
                }
            }
            self.report(&mut cluster, done).await?;
        }
        ensure!(failures.is_empty(), failures.join("\n"));
        Ok(())
    }

    /// The deleted topics that `--purge` erases. If their name is in use again, the operator may mean only one of them.
    fn earlier_to_purge(&self, mut earlier: Vec<DeletedTopic>, deletions: &[Deletion]) -> Result<Vec<DeletedTopic>> {
        earlier.retain(|it| it.undeleted_as.is_none() && self.id.is_none_or(|id| id == it.topic_id));
        for Deletion { topic, id, .. } in deletions {
            let choices =
                Vec::from_iter(earlier.iter().filter(|it| it.topic == *topic).map(DeletedTopic::choice)).join("\n");
            if let Some(id) = id.filter(|_| !self.yes && !choices.is_empty()) {
                note(&format!(
                    "Several topics have had the name {topic}. To purge only one, give its id:\n{choices}\n  --id {id}: exists now"
                ));
                confirm("Purge all of them? This can't be undone.")?;
            }
        }
        Ok(earlier)
    }

    /// Says what is lost with an internal, large or purged topic.
    /// Asks only on a terminal, so that scripts keep working.
    async fn warn(&self, deletions: &mut [Deletion], earlier: &[DeletedTopic]) -> Result<()> {
        if !self.purge && deletions.iter().any(|deletion| deletion.keep_ms > 0) {
            let silent = check_room(&mut Brokers::reach(&self.connection).await?, deletions).await;
            if !silent.is_empty() {
                note(&format!(
                    "note: couldn't check whether broker {} has room to keep the logs",
                    join_ids(&silent)
                ));
            }
        }
        let names = Vec::from_iter(deletions.iter().filter(|it| it.exists).map(|it| it.topic.clone()));
        let mut warnings: Vec<String> = names.iter().filter_map(|name| deletion_warning(name)).collect();
        warnings.extend(
            deletions
                .iter()
                .filter_map(Deletion::room_warning)
                .map(|text| format!("warning: {text}")),
        );
        if !warnings.is_empty() {
            note(&warnings.join("\n"));
        }
        // `earlier_to_purge` has asked about the names that deleted topics have, too.
        let question = if self.purge && names.iter().any(|name| earlier.iter().all(|it| it.topic != *name)) {
            let (names, cluster) = (names.join(", "), self.connection.bootstrap());
            format!("Erase the running topic(s) {names} on {cluster}? This can't be undone.")
        } else if warnings.is_empty() {
            return Ok(());
        } else {
            "Delete anyway?".to_owned()
        };
        ensure!(self.yes || ask(&question)? != Some(false), "no topic was deleted");
        Ok(())
    }

    async fn delete(&self, cluster: &mut Cluster, deletion: &Deletion, earlier: &[DeletedTopic]) -> Result<()> {
        let timeout_ms = self.connection.timeout_ms();
        if !self.purge {
            return deletion.apply(cluster, timeout_ms).await;
        }
        let earlier = Vec::from_iter(earlier.iter().filter(|it| it.topic == deletion.topic));
        if deletion.exists || earlier.is_empty() {
            deletion.purge(cluster, timeout_ms).await?;
        }
        for deleted in earlier {
            deleted.purge(cluster).await?;
        }
        Ok(())
    }

    /// The set-aside logs that `--purge` erases. After a loss of metadata they are the only copy, so it always asks.
    async fn aside_to_purge(&self, names: &[String]) -> Result<Remains> {
        let mut aside = Remains::find(&self.connection, names).await?;
        aside.narrow_to(self.id);
        let bytes: u64 = aside.logs.iter().map(|log| log.size_bytes).sum();
        if bytes > 0 && !self.yes {
            let (count, list) = (aside.logs.len(), CommandLine::new(&self.connection, ["log", "list"]));
            note(&format!(
                "The brokers have set aside {count} log(s) of this name, with {bytes} bytes. They may be the only copy of their records: see `{list}`."
            ));
            confirm("Erase them too? This can't be undone.")?;
        }
        Ok(aside)
    }

    /// Fails unless no broker has a set-aside log of these topics any more.
    async fn purge_aside(&self, names: &[String], agreed: &Remains) -> Result<()> {
        let mut aside = Remains::find(&self.connection, names).await?;
        let others = aside.narrow_to(self.id);
        let others = others.iter().filter(|log| log.size_bytes > 0);
        for (topic, id) in BTreeSet::from_iter(others.map(|log| (&log.topic, log.id_text()))) {
            let discard = CommandLine::new(&self.connection, ["log", "discard"])
                .name(topic)
                .option("--id", id);
            note(&format!(
                "note: another topic named {topic} has logs that are set aside. `{discard}` erases them."
            ));
        }
        Ok(aside.erase(&self.connection, agreed).await?.into_result()?)
    }

    /// Prints the table, and notes what is kept.
    async fn report(&self, cluster: &mut Cluster, done: Vec<(Deletion, bool)>) -> Result<()> {
        let kept = deleted_topics(cluster).await.map(Option::unwrap_or_default);
        let (mut results, mut notes) = (Vec::new(), Vec::new());
        for (deletion, deleted) in done {
            let entry = kept.iter().flatten().find(|it| Some(it.topic_id) == deletion.id);
            let (topic, kept_until_ms) = (deletion.topic, entry.map(|it| it.kept_until_ms));
            let command = |verb| {
                CommandLine::new(&self.connection, ["topic", verb])
                    .name(&topic)
                    .options("--id", deletion.id)
            };
            let (undelete, purge) = (command("undelete"), command("delete").flag("--purge"));
            notes.extend(deleted.then(|| match kept_until_ms.map(utc_text) {
                Some(time) if !deletion.without_room.is_empty() => format!("Only the logs of {topic} that fit are kept, until {time}."),
                Some(time) => format!(
                    "The records, configs and groups' offsets of {topic} are kept until {time}, unless a disk needs the space.\n\
                     `{undelete}` brings them back.\n`{purge}` erases them."
                ),
                None if kept.is_err() => format!("Couldn't check whether {topic} is kept: see `klamm topic list --deleted`."),
                None if deletion.has_bucket => format!("This deletion of {topic} can't be undone. The bucket keeps its backup for klamm.bucket.keep.ms."),
                None => format!("This deletion of {topic} can't be undone."),
            }));
            results.push(Outcome {
                topic,
                deleted,
                kept_until_ms,
                brokers_without_room: deletion.without_room,
            });
        }
        self.output.write(&results, |results| {
            let word = |deleted: bool| if deleted { "yes" } else { "no" }.to_owned();
            table(
                &["topic", "deleted"],
                results.iter().map(|topic| [topic.topic.clone(), word(topic.deleted)]),
            )
        })?;
        for text in notes {
            note(&text);
        }
        Ok(())
    }
}
