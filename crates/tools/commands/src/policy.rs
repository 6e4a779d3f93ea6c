//! `klamm policy`: lists, sets and deletes the rules for topics with a prefix.

use admin::brokers::Brokers;
use admin::mirrors::bytes_text;
use admin::policies::{self, Policy, PolicyStatus};
use admin::words::or_dash;
use anyhow::{Context as _, Result, ensure};
use clap::{Args, Subcommand, ValueEnum};
use serde_json::{Value, json};
use terminal::connection_options::ConnectionArgs;
use terminal::duration::parse_duration;
use terminal::output::{Output, table, warn};
use terminal::size::{parse_bytes, plain_value};

const MISSING: &str = "this prefix has no policy; see `klamm policy list`";

/// Commands for policies.
#[derive(Debug, Subcommand)]
pub enum PolicyCommand {
    /// List the policies, and what their topics use.
    List(Common),
    /// Show the rules of a policy, and the topics that break them.
    Describe(Target),
    /// Create a policy, or change some of its rules. No existing topic is changed.
    Set(Box<SetArgs>),
    /// Delete a policy with all its rules. Its topics stay.
    Delete(Target),
}

/// The options of all commands for policies.
#[derive(Debug, Args)]
pub struct Common {
    #[command(flatten)]
    connection: ConnectionArgs,
    #[command(flatten)]
    output: Output,
}

/// One policy.
#[derive(Debug, Args)]
pub struct Target {
    /// The start of the topics' names, as in 'payments.*', or '*' for all topics
    #[arg(value_parser = parse_prefix)]
    prefix: String,
    #[command(flatten)]
    common: Common,
}

/// `klamm policy set`.
#[derive(Debug, Args)]
pub struct SetArgs {
    /// The fewest replicas of each partition
    #[arg(long, value_name = "COUNT")]
    min_replicas: Option<u32>,
    /// The lowest min.insync.replicas
    #[arg(long, value_name = "COUNT")]
    min_insync_replicas: Option<u32>,
    /// The most partitions of one topic
    #[arg(long, value_name = "COUNT")]
    max_partitions: Option<u32>,
    /// The most partitions of all its topics together
    #[arg(long, value_name = "COUNT")]
    max_total_partitions: Option<u32>,
    /// The longest retention.ms, with a unit, as in 30d
    #[arg(long, value_name = "TIME", value_parser = parse_retention)]
    max_retention: Option<u64>,
    /// The size of all its topics together, without replicas, at which producers are refused
    #[arg(long, value_name = "SIZE", value_parser = parse_bytes)]
    max_bytes: Option<u64>,
    /// A setting that topics may not set, or a value that they may not have; may be given more than once
    #[arg(long, value_name = "KEY[=VALUE]", value_parser = parse_setting)]
    forbid: Vec<String>,
    /// Remove an entry of --forbid; may be given more than once
    #[arg(long, value_name = "KEY[=VALUE]", value_parser = parse_setting)]
    allow: Vec<String>,
    /// Remove a rule; may be given more than once
    #[arg(long, value_name = "RULE")]
    unset: Vec<Rule>,
    /// Show the result, and change nothing
    #[arg(long)]
    dry_run: bool,
    #[command(flatten)]
    target: Target,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, ValueEnum)]
enum Rule {
    MinReplicas,
    MinInsyncReplicas,
    MaxPartitions,
    MaxTotalPartitions,
    MaxRetention,
    MaxBytes,
}

/// A policy with all that is shown of it.
#[derive(Debug)]
struct Shown {
    policy: Policy,
    status: PolicyStatus,
    stored_bytes: Option<u64>,
}

impl PolicyCommand {
    /// Runs the command and writes its result to standard output.
    pub async fn run(self) -> Result<()> {
        match self {
            Self::List(common) => {
                let statuses = policies::statuses(&mut common.connection.connect().await?).await?;
                let all = common.measure(statuses, None).await;
                common
                    .output
                    .write(&Vec::from_iter(all.iter().map(Shown::json)), |_| overview(&all))
            }
            Self::Describe(Target { prefix, common }) => {
                let status = policies::describe(&mut common.connection.connect().await?, &prefix).await?;
                common.show("", status.context(MISSING)?).await
            }
            Self::Set(args) => args.run().await,
            Self::Delete(Target { prefix, common }) => {
                let is_deleted = policies::delete(&mut common.connection.connect().await?, &prefix, false).await?;
                ensure!(is_deleted, MISSING);
                let result = json!({ "prefix": prefix, "deleted": true });
                common
                    .output
                    .write(&result, |_| format!("deleted the policy for {prefix}*"))
            }
        }
    }
}

impl SetArgs {
    async fn run(&self) -> Result<()> {
        let Target { prefix, common } = &self.target;
        let mut cluster = common.connection.connect().await?;
        let old = policies::describe(&mut cluster, prefix).await?;
        let policy = self.applied_to(old.and_then(|old| old.policy).unwrap_or_default())?;
        let status = policies::set(&mut cluster, &policy, self.dry_run).await?;
        let verb = if self.dry_run { "would set" } else { "set" };
        common
            .show(&format!("{verb} the policy for {prefix}*\n\n"), status)
            .await
    }

    fn applied_to(&self, old: Policy) -> Result<Policy> {
        let mut forbidden_settings = old.forbidden_settings;
        for setting in &self.allow {
            ensure!(
                forbidden_settings.contains(setting),
                "the policy doesn't forbid {setting}"
            );
        }
        forbidden_settings.retain(|setting| !self.allow.contains(setting));
        forbidden_settings.extend(self.forbid.iter().cloned());
        Ok(Policy {
            prefix: self.target.prefix.clone(),
            min_replicas: self.choose(Rule::MinReplicas, self.min_replicas, old.min_replicas)?,
            min_insync_replicas: self.choose(
                Rule::MinInsyncReplicas,
                self.min_insync_replicas,
                old.min_insync_replicas,
            )?,
            max_partitions: self.choose(Rule::MaxPartitions, self.max_partitions, old.max_partitions)?,
            max_total_partitions: self.choose(
                Rule::MaxTotalPartitions,
                self.max_total_partitions,
                old.max_total_partitions,
            )?,
            max_retention_ms: self.choose(Rule::MaxRetention, self.max_retention, old.max_retention_ms)?,
            max_bytes: self.choose(Rule::MaxBytes, self.max_bytes, old.max_bytes)?,
            forbidden_settings,
        })
    }

    fn choose<T>(&self, rule: Rule, given: Option<T>, old: Option<T>) -> Result<Option<T>> {
        let is_unset = self.unset.contains(&rule);
        ensure!(!is_unset || given.is_none(), "give a rule either a value or to --unset");
        Ok(given.or(old).filter(|_| !is_unset))
    }
}

impl Common {
    /// Adds the sizes. Without them, the rules are still shown.
    async fn measure(&self, statuses: Vec<PolicyStatus>, only: Option<&str>) -> Vec<Shown> {
        let sizes = async { policies::stored_bytes(&mut Brokers::reach(&self.connection).await?, only).await };
        let sizes = sizes
            .await
            .inspect_err(|error| warn([format!("the sizes are unknown: {error:#}")]));
        let sizes = sizes.unwrap_or_default();
        let shown = statuses.into_iter().map(|mut status| {
            let policy = status.policy.take().unwrap_or_default();
            Shown {
                stored_bytes: sizes.get(&policy.prefix).copied(),
                policy,
                status,
            }
        });
        shown.collect()
    }

    async fn show(&self, heading: &str, status: PolicyStatus) -> Result<()> {
        let prefix = status.policy.as_ref().map(|policy| policy.prefix.clone());
        let all = self.measure(vec![status], prefix.as_deref()).await;
        self.output.write(&all[0].json(), |_| {
            format!("{heading}{}\n\n{}", overview(&all), all[0].details())
        })
    }
}

impl Shown {
    fn json(&self) -> Value {
        let (policy, status) = (&self.policy, &self.status);
        let breaches = status
            .breaches
            .iter()
            .map(|it| json!({ "topic": it.topic, "message": it.message }));
        json!({
            "prefix": policy.prefix,
            "minReplicas": policy.min_replicas,
            "minInsyncReplicas": policy.min_insync_replicas,
            "maxPartitions": policy.max_partitions,
            "maxTotalPartitions": policy.max_total_partitions,
            "maxRetentionMs": policy.max_retention_ms,
            "maxBytes": policy.max_bytes,
            "forbiddenSettings": policy.forbidden_settings,
            "topics": status.topics,
            "partitions": status.partitions,
            "storedBytes": self.stored_bytes,
            "full": status.is_full,
            "breachCount": status.breach_count,
            "breaches": Vec::from_iter(breaches),
        })
    }

    fn details(&self) -> String {
        let (policy, status) = (&self.policy, &self.status);
        let rules = policy.rules().into_iter().map(|(rule, value)| [rule.to_owned(), value]);
        let mut parts = vec![table(&["rule", "value"], rules)];
        if !status.breaches.is_empty() {
            let rows = status.breaches.iter().map(|it| {
                let topic = if it.topic.is_empty() { "(all)" } else { &it.topic };
                [topic.to_owned(), it.message.clone()]
            });
            parts.push(table(&["topic", "breach"], rows));
        }
        let unnamed = (status.breach_count as usize).saturating_sub(status.breaches.len());
        if unnamed > 0 {
            parts.push(format!("{unnamed} further breaches aren't shown."));
        }
        if self
            .stored_bytes
            .zip(policy.max_bytes)
            .is_some_and(|(stored, most)| stored >= most)
        {
            parts.push("The topics have reached max-bytes, so this policy refuses their producers.".to_owned());
        }
        parts.join("\n\n")
    }
}

fn overview(all: &[Shown]) -> String {
    let of = |used: String, most: Option<String>| most.map_or(used.clone(), |most| format!("{used} of {most}"));
    let rows = all.iter().map(
        |Shown {
             policy,
             status,
             stored_bytes,
         }| {
            [
                format!("{}*", policy.prefix),
                status.topics.to_string(),
                of(
                    status.partitions.to_string(),
                    policy.max_total_partitions.map(|most| most.to_string()),
                ),
                of(or_dash(stored_bytes.map(bytes_text)), policy.max_bytes.map(bytes_text)),
                if status.is_full { "refused" } else { "admitted" }.to_owned(),
                status.breach_count.to_string(),
            ]
        },
    );
    table(
        &["policy", "topics", "partitions", "stored", "producers", "breaches"],
        rows,
    )
}

/// An empty argument is refused, because an unset variable of a script would otherwise mean all topics.
fn parse_prefix(text: &str) -> Result<String, String> {
    match text.strip_suffix('*').unwrap_or(text) {
        _ if text.is_empty() => Err("expected a prefix, as in 'payments.*', or '*' for all topics".to_owned()),
        prefix => Ok(prefix.to_owned()),
    }
}

/// A number alone is refused. It would mean seconds to Klamm's options, and milliseconds to Kafka's users.
fn parse_retention(text: &str) -> Result<u64, String> {
    if !text.ends_with(char::is_alphabetic) {
        return Err("expected a time with a unit, as in 30d".to_owned());
    }
    let ms = (parse_duration(text)?.as_secs_f64() * 1e3).round();
    Ok(ms as u64)
}

fn parse_setting(text: &str) -> Result<String, String> {
    match text.split_once('=') {
        Some((key, value)) => Ok(format!("{key}={}", plain_value(key, value)?)),
        None => Ok(text.to_owned()),
    }
}
