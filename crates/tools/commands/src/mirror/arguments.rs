//! The arguments that several of the commands have.

use std::path::PathBuf;

use admin::command_line::CommandLine;
use admin::connection::Connection;
use admin::mirrors::{GivenSettings, MirrorClient, MirrorStatus, Sides};
use anyhow::Result;
use clap::Args;
use clap::builder::NonEmptyStringValueParser;
use terminal::connection_options::ConnectionArgs;
use terminal::output::Output;

/// A mirror of a cluster.
#[derive(Debug, Args)]
pub struct Named {
    /// The mirror's name
    #[arg(value_parser = NonEmptyStringValueParser::new())]
    pub(super) name: String,
    #[command(flatten)]
    pub(super) connection: ConnectionArgs,
    #[command(flatten)]
    pub(super) output: Output,
}

impl Named {
    pub(super) fn client(&self) -> MirrorClient {
        MirrorClient::new(&self.connection, &self.name, "")
    }
}

/// Some topics of a mirror.
#[derive(Debug, Args)]
pub struct Selected {
    /// Only these topics: names or regular expressions for whole names, separated by commas [default: all]
    // An empty value is refused, because a script's unset variable would select all topics.
    #[arg(long, value_name = "REGEX", value_parser = NonEmptyStringValueParser::new())]
    topics: Option<String>,
    #[command(flatten)]
    pub(super) mirror: Named,
}

impl Selected {
    pub(super) fn pattern(&self) -> &str {
        self.topics.as_deref().unwrap_or_default()
    }

    pub(super) fn client(&self) -> MirrorClient {
        MirrorClient::new(&self.mirror.connection, &self.mirror.name, self.pattern())
    }

    /// Another command for the same topics, for a hint.
    pub(super) fn command(&self, verb: &str) -> String {
        let line = CommandLine::new(&self.mirror.connection, ["mirror", verb]).name(&self.mirror.name);
        format!("`{}`", line.options("--topics", &self.topics))
    }
}

/// How the command itself reaches the source.
#[derive(Debug, Args)]
pub(super) struct SourceAccess {
    /// Properties of a Kafka client, with which this command logs in to the source
    #[arg(long, value_name = "FILE")]
    mirror_config: Option<PathBuf>,
    /// The source's bootstrap servers for this command [default: the mirror's]
    #[arg(long, value_name = "HOST:PORT,…", value_parser = NonEmptyStringValueParser::new())]
    from: Option<String>,
}

impl SourceAccess {
    pub(super) async fn connect(&self, own: &Connection, mirror: &MirrorStatus) -> Result<Sides> {
        let given = GivenSettings::read(self.mirror_config.as_deref(), &[], None)?;
        Sides::connect(own, &given.connection_to(mirror, self.from.as_deref(), own)?, mirror).await
    }
}
