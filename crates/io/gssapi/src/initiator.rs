//! Begins a client's logins, and keeps the tickets for them.
//!
//! No lock is held while the KDC is asked. The commands block their runtime in calls to librdkafka, so the holder might
//! never run again. Concurrent logins may therefore ask for the same ticket.

use std::collections::BTreeMap;
use std::time::Duration;

use base64::prelude::{BASE64_STANDARD, Engine as _};
use config::security::{KerberosCredentials, KerberosLogin, Secret};
use kerberos::{Context, Initiation, Principal, Ticket};
use parking_lot::Mutex;
use tokio::time::{Instant, timeout};

use crate::files::Realms;
use crate::kdc::now;
use crate::key_source::KeySource;
use crate::ticket_file::TicketFile;
use crate::{KerberosError, random};

/// A ticket is replaced after this share of its lifetime.
const LIFETIME_USED: f64 = 0.8;
/// How long a login waits for a new ticket while the old one is still valid. It allows for three requests that
/// each wait for a dead first KDC.
const RENEWAL_WITHIN: Duration = Duration::from_secs(2);
/// After a refusal, the KDC isn't asked for the same ticket for this long. Nodes retry logins many times a second.
const PAUSE: Duration = Duration::from_secs(2);
/// The number of hosts whose tickets are kept. A broker's metadata may name any number of hosts.
const HOSTS_MAX: usize = 1_000;

/// Logs in with a keytab or a ticket cache.
#[derive(Debug)]
pub struct Initiator {
    service: String,
    realms: Realms,
    source: Source,
    /// The ticket-granting ticket of a keytab.
    granting: Mutex<Option<Kept>>,
    /// The outcome of the last request for each host.
    hosts: Mutex<BTreeMap<String, Outcome>>,
}

/// A login's settings without files, for a mirror.
#[derive(Debug)]
pub struct Portable {
    /// The client's name, with its realm.
    pub principal: String,
    /// A keytab with only this client's keys, in Base64.
    pub keytab: Secret,
    /// The text of `krb5.conf`.
    pub krb5_conf: String,
}

#[derive(Debug)]
enum Source {
    Keytab(KeySource),
    Cache(TicketFile),
}

#[derive(Debug, Clone)]
struct Kept {
    ticket: Ticket,
    /// The time since 1970 from which the ticket should be replaced.
    due: Duration,
}

#[derive(Debug, Clone)]
struct Outcome {
    result: Result<Kept, KerberosError>,
    at: Instant,
}

impl Initiator {
    /// Loads `krb5.conf` and the keytab. Blocks on file I/O, and doesn't contact the KDC.
    ///
    /// # Errors
    /// A file or a setting can't be used.
    pub fn new(login: &KerberosLogin) -> Result<Self, KerberosError> {
        let realms = Realms::load(&login.realms)?;
        let source = match &login.credentials {
            KerberosCredentials::Keytab { keytab, principal } => {
                let principal = realms.principal(principal)?;
                let keys = KeySource::load(keytab, &principal, &realms.conf)?;
                realms.kdcs(&principal.realm)?;
                Source::Keytab(keys)
            }
            KerberosCredentials::TicketCache { name, principal } => {
                let principal = principal.as_ref().map(|it| realms.principal(it)).transpose()?;
                Source::Cache(TicketFile::find(name, principal, &realms)?)
            }
        };
        Ok(Self {
            service: login.service.clone(),
            realms,
            source,
            granting: Mutex::default(),
            hosts: Mutex::default(),
        })
    }

    /// The settings with which another machine can log in like this client. `None` for a ticket cache.
    #[must_use]
    pub fn portable(&self) -> Option<Portable> {
        let Source::Keytab(source) = &self.source else {
            return None;
        };
        let keys = source.last();
        let Principal { components, realm } = keys.principal();
        Some(Portable {
            principal: format!("{}@{realm}", components.join("/")),
            keytab: Secret::new(BASE64_STANDARD.encode(keys.to_keytab())),
            krb5_conf: self.realms.text.clone(),
        })
    }

    /// Begins a login at `host`. The name is used as given, because DNS could lead to another service's ticket.
    ///
    /// # Errors
    /// There is no ticket for the host.
    pub async fn begin(&self, host: &str) -> Result<Initiation, KerberosError> {
        let ticket = self.ticket(&normal(host)).await?;
        Ok(Initiation::new(&ticket, now(), &mut random))
    }

    /// Checks the server's reply to the first message.
    ///
    /// # Errors
    /// The server hasn't proved that it is the service.
    pub fn finish(&self, initiation: &Initiation, reply: &[u8]) -> Result<Context, KerberosError> {
        Ok(initiation.finish(reply, &self.realms.conf)?)
    }

    /// Drops the ticket that `host` has refused, because its key may have changed.
    pub fn on_refusal(&self, host: &str) {
        let (mut hosts, host) = (self.hosts.lock(), normal(host));
        if hosts.get(&host).is_some_and(|last| last.at.elapsed() >= PAUSE) {
            hosts.remove(&host);
        }
    }

    async fn ticket(&self, host: &str) -> Result<Ticket, KerberosError> {
        let last = self.hosts.lock().get(host).cloned();
        let result = match last.map(|last| (last.result, last.at.elapsed() < PAUSE)) {
            Some((Ok(kept), is_recent)) if kept.is_valid() && (is_recent || now() < kept.due) => return Ok(kept.ticket),
            Some((Ok(kept), _)) if kept.is_valid() => Ok(self.renew(host).await.unwrap_or(kept)),
            Some((Err(error), true)) => return Err(error),
            _ => self.request(host).await,
        };
        let mut hosts = self.hosts.lock();
        if hosts.len() >= HOSTS_MAX {
            hosts.pop_first();
        }
        let outcome = Outcome {
            result: result.clone(),
            at: Instant::now(),
        };
        hosts.insert(host.to_owned(), outcome);
        result.map(|kept| kept.ticket)
    }

    /// Requests a ticket in place of one that is still valid.
    async fn renew(&self, host: &str) -> Option<Kept> {
        let reason = match timeout(RENEWAL_WITHIN, self.request(host)).await {
            Ok(Ok(new)) => return Some(new),
            Ok(Err(error)) => error.to_string(),
            Err(_) => "the KDC didn't answer in time".to_owned(),
        };
        tracing::warn!(
            host,
            reason,
            "failed to renew a Kerberos ticket; the old one is used until it expires"
        );
        None
    }

    async fn request(&self, host: &str) -> Result<Kept, KerberosError> {
        let components = vec![self.service.clone(), host.to_owned()];
        let ticket = match &self.source {
            Source::Keytab(keys) => self.granting_ticket(keys).await?,
            Source::Cache(file) => file.ticket(&components, &self.realms).await?,
        };
        if ticket.server.components == components {
            return Ok(Kept::new(ticket));
        }
        let realm = self
            .realms
            .conf
            .realm_of(host)
            .unwrap_or(&ticket.client.realm)
            .to_owned();
        let granted = self
            .realms
            .service_ticket(ticket, &Principal { components, realm })
            .await;
        if granted.as_ref().is_err_and(KerberosError::is_refusal) {
            // The KDC's own key may have changed.
            *self.granting.lock() = None;
        }
        granted.map(Kept::new)
    }

    async fn granting_ticket(&self, keys: &KeySource) -> Result<Ticket, KerberosError> {
        let kept = self.granting.lock().clone();
        if let Some(kept) = kept.filter(|kept| now() < kept.due) {
            return Ok(kept.ticket);
        }
        let keys = keys.current(&self.realms.conf).await?;
        let ticket = self.realms.first_ticket(&keys).await?;
        *self.granting.lock() = Some(Kept::new(ticket.clone()));
        Ok(ticket)
    }
}

impl Kept {
    fn new(ticket: Ticket) -> Self {
        let (now, end) = (now(), Duration::from_secs(ticket.end_s.cast_unsigned()));
        let due = now + end.saturating_sub(now).mul_f64(LIFETIME_USED);
        Self { ticket, due }
    }

    fn is_valid(&self) -> bool {
        now().as_secs().cast_signed() < self.ticket.end_s
    }
}

/// A host's name as it appears in principals.
fn normal(host: &str) -> String {
    host.trim_matches(['[', ']']).trim_end_matches('.').to_lowercase()
}
