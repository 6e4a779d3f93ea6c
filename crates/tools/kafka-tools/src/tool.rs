//! Finds a tool by its name or by the name of its Java main class in Apache Kafka, runs it and returns its exit code.

use std::ffi::OsString;
use std::path::Path;
use std::process::ExitCode;

use anyhow::{Context as _, Result, bail};
use terminal::output::{note, write_line};
use terminal::program::{is_broken_pipe, runtime};

use super::tool_table::{LIKE_ARGPARSE, TOOLS, Tool, UNSERVED};
use crate::toolkit::kafka_words::message_of;
use crate::toolkit::options::{Options, UsageError, usage};

/// The section of `klamm --help` about Kafka's tools. They aren't clap subcommands, so clap can't list them.
pub const HELP: &str = "Kafka's own tools are included, with Kafka's options and output: `klamm kafka-topics …`, or a link of that \
name to this program.\nThey are kafka-acls, -broker-api-versions, -client-metrics, -cluster, -configs, -console-consumer, -console-producer, \
-console-share-consumer, -consumer-groups, -consumer-perf-test, -delegation-tokens, -delete-records, -dump-log, -e2e-latency, -features, \
-get-offsets, -groups, -leader-election, -log-dirs, -metadata-quorum, -producer-perf-test, -reassign-partitions, -run-class, \
-share-consumer-perf-test, -share-groups, -streams-groups, -topics, -transactions, -verifiable-consumer and -verifiable-producer.";

/// The Kafka release that these tools imitate.
const KAFKA_VERSION: &str = "4.4.0";
const RUN_CLASS: &str = "kafka-run-class";

/// The names of all tools, including unsupported ones, which only print why they are unsupported.
pub fn names() -> impl Iterator<Item = &'static str> {
    let served = TOOLS.iter().map(|tool| tool.name).chain([RUN_CLASS]);
    served.chain(UNSERVED.iter().map(|(name, _)| *name))
}

/// A tool with its arguments.
#[derive(Debug)]
pub struct Called {
    name: &'static str,
    arguments: Vec<OsString>,
}

/// Finds the tool that the program's name or its first argument names. Returns `None` if neither is a tool, so the
/// arguments are for `klamm` itself.
pub fn called(arguments: impl IntoIterator<Item = OsString>) -> Option<Called> {
    let mut arguments = arguments.into_iter();
    let program = arguments.next()?;
    let by_program = Path::new(&program).file_name().and_then(|name| known(name.to_str()?));
    let name = match by_program {
        Some(name) => name,
        None => known(arguments.next()?.to_str()?)?,
    };
    Some(Called {
        name,
        arguments: arguments.collect(),
    })
}

fn known(name: &str) -> Option<&'static str> {
    let name = name.strip_suffix(".sh").unwrap_or(name);
    names().find(|known| *known == name)
}

impl Called {
    /// Runs Klamm's version of the tool. Returns its exit code.
    pub fn run(self) -> ExitCode {
        let (tool, arguments) = match self.resolve() {
            Ok(resolved) => resolved,
            Err(error) => {
                note(&message_of(&error));
                return ExitCode::FAILURE;
            }
        };
        match execute(tool, arguments) {
            Ok(code) => code,
            // `kafka-topics --list … | head` closes the pipe early, which is no error.
            Err(error) if is_broken_pipe(&error) => ExitCode::SUCCESS,
            Err(error) => {
                note(&message_of(&error));
                if error.is::<UsageError>() {
                    note(&usage(tool.options));
                }
                ExitCode::FAILURE
            }
        }
    }

    fn resolve(self) -> Result<(&'static Tool, Vec<String>)> {
        if let Some((name, reason)) = UNSERVED.iter().find(|(name, _)| *name == self.name) {
            bail!("{name} is not supported by klamm: {reason}.");
        }
        let arguments: Result<Vec<String>, OsString> = self.arguments.into_iter().map(OsString::into_string).collect();
        let arguments = arguments.ok().context("an argument isn't UTF-8")?;
        match TOOLS.iter().find(|tool| tool.name == self.name) {
            Some(tool) => Ok((tool, arguments)),
            None => by_class(arguments),
        }
    }
}

/// Finds a tool by the main class on the command line of `kafka-run-class`. Returns the tool and its arguments.
fn by_class(arguments: Vec<String>) -> Result<(&'static Tool, Vec<String>)> {
    const USAGE: &str = "USAGE: kafka-run-class [-name servicename] [-loggc] classname [opts]";
    let mut arguments = arguments.into_iter();
    let class = loop {
        let argument = arguments.next().context(USAGE)?;
        match argument.as_str() {
            "-daemon" => bail!("-daemon is not supported by klamm's {RUN_CLASS}"),
            "-h" | "--help" => bail!(USAGE),
            "-name" => drop(arguments.next()),
            option if option.starts_with('-') => {}
            _ => break argument,
        }
        note(&format!(
            "warning: {argument} has no effect without a JVM and is ignored"
        ));
    };
    let packages = ["org.apache.kafka.tools.", "kafka.tools.", "kafka.admin."];
    let is_kafkas = packages.iter().any(|package| class.starts_with(package));
    let tool = TOOLS
        .iter()
        .find(|tool| is_kafkas && class.rsplit('.').next() == Some(tool.class));
    let tool = tool.with_context(|| {
        format!(
            "{class} is not supported by klamm: {RUN_CLASS} runs only the clients and tools that `klamm --help` lists."
        )
    })?;
    Ok((tool, arguments.collect()))
}

fn execute(tool: &Tool, arguments: Vec<String>) -> Result<ExitCode> {
    let is_like_argparse = LIKE_ARGPARSE.contains(&tool.name);
    let is_empty = arguments.is_empty();
    let options = Options::parse(tool.options, arguments)?;
    if is_empty || options.has("help") {
        if !is_like_argparse {
            return Err(UsageError::of(tool.about));
        }
        write_line(&format!("{}\n{}", tool.about, usage(tool.options)))?;
        return Ok(ExitCode::SUCCESS);
    }
    if options.has("version") {
        write_line(KAFKA_VERSION)?;
        return Ok(ExitCode::SUCCESS);
    }
    if is_like_argparse && let Some(word) = options.words().first() {
        return Err(UsageError::of(format!("unrecognized arguments: '{word}'")));
    }
    let ended = (tool.run)(&options, &runtime()?);
    terminal::relay::finish().and(ended)
}

#[cfg(test)]
mod tests {
    use super::*;

    /// The tool and its arguments, or the error.
    fn tool(line: &str) -> Option<String> {
        Some(match called(line.split(' ').map(OsString::from))?.resolve() {
            Ok((tool, arguments)) => format!("{}({})", tool.name, arguments.join(" ")),
            Err(error) => error.to_string(),
        })
    }

    #[test]
    fn a_tool_is_called_by_the_programs_name_or_by_the_first_argument() {
        assert_eq!(tool("/usr/bin/kafka-topics --list").unwrap(), "kafka-topics(--list)");
        assert_eq!(tool("kafka-configs.sh").unwrap(), "kafka-configs()");
        assert_eq!(tool("klamm kafka-groups.sh --list").unwrap(), "kafka-groups(--list)");
        assert_eq!(tool("klamm topic list"), None);
        assert_eq!(tool("klamm"), None);
        assert!(tool("kafka-jmx.sh").unwrap().contains("no JMX"));
    }

    #[test]
    fn a_main_class_is_found_in_kafkas_old_and_new_packages() {
        for start in ["kafka.tools", "-name a -Xmx1g org.apache.kafka.tools"] {
            let found = tool(&format!("kafka-run-class.sh {start}.DumpLogSegments --files a"));
            assert_eq!(found.unwrap(), "kafka-dump-log(--files a)");
        }
        assert!(
            tool("kafka-run-class com.example.TopicCommand")
                .unwrap()
                .contains("not supported")
        );
        assert!(tool("kafka-run-class -name").unwrap().starts_with("USAGE"));
    }

    #[test]
    fn every_name_is_in_the_docs() {
        let page = std::fs::read_to_string("../../../docs/reference/tools.md").unwrap();
        for name in names() {
            assert!(page.contains(&format!("`{name}`")), "{name}");
        }
    }

    #[test]
    fn every_tool_is_in_the_help_and_its_options_are_named_once() {
        for tool in TOOLS {
            let short = tool.name.strip_prefix("kafka").unwrap();
            assert!(HELP.contains(short), "{}", tool.name);
            let mut names: Vec<&str> = tool.options.iter().map(|option| option.name).collect();
            names.sort_unstable();
            let count = names.len();
            names.dedup();
            assert_eq!(names.len(), count, "{}", tool.name);
        }
    }
}
