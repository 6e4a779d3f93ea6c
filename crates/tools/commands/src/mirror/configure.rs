//! `klamm mirror create` and `alter`.

use std::path::PathBuf;

use admin::command_line::CommandLine;
use admin::mirrors::{Call, ConfigureMirror, GivenSettings, MirrorError, Severity};
use anyhow::{Error, Result, ensure};
use clap::Args;
use terminal::pair::parse_config;
use types::ErrorCode;

use super::arguments::Named;
use super::report::{Report, paragraphs};

#[derive(Debug, Args)]
struct Settings {
    /// The source's bootstrap servers, as this cluster's brokers reach them [default: those in --mirror-config]
    #[arg(long, value_name = "HOST:PORT,…")]
    from: Option<String>,
    /// Properties of a Kafka client for the source. This command reads its keystores, and sends their content
    #[arg(long, value_name = "FILE")]
    mirror_config: Option<PathBuf>,
    /// A setting, such as topics.exclude, groups.include, acls.exclude, topic.properties.exclude or replication.factor
    #[arg(long, value_name = "KEY=VALUE", value_parser = parse_config)]
    set: Vec<(String, String)>,
}

impl Settings {
    fn read(&self) -> Result<GivenSettings> {
        GivenSettings::read(self.mirror_config.as_deref(), &self.set, self.from.as_deref())
    }
}

/// `klamm mirror create`.
#[derive(Debug, Args)]
pub struct CreateArgs {
    #[command(flatten)]
    settings: Settings,
    /// Only try the login, and show the plan
    #[arg(long)]
    dry_run: bool,
    #[command(flatten)]
    mirror: Named,
}

impl CreateArgs {
    pub(super) async fn run(self) -> Result<()> {
        let (given, name) = (self.settings.read()?, &self.mirror.name);
        ensure!(
            given.source().is_some(),
            "name the source with --from HOST:PORT, or with bootstrap.servers in --mirror-config"
        );
        let call = ConfigureMirror {
            settings: given.portable()?,
            removed: Vec::new(),
            validate_only: self.dry_run,
        };
        let reply = self.mirror.client().call(Call::Create(call)).await;
        let report = Report::from(reply.map_err(naming_the_source)?);
        let first = if report.has(Severity::Blocking) {
            "fix the listed problems, then run "
        } else {
            ""
        };
        let verdict = if self.dry_run {
            "The source answers. Nothing was changed.".to_owned()
        } else {
            let start = CommandLine::new(&self.mirror.connection, ["mirror", "start"]).name(name);
            format!("Created mirror {name}. It copies nothing yet.\nnext: {first}`{start}`")
        };
        self.mirror
            .output
            .write(&report, |report| paragraphs([report.outlook(), verdict]))
    }
}

/// `klamm mirror alter`.
#[derive(Debug, Args)]
pub struct AlterArgs {
    #[command(flatten)]
    settings: Settings,
    /// Remove a setting
    #[arg(long, value_name = "KEY")]
    unset: Vec<String>,
    #[command(flatten)]
    mirror: Named,
}

impl AlterArgs {
    pub(super) async fn run(self) -> Result<()> {
        let (given, mut client) = (self.settings.read()?, self.mirror.client());
        given.check_change(&client.status().await?, &self.unset)?;
        let call = ConfigureMirror {
            settings: given.portable()?,
            removed: self.unset,
            validate_only: false,
        };
        ensure!(
            !call.settings.is_empty() || !call.removed.is_empty(),
            "nothing to change: give --from, --mirror-config, --set or --unset"
        );
        let report = Report::from(client.call(Call::Alter(call)).await.map_err(naming_the_source)?);
        let verdict = format!(
            "Changed mirror {}. The source answers with the new settings.",
            self.mirror.name
        );
        self.mirror
            .output
            .write(&report, |report| paragraphs([report.outlook(), verdict]))
    }
}

/// A broker's failed login reads like one of this command.
fn naming_the_source(error: Error) -> Error {
    match error.downcast_ref() {
        Some(MirrorError::Refused(ErrorCode::InvalidConfig, _)) => {
            error.context("the broker can't use the source with these settings")
        }
        _ => error,
    }
}
