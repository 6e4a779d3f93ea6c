//! `klamm topic undelete`.

use std::collections::BTreeSet;

use admin::brokers::Brokers;
use admin::command_line::CommandLine;
use admin::topics::{
    Accepted, DeletedTopic, NO_UNDO, RecoveryPlan, UndeleteOptions, Undeleted, Undeletion, choose_deletion,
    deleted_topics, parse_topic_id, read_acls,
};
use anyhow::{Context as _, Result, ensure};
use clap::Args;
use terminal::connection_options::ConnectionArgs;
use terminal::output::{Output, note, table};
use terminal::pair::parse_config;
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
    /// Override a setting, such as retention.ms, which applies at once; may be given more than once
    #[arg(short, long = "config", value_name = "KEY=VALUE", value_parser = parse_config)]
    configs: Vec<(String, String)>,
    /// Continue even if brokers are down, or records may be missing
    #[arg(long)]
    accept_loss: bool,
    /// Continue even if the outcome of an open transaction is lost. It is then usually aborted in this topic
    #[arg(long)]
    accept_open_transactions: bool,
    /// Continue even if the ACLs let more users read the new name than the old one
    #[arg(long)]
    accept_new_readers: bool,
    /// Continue even if groups are reading the topic that is replaced. They may skip or repeat records
    #[arg(long)]
    accept_running_groups: bool,
    /// Only show the plan. The exit code is 1 if a real run would stop
    #[arg(long)]
    dry_run: bool,
    #[command(flatten)]
    connection: ConnectionArgs,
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
        let (mut plans, mut results, mut failures) = (Vec::new(), Vec::new(), Vec::new());
        for name in BTreeSet::from_iter(&self.names) {
            match self.undelete(&mut brokers, &all, name, &mut plans).await {
                Ok(None) => {}
                Ok(Some(done)) => {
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
        if self.dry_run {
            self.output.write(&plans, |plans| RecoveryPlan::render(plans))?;
        } else if !results.is_empty() {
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

    /// Adds the topic's plan to `plans`, and carries it out unless this is a dry run.
    async fn undelete(
        &self,
        brokers: &mut Brokers,
        all: &[DeletedTopic],
        old_name: &str,
        plans: &mut Vec<RecoveryPlan>,
    ) -> Result<Option<Undeleted>> {
        let name = self.new_name.as_deref().unwrap_or(old_name);
        let options = UndeleteOptions {
            name: name.to_owned(),
            replace: self.replace,
            configs: self.configs.clone(),
        };
        let accepted = Accepted {
            loss: self.accept_loss,
            open_transactions: self.accept_open_transactions,
            new_readers: self.accept_new_readers,
            running_groups: self.accept_running_groups,
        };
        let deleted = choose_deletion(all, old_name, name, self.id)?;
        let undeletion = Undeletion::plan(brokers, deleted.topic_id, &options).await?;
        plans.push(undeletion.plan.clone());
        undeletion.plan.doubts.check(accepted)?;
        if self.dry_run {
            return Ok(None);
        }
        let readers = read_acls(brokers, name).await?;
        for line in undeletion.plan.announcements() {
            note(&line);
        }
        if let Some(id) = &undeletion.plan.replaced_id {
            let logs = |verb| {
                CommandLine::new(&self.connection, ["log", verb])
                    .name(name)
                    .option("--id", id)
            };
            let (rescue, discard) = (logs("rescue").option("--as", format!("{name}-new")), logs("discard"));
            note(&format!(
                "Setting the newer topic {name} aside. `{rescue}` takes its records back, and `{discard}` deletes them."
            ));
        }
        let done = undeletion.apply(brokers, accepted).await?;
        match readers.as_deref() {
            None => {}
            Some([]) => note(&format!("No ACL allows or denies reading {name}.")),
            Some(acls) => note(&format!(
                "These ACLs decide who may read {name}:\n  {}",
                acls.join("\n  ")
            )),
        }
        Ok(Some(done))
    }
}
