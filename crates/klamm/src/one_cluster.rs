//! Stops a command if its options and variables name two clusters. Even a read would send one's password to the other.

use anyhow::{Result, bail};
use clap::ArgMatches;
use clap::parser::ValueSource;
use terminal::cluster_choice::ClusterChoice;

/// `whole` has the entire command line.
pub(crate) fn check(whole: &ArgMatches) -> Result<()> {
    let commands = std::iter::successors(Some(whole), |matches| Some(matches.subcommand()?.1));
    let matches = commands.last().unwrap_or(whole);
    let is_schema_command = whole.subcommand_name() == Some("schema");
    let has_registry = is_given(matches, "registry");
    if is_schema_command && has_registry {
        return Ok(());
    }
    let choice = ClusterChoice::of(matches)?;
    if let Some(both) = choice.two_clusters(true) {
        bail!("{both}, so nothing was done\nunset or leave out one of them, or name the cluster with -b HOST:PORT");
    }
    let uses_registry = is_schema_command || is_given(matches, "schema") || is_given(matches, "key_schema");
    if let Some(both) = choice.two_registries().filter(|_| uses_registry && !has_registry) {
        bail!("{both}, so nothing was done\nunset or leave out one of them, or name the registry with --registry URL");
    }
    Ok(())
}

fn is_given(matches: &ArgMatches, id: &str) -> bool {
    matches.ids().any(|it| it.as_str() == id) && matches.value_source(id) == Some(ValueSource::CommandLine)
}
