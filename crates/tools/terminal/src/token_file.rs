//! The file with the tokens of a profile that has signed in.
//!
//! It also names the cluster, the provider and the client of the sign-in. If the profile is changed to others, they get
//! none of its tokens. Commands renew the tokens under a lock, because a refresh token may work only once.

use std::fs::{self, File, OpenOptions, TryLockError};
use std::io::ErrorKind;
use std::os::unix::fs::{OpenOptionsExt as _, PermissionsExt as _};
use std::path::PathBuf;
use std::pin::Pin;
use std::sync::Arc;
use std::time::Duration;

use admin::bootstrap_servers::are_among;
use admin::signed_in::{ProfileTokens, TokenPlace};
use anyhow::{Context as _, Result, anyhow, ensure};
use config::Properties;
use config::security::{KeptTokens, NoToken, OpenIdClient, Secret, TokenKeeper};
use oauth::OAuthError;
use oauth::openid::{Provider, Tokens};
use serde::{Deserialize, Serialize};
use tokio::time::{Instant, sleep};

use crate::profiles::{Profiles, SERVERS};
use crate::program::runtime;

/// How long a command waits for the renewal of another. That takes at most two requests of 10 s.
const LOCK_WAIT: Duration = Duration::from_secs(30);
const LOCK_POLL: Duration = Duration::from_millis(20);

/// The place of one profile's tokens.
#[derive(Debug, Clone)]
pub struct TokenFile {
    profiles: Profiles,
    profile: String,
    /// The profile's bootstrap servers.
    servers: String,
    path: PathBuf,
}

/// The file's JSON.
#[derive(Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
struct Stored {
    bootstrap_servers: String,
    issuer: String,
    client_id: String,
    access_token: String,
    refresh_token: Option<String>,
    renew_at_ms: i64,
    expires_at_ms: i64,
}

impl Profiles {
    /// The place for the tokens of a profile with these bootstrap servers.
    pub fn token_file(&self, name: &str, servers: &str) -> Result<TokenFile> {
        Ok(TokenFile {
            path: self.path(name)?.with_extension("tokens"),
            profiles: self.clone(),
            profile: name.to_owned(),
            servers: servers.trim().to_owned(),
        })
    }

    pub(crate) fn tokens_of(&self, name: &str, properties: &Properties) -> Result<ProfileTokens> {
        let file = self.token_file(name, properties.get(SERVERS).unwrap_or_default())?;
        Ok(ProfileTokens {
            profile: name.to_owned(),
            servers: file.servers.clone(),
            place: Arc::new(file),
        })
    }
}

impl TokenFile {
    /// Whether the profile has signed in.
    pub fn exists(&self) -> bool {
        self.path.exists()
    }

    /// The tokens, if they belong to this client and to the profile's cluster.
    pub fn read(&self, client: &OpenIdClient) -> Result<Tokens> {
        let (profile, path) = (&self.profile, self.path.display());
        ensure!(self.exists(), "profile {profile} isn't signed in");
        let mode = fs::metadata(&self.path)?.permissions().mode();
        ensure!(mode & 0o077 == 0, "other users have access to {path}");
        let bytes = fs::read(&self.path).with_context(|| format!("can't read {path}"))?;
        // The parser's error could quote a token.
        let stored: Stored = serde_json::from_slice(&bytes).map_err(|_| anyhow!("{path} is damaged"))?;
        ensure!(
            are_among(&self.servers, &stored.bootstrap_servers)
                && stored.issuer == client.issuer.value
                && stored.client_id == client.id,
            "profile {profile} has signed in with another address, provider or client"
        );
        Ok(Tokens {
            access: Secret::new(stored.access_token),
            refresh: stored.refresh_token.map(Secret::new),
            renew_at_ms: stored.renew_at_ms,
            expires_at_ms: stored.expires_at_ms,
        })
    }

    /// Stores tokens. The caller holds the [lock](Self::lock).
    pub fn write(&self, client: &OpenIdClient, tokens: &Tokens) -> Result<()> {
        let stored = Stored {
            bootstrap_servers: self.servers.clone(),
            issuer: client.issuer.value.clone(),
            client_id: client.id.clone(),
            access_token: tokens.access.expose().to_owned(),
            refresh_token: tokens.refresh.as_ref().map(|token| token.expose().to_owned()),
            renew_at_ms: tokens.renew_at_ms,
            expires_at_ms: tokens.expires_at_ms,
        };
        self.profiles.replace(&self.path, &serde_json::to_string(&stored)?)
    }

    /// Deletes the tokens, if there are any.
    pub fn delete(&self) -> Result<()> {
        match fs::remove_file(&self.path) {
            Err(error) if error.kind() == ErrorKind::NotFound => Ok(()),
            removed => removed.with_context(|| format!("can't delete {}", self.path.display())),
        }
    }

    /// Keeps other commands from changing the tokens of any profile, until the result is dropped.
    pub async fn lock(&self) -> Result<File> {
        let path = self.path.with_file_name(".lock");
        let failure = || format!("can't lock {}", path.display());
        let file = OpenOptions::new().append(true).create(true).mode(0o600).open(&path);
        let (file, until) = (file.with_context(failure)?, Instant::now() + LOCK_WAIT);
        loop {
            match file.try_lock() {
                Err(TryLockError::WouldBlock) if Instant::now() < until => sleep(LOCK_POLL).await,
                locked => return locked.map(|()| file).with_context(failure),
            }
        }
    }
}

impl TokenPlace for TokenFile {
    fn keeper(&self, client: &OpenIdClient) -> KeptTokens {
        let (file, client) = (self.clone(), client.clone());
        KeptTokens(Arc::new(Keeper { file, client }))
    }
}

#[derive(Debug)]
struct Keeper {
    file: TokenFile,
    client: OpenIdClient,
}

impl Keeper {
    /// Blocks. A renewal has a runtime of its own, because a command may block or end its runtime at any time.
    fn current(&self) -> Result<Secret> {
        let tokens = self.file.read(&self.client)?;
        if !tokens.is_due() {
            return Ok(tokens.access);
        }
        runtime()?.block_on(async {
            let _lock = self.file.lock().await?;
            let mut tokens = self.file.read(&self.client)?;
            if tokens.is_due() {
                let renewal = tokens.renew(&Provider::new(&self.client)?).await;
                renewal.with_context(|| format!("can't renew the sign-in of profile {}", self.file.profile))?;
                self.file.write(&self.client, &tokens)?;
            }
            Ok(tokens.access)
        })
    }
}

impl TokenKeeper for Keeper {
    fn token(self: Arc<Self>) -> Pin<Box<dyn Future<Output = Result<Secret, NoToken>> + Send>> {
        Box::pin(async move {
            let advice = self.advice();
            let token = tokio::task::spawn_blocking(move || self.current()).await;
            token.map_err(anyhow::Error::from).flatten().map_err(|error| {
                let is_refusal = error.downcast_ref().is_none_or(OAuthError::is_refusal);
                let text = if is_refusal {
                    format!("{error:#}: {advice}")
                } else {
                    format!("{error:#}")
                };
                NoToken { text, is_refusal }
            })
        })
    }

    fn advice(&self) -> String {
        format!("run `klamm login {}`", self.file.profile)
    }
}
