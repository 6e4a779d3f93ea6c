//! The options with which Klamm's commands name a cluster, and which of them wins.
//!
//! Options and variables win over a profile. The address and the security are decided separately.
//! `cluster_choice` finds the cases in which the user may expect another winner.
//!
//! PROFILE-1: the profile that `klamm profile use` has chosen applies only if nothing else names an address. So its
//! password never goes to another cluster, and a script with `-b` does the same for every user.

use std::env::var_os;
use std::ops::{Deref, DerefMut};

use admin::advice;
use admin::command_config::{self, CommandConfig};
use admin::command_line::{HasTarget, Target};
use admin::connection::{BOOTSTRAP_VARIABLE, Connection};
use admin::explain::explain;
use anyhow::Result;
use clap::error::ErrorKind;
use clap::{Arg, ArgMatches, Args, Command, FromArgMatches};

use crate::profiles::{self, Profiles};
use crate::size::parse_milliseconds;

// A script may append these options to a printed command that has them already. The last one counts.
#[derive(Debug, Args)]
struct ConnectionOptions {
    /// Bootstrap servers, separated by commas [default: $KLAMM_BOOTSTRAP, those in --command-config or the profile, or
    /// 127.0.0.1:9092]
    #[arg(
        short = 'b',
        long = "bootstrap-server",
        value_name = "HOST:PORT,…",
        overrides_with = "bootstrap_server"
    )]
    bootstrap_server: Option<String>,
    /// How long to wait for a response: milliseconds, or with a unit as in 5s
    #[arg(long, value_name = "TIME", default_value = "10000", value_parser = parse_milliseconds)]
    timeout: u32,
    /// Properties of a Kafka client, with its settings for TLS and SASL
    #[arg(long, value_name = "FILE", env = command_config::VARIABLE, hide_env_values = true, value_parser = CommandConfig::parse)]
    #[arg(overrides_with = "command_config")]
    command_config: Option<CommandConfig>,
    /// A profile of `klamm profile`, or '' for none [default: the chosen one, if nothing else names an address]
    #[arg(long, value_name = "NAME", env = profiles::VARIABLE, hide_env_values = true, overrides_with = "profile")]
    profile: Option<String>,
}

impl ConnectionOptions {
    fn connection(self) -> Result<Connection, clap::Error> {
        let variable = var_os(BOOTSTRAP_VARIABLE).and_then(|text| text.into_string().ok());
        self.resolve(variable.as_deref(), Profiles::of_user)
            .inspect(advice::refer_to)
            .map_err(|error| clap::Error::raw(ErrorKind::InvalidValue, explain(&error)))
    }

    /// `variable` is the value of `KLAMM_BOOTSTRAP`. `profiles` is called only if a profile may apply.
    fn resolve(self, variable: Option<&str>, profiles: impl FnOnce() -> Result<Profiles>) -> Result<Connection> {
        let in_file = self.command_config.as_ref().and_then(|file| file.bootstrap.as_deref());
        let given = self.bootstrap_server.as_deref().or(variable);
        let address = given.filter(|text| !text.trim().is_empty()).or(in_file);
        let selected = match self.profile.clone() {
            Some(name) if name.is_empty() => None,
            Some(name) => Some((profiles()?, name)),
            None if address.is_some() => None,
            // A user without a home directory has no profiles.
            None => match profiles() {
                Ok(profiles) => profiles.chosen()?.map(|name| (profiles, name)),
                Err(_) => None,
            },
        };
        let connection = Connection::from_options(
            self.bootstrap_server.clone(),
            self.timeout,
            self.command_config.clone(),
            self.profile,
        );
        let Some((profiles, name)) = selected else {
            return Ok(connection);
        };
        let properties = profiles.read(&name)?;
        connection.with_profile(profiles.tokens_of(&name, &properties)?, &properties, address)
    }
}

/// The options that name a cluster, parsed into the connection to it.
#[derive(Debug)]
pub struct ConnectionArgs(Connection);

impl Deref for ConnectionArgs {
    type Target = Connection;

    fn deref(&self) -> &Connection {
        &self.0
    }
}

impl DerefMut for ConnectionArgs {
    fn deref_mut(&mut self) -> &mut Connection {
        &mut self.0
    }
}

impl HasTarget for ConnectionArgs {
    fn target(&self) -> Target {
        self.0.target()
    }
}

impl FromArgMatches for ConnectionArgs {
    fn from_arg_matches(matches: &ArgMatches) -> Result<Self, clap::Error> {
        ConnectionOptions::from_arg_matches(matches)?.connection().map(Self)
    }

    fn update_from_arg_matches(&mut self, matches: &ArgMatches) -> Result<(), clap::Error> {
        *self = Self::from_arg_matches(matches)?;
        Ok(())
    }
}

impl Args for ConnectionArgs {
    fn augment_args(command: Command) -> Command {
        ConnectionOptions::augment_args(command)
    }

    fn augment_args_for_update(command: Command) -> Command {
        ConnectionOptions::augment_args_for_update(command)
    }
}

/// The connection of a command that also has `--bootstrap-controller`.
#[derive(Debug)]
pub struct BrokerOrController(Connection);

impl BrokerOrController {
    const OPTION: &str = "bootstrap-controller";

    fn option() -> Arg {
        Arg::new(Self::OPTION)
            .long(Self::OPTION)
            .value_name("HOST:PORT,…")
            .conflicts_with("bootstrap_server")
            .help("Controllers to ask instead of brokers, separated by commas")
    }
}

impl Deref for BrokerOrController {
    type Target = Connection;

    fn deref(&self) -> &Connection {
        &self.0
    }
}

impl FromArgMatches for BrokerOrController {
    fn from_arg_matches(matches: &ArgMatches) -> Result<Self, clap::Error> {
        let mut options = ConnectionOptions::from_arg_matches(matches)?;
        let Some(controllers) = matches.get_one::<String>(Self::OPTION) else {
            return options.connection().map(Self);
        };
        // A blank address would fall back to the default, which is a broker's.
        if controllers.trim().is_empty() {
            return Err(clap::Error::raw(
                ErrorKind::InvalidValue,
                "no address in --bootstrap-controller",
            ));
        }
        options.bootstrap_server = Some(controllers.clone());
        let connection = options.connection()?.via_controllers();
        advice::refer_to(&connection);
        Ok(Self(connection))
    }

    fn update_from_arg_matches(&mut self, matches: &ArgMatches) -> Result<(), clap::Error> {
        *self = Self::from_arg_matches(matches)?;
        Ok(())
    }
}

impl Args for BrokerOrController {
    fn augment_args(command: Command) -> Command {
        ConnectionArgs::augment_args(command.arg(Self::option()))
    }

    fn augment_args_for_update(command: Command) -> Command {
        ConnectionArgs::augment_args_for_update(command.arg(Self::option()))
    }
}

#[cfg(test)]
mod tests {
    use config::Properties;

    use super::*;
    use admin::command_line::CommandLine;

    const LOGIN: &str = "security.protocol=SASL_PLAINTEXT\nsasl.mechanism=PLAIN\nsasl.username=a\nsasl.password=b";

    /// Resolves `-b`, `KLAMM_BOOTSTRAP` and `--profile`, where `prod` has a login and is chosen.
    fn resolved(option: Option<&str>, variable: Option<&str>, profile: Option<&str>) -> Result<Connection> {
        let folder = tempfile::tempdir().unwrap();
        let profiles = Profiles::at(folder.path().to_owned());
        let prod = Properties::parse(&format!("bootstrap.servers=prod:1\n{LOGIN}"));
        profiles.write("prod", &prod).unwrap();
        profiles
            .write("test", &Properties::parse("bootstrap.servers=test:1"))
            .unwrap();
        profiles.choose(Some("prod")).unwrap();
        let options = ConnectionOptions {
            bootstrap_server: option.map(str::to_owned),
            timeout: 1,
            command_config: None,
            profile: profile.map(str::to_owned),
        };
        options.resolve(variable, || Ok(profiles))
    }

    /// The profile in use, and whether the connection logs in.
    fn facts(connection: &Connection) -> (Option<String>, bool) {
        let target = connection.target();
        (target.profile.filter(|name| !name.is_empty()), target.is_secured)
    }

    #[test]
    fn the_chosen_profile_applies_only_if_nothing_names_an_address() {
        let chosen = resolved(None, None, None).unwrap();
        assert_eq!(facts(&chosen), (Some("prod".to_owned()), true));
        for (option, variable, profile) in [
            (Some("x:1"), None, None),
            (None, Some("x:1"), None),
            (None, None, Some("")),
        ] {
            assert_eq!(facts(&resolved(option, variable, profile).unwrap()), (None, false));
        }
    }

    #[test]
    fn a_named_profile_supplies_what_the_options_leave_open() {
        assert_eq!(
            facts(&resolved(None, None, Some("test")).unwrap()),
            (Some("test".to_owned()), false)
        );
        let redirected = resolved(Some("x:1"), None, Some("prod")).unwrap();
        assert_eq!((redirected.bootstrap().as_str(), facts(&redirected).1), ("x:1", true));
        let error = resolved(None, None, Some("absent")).unwrap_err().to_string();
        assert!(error.contains("no profile absent"), "{error}");
    }

    #[test]
    fn a_printed_command_names_the_profile_and_the_file_in_use() {
        let line = |connection: Connection| CommandLine::new(&connection, ["top"]).to_string();
        assert_eq!(
            line(resolved(Some(""), None, None).unwrap()),
            "klamm top -b prod:1 --profile prod"
        );
        assert_eq!(line(resolved(Some("x:1"), None, None).unwrap()), "klamm top -b x:1");
        let file = tempfile::NamedTempFile::with_prefix("my login").unwrap();
        let path = file.path().to_str().unwrap();
        let config = Some(CommandConfig::parse(path).unwrap());
        let connection = Connection::from_options(Some("x:1".to_owned()), 1, config, Some(String::new()));
        assert_eq!(
            line(connection),
            format!("klamm top -b x:1 --profile= --command-config '{path}'")
        );
    }

    #[test]
    fn security_properties_configure_the_connection_and_the_others_stay() {
        let mut connection = resolved(Some(""), None, Some("test")).unwrap();
        let lines = LOGIN.lines().chain(["linger.ms=1"]);
        let mut properties = lines.map(|line| crate::pair::parse_pair(line).unwrap()).collect();
        connection.take_security(&mut properties).unwrap();
        assert_eq!(facts(&connection), (Some("test".to_owned()), true));
        assert_eq!(connection.bootstrap(), "test:1");
        assert_eq!(properties, [("linger.ms".to_owned(), "1".to_owned())]);
    }
}
