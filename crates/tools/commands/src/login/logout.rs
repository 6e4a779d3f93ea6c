//! `klamm logout`: deletes a profile's tokens, and revokes its refresh token at the provider.

use admin::connection::Connection;
use admin::signed_in::sign_in_of;
use anyhow::{Context as _, Result};
use clap::Args;
use oauth::openid::Provider;
use terminal::output::{note, write_line};
use terminal::profiles::{Profiles, SERVERS};

use super::login_command::profile_name;

/// `klamm logout`.
#[derive(Debug, Args)]
pub struct LogoutArgs {
    /// The profile [default: $KLAMM_PROFILE, or the chosen one]
    #[arg(value_name = "PROFILE")]
    name: Option<String>,
}

impl LogoutArgs {
    /// Runs the command.
    pub async fn run(self) -> Result<()> {
        let profiles = Profiles::of_user()?;
        let name = profile_name(self.name.as_deref(), &profiles)?;
        let mut properties = profiles.written(&name)?;
        let file = profiles.token_file(&name, properties.get(SERVERS).unwrap_or_default())?;
        if !file.exists() {
            return write_line(&format!("profile {name} isn't signed in"));
        }
        let _lock = file.lock().await?;
        let revoked: Result<()> = async {
            let resolved = Profiles::prepare(&mut properties)?;
            let security = Connection::from_options(None, 0, None, None)
                .with_security(&resolved)?
                .security();
            let client = sign_in_of(&security).context("the profile names no provider")?;
            Ok(file.read(client)?.revoke(&Provider::new(client)?).await?)
        }
        .await;
        file.delete()?;
        if let Err(error) = revoked {
            note(&format!(
                "warning: the refresh token is deleted, but not revoked: {error:#}"
            ));
        }
        write_line(&format!("signed out of profile {name}"))
    }
}
