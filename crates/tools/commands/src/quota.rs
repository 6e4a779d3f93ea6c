//! `klamm quota`: lists, sets and deletes the quotas of users, clients and IP addresses.

use std::collections::BTreeMap;

use admin::quotas::{IP_QUOTAS, NameFilter, Quotas, USER_QUOTAS, alter_quotas, describe_quotas};
use anyhow::{Result, bail, ensure};
use clap::builder::NonEmptyStringValueParser;
use clap::{Args, Subcommand};
use serde::Serialize;
use terminal::connection_options::ConnectionArgs;
use terminal::output::{Output, table};
use terminal::pair::parse_pair;
use terminal::size::plain_value;
use tokio::runtime::Runtime;

/// The entity types, by their names in the protocol.
const KINDS: [&str; 3] = ["user", "client-id", "ip"];

/// Commands for quotas.
#[derive(Debug, Subcommand)]
pub enum QuotaCommand {
    /// List all quotas, or those of one user, client id or IP address.
    List(Target),
    /// Set quotas. Each broker applies them on its own.
    Set {
        /// producer_byte_rate, consumer_byte_rate, request_percentage or controller_mutation_rate, and for an address
        /// connection_creation_rate. Byte rates may have units, as in producer_byte_rate=10MB
        #[arg(required = true, value_name = "KEY=VALUE", value_parser = parse_quota)]
        quotas: Vec<(String, f64)>,
        /// Whose quotas to set.
        #[command(flatten)]
        target: Target,
    },
    /// Delete quotas.
    Delete {
        /// The quotas to delete [default: all of this user, client id or address]
        #[arg(value_name = "KEY")]
        keys: Vec<String>,
        /// Whose quotas to delete.
        #[command(flatten)]
        target: Target,
    },
}

/// The options of all commands for quotas.
#[derive(Debug, Args)]
pub struct Target {
    /// A user, without User: before the name
    #[arg(short, long, value_name = "NAME", value_parser = parse_user)]
    user: Option<String>,
    /// Each user that has no quota of its own
    #[arg(long, conflicts_with = "user")]
    default_user: bool,
    /// A client.id; together with a user, only this user's clients
    #[arg(short, long, value_name = "ID", value_parser = NonEmptyStringValueParser::new())]
    client_id: Option<String>,
    /// Each client.id that has no quota of its own
    #[arg(long, conflicts_with = "client_id")]
    default_client_id: bool,
    /// An IP address
    #[arg(long, value_name = "ADDRESS", conflicts_with_all = ["user", "default_user", "client_id", "default_client_id"])]
    ip: Option<String>,
    /// Each address that has no quota of its own
    #[arg(long, conflicts_with_all = ["user", "default_user", "client_id", "default_client_id", "ip"])]
    default_ip: bool,
    #[command(flatten)]
    connection: ConnectionArgs,
    #[command(flatten)]
    output: Output,
}

/// An entity with quotas. In `entity`, a null is the default of its type.
#[derive(Debug, Serialize)]
struct Entry {
    entity: BTreeMap<String, Option<String>>,
    quotas: BTreeMap<String, f64>,
}

impl QuotaCommand {
    /// Runs the command and writes its result to standard output.
    pub fn run(self, runtime: &Runtime) -> Result<()> {
        match self {
            Self::List(target) => runtime.block_on(target.list()),
            Self::Set { quotas, target } => runtime.block_on(target.set(quotas.into_iter().collect())),
            Self::Delete { keys, target } => runtime.block_on(target.delete(&keys)),
        }
    }
}

impl Target {
    async fn list(&self) -> Result<()> {
        let mut found = self.describe(false).await?;
        found.sort_by(|one, other| one.0.cmp(&other.0));
        self.print("", found)
    }

    async fn set(&self, quotas: BTreeMap<String, f64>) -> Result<()> {
        let entity = self.entity();
        check(&entity, quotas.keys())?;
        let changes: Vec<_> = quotas.iter().map(|(key, value)| (key.as_str(), Some(*value))).collect();
        alter_quotas(&mut self.connection.connect().await?, &entity, &changes).await?;
        let entity = entity
            .iter()
            .map(|(kind, name)| ((*kind).to_owned(), name.map(str::to_owned)));
        self.print("set:\n", vec![(entity.collect(), quotas)])
    }

    async fn delete(&self, keys: &[String]) -> Result<()> {
        let entity = self.entity();
        check(&entity, keys.iter())?;
        let Some((names, mut quotas)) = self.describe(true).await?.pop() else {
            bail!("there are no such quotas; see `klamm quota list`");
        };
        if let Some(key) = keys.iter().find(|key| !quotas.contains_key(*key)) {
            bail!("{key} isn't set there; see `klamm quota list`");
        }
        quotas.retain(|key, _| keys.is_empty() || keys.contains(key));
        let changes: Vec<_> = quotas.keys().map(|key| (key.as_str(), None)).collect();
        alter_quotas(&mut self.connection.connect().await?, &entity, &changes).await?;
        self.print("deleted:\n", vec![(names, quotas)])
    }

    /// The entity types in the options, each with a name, or with `None` for the default.
    fn entity(&self) -> Vec<(&'static str, Option<&str>)> {
        let given = [
            (self.user.as_deref(), self.default_user),
            (self.client_id.as_deref(), self.default_client_id),
            (self.ip.as_deref(), self.default_ip),
        ];
        let given = KINDS.into_iter().zip(given);
        given
            .filter_map(|(kind, (name, default))| (default || name.is_some()).then_some((kind, name)))
            .collect()
    }

    async fn describe(&self, strict: bool) -> Result<Quotas> {
        let filters = self.entity().into_iter();
        let filters: Vec<_> = filters
            .map(|(kind, name)| (kind, name.map_or(NameFilter::Default, NameFilter::Exact)))
            .collect();
        describe_quotas(&mut self.connection.connect().await?, &filters, strict).await
    }

    fn print(&self, title: &str, found: Quotas) -> Result<()> {
        let entries: Vec<Entry> = found
            .into_iter()
            .map(|(entity, quotas)| Entry { entity, quotas })
            .collect();
        self.output.write(&entries, |entries| {
            if entries.is_empty() {
                return "no quotas".to_owned();
            }
            let rows = entries.iter().flat_map(|entry| {
                entry.quotas.iter().map(move |(key, value)| {
                    let name = |kind| {
                        entry
                            .entity
                            .get(kind)
                            .map_or("-", |name| name.as_deref().unwrap_or("<default>"))
                    };
                    KINDS
                        .map(name)
                        .into_iter()
                        .map(str::to_owned)
                        .chain([key.clone(), value.to_string()])
                })
            });
            format!("{title}{}", table(&["user", "client id", "ip", "quota", "value"], rows))
        })
    }
}

/// Fails without an entity, or if a quota doesn't exist for the entity's type.
fn check<'a>(entity: &[(&str, Option<&str>)], mut keys: impl Iterator<Item = &'a String>) -> Result<()> {
    ensure!(
        !entity.is_empty(),
        "say whose quotas: give --user, --client-id or --ip, or a default such as --default-user"
    );
    let (known, whose): (&[&str], _) = match entity {
        [("ip", _)] => (&IP_QUOTAS, "addresses"),
        _ => (&USER_QUOTAS, "users and clients"),
    };
    match keys.find(|key| !known.contains(&key.as_str())) {
        Some(key) => bail!("{whose} have no quota {key}: use {}", known.join(", ")),
        None => Ok(()),
    }
}

/// ACLs write a user as `User:alice`. A quota for this name would apply to nobody.
fn parse_user(text: &str) -> Result<String, String> {
    match text.strip_prefix("User:").unwrap_or(text) {
        "" => Err("expected a name; for all users, give --default-user".to_owned()),
        name => Ok(name.to_owned()),
    }
}

fn parse_quota(text: &str) -> Result<(String, f64), String> {
    let (key, value) = parse_pair(text)?;
    let key = key.trim().replace('-', "_");
    let number = plain_value(&key, value.trim().trim_end_matches("/s"))?
        .parse::<f64>()
        .ok();
    let number = number.filter(|number| number.is_finite() && *number > 0.0);
    Ok((
        key,
        number.ok_or("expected a number above 0; `klamm quota delete` removes a quota")?,
    ))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_quota_is_a_positive_number_and_a_byte_rate_may_have_a_unit() {
        assert_eq!(
            parse_quota("producer-byte-rate=1MB/s"),
            Ok(("producer_byte_rate".to_owned(), 1_048_576.0))
        );
        assert_eq!(parse_quota("request_percentage=12.5").unwrap().1, 12.5);
        for text in [
            "producer_byte_rate",
            "producer_byte_rate=0",
            "request_percentage=1MB",
            "request_percentage=inf",
        ] {
            parse_quota(text).unwrap_err();
        }
        assert_eq!(parse_user("User:alice").as_deref(), Ok("alice"));
    }

    #[test]
    fn a_change_needs_an_entity_that_can_have_the_quota() {
        let keys = ["connection_creation_rate".to_owned()];
        check(&[("ip", None)], keys.iter()).unwrap();
        check(&[("user", Some("a"))], keys.iter()).unwrap_err();
        check(&[], [].iter()).unwrap_err();
    }
}
