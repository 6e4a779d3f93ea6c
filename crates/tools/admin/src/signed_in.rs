//! Gives a connection the tokens of `klamm login`.
//!
//! TOKENS-1: a profile's tokens go only to the profile's addresses, and to the nodes that those name. No property leads
//! to the tokens, so a copy of the profile's settings has none.

use std::sync::Arc;

use anyhow::{Result, ensure};
use client::Connector;
use config::security::{ClientSecurity, KeptTokens, OpenIdClient, SaslLogin, TokenSource};

use crate::bootstrap_servers::are_among;
use crate::command_config::CommandConfig;
use crate::connection::Connection;

/// Where a profile keeps its tokens.
pub trait TokenPlace: std::fmt::Debug + Send + Sync {
    /// The keeper of the tokens that this client has got for the profile.
    fn keeper(&self, client: &OpenIdClient) -> KeptTokens;
}

/// The profile whose settings a connection has.
#[derive(Debug, Clone)]
pub struct ProfileTokens {
    /// The profile's name.
    pub profile: String,
    /// The profile's bootstrap servers.
    pub servers: String,
    /// Its tokens.
    pub place: Arc<dyn TokenPlace>,
}

/// The provider at which a person must sign in for these settings, if any.
pub fn sign_in_of(security: &ClientSecurity) -> Option<&OpenIdClient> {
    if let Some(SaslLogin::OAuthBearer(login)) = &security.sasl
        && let TokenSource::SignIn(client) = &login.source.value
    {
        return Some(client);
    }
    None
}

/// These settings with another source of OAuth tokens.
pub fn with_token_source(mut security: ClientSecurity, source: TokenSource) -> ClientSecurity {
    if let Some(SaslLogin::OAuthBearer(login)) = &mut security.sasl {
        login.source.value = source;
    }
    security
}

impl CommandConfig {
    /// Uses the profile's tokens, if the settings ask for a sign-in.
    pub(crate) fn signed_in(mut self, tokens: Option<ProfileTokens>) -> Result<Self> {
        if let Some(tokens) = tokens
            && let Some(client) = sign_in_of(&self.security)
        {
            let source = TokenSource::Renewed(tokens.place.keeper(client));
            *self.security = with_token_source((*self.security).clone(), source);
            self.connector = Connector::new(&self.security)?;
            self.tokens = Some(Box::new(tokens));
        }
        Ok(self)
    }
}

impl Connection {
    /// Checks TOKENS-1. Call it whenever the user's options have changed the address.
    pub(crate) fn check_address_of_tokens(&self) -> Result<()> {
        if let Some(tokens) = self.command_config.as_ref().and_then(|config| config.tokens.as_deref()) {
            let (ProfileTokens { profile, servers, .. }, address) = (tokens, self.bootstrap());
            ensure!(
                are_among(&address, servers),
                "the tokens of profile {profile} go only to {servers}, and not to {address}: leave out the address, or \
                 sign in to another profile for it"
            );
        }
        Ok(())
    }
}
