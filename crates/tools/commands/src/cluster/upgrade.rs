//! `klamm cluster upgrade finish`: ends a rolling upgrade, so that the nodes write the new release's formats. After
//! that, a downgrade is impossible.

use std::io;

use admin::advice::completed;
use admin::brokers::Brokers;
use admin::cluster::Versions;
use admin::error_advice::accepted;
use anyhow::{Result, ensure};
use clap::{Args, Subcommand};
use metadata::levels::{LEVEL_FEATURE, Level};
use terminal::connection_options::BrokerOrController;
use terminal::output::{note, write_line};
use wire::messages::UpdateFeaturesRequest;
use wire::messages::update_features_request::FeatureUpdateKey;

/// `klamm cluster upgrade`.
#[derive(Debug, Subcommand)]
pub enum UpgradeCommand {
    /// Raise the cluster's format level to the newest that its nodes support. After that, a rollback to the previous
    /// release is impossible.
    Finish(FinishArgs),
}

/// `klamm cluster upgrade finish`.
#[derive(Debug, Args)]
pub struct FinishArgs {
    /// Don't ask for confirmation
    #[arg(short, long)]
    yes: bool,
    #[command(flatten)]
    connection: BrokerOrController,
}

impl FinishArgs {
    pub(crate) async fn run(self) -> Result<()> {
        let versions = Versions::ask(&mut Brokers::reach(&self.connection).await?).await?;
        if versions.level == versions.newest_level {
            versions.check().into_result()?;
            return write_line(&completed(&versions.summary()));
        }
        ensure!(versions.waiting_for.is_empty(), versions.summary());
        note(&format!(
            "{} After that, a downgrade to {} is impossible.",
            versions.gain(),
            Level(versions.level).release()
        ));
        ensure!(
            self.yes || confirmed()?,
            "nothing was changed: answer yes, or give --yes"
        );
        let update = FeatureUpdateKey::default()
            .with_feature(LEVEL_FEATURE.into())
            .with_max_version_level(versions.newest_level.try_into()?);
        let request = UpdateFeaturesRequest::default()
            .with_timeout_ms(self.connection.timeout_ms())
            .with_feature_updates(vec![update]);
        let response = self.connection.call(&request).await?;
        let what = "finishing the upgrade";
        accepted(what, response.error_code, response.error_message.as_deref())?;
        write_line(&format!(
            "The upgrade is finished. The cluster is at level {}.",
            versions.newest_level
        ))
    }
}

fn confirmed() -> Result<bool> {
    note("Finish the upgrade? [yes/no]");
    let mut answer = String::new();
    io::stdin().read_line(&mut answer)?;
    Ok(matches!(answer.trim().to_lowercase().as_str(), "y" | "yes"))
}
