//! The ticket cache of `kinit`. It is read whenever a ticket is needed, and never written.

use std::path::PathBuf;

use config::security::Setting;
use kerberos::{Principal, Ticket, TicketCache};

use crate::files::{self, Realms};
use crate::{KerberosError, kdc};

const DEFAULT_NAME: &str = "/tmp/krb5cc_%{uid}";

#[derive(Debug)]
pub(crate) struct TicketFile {
    /// The setting that names the cache.
    key: String,
    path: PathBuf,
    /// The user whose tickets the cache must have, if the settings name one.
    client: Option<Principal>,
}

impl TicketFile {
    pub(crate) fn find(
        name: &Setting<Option<String>>,
        client: Option<Principal>,
        realms: &Realms,
    ) -> Result<Self, KerberosError> {
        let given = name.value.as_deref().or(realms.conf.default_cache.as_deref());
        let given = given.unwrap_or(DEFAULT_NAME);
        let path = match given.split_once(':') {
            Some(("FILE", path)) => path,
            Some((kind, _)) if !kind.contains('/') => {
                let reason =
                    format!("the ticket cache {given} isn't a file: export KRB5CCNAME=FILE:PATH, and run kinit");
                return Err(KerberosError::setting(&name.key, reason));
            }
            _ => given,
        };
        let user = rustix::process::getuid().as_raw().to_string();
        Ok(Self {
            key: name.key.clone(),
            path: path.replace("%{uid}", &user).replace("%{euid}", &user).into(),
            client,
        })
    }

    /// A valid ticket for the service with these components, or else the ticket-granting ticket.
    pub(crate) async fn ticket(&self, service: &[String], realms: &Realms) -> Result<Ticket, KerberosError> {
        let failed = |reason: String| KerberosError::setting(&self.key, format!("{reason}. Run kinit"));
        let (bytes, path) = (
            files::read_later(&self.path).await.map_err(failed)?,
            self.path.display(),
        );
        let cache = TicketCache::read(&bytes, &realms.conf).map_err(|error| failed(format!("{path}: {error}")))?;
        let client = &cache.client;
        if let Some(wanted) = self.client.as_ref().filter(|wanted| *wanted != client) {
            return Err(failed(format!("{path} has the tickets of {client}, not of {wanted}")));
        }
        let now_s = kdc::now().as_secs().cast_signed();
        let valid = || cache.tickets.iter().rev().filter(|ticket| ticket.end_s > now_s);
        let found = valid().find(|ticket| ticket.server.components == service);
        let found = found.or_else(|| valid().find(|ticket| ticket.server.granted_realm() == Some(&client.realm)));
        found.cloned().ok_or_else(|| match cache.unusable {
            Some(error) => failed(format!("{path}: {error}")),
            None => failed(format!("the ticket of {client} in {path} has expired")),
        })
    }
}
