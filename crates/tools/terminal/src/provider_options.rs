//! The options with which `klamm login` and `klamm console` name an identity provider.

use admin::client_properties::Machine;
use anyhow::Result;
use clap::Args;
use config::Properties;
use config::security::{OpenIdClient, OpenIdKeys};

/// The keys under which errors name the options.
const OPTIONS: OpenIdKeys = OpenIdKeys {
    issuer: "--issuer",
    id: "--client-id",
    secret: "--client-secret",
    scope: "--scope",
    parameters: "--parameter",
    authorities: "--issuer-ca",
    insecure: "--insecure",
};

/// An OpenID Connect provider, and a client that is registered there.
#[derive(Debug, Args)]
pub struct ProviderOptions {
    /// The URL of the OpenID Connect provider at which people sign in
    #[arg(long, value_name = "URL")]
    issuer: Option<String>,
    /// The id of the client that is registered at the provider
    #[arg(long, value_name = "ID")]
    client_id: Option<String>,
    /// The client's secret, unless it is a public client. Other users can see an option, so prefer the variable
    #[arg(long, value_name = "SECRET", env = "KLAMM_CLIENT_SECRET", hide_env_values = true)]
    client_secret: Option<String>,
    /// The scopes to request, separated by spaces [default: openid profile offline_access]
    #[arg(long, value_name = "SCOPES")]
    scope: Option<String>,
    /// A further parameter for the provider, such as audience=kafka; may be given more than once
    #[arg(long = "parameter", value_name = "NAME=VALUE")]
    parameters: Vec<String>,
    /// Trust the CA certificates in this file for the provider, instead of the system's
    #[arg(long, value_name = "FILE")]
    issuer_ca: Option<String>,
}

impl ProviderOptions {
    /// The options that are given, under these keys.
    pub fn properties(&self, keys: OpenIdKeys, is_insecure: bool) -> Properties {
        let parameters = Some(self.parameters.join(",")).filter(|all| !all.is_empty());
        let all = [
            (keys.issuer, self.issuer.clone()),
            (keys.id, self.client_id.clone()),
            // The variable may be meant for another client.
            (
                keys.secret,
                self.client_secret.clone().filter(|_| self.client_id.is_some()),
            ),
            (keys.scope, self.scope.clone()),
            (keys.parameters, parameters),
            (keys.authorities, self.issuer_ca.clone()),
            (keys.insecure, is_insecure.then(|| "true".to_owned())),
        ];
        all.into_iter().filter_map(|(key, value)| Some((key, value?))).collect()
    }

    /// The client that the options describe, if they name one.
    pub fn client(&self, is_insecure: bool) -> Result<Option<OpenIdClient>> {
        let properties = self.properties(OPTIONS, is_insecure);
        Ok(OpenIdClient::from_properties(&properties, OPTIONS, &Machine)?)
    }
}
