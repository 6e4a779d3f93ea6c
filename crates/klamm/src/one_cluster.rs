//! Stops a command that changes something if its options and variables name two clusters.
//!
//! Only the commands that read are listed, so a new command is guarded from the start.

use anyhow::{Result, bail};
use clap::ArgMatches;
use clap::parser::ValueSource;
use terminal::cluster_choice::ClusterChoice;
use terminal::output::note;

/// Refuses the command, or warns if it only reads. `whole` has the entire command line.
pub(crate) fn check(whole: &ArgMatches) -> Result<()> {
    let (name, matches) = innermost(whole);
    let is_schema_command = whole.subcommand_name() == Some("schema");
    let has_registry = is_given(matches, "registry");
    if is_schema_command && has_registry {
        return Ok(());
    }
    let (choice, is_change) = (ClusterChoice::of(matches)?, is_change(name, matches));
    match choice.two_clusters(is_change) {
        Some(both) if is_change => bail!(
            "{both}, so nothing was changed\nunset or leave out one of them, or name the cluster with -b HOST:PORT"
        ),
        Some(both) => {
            let source = choice.login_source().unwrap_or_default();
            note(&format!(
                "warning: {both}: using the first, with any login from {source}"
            ));
        }
        None => {}
    }
    let uses_registry = is_schema_command || is_given(matches, "schema") || is_given(matches, "key_schema");
    match choice.two_registries().filter(|_| uses_registry && !has_registry) {
        Some(both) if is_change => bail!(
            "{both}, so nothing was changed\nunset or leave out one of them, or name the registry with --registry URL"
        ),
        Some(both) => note(&format!("warning: {both}: --registry URL chooses one")),
        None => {}
    }
    Ok(())
}

/// The last word of the command's name, and its arguments.
fn innermost(whole: &ArgMatches) -> (&str, &ArgMatches) {
    let commands = std::iter::successors(whole.subcommand(), |&(_, inner)| inner.subcommand());
    commands.last().unwrap_or(("", whole))
}

fn is_given(matches: &ArgMatches, id: &str) -> bool {
    matches.ids().any(|it| it.as_str() == id) && matches.value_source(id) == Some(ValueSource::CommandLine)
}

fn is_change(name: &str, matches: &ArgMatches) -> bool {
    let has = |id: &str| is_given(matches, id);
    match name {
        "list" | "describe" | "check" | "diff" | "events" | "versions" | "find-hanging" | "safe-to-stop"
        | "safe-to-remove" | "healthcheck" | "top" => false,
        // `bench consume` has no list of topics, and writes its own records.
        "consume" => has("group") || !has("topics"),
        "verify" => !has("check") && !has("list_faults"),
        "console" => has("write"),
        "compatibility" => has("set") || has("reset"),
        "reassign" => !has("list"),
        "reset-offsets" | "undo" => has("execute"),
        _ => !has("dry_run"),
    }
}

#[cfg(test)]
mod tests {
    use clap::CommandFactory as _;

    use super::*;

    #[test]
    fn options_decide_whether_some_commands_change_something() {
        let mut program = crate::Arguments::command();
        let mut changes = |line: &str| {
            let words = std::iter::once("klamm").chain(line.split(' '));
            let whole = program.try_get_matches_from_mut(words).unwrap();
            let (name, matches) = innermost(&whole);
            is_change(name, matches)
        };
        for (reading, changing) in [
            ("topic list", "topic delete list"),
            ("topic create t --dry-run", "topic create t"),
            ("group undo g", "group undo g --execute"),
            ("consume t", "consume t -g g"),
            ("cluster reassign --list", "bench consume"),
            ("console", "console --write"),
            ("schema compatibility s", "schema compatibility s --reset"),
            ("schema check s file", "schema compatibility --set NONE"),
            (
                "group reset-offsets g -t t --to-latest",
                "group reset-offsets g -t t --to-latest --execute",
            ),
        ] {
            assert_eq!((changes(reading), changes(changing)), (false, true), "{changing}");
        }
    }
}
