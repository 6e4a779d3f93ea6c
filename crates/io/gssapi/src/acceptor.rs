//! Accepts the logins of one listener. It needs no KDC.

use std::sync::LazyLock;

use config::security::KerberosService;
use kerberos::{Context, Krb5Conf, LocalNames, Replays, Service};
use parking_lot::Mutex;

use crate::files::Realms;
use crate::key_source::KeySource;
use crate::{KerberosError, random};

/// All listeners share it. They may have the same key, so an authenticator for one could be replayed at another.
static REPLAYS: LazyLock<Mutex<Replays>> = LazyLock::new(Mutex::default);

/// Checks tickets with a listener's keytab.
#[derive(Debug)]
pub struct Acceptor {
    keys: KeySource,
    conf: Krb5Conf,
    names: LocalNames,
}

/// A client whose ticket is valid. It must still pass the checks of `context`.
#[derive(Debug)]
pub struct Admitted {
    /// The user's name, by `sasl.kerberos.principal.to.local.rules`.
    pub user: String,
    /// The server's proof, if the client has asked for it. The client acknowledges it with an empty message.
    pub reply: Option<Vec<u8>>,
    /// Makes and checks the last two messages.
    pub context: Context,
}

impl Acceptor {
    /// Loads the keytab and `krb5.conf`. Blocks on file I/O.
    ///
    /// # Errors
    /// A file or a rule can't be used.
    pub fn new(service: &KerberosService) -> Result<Self, KerberosError> {
        let realms = Realms::load(&service.realms)?;
        let (principal, conf) = (realms.principal(&service.principal)?, realms.conf);
        let names = LocalNames::parse(
            &service.rules.value,
            conf.default_realm.as_ref().unwrap_or(&principal.realm),
        );
        Ok(Self {
            names: names.map_err(|reason| KerberosError::setting(&service.rules.key, reason))?,
            keys: KeySource::load(&service.keytab, &principal, &conf)?,
            conf,
        })
    }

    /// Checks a client's first message. `now_ms` is called after the keytab was read, which may take long.
    ///
    /// # Errors
    /// The ticket isn't valid, or the keytab has lost the listener's keys.
    pub async fn accept(&self, token: &[u8], now_ms: impl FnOnce() -> i64) -> Result<Admitted, KerberosError> {
        let (keys, conf) = (&self.keys.current(&self.conf).await?, &self.conf);
        let now_s = now_ms() / 1000;
        let accepted = Service { keys, conf }.accept(token, now_s, &mut random)?;
        let user = self.names.of(&accepted.client)?;
        REPLAYS.lock().admit(&accepted.client, accepted.fingerprint, now_s)?;
        Ok(Admitted {
            user,
            reply: accepted.reply,
            context: accepted.context,
        })
    }
}
