//! The commands of `klamm user`.

use admin::acls::{check_unused_name, remove_grants, sentence};
use admin::connection::{Cluster, Connection};
use admin::node_users::harm_to_nodes;
use admin::printable::printable;
use admin::users::{Change, Credentials, DEFAULT_ITERATIONS, alter_user, describe_users};
use anyhow::{Context as _, Result, ensure};
use clap::{Args, Subcommand};
use sasl::scram::ScramMechanism;
use serde::Serialize;
use serde_json::json;
use terminal::connection_options::ConnectionArgs;
use terminal::output::{Output, note, table};
use tokio::runtime::Runtime;

use super::disconnect::DisconnectArgs;
use super::groups::GroupsArgs;
use super::password::read_password;

/// Commands for SCRAM users.
#[derive(Debug, Subcommand)]
pub enum UserCommand {
    /// List the SCRAM users.
    List(Common),
    /// Show or change the groups that the cluster stores for a user. `Group:NAME` ACLs apply to their members.
    Groups(GroupsArgs),
    /// Create a user. The password is read from the terminal or from standard input.
    Create(CreateArgs),
    /// Change a user's password, and end its connections and delegation tokens. The password is read from the terminal or from standard input.
    Passwd(PasswdArgs),
    /// Delete a user's credentials and delegation tokens, the ACLs that allow it something, and its groups without a DENY. Its quotas stay.
    Delete(DeleteArgs),
    /// End a user's connections and console sessions on all nodes, and refuse the tokens that it has got so far.
    Disconnect(DisconnectArgs),
}

/// The options of every `klamm user` command.
#[derive(Debug, Args)]
pub struct Common {
    #[command(flatten)]
    connection: ConnectionArgs,
    #[command(flatten)]
    output: Output,
}

/// `klamm user create` and `klamm user passwd`.
#[derive(Debug, Args)]
struct PasswordArgs {
    /// The user's name, without "User:"
    name: String,
    /// SCRAM-SHA-256 or SCRAM-SHA-512 [default: both for a new user, else the user's current mechanisms]
    #[arg(long, value_parser = parse_mechanism)]
    mechanism: Option<ScramMechanism>,
    /// Iterations of the hash function, 4096 to 16384 [default: the user's current number, else 4096]
    #[arg(long)]
    iterations: Option<u32>,
    #[command(flatten)]
    common: Common,
}

/// `klamm user create`.
#[derive(Debug, Args)]
pub struct CreateArgs {
    #[command(flatten)]
    password: PasswordArgs,
    /// Create the user even if ACLs already allow something to its name, or the name has groups
    #[arg(long)]
    keep_acls: bool,
}

/// `klamm user passwd`.
#[derive(Debug, Args)]
pub struct PasswdArgs {
    #[command(flatten)]
    password: PasswordArgs,
    /// Change the password even if a node logs in with it
    #[arg(long)]
    force: bool,
}

/// `klamm user delete`.
#[derive(Debug, Args)]
pub struct DeleteArgs {
    /// The user's name, without "User:"
    name: String,
    /// Delete the user even if a node logs in with it
    #[arg(long)]
    force: bool,
    /// Keep the user's ACLs and groups, for example because it now logs in with a certificate or a token
    #[arg(long)]
    keep_acls: bool,
    #[command(flatten)]
    common: Common,
}

#[derive(Debug, Serialize)]
struct User {
    name: String,
    credentials: Vec<Credential>,
}

#[derive(Debug, Serialize)]
struct Credential {
    mechanism: &'static str,
    iterations: u32,
}

impl UserCommand {
    /// Runs the command and writes its result to standard output.
    pub fn run(self, runtime: &Runtime) -> Result<()> {
        match self {
            Self::List(common) => runtime.block_on(list(&common)),
            Self::Groups(args) => runtime.block_on(args.run()),
            Self::Create(args) => runtime.block_on(args.password.create(args.keep_acls)),
            Self::Passwd(args) => runtime.block_on(args.password.passwd(args.force)),
            Self::Delete(args) => runtime.block_on(args.run()),
            Self::Disconnect(args) => runtime.block_on(args.run()),
        }
    }
}

async fn list(common: &Common) -> Result<()> {
    let users = describe_users(&mut common.connection.connect().await?, None).await?;
    let users: Vec<User> = users.into_iter().map(|(name, held)| User::new(name, held)).collect();
    common.output.write(&users, |users| {
        table(
            &["user", "mechanisms"],
            users.iter().map(|user| [user.name.clone(), user.mechanisms()]),
        )
    })
}

impl PasswordArgs {
    async fn create(self, keep_acls: bool) -> Result<()> {
        ensure!(
            !self.name.starts_with("User:"),
            "give the user's name without \"User:\""
        );
        let mut cluster = self.common.connection.connect().await?;
        let found = describe_users(&mut cluster, Some(&self.name)).await?;
        ensure!(
            found.is_empty(),
            "user {} exists already: change the password with `klamm user passwd`",
            self.name
        );
        if !keep_acls {
            check_unused_name(&mut cluster, &self.name).await?;
        }
        let both = ScramMechanism::ALL.map(|mechanism| (mechanism, DEFAULT_ITERATIONS));
        self.set(both.into(), "created user").await
    }

    async fn passwd(self, force: bool) -> Result<()> {
        let mut cluster = self.common.connection.connect().await?;
        let held = credentials(&mut cluster, &self.name).await?;
        let changed = self.mechanism.map_or(ScramMechanism::ALL.to_vec(), |only| vec![only]);
        protect_nodes(&self.common.connection, &self.name, &changed, force).await?;
        self.set(held, "changed the password of user").await
    }

    /// Sets the password for each mechanism in `credentials`, or only for the one that `--mechanism` names.
    async fn set(self, mut credentials: Credentials, done: &str) -> Result<()> {
        if let Some(only) = self.mechanism {
            credentials = [(only, credentials.remove(&only).unwrap_or(DEFAULT_ITERATIONS))].into();
        }
        let password = read_password(&self.name)?;
        let mut changes = Vec::new();
        for (mechanism, iterations) in &mut credentials {
            *iterations = self.iterations.unwrap_or(*iterations);
            let (password, iterations) = (password.clone(), *iterations);
            changes.push((*mechanism, Change::Set { password, iterations }));
        }
        alter_user(&self.common.connection, &self.name, &changes).await?;
        let user = User::new(self.name, credentials);
        self.common.output.write(&user, |user| {
            format!("{done} {} for {}", printable(&user.name), user.mechanisms())
        })
    }
}

impl DeleteArgs {
    async fn run(self) -> Result<()> {
        let mut cluster = self.common.connection.connect().await?;
        let held = credentials(&mut cluster, &self.name).await?;
        protect_nodes(&self.common.connection, &self.name, &ScramMechanism::ALL, self.force).await?;
        // The ACLs go first, so that the command can be repeated after a failure.
        if !self.keep_acls {
            let removed = remove_grants(&self.common.connection, &self.name).await?;
            for acl in &removed.acls {
                note(&format!("removed {}", sentence(acl)));
            }
            for group in &removed.groups {
                note(&format!("removed the user from the group {}", printable(group)));
            }
        }
        let changes: Vec<_> = held.into_keys().map(|mechanism| (mechanism, Change::Delete)).collect();
        alter_user(&self.common.connection, &self.name, &changes).await?;
        let result = json!({ "deleted": [self.name] });
        self.common
            .output
            .write(&result, |_| format!("deleted user {}", printable(&self.name)))
    }
}

impl User {
    fn new(name: String, held: Credentials) -> Self {
        let credentials = held.into_iter().map(|(mechanism, iterations)| Credential {
            mechanism: mechanism.name(),
            iterations,
        });
        Self {
            name,
            credentials: credentials.collect(),
        }
    }

    fn mechanisms(&self) -> String {
        let names: Vec<&str> = self.credentials.iter().map(|credential| credential.mechanism).collect();
        names.join(",")
    }
}

/// Refuses to change credentials with which a node logs in. With `force`, only warns.
async fn protect_nodes(connection: &Connection, name: &str, changed: &[ScramMechanism], force: bool) -> Result<()> {
    if let Some(harm) = harm_to_nodes(connection, name, changed).await? {
        ensure!(force, "nothing was changed: {harm}, or add --force");
        note(&format!("warning: {harm}"));
    }
    Ok(())
}

async fn credentials(cluster: &mut Cluster, name: &str) -> Result<Credentials> {
    let found = describe_users(cluster, Some(name)).await?.remove(name);
    found.with_context(|| format!("there is no SCRAM user {name}: list the users with `klamm user list`"))
}

fn parse_mechanism(text: &str) -> Result<ScramMechanism> {
    ScramMechanism::named(&text.to_ascii_uppercase()).context("give SCRAM-SHA-256 or SCRAM-SHA-512")
}
