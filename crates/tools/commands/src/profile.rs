//! `klamm profile`: creates, lists, chooses and deletes the user's profiles. No output contains a password.

use std::path::PathBuf;

use admin::words::or_dash;
use anyhow::{Result, ensure};
use clap::{Args, Subcommand};
use serde::Serialize;
use terminal::output::{Output, table, write_line};
use terminal::pair::parse_pair;
use terminal::profiles::{Profiles, SERVERS};

/// Commands for profiles.
#[derive(Debug, Subcommand)]
pub enum ProfileCommand {
    /// Store the address and the security of a cluster under a name, in ~/.config/klamm/profiles.
    Create(CreateArgs),
    /// List the profiles.
    List(Output),
    /// Choose the profile for commands that name no address.
    Use {
        /// The profile
        #[arg(required_unless_present = "none")]
        name: Option<String>,
        /// Choose no profile
        #[arg(long, conflicts_with = "name")]
        none: bool,
    },
    /// Delete a profile.
    Delete {
        /// The profile
        name: String,
    },
}

/// `klamm profile create`.
#[derive(Debug, Args)]
pub struct CreateArgs {
    /// The profile's name
    name: String,
    /// Bootstrap servers, separated by commas [default: those in --command-config]
    #[arg(short, long, value_name = "HOST:PORT,…")]
    bootstrap_server: Option<String>,
    /// Properties of a Kafka client, which are copied into the profile
    #[arg(long, value_name = "FILE")]
    command_config: Option<PathBuf>,
    /// A client property for TLS, SASL or the schema registry; may be given more than once
    #[arg(short = 'X', long = "property", value_name = "KEY=VALUE", value_parser = parse_pair)]
    properties: Vec<(String, String)>,
    /// Also choose the profile, as `klamm profile use` does
    #[arg(long = "use")]
    choose: bool,
    /// Replace a profile of this name
    #[arg(long)]
    replace: bool,
}

#[derive(Debug, Serialize)]
#[serde(rename_all = "camelCase")]
struct ListedProfile {
    profile: String,
    chosen: bool,
    bootstrap_servers: Option<String>,
    security_protocol: String,
    file: PathBuf,
}

impl ProfileCommand {
    /// Runs the command and writes its result to standard output.
    pub fn run(self) -> Result<()> {
        let profiles = Profiles::of_user()?;
        match self {
            Self::Create(args) => args.run(&profiles),
            Self::List(output) => list(&profiles, &output),
            Self::Use { name, .. } => choose(&profiles, name.as_deref()),
            Self::Delete { name } => {
                profiles.delete(&name)?;
                write_line(&format!("deleted profile {name}"))
            }
        }
    }
}

impl CreateArgs {
    fn run(mut self, profiles: &Profiles) -> Result<()> {
        let (name, path) = (&self.name, profiles.path(&self.name)?);
        ensure!(
            self.replace || !path.exists(),
            "profile {name} exists: add --replace, or edit {}",
            path.display()
        );
        if let Some((key, _)) = self
            .properties
            .iter()
            .find(|(key, _)| !admin::command_config::reads(key) && !admin::schemas::is_registry_key(key))
        {
            anyhow::bail!(
                "{key} has no effect in a profile, which holds the address, TLS, SASL and the schema registry"
            );
        }
        self.properties
            .extend(self.bootstrap_server.map(|servers| (SERVERS.to_owned(), servers)));
        profiles.create(name, self.command_config.as_deref(), &self.properties)?;
        write_line(&format!("created profile {name} in {}", path.display()))?;
        if self.choose {
            return choose(profiles, Some(name));
        }
        write_line(&format!(
            "give --profile {name} to a command, or run `klamm profile use {name}`"
        ))
    }
}

fn choose(profiles: &Profiles, name: Option<&str>) -> Result<()> {
    profiles.choose(name)?;
    write_line(&match name {
        Some(name) => format!("commands now use profile {name}, unless an option or a variable names another cluster"),
        None => "no profile is chosen".to_owned(),
    })
}

fn list(profiles: &Profiles, output: &Output) -> Result<()> {
    let chosen = profiles.chosen()?;
    let mut listed = Vec::new();
    for name in profiles.names()? {
        let properties = profiles.written(&name)?;
        listed.push(ListedProfile {
            chosen: chosen.as_ref() == Some(&name),
            bootstrap_servers: properties.get(SERVERS).map(|it| it.trim().to_owned()),
            security_protocol: properties
                .get("security.protocol")
                .unwrap_or("PLAINTEXT")
                .trim()
                .to_uppercase(),
            file: profiles.path(&name)?,
            profile: name,
        });
    }
    output.write(&listed, |listed| {
        if listed.is_empty() {
            return "no profiles yet; create one with `klamm profile create NAME -b HOST:PORT`".to_owned();
        }
        let rows = listed.iter().map(|one| {
            [
                one.profile.clone(),
                or_dash(one.chosen.then_some("yes")),
                or_dash(one.bootstrap_servers.as_ref()),
                one.security_protocol.clone(),
            ]
        });
        table(&["profile", "chosen", "bootstrap servers", "protocol"], rows)
    })
}
