//! `klamm user disconnect`.

use admin::disconnect::disconnect_user;
use admin::printable::printable;
use anyhow::{Result, ensure};
use clap::Args;
use serde_json::json;
use terminal::connection_options::ConnectionArgs;
use terminal::output::{Output, note};

/// `klamm user disconnect`.
#[derive(Debug, Args)]
pub struct DisconnectArgs {
    /// The user's name as in its ACLs, without "User:". It may log in with a password, a token or a certificate
    name: String,
    /// Disconnect the user even if the nodes' own OAuth tokens may have its name
    #[arg(long)]
    force: bool,
    #[command(flatten)]
    connection: ConnectionArgs,
    #[command(flatten)]
    output: Output,
}

impl DisconnectArgs {
    pub(super) async fn run(self) -> Result<()> {
        let name = &self.name;
        ensure!(
            !name.starts_with("User:") && !name.starts_with("Group:") && name != "*",
            "give the name of one user, without \"User:\""
        );
        let time_ms = disconnect_user(&self.connection, name, self.force).await?;
        let result = json!({ "disconnected": name, "timestampMs": time_ms });
        self.output
            .write(&result, |_| format!("disconnected user {}", printable(name)))?;
        note(
            "Its earlier tokens are refused. It can log in again with a new token, a password, a ticket or a certificate.",
        );
        Ok(())
    }
}
