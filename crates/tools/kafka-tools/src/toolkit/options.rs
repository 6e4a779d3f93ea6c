//! Parses options like Kafka's tools (joptsimple): `--name value`, `--name=value`, and the same with a single dash.
//!
//! Arguments that aren't options are kept in their order. Some tools take a subcommand such as `describe`, and accept
//! options both before and after it.

use std::str::FromStr;

use anyhow::{Error, Result};

/// Whether an option takes values, and how many.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Takes {
    Nothing,
    /// A required value. The string is its placeholder in the help text.
    Value(&'static str),
    /// An optional value.
    Optional(&'static str),
    /// One or more values, up to the next option.
    Several(&'static str),
}

/// An option of a tool.
#[derive(Debug, Clone, Copy)]
pub(crate) struct OptionSpec {
    pub(crate) name: &'static str,
    /// A second name, mostly a single letter.
    pub(crate) alias: Option<&'static str>,
    pub(crate) takes: Takes,
    pub(crate) help: &'static str,
}

/// An option without a value.
pub(crate) const fn flag(name: &'static str, help: &'static str) -> OptionSpec {
    OptionSpec {
        name,
        alias: None,
        takes: Takes::Nothing,
        help,
    }
}

/// An option with a value.
pub(crate) const fn value(name: &'static str, described: &'static str, help: &'static str) -> OptionSpec {
    OptionSpec {
        takes: Takes::Value(described),
        ..flag(name, help)
    }
}

/// An option with an optional value.
pub(crate) const fn optional(name: &'static str, described: &'static str, help: &'static str) -> OptionSpec {
    OptionSpec {
        takes: Takes::Optional(described),
        ..flag(name, help)
    }
}

/// An option with one or more values.
pub(crate) const fn several(name: &'static str, described: &'static str, help: &'static str) -> OptionSpec {
    OptionSpec {
        takes: Takes::Several(described),
        ..flag(name, help)
    }
}

impl OptionSpec {
    /// Adds a second name to the option.
    pub(crate) const fn or(self, alias: &'static str) -> Self {
        Self {
            alias: Some(alias),
            ..self
        }
    }
}

/// A word such as `describe` that chooses a tool's action.
#[derive(Debug)]
pub(crate) struct Subcommand<T> {
    action: T,
    name: &'static str,
    options: &'static [&'static str],
}

/// A subcommand with the options that not all others take.
pub(crate) const fn subcommand<T>(action: T, name: &'static str, options: &'static [&'static str]) -> Subcommand<T> {
    Subcommand { action, name, options }
}

/// The options that every tool accepts.
const COMMON: [OptionSpec; 2] = [
    flag("help", "Print usage information.").or("h"),
    flag("version", "Display Kafka version."),
];

/// The error for an invalid command line. The tool prints the message to standard error, followed by the list of its
/// options.
#[derive(Debug, thiserror::Error)]
#[error("{0}")]
pub(crate) struct UsageError(String);

impl UsageError {
    pub(crate) fn of(message: impl Into<String>) -> Error {
        Error::new(Self(message.into()))
    }
}

/// The parsed command line.
#[derive(Debug)]
pub(crate) struct Options {
    found: Vec<(&'static str, Option<String>)>,
    words: Vec<String>,
    line: Vec<String>,
}

impl Options {
    pub(crate) fn parse(specs: &'static [OptionSpec], arguments: Vec<String>) -> Result<Self> {
        let mut options = Self {
            found: Vec::new(),
            words: Vec::new(),
            line: arguments.clone(),
        };
        let mut rest = arguments.into_iter().peekable();
        while let Some(argument) = rest.next() {
            if argument == "--" {
                options.words.extend(rest);
                break;
            }
            let Some(body) = option_body(&argument) else {
                options.words.push(argument);
                continue;
            };
            let (name, inline) = match body.split_once('=') {
                Some((name, value)) => (name, Some(value.to_owned())),
                None => (body, None),
            };
            let spec =
                spec_of(specs, name).ok_or_else(|| UsageError::of(format!("{name} is not a recognized option")))?;
            let inline = inline.filter(|value| !value.is_empty());
            let value = match spec.takes {
                Takes::Nothing if inline.is_some() => {
                    return Err(UsageError::of(format!("Option {name} doesn't take an argument")));
                }
                Takes::Nothing => None,
                Takes::Value(_) | Takes::Several(_) => {
                    let value = inline.or_else(|| rest.next());
                    Some(value.ok_or_else(|| UsageError::of(format!("Option {name} requires an argument")))?)
                }
                Takes::Optional(_) => inline.or_else(|| rest.next_if(|next| option_body(next).is_none())),
            };
            options.found.push((spec.name, value));
            while matches!(spec.takes, Takes::Several(_))
                && let Some(next) = rest.next_if(|next| option_body(next).is_none())
            {
                options.found.push((spec.name, Some(next)));
            }
        }
        Ok(options)
    }

    /// Whether the option was given.
    pub(crate) fn has(&self, name: &str) -> bool {
        self.found.iter().any(|(found, _)| *found == name)
    }

    /// Whether any option in `names` was given.
    pub(crate) fn has_any(&self, names: &[&str]) -> bool {
        names.iter().any(|name| self.has(name))
    }

    /// All values of the option, in order.
    pub(crate) fn values<'a>(&'a self, name: &'a str) -> impl Iterator<Item = &'a str> {
        let found = self.found.iter().filter(move |(found, _)| *found == name);
        found.filter_map(|(_, value)| value.as_deref())
    }

    /// The value of the option. Fails if the option was given with more than one value.
    pub(crate) fn value<'a>(&'a self, name: &'a str) -> Result<Option<&'a str>> {
        let mut values = self.values(name);
        let first = values.next();
        match values.next() {
            Some(_) => Err(UsageError::of(format!(
                "Found multiple arguments for option {name}, but you asked for only one"
            ))),
            None => Ok(first),
        }
    }

    /// The value of the option as a number.
    pub(crate) fn number<T: FromStr>(&self, name: &str) -> Result<Option<T>> {
        let Some(text) = self.value(name)? else {
            return Ok(None);
        };
        let number = text.trim().parse();
        number
            .map(Some)
            .map_err(|_| UsageError::of(format!("Cannot parse argument '{text}' of option {name}")))
    }

    /// The value of the option as a limit, parsed as a `T`. A missing option or a negative number means no limit.
    pub(crate) fn limit<T: FromStr + TryInto<u64>>(&self, name: &str) -> Result<Option<u64>> {
        Ok(self.number::<T>(name)?.and_then(|number| number.try_into().ok()))
    }

    /// Those options in `names` that were given, in the order of the command line.
    pub(crate) fn given<'a>(&'a self, names: &'a [&str]) -> impl Iterator<Item = &'static str> + 'a {
        let found = self.found.iter().map(|(name, _)| *name);
        found.filter(move |name| names.contains(name))
    }

    /// The arguments that aren't options.
    pub(crate) fn words(&self) -> &[String] {
        &self.words
    }

    /// The subcommand, which must be one of `all`. Each comes with its own options, and those of the others are refused.
    pub(crate) fn subcommand<T: Copy>(&self, all: &[Subcommand<T>]) -> Result<T> {
        let Some(chosen) = all.iter().find(|command| self.words == [command.name]) else {
            let names: Vec<&str> = all.iter().map(|command| command.name).collect();
            return Err(UsageError::of(format!("give one of the commands {}", names.join(", "))));
        };
        let mut names = all.iter().flat_map(|command| command.options);
        match names.find(|name| self.has(name) && !chosen.options.contains(name)) {
            Some(name) => Err(UsageError::of(format!("unrecognized arguments: '--{name}'"))),
            None => Ok(chosen.action),
        }
    }

    /// The original command line.
    pub(crate) fn line(&self) -> String {
        self.line.join(" ")
    }

    /// Fails unless every option in `names` was given.
    pub(crate) fn require(&self, names: &[&str]) -> Result<()> {
        let missing = names.iter().find(|name| !self.has(name));
        missing.map_or(Ok(()), |name| {
            Err(UsageError::of(format!("Missing required argument \"[{name}]\"")))
        })
    }

    /// Returns the one option in `names` that was given. It is an error if none or several were given.
    pub(crate) fn one_of<'a>(&self, names: &[&'a str]) -> Result<&'a str> {
        let mut given = names.iter().filter(|name| self.has(name));
        match (given.next(), given.next()) {
            (Some(name), None) => Ok(name),
            _ => Err(UsageError::of(format!(
                "Exactly one of the following arguments is required: [{}]",
                names.join("], [")
            ))),
        }
    }

    /// Like [`Self::one_of`], but fails with the message that Kafka's tools print when no action or several actions are
    /// given.
    pub(crate) fn one_action<'a>(&self, actions: &[&'a str]) -> Result<&'a str> {
        self.one_of(actions).map_err(|_| {
            let actions = actions.join(", --");
            UsageError::of(format!("Command must include exactly one action: --{actions}"))
        })
    }

    /// Fails if the option `used` was given together with any option in `others`.
    pub(crate) fn forbid(&self, used: &str, others: &[&str]) -> Result<()> {
        let other = others.iter().find(|other| self.has(used) && self.has(other));
        other.map_or(Ok(()), |other| {
            Err(UsageError::of(format!(
                "Option \"[{used}]\" can't be used with option \"[{other}]\""
            )))
        })
    }

    /// Fails if an option in `names` was given without any of the options in `with`.
    pub(crate) fn only_with(&self, names: &[&str], with: &[&str]) -> Result<()> {
        let alone = names.iter().find(|name| self.has(name) && !self.has_any(with));
        alone.map_or(Ok(()), |name| {
            Err(UsageError::of(format!(
                "Option(s) [{name}] are unavailable given other options on the command line"
            )))
        })
    }

    /// Fails if any option in `names` was given. Use it for options that Kafka's tool has but Klamm doesn't support.
    pub(crate) fn refuse(&self, names: &[&str]) -> Result<()> {
        let refused = names.iter().find(|name| self.has(name));
        refused.map_or(Ok(()), |name| {
            Err(Error::msg(format!("--{name} is not supported by klamm")))
        })
    }
}

/// Strips the leading dashes from an option. Returns `None` for other arguments, such as `-` or a negative number.
fn option_body(argument: &str) -> Option<&str> {
    if let Some(body) = argument.strip_prefix("--") {
        return Some(body).filter(|body| !body.is_empty());
    }
    let body = argument.strip_prefix('-')?;
    (!body.is_empty() && !body.starts_with(|first: char| first.is_ascii_digit())).then_some(body)
}

fn spec_of(specs: &[OptionSpec], name: &str) -> Option<OptionSpec> {
    let mut known = specs.iter().chain(COMMON.iter());
    known
        .find(|spec| spec.name == name || spec.alias == Some(name))
        .copied()
}

/// Formats the list of options for the help text, one option per line.
pub(crate) fn usage(specs: &[OptionSpec]) -> String {
    let shown = |spec: &OptionSpec| match spec.takes {
        Takes::Nothing => format!("--{}", spec.name),
        Takes::Value(described) => format!("--{} <{described}>", spec.name),
        Takes::Several(described) => format!("--{} <{described}>...", spec.name),
        Takes::Optional(described) => format!("--{} [{described}]", spec.name),
    };
    let mut known: Vec<&OptionSpec> = specs.iter().chain(COMMON.iter()).collect();
    known.sort_by_key(|spec| spec.name);
    let width = known.iter().map(|spec| shown(spec).len()).max().unwrap_or_default();
    let lines = known
        .iter()
        .map(|spec| format!("{:width$}  {}", shown(spec), spec.help));
    let head = format!("{:width$}  Description\n{:width$}  -----------\n", "Option", "------");
    head + &lines.collect::<Vec<_>>().join("\n")
}

#[cfg(test)]
mod tests {
    use super::*;

    const SPECS: &[OptionSpec] = &[
        flag("list", "List."),
        value("topic", "topic", "The topic.").or("t"),
        value("shift-by", "number", "So many."),
        optional("state", "state", "The state."),
    ];

    fn parse(line: &str) -> Result<Options> {
        Options::parse(SPECS, line.split_whitespace().map(str::to_owned).collect())
    }

    #[test]
    fn a_value_follows_a_space_or_an_equals_sign_after_one_or_two_dashes() {
        for line in [
            "--topic a --list",
            "--topic=a -list",
            "-topic a --list",
            "-topic=a --list",
            "-t a --list",
        ] {
            let options = parse(line).unwrap();
            assert_eq!(options.value("topic").unwrap(), Some("a"), "{line}");
            assert!(options.has("list"), "{line}");
        }
    }

    #[test]
    fn only_a_required_value_may_look_like_an_option() {
        assert_eq!(
            parse("--shift-by -5").unwrap().number("shift-by").unwrap(),
            Some(-5_i64)
        );
        assert_eq!(parse("--topic --list").unwrap().value("topic").unwrap(), Some("--list"));
        let options = parse("--state --list").unwrap();
        assert!(options.has("state") && options.has("list"));
        assert_eq!(options.value("state").unwrap(), None);
        assert_eq!(parse("--state empty").unwrap().value("state").unwrap(), Some("empty"));
    }

    #[test]
    fn invalid_options_have_the_errors_of_kafkas_tools() {
        let error = |line: &str| parse(line).unwrap_err().to_string();
        assert_eq!(error("--zookeeper x"), "zookeeper is not a recognized option");
        assert_eq!(error("--topic"), "Option topic requires an argument");
        let twice = parse("--topic a --topic b").unwrap();
        assert_eq!(twice.values("topic").collect::<Vec<_>>(), ["a", "b"]);
        let message = twice.value("topic").unwrap_err().to_string();
        assert_eq!(
            message,
            "Found multiple arguments for option topic, but you asked for only one"
        );
        let number = parse("--shift-by x").unwrap().number::<i64>("shift-by").unwrap_err();
        assert_eq!(number.to_string(), "Cannot parse argument 'x' of option shift-by");
    }

    #[test]
    fn conflicting_options_have_the_errors_of_kafkas_tools() {
        let options = parse("--topic a --list").unwrap();
        let forbidden = options.forbid("list", &["state", "topic"]).unwrap_err();
        assert_eq!(
            forbidden.to_string(),
            "Option \"[list]\" can't be used with option \"[topic]\""
        );
        let required = options.require(&["topic", "state"]).unwrap_err();
        assert_eq!(required.to_string(), "Missing required argument \"[state]\"");
        options.only_with(&["topic"], &["list"]).unwrap();
        options.only_with(&["topic"], &["state"]).unwrap_err();
    }

    #[test]
    fn other_arguments_keep_their_order() {
        let options = parse("describe --list -- --topic").unwrap();
        assert_eq!(options.words(), ["describe", "--topic"]);
        assert_eq!(options.line(), "describe --list -- --topic");
    }

    #[test]
    fn a_subcommand_takes_no_option_of_another() {
        let all = [subcommand(1, "show", &["state"]), subcommand(2, "move", &["shift-by"])];
        let chosen = |line| parse(line).unwrap().subcommand(&all).map_err(|error| error.to_string());
        assert_eq!(chosen("--topic a move --shift-by 1"), Ok(2));
        assert_eq!(chosen("move --state").unwrap_err(), "unrecognized arguments: '--state'");
        assert_eq!(chosen("show move").unwrap_err(), "give one of the commands show, move");
    }

    #[test]
    fn the_usage_lists_every_option_once() {
        let text = usage(SPECS);
        assert!(text.starts_with("Option"), "{text}");
        assert!(text.contains("--topic <topic>") && text.contains("--state [state]") && text.contains("--help"));
    }
}
