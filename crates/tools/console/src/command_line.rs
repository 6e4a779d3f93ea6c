//! A `klamm` command line that the user can paste into a shell. It names the viewer's cluster, and never a password.

use std::fmt::{self, Display};

use admin::connection::Connection;
use admin::shell;

use crate::viewer::Viewer;

/// The file that stands for the user's own TLS and SASL settings.
const SECURITY_FILE: &str = "client.properties";

/// A command with its arguments. `Display` gives the quoted line.
#[derive(Debug, Clone)]
pub(crate) struct CommandLine {
    command: Vec<String>,
    names: Vec<String>,
    options: Vec<String>,
    cluster: Vec<String>,
}

impl CommandLine {
    /// The command `words`, as in `["topic", "create"]`, for the viewer's cluster. Of several bootstrap servers it
    /// names the first that is known to run, so that the line stays short.
    pub(crate) fn new<const N: usize>(viewer: &Viewer, words: [&str; N]) -> Self {
        let (connection, running) = (&viewer.connection, viewer.sampler.status().brokers);
        let runs = |server: &Connection| running.iter().any(|broker| broker.address() == server.bootstrap());
        Self::to(
            connection.each().iter().find(|it| runs(it)).unwrap_or(connection),
            words,
        )
    }

    /// The command `words` for the cluster of `connection`.
    pub(crate) fn to<const N: usize>(connection: &Connection, words: [&str; N]) -> Self {
        let mut cluster = vec!["-b".to_owned(), connection.bootstrap()];
        if !connection.connector().is_plaintext() {
            cluster.extend(["--command-config", SECURITY_FILE].map(str::to_owned));
        }
        Self {
            command: ["klamm"].into_iter().chain(words).map(str::to_owned).collect(),
            names: Vec::new(),
            options: Vec::new(),
            cluster,
        }
    }

    /// Adds `--registry`, if the console was started with a registry's URL.
    pub(crate) fn registry(self, viewer: &Viewer) -> Self {
        self.options("--registry", viewer.registry.named_url())
    }

    /// Whether the line holds the content of a record.
    pub(crate) fn has_record(&self) -> bool {
        self.command.iter().any(|word| word == "produce")
    }

    /// Adds a positional argument.
    pub(crate) fn name(mut self, name: impl Display) -> Self {
        self.names.push(name.to_string());
        self
    }

    /// Adds a long option with its value, as in `option("--partitions", 3)`.
    pub(crate) fn option(mut self, option: &str, value: impl Display) -> Self {
        self.options.extend(shell::option(option, &value.to_string()));
        self
    }

    /// Adds the option once for each value. An `Option` adds it if it has a value.
    pub(crate) fn options(self, option: &str, values: impl IntoIterator<Item: Display>) -> Self {
        values.into_iter().fold(self, |line, value| line.option(option, value))
    }

    /// Adds an option without a value.
    pub(crate) fn flag(mut self, flag: &str) -> Self {
        self.options.push(flag.to_owned());
        self
    }

    /// Adds an option without a value, if `is_set`.
    pub(crate) fn flag_if(self, flag: &str, is_set: bool) -> Self {
        if is_set { self.flag(flag) } else { self }
    }
}

impl Display for CommandLine {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let options = self.options.iter().chain(&self.cluster).map(String::as_str);
        let names = self.names.iter().map(String::as_str);
        let mut words: Vec<&str> = self.command.iter().map(String::as_str).collect();
        if self.names.iter().any(|name| name.starts_with('-')) {
            words.extend(options.chain(["--"]).chain(names));
        } else {
            words.extend(names.chain(options));
        }
        f.write_str(&shell::line(&words))
    }
}

#[cfg(test)]
mod tests {
    use std::time::Duration;

    use super::*;

    fn line() -> CommandLine {
        let connection = Connection::to("node:1".to_owned(), Duration::from_secs(1));
        CommandLine::to(&connection, ["group", "delete"])
    }

    #[test]
    fn a_name_or_a_value_that_begins_with_a_dash_is_no_option() {
        let plain = line().name("billing").option("--by", 5).flag_if("--all", false);
        assert_eq!(plain.to_string(), "klamm group delete billing --by 5 -b node:1");
        let dashed = line().name("--all").option("--by", -5);
        assert_eq!(dashed.to_string(), "klamm group delete --by=-5 -b node:1 -- --all");
    }

    #[test]
    fn a_name_that_a_shell_would_cut_gives_no_command() {
        assert!(line().name("billing\0x").to_string().starts_with('#'));
    }

    #[test]
    fn a_login_becomes_a_file_and_its_password_stays_out() {
        let login = "security.protocol=SASL_PLAINTEXT\nsasl.mechanism=PLAIN\nsasl.username=a\nsasl.password=secret";
        let connection = Connection::to("node:1".to_owned(), Duration::from_secs(1));
        let connection = connection.with_security(&config::Properties::parse(login)).unwrap();
        assert_eq!(
            CommandLine::to(&connection, ["topic", "list"]).to_string(),
            "klamm topic list -b node:1 --command-config client.properties"
        );
    }
}
