//! `klamm topic undelete`.

use std::collections::BTreeSet;

use admin::brokers::Brokers;
use admin::connection::Connection;
use admin::output::{Output, note, table};
use admin::pair::parse_config;
use admin::topics::{
    DeletedTopic, Inspection, NO_UNDO, UndeleteOptions, Undeleted, choose_deletion, deleted_topics, parse_topic_id,
    read_acls,
};
use anyhow::{Context as _, Result, ensure};
use clap::Args;
use types::TopicId;

/// `klamm topic undelete`.
#[derive(Debug, Args)]
pub struct UndeleteArgs {
    /// Names of the deleted topics. First stop their clients, and any topic operator that would delete them again
    #[arg(required = true, value_name = "NAME")]
    names: Vec<String>,
    /// Bring the topic back under this name
    #[arg(long = "as", value_name = "NEW_NAME", conflicts_with = "replace")]
    new_name: Option<String>,
    /// If a new topic has the name, set it aside for `klamm log rescue --as`
    #[arg(long)]
    replace: bool,
    /// The id from `klamm topic list --deleted`, if several topics of this name were deleted
    #[arg(long, allow_hyphen_values = true, value_parser = parse_topic_id)]
    id: Option<TopicId>,
    /// Override a configuration, such as retention.ms, which acts at once; may be given more than once
    #[arg(short, long = "config", value_name = "KEY=VALUE", value_parser = parse_config)]
    configs: Vec<(String, String)>,
    /// Go on although brokers are down, or records may be missing
    #[arg(long)]
    accept_loss: bool,
    /// Go on although transactions were open at the deletion. One that was committed may be aborted in this topic
    #[arg(long)]
    accept_open_transactions: bool,
    #[command(flatten)]
    connection: Connection,
    #[command(flatten)]
    output: Output,
}

impl UndeleteArgs {
    pub(crate) async fn run(self) -> Result<()> {
        let is_for_one = self.new_name.is_some() || self.id.is_some();
        ensure!(
            self.names.len() == 1 || !is_for_one,
            "--as and --id take only one topic"
        );
        let all = deleted_topics(&mut self.connection.connect().await?)
            .await?
            .context(NO_UNDO)?;
        let mut brokers = Brokers::reach(&self.connection).await?;
        let (mut results, mut failures) = (Vec::new(), Vec::new());
        for name in BTreeSet::from_iter(&self.names) {
            match self.undelete(&mut brokers, &all, name).await {
                Ok(done) => {
                    failures.extend(
                        done.unfinished
                            .iter()
                            .map(|step| format!("{} is back, but {step}", done.topic)),
                    );
                    results.push(done);
                }
                Err(error) => failures.push(format!("{name}: {error:#}")),
            }
        }
        if !results.is_empty() {
            self.output.write(&results, |results| {
                let row = |done: &Undeleted| {
                    let groups = done.groups.iter().filter(|group| group.problem.is_none()).count();
                    [done.topic.clone(), done.topic_id.clone(), groups.to_string()]
                };
                table(&["undeleted", "new id", "groups restored"], results.iter().map(row))
            })?;
            note("Restart any client that was still running, because some don't follow a new topic id.");
        }
        ensure!(failures.is_empty(), failures.join("\n"));
        Ok(())
    }

    async fn undelete(&self, brokers: &mut Brokers, all: &[DeletedTopic], old_name: &str) -> Result<Undeleted> {
        let name = self.new_name.as_deref().unwrap_or(old_name);
        let options = UndeleteOptions {
            name: name.to_owned(),
            replace: self.replace,
            configs: self.configs.clone(),
            accept_loss: self.accept_loss,
            accept_open_transactions: self.accept_open_transactions,
        };
        let deleted = choose_deletion(all, old_name, name, self.id)?;
        if deleted.undeleted_as.is_some() {
            note(&format!(
                "{name} is back already. This run only commits missing offsets, and changes no configuration."
            ));
        }
        let inspection = Inspection::of(brokers, deleted.topic_id).await?;
        let doubts = inspection.doubts.clone();
        let undeletion = inspection.plan(brokers, &options).await?;
        let readers = read_acls(brokers, name).await?;
        // These notes are printed first, because a run after a lost reply can no longer find their facts.
        for doubt in doubts.losses.iter().chain(&doubts.open_transactions) {
            note(&format!("warning: {name}, {doubt}"));
        }
        if let Some(id) = undeletion.replaced() {
            note(&format!(
                "Setting the newer topic {name} aside. `klamm log rescue {name} --id {id} --as {name}-new` takes its records back, \
                 and `klamm log discard {name} --id {id}` deletes them."
            ));
        }
        let done = undeletion.apply(brokers).await?;
        match readers.as_deref() {
            None => {}
            Some([]) => note(&format!("No ACL allows or denies reading {name}.")),
            Some(acls) => note(&format!(
                "These ACLs decide who may read {name}:\n  {}",
                acls.join("\n  ")
            )),
        }
        Ok(done)
    }
}
