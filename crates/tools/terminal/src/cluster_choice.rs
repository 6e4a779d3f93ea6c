//! Finds out whether a command's options and variables name two clusters.
//!
//! An option settles the address against a variable, and `-b` against everything. In every other pair the user may have meant the loser.
//! But a variable's login never goes to another address than its own, whatever has named that address.

use std::env::var_os;
use std::time::Duration;

use admin::bootstrap_servers::share_an_address;
use admin::brokers::Brokers;
use admin::command_config::{self, CommandConfig};
use admin::connection::{BOOTSTRAP_VARIABLE, Connection};
use admin::schemas::URL;
use anyhow::Result;
use clap::ArgMatches;
use clap::parser::ValueSource;

use crate::profiles::{self, Profiles, SERVERS};
use crate::program::runtime;

/// The time in which a cluster may show that the other address is one of its brokers.
const ANSWER_WITHIN: Duration = Duration::from_secs(3);

/// A file of client properties, or a profile.
#[derive(Debug)]
struct Source {
    name: String,
    is_option: bool,
    properties: config::Properties,
}

/// All that names a cluster for one command, in the order in which it wins.
#[derive(Debug, Default)]
pub struct ClusterChoice {
    option: Option<String>,
    variable: Option<String>,
    file: Option<Source>,
    profile: Option<Source>,
}

impl ClusterChoice {
    /// Reads the arguments of any command, also of one without a connection.
    pub fn of(matches: &ArgMatches) -> Result<Self> {
        let is_set = |text: &String| !text.trim().is_empty();
        let text = |id: &str| matches.try_get_one::<String>(id).ok().flatten().cloned();
        let source = |id: &str, option: &str, variable: &str, properties| {
            let is_option = matches.value_source(id) == Some(ValueSource::CommandLine);
            let name = if is_option { option } else { variable };
            Source {
                name: name.to_owned(),
                is_option,
                properties,
            }
        };
        let option = text("bootstrap_server").or_else(|| text("bootstrap-controller"));
        let variable = var_os(BOOTSTRAP_VARIABLE).and_then(|text| text.into_string().ok());
        let mut choice = Self {
            // A blank `-b` hides the variable.
            variable: variable.filter(|text| option.is_none() && is_set(text)),
            option: option.filter(is_set),
            ..Self::default()
        };
        if let Ok(Some(file)) = matches.try_get_one::<CommandConfig>("command_config") {
            let properties = file.properties.clone();
            choice.file = Some(source(
                "command_config",
                "--command-config",
                command_config::VARIABLE,
                properties,
            ));
        }
        let has_rival = choice.winner().is_some() || choice.file.is_some();
        if let Some(name) = text("profile").filter(|name| has_rival && is_set(name)) {
            let (option, variable) = (format!("--profile {name}"), format!("{}={name}", profiles::VARIABLE));
            choice.profile = Some(source("profile", &option, &variable, Profiles::of_user()?.read(&name)?));
        }
        Ok(choice)
    }

    /// What names the address that the command would use, and that address.
    fn winner(&self) -> Option<(&str, &str)> {
        let option = self.option.as_deref().map(|address| ("-b", address));
        let variable = self.variable.as_deref().map(|address| (BOOTSTRAP_VARIABLE, address));
        let mut sources = self.file.iter().chain(&self.profile);
        option
            .or(variable)
            .or(sources.find_map(|it| Some((it.name.as_str(), it.get(SERVERS)?))))
    }

    /// Names two sources with different addresses, the winner first. With `asks`, the loser's cluster is asked whether
    /// the winner is one of its brokers, which blocks.
    pub fn two_clusters(&self, asks: bool) -> Option<String> {
        let (name, address) = self.winner()?;
        let has_option = self.option.is_some();
        let file = self
            .file
            .as_ref()
            .filter(|it| if it.is_option { !has_option } else { it.has_login() });
        let has_file_option = file.is_some_and(|it| it.is_option && it.get(SERVERS).is_some());
        let profile = self.profile.as_ref().filter(|it| match (has_option, it.is_option) {
            (true, is_option) => !is_option && self.file.is_none() && it.has_login(),
            (false, is_option) => is_option || !has_file_option,
        });
        let mut others = file.into_iter().chain(profile);
        let other = others.find(|it| it.differs(address) && !(asks && it.has_broker(address)))?;
        Some(format!(
            "{name} names {address}, but {} names {}",
            other.name,
            other.get(SERVERS)?
        ))
    }

    /// Names a source whose schema registry may not be the one of the named cluster.
    pub fn two_registries(&self) -> Option<String> {
        let (name, address) = self.winner()?;
        let [file, profile] = [&self.file, &self.profile].map(|it| it.as_ref().filter(|it| it.get(URL).is_some()));
        if let (Some(file), Some(profile)) = (file, profile)
            && file.get(URL) != profile.get(URL)
        {
            // The URLs are left out, because they may have passwords.
            return Some(format!(
                "{} and {} name different schema registries",
                file.name, profile.name
            ));
        }
        let has_option = self.option.is_some() || self.profile.as_ref().is_some_and(|it| it.is_option);
        let other = file.or(profile.filter(|it| it.is_option))?;
        let is_unbound = has_option && !other.is_option && other.get(SERVERS).is_none() && profile.is_none();
        (is_unbound || other.differs(address)).then(|| {
            format!(
                "{} names a schema registry, but {name} names the cluster {address}",
                other.name
            )
        })
    }
}

impl Source {
    fn get(&self, key: &str) -> Option<&str> {
        self.properties.get(key).map(str::trim).filter(|text| !text.is_empty())
    }

    fn has_login(&self) -> bool {
        self.get("security.protocol")
            .is_some_and(|protocol| protocol.to_ascii_uppercase().starts_with("SASL"))
    }

    fn differs(&self, address: &str) -> bool {
        self.get(SERVERS).is_some_and(|own| !share_an_address(own, address))
    }

    /// Asks only this source's own cluster, so that its password goes to no other.
    fn has_broker(&self, address: &str) -> bool {
        let ask = || -> Result<bool> {
            let own = Connection::to(self.get(SERVERS).unwrap_or_default().to_owned(), ANSWER_WITHIN);
            let (own, runtime) = (own.with_security(&self.properties)?, runtime()?);
            let brokers = runtime.block_on(Brokers::reach(&own))?;
            let known: Vec<String> = brokers.ids().into_iter().filter_map(|id| brokers.address(id)).collect();
            Ok(share_an_address(&known.join(","), address))
        };
        ask().unwrap_or(false)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Each word is `SOURCE=ADDRESS`, with `@REGISTRY` if it has one. A source with a dash is an option, and one with `!` has a login.
    fn choice(line: &str) -> ClusterChoice {
        let mut choice = ClusterChoice::default();
        for (name, value) in line.split(' ').map(|word| word.split_once('=').unwrap()) {
            let (address, registry) = value.split_once('@').unwrap_or((value, ""));
            let protocol = if name.ends_with('!') { "SASL_SSL" } else { "PLAINTEXT" };
            let name = name.trim_end_matches('!');
            let source = Source {
                name: name.to_owned(),
                is_option: name.starts_with('-'),
                properties: config::Properties::parse(&format!(
                    "{SERVERS}={address}\n{URL}={registry}\nsecurity.protocol={protocol}"
                )),
            };
            match name {
                "-b" => choice.option = Some(address.to_owned()),
                "variable" => choice.variable = Some(address.to_owned()),
                "file" | "-file" => choice.file = Some(source),
                _ => choice.profile = Some(source),
            }
        }
        choice
    }

    #[test]
    fn a_loser_that_may_be_meant_is_a_second_cluster() {
        for (line, is_conflict) in [
            ("variable=a -profile=b", true),
            ("variable=a profile=b", true),
            ("variable=a -file=b", true),
            ("file=a -profile=b", true),
            ("file=a profile=b", true),
            ("-file=a -profile=b", true),
            ("-file=a profile=b", false),
            ("variable=a file=b", false),
            ("variable=a file!=b", true),
            ("variable=a file!=", false),
            ("-b=a file!=b", true),
            ("-b=a profile!=b", true),
            ("-b=a profile=b", false),
            ("-b=a -file!=b", false),
            ("-b=a -profile!=b", false),
            ("-b=a -file=b -profile=c", false),
            ("file= -profile=b", false),
            ("variable=LocalHost -profile=b,127.0.0.1:9092", false),
        ] {
            assert_eq!(choice(line).two_clusters(false).is_some(), is_conflict, "{line}");
        }
    }

    #[test]
    fn a_registry_must_belong_to_the_named_cluster() {
        for (line, is_conflict) in [
            ("file=@r -profile=b@s", true),
            ("file=@r -profile=b", true),
            ("-b=b file=@r", true),
            ("variable=b file=a@r", true),
            ("-b=b -profile=a@r", true),
            ("-b=b profile=a@r", false),
            ("-b=a file=a@r", false),
            ("-b=a -file=@r", false),
            ("variable=a file=@r", false),
            ("file=@r -profile=b@r", false),
        ] {
            assert_eq!(choice(line).two_registries().is_some(), is_conflict, "{line}");
        }
    }
}
