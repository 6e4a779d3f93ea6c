//! Builds every `klamm` command line that the user may paste into a shell.
//!
//! PASTE-1: a line names its cluster by options, which win over all variables and the chosen profile. It has no secret.

use std::fmt::{self, Display};
use std::hash::{Hash, Hasher};
use std::sync::Arc;

use types::shell;

/// Stands for TLS and SASL settings that no file or profile has.
pub(crate) const ANY_FILE: &str = "FILE";

/// The commands that connect to no cluster, or have options of their own for it. A test compares both lists with clap.
const WITHOUT_CLUSTER: [&str; 15] = [
    "bench machine",
    "bucket adopt",
    "bucket check",
    "bucket describe",
    "completion",
    "container",
    "dev",
    "healthcheck",
    "links",
    "login",
    "logout",
    "profile",
    "quorum recover",
    "server",
    "version",
];
/// The commands that have `--bootstrap-controller`.
const FOR_CONTROLLERS: [&str; 7] = [
    "acl",
    "cluster reassign",
    "cluster upgrade",
    "cluster versions",
    "config",
    "quorum",
    "user groups",
];
/// A line with one of these options needs no further cluster.
const SETTLING: [&str; 4] = ["-b", "--bootstrap-server", "--bootstrap-controller", "--help"];

/// The values of the options that name a cluster and the login there.
#[derive(Debug, Clone, Default)]
pub struct Target {
    /// The bootstrap servers.
    pub servers: String,
    /// Whether the servers are controllers.
    pub is_controller: bool,
    /// Whether the servers need TLS or SASL.
    pub is_secured: bool,
    /// For `--profile`.
    pub profile: Option<String>,
    /// For `--command-config`.
    pub file: Option<String>,
    /// For `--registry`, without a login. `None` if the other options lead to the registry.
    pub registry: Option<String>,
}

impl Target {
    /// These brokers, without a login.
    pub fn at(servers: &str) -> Self {
        Self {
            servers: servers.to_owned(),
            ..Self::default()
        }
    }

    /// Completes the commands between backticks in a message. Never pass records or other data of users.
    pub fn complete(&self, message: &str) -> String {
        let mut pieces = Vec::from_iter(message.split('`').map(str::to_owned));
        // A name in the message may have a backtick of its own, so any inner piece may be a command.
        if let [_, inner @ .., _] = pieces.as_mut_slice() {
            for piece in inner {
                if let Some(line) = CommandLine::parse(self, piece) {
                    *piece = line.to_string();
                }
            }
        }
        pieces.join("`")
    }
}

/// Something that knows which cluster the user means.
pub trait HasTarget {
    /// That cluster.
    fn target(&self) -> Target;
}

impl<T: HasTarget> HasTarget for Arc<T> {
    fn target(&self) -> Target {
        T::target(self)
    }
}

/// A command with its arguments, which are stored quoted. `Display` gives the line.
#[derive(Debug, Clone)]
pub struct CommandLine {
    command: Vec<String>,
    names: Vec<String>,
    options: Vec<String>,
    target: Target,
}

/// The hash leaves out the cluster, whose address changes with the brokers that run.
impl Hash for CommandLine {
    fn hash<H: Hasher>(&self, hasher: &mut H) {
        (&self.command, &self.names, &self.options).hash(hasher);
    }
}

impl CommandLine {
    /// The command `words`, as in `["topic", "create"]`, for a cluster.
    pub fn new<const N: usize>(cluster: &impl HasTarget, words: [&str; N]) -> Self {
        Self::of(cluster.target(), &words)
    }

    fn of(target: Target, words: &[&str]) -> Self {
        Self {
            command: words.iter().copied().map(shell::word).collect(),
            names: Vec::new(),
            options: Vec::new(),
            target,
        }
    }

    /// Reads a command from a message, where names come before options, and have passed [`shell::name`].
    /// `None` unless a shell would run `klamm` and nothing else.
    pub fn parse(target: &Target, text: &str) -> Option<Self> {
        let mut words = words_of(text.strip_prefix("klamm ")?)?.into_iter();
        let mut line = Self::of(target.clone(), &[]);
        for word in words.by_ref().take_while(|word| word != "--") {
            match line.options.last_mut() {
                _ if word.starts_with('-') => line.options.push(word),
                Some(option) if has_dash(&word) => *option = format!("{option}={word}"),
                Some(_) => line.options.push(word),
                None if has_dash(&word) || !line.names.is_empty() => line.names.push(word),
                None => line.command.push(word),
            }
        }
        line.names.extend(words);
        Some(line)
    }

    /// Whether the command begins with these words, as in `topic` or `topic create`.
    pub fn is(&self, command: &str) -> bool {
        let mut own = self.command.iter();
        command.split(' ').all(|word| own.next().is_some_and(|it| it == word))
    }

    /// Adds a positional argument.
    #[must_use]
    pub fn name(mut self, name: impl Display) -> Self {
        self.names.push(shell::word(&name.to_string()));
        self
    }

    /// Adds an option with its value, as in `option("--partitions", 3)`.
    #[must_use]
    pub fn option(mut self, option: &str, value: impl Display) -> Self {
        let value = shell::word(&value.to_string());
        if has_dash(&value) {
            self.options.push(format!("{option}={value}"));
        } else {
            self.options.extend([option.to_owned(), value]);
        }
        self
    }

    /// Adds the option once for each value. An `Option` adds it if it has a value.
    #[must_use]
    pub fn options(self, option: &str, values: impl IntoIterator<Item: Display>) -> Self {
        values.into_iter().fold(self, |line, value| line.option(option, value))
    }

    /// Adds an option without a value.
    #[must_use]
    pub fn flag(mut self, flag: &str) -> Self {
        self.options.push(shell::word(flag));
        self
    }

    /// Adds an option without a value, if `is_set`.
    #[must_use]
    pub fn flag_if(self, flag: &str, is_set: bool) -> Self {
        if is_set { self.flag(flag) } else { self }
    }

    /// Adds `--registry`, if the user has named one. `klamm schema` gets it without this call.
    #[must_use]
    pub fn registry(mut self) -> Self {
        let url = self.target.registry.take().filter(|_| !self.has("--registry"));
        self.options("--registry", url)
    }

    fn has(&self, option: &str) -> bool {
        self.options.iter().any(|word| word == option)
    }

    /// Adds those options for the cluster that this command takes.
    fn with_cluster(self) -> Self {
        if WITHOUT_CLUSTER.iter().any(|it| self.is(it)) || SETTLING.iter().any(|it| self.has(it)) {
            return self;
        }
        let target = self.target.clone();
        let is_kafkas = self.command.first().is_some_and(|it| it.starts_with("kafka-"));
        let option = if is_kafkas { "--bootstrap-server" } else { "-b" };
        let line = if self.is("schema") { self.registry() } else { self };
        let line = match target.is_controller {
            false => line.option(option, target.servers),
            true if FOR_CONTROLLERS.iter().any(|it| line.is(it)) => {
                line.option("--bootstrap-controller", target.servers)
            }
            true => line.option(option, "BROKER:PORT"),
        };
        // Kafka's tools take no profile, and no empty name of a file.
        let profile = target.profile.filter(|_| !is_kafkas);
        let file = target.file.filter(|it| !(is_kafkas && it.is_empty()));
        let file = file.or_else(|| (target.is_secured && profile.is_none()).then(|| ANY_FILE.to_owned()));
        let file = file.filter(|_| !line.has("--command-config"));
        // Without quotes, an empty value also works in a script that splits the line at spaces.
        let line = line.flag_if("--profile=", profile.as_deref() == Some(""));
        line.options("--profile", profile.filter(|it| !it.is_empty()))
            .options("--command-config", file)
    }
}

impl Display for CommandLine {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Self {
            command,
            names,
            options,
            ..
        } = self.clone().with_cluster();
        let words = if names.iter().any(|name| has_dash(name)) {
            [command, options, vec!["--".to_owned()], names].concat()
        } else {
            [command, names, options].concat()
        };
        // A shell would cut the argument there, and the command would then mean another name.
        if words.iter().any(|word| word.contains("$'") && word.contains(r"\000")) {
            return f.write_str("# A command line can't hold a name with the character NUL.");
        }
        write!(f, "klamm {}", words.join(" "))
    }
}

/// Whether the word begins with a dash when the shell has removed its quotes.
fn has_dash(word: &str) -> bool {
    ["-", "'-", "$'-"].iter().any(|start| word.starts_with(start))
}

/// The words with their quotes. `None` if the text has any syntax that [`shell::word`] doesn't write.
fn words_of(mut text: &str) -> Option<Vec<String>> {
    let mut words = vec![String::new()];
    while let Some(letter) = text.chars().next() {
        let length = if let Some(rest) = text.strip_prefix("$'") {
            // After a backslash, the shell would read on.
            rest.split_once('\'')
                .filter(|(inner, _)| !inner.ends_with('\\'))?
                .0
                .len()
                + "$''".len()
        } else if let Some(rest) = text.strip_prefix('\'') {
            rest.find('\'')? + "''".len()
        } else if text.starts_with(r"\'") {
            2
        } else {
            (letter == ' ' || shell::is_plain(letter)).then_some(1)?
        };
        let (part, rest) = text.split_at(length);
        match part {
            " " => words.push(String::new()),
            _ if part.contains(shell::is_control) => return None,
            _ => words.last_mut()?.push_str(part),
        }
        text = rest;
    }
    words.retain(|word| !word.is_empty());
    Some(words)
}

#[cfg(test)]
mod tests {
    use std::process::Command;

    use super::*;

    fn staging() -> Target {
        Target {
            is_secured: true,
            profile: Some("p".to_owned()),
            registry: Some("http://r".to_owned()),
            ..Target::at("h:1")
        }
    }

    #[test]
    fn a_shell_reads_every_name_back() {
        for name in [
            "",
            "a b",
            "it's",
            "$HOME",
            "`x`",
            "*",
            "~",
            "=a",
            "a\\b",
            "a\n1'\\",
            "ä\t\u{202e}",
            "#",
            "!!",
            "-b",
            "--",
            "-`",
        ] {
            let built = CommandLine::of(Target::at("h:1"), &["x"])
                .name(name)
                .option("--y", name);
            let message = Target::at("h:1").complete(&format!("`klamm x {0} --y {0}`", shell::name(name)));
            let expected = match name.starts_with('-') {
                true => format!("x|--y={name}|-b|h:1|--|{name}|"),
                false => format!("x|{name}|--y|{name}|-b|h:1|"),
            };
            for line in [built.to_string().as_str(), message.trim_matches('`')] {
                assert!(!line.contains(['\n', '\u{202e}', '`']), "{line}");
                assert_eq!(staging().complete(&format!("`{line}`")), format!("`{line}`"));
                let script = format!("klamm() {{ printf '%s|' \"$@\"; }}; {line}");
                let output = Command::new("bash").args(["-c", &script]).output().unwrap();
                assert_eq!(String::from_utf8(output.stdout).unwrap(), expected);
            }
        }
    }

    #[test]
    fn a_name_that_a_shell_would_cut_gives_no_command() {
        let line = CommandLine::of(staging(), &["group", "delete"]).name("billing\0x");
        assert!(line.to_string().starts_with('#'));
    }

    #[test]
    fn a_command_in_a_message_gets_the_options_that_it_takes() {
        for (command, added) in [
            ("topic list", " -b h:1 --profile p"),
            ("schema list", " --registry http://r -b h:1 --profile p"),
            (
                "kafka-configs --describe",
                " --bootstrap-server h:1 --command-config FILE",
            ),
            ("profile list", ""),
            ("mirror stop -b SOURCE:PORT", ""),
            ("topic list; date", ""),
            (r"topic list $'\' '; date #'", ""),
        ] {
            let message = |added| format!("group a`b: see `klamm {command}{added}`, or `klamm.key`");
            assert_eq!(staging().complete(&message("")), message(added));
        }
    }
}
