//! Where a registry is, and what a client shows there.
//!
//! REGISTRY-1: the cluster's login and certificate go only to addresses that its own brokers have named. A password or
//! token that is hidden on its way to the brokers doesn't cross the network in plain HTTP.

use std::net::IpAddr;
use std::sync::Arc;
use std::sync::atomic::AtomicUsize;

use anyhow::{Context as _, Result};
use config::security::{ClientSecurity, SaslLogin};
use http_client::Uri;
use wire::SCHEMA_REGISTRY_TAG;

use super::settings::{Login, URL, addresses_in, tls_of};
use crate::brokers::describe_cluster;
use crate::connection::Connection;

/// No registry is named, and no broker serves one.
#[derive(Debug, thiserror::Error)]
#[error(
    "the cluster has no schema registry of its own: name one with `--registry URL`, or set \
     `klamm.schema.registry.listener` on Klamm's brokers"
)]
pub struct NoRegistry;

/// The addresses of one registry, with the client's security.
#[derive(Debug)]
pub(super) struct Route {
    pub(super) addresses: Vec<String>,
    /// The index of the address that is tried first.
    pub(super) first: AtomicUsize,
    pub(super) tls: Option<Arc<tls::Client>>,
    pub(super) login: Option<Login>,
    /// What to do about the status 401.
    pub(super) login_advice: &'static str,
}

impl Route {
    /// The registry that the connection's properties name, or else the cluster's own.
    pub(super) async fn find(connection: &Connection) -> Result<Self> {
        let properties = connection.registry_properties();
        let ((addresses, in_url), cluster) = match properties.get(URL).filter(|urls| !urls.trim().is_empty()) {
            Some(urls) => (addresses_in(urls).context(URL)?, ClientSecurity::default()),
            None => ((own_addresses(connection).await?, None), connection.security()),
        };
        let mut login = in_url.or(Login::of(&properties)?);
        let mut login_advice = "`basic.auth.user.info=USER:PASSWORD` in --command-config or the profile sets the login";
        match cluster.sasl.as_ref().filter(|_| login.is_none()) {
            // The registry takes no Kerberos tickets.
            None | Some(SaslLogin::Gssapi(_)) => {}
            Some(_) if addresses.iter().any(|address| would_expose(&cluster, address)) => {
                login_advice = "the cluster's login wasn't sent, because the registry has no TLS: \
                                `basic.auth.user.info=USER:PASSWORD` in --command-config or the profile sends one anyway";
            }
            Some(SaslLogin::Plain { user, password } | SaslLogin::Scram { user, password, .. }) => {
                login = Some(Login::basic(format!("{user}:{}", password.expose())));
            }
            Some(SaslLogin::OAuthBearer(oauth)) => login = Some(Login::tokens(&oauth.source)?),
        }
        let mut tls = None;
        if addresses.iter().any(|address| has_tls(address)) {
            tls = Some(tokio::task::spawn_blocking(move || tls_of(&properties, cluster.tls)).await??);
        }
        Ok(Self {
            addresses,
            first: AtomicUsize::new(0),
            tls,
            login,
            login_advice,
        })
    }
}

async fn own_addresses(connection: &Connection) -> Result<Vec<String>> {
    let cluster = describe_cluster(&mut connection.connect().await?, false).await?;
    let mut addresses = Vec::new();
    for broker in &cluster.brokers {
        if let Some(url) = broker.unknown_tagged_fields.get(&SCHEMA_REGISTRY_TAG) {
            addresses.push(String::from_utf8_lossy(url).trim_end_matches('/').to_owned());
        }
    }
    if addresses.is_empty() {
        return Err(NoRegistry.into());
    }
    Ok(addresses)
}

fn has_tls(address: &str) -> bool {
    address.starts_with("https://")
}

/// Whether a login at this address shows the network a secret that the login at the brokers hides.
pub(super) fn would_expose(cluster: &ClientSecurity, address: &str) -> bool {
    let is_hidden = cluster.tls.is_some() || matches!(cluster.sasl, Some(SaslLogin::Scram { .. }));
    let uri: Uri = address.parse().unwrap_or_default();
    let host = uri.host().unwrap_or_default().trim_matches(['[', ']']);
    let is_local = host == "localhost" || host.parse().is_ok_and(|ip: IpAddr| ip.is_loopback());
    is_hidden && !is_local && !has_tls(address)
}
