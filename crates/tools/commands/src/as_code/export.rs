//! `klamm export`.

use std::collections::BTreeSet;

use admin::as_code::export;
use admin::error_advice::Refusal;
use anyhow::{Result, ensure};
use clap::Args;
use clap::builder::PossibleValuesParser;
use desired::Section;
use terminal::connection_options::ConnectionArgs;
use terminal::output::write_bytes;

/// `klamm export`.
#[derive(Debug, Args)]
pub struct ExportArgs {
    /// Print only what a claim of this prefix covers; may be given more than once
    #[arg(long, value_name = "PREFIX")]
    prefix: Vec<String>,
    /// Print only these sections, separated by commas [default: all that the cluster has]
    #[arg(long, value_name = "SECTION", value_delimiter = ',', value_parser = PossibleValuesParser::new(Section::ALL.map(Section::name)))]
    only: Vec<String>,
    /// Print the JSON Schema of the files instead, for an editor
    #[arg(long, conflicts_with_all = ["prefix", "only"])]
    json_schema: bool,
    #[command(flatten)]
    connection: ConnectionArgs,
}

impl ExportArgs {
    /// Prints the cluster as YAML.
    pub async fn run(self) -> Result<()> {
        if self.json_schema {
            return write_bytes(desired::json_schema());
        }
        let is_wanted = |section: &Section| self.only.is_empty() || self.only.iter().any(|it| it == section.name());
        let sections = BTreeSet::from_iter(Section::ALL.into_iter().filter(is_wanted));
        let mut prefixes = Vec::from_iter(self.prefix.iter().map(|it| it.trim_end_matches('*')));
        if prefixes.is_empty() {
            prefixes.push("");
        }
        let state = export(&self.connection, &sections, &prefixes).await;
        let state = state.map_err(|error| {
            if error.is::<Refusal>() {
                error.context("nothing was exported (--only and --prefix choose a part)")
            } else {
                error
            }
        })?;
        let mut missing = sections.difference(&state.sections).map(|it| it.name());
        ensure!(
            self.only.is_empty() || state.sections == sections,
            "this cluster doesn't support {}",
            missing.next().unwrap_or_default()
        );
        write_bytes(desired::write(&state))
    }
}
