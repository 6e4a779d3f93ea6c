//! A keytab. Its file is read whenever keys are needed, so a new key works at once.

use std::path::PathBuf;
use std::sync::Arc;

use base64::prelude::{BASE64_STANDARD, Engine as _};
use config::security::{Keytab, Setting};
use kerberos::{Keys, KeytabError, Krb5Conf, Principal};
use parking_lot::Mutex;

use crate::{KerberosError, files};

#[derive(Debug)]
pub(crate) struct KeySource {
    /// The setting that names the keytab.
    key: String,
    path: Option<PathBuf>,
    state: Mutex<State>,
}

#[derive(Debug)]
struct State {
    keys: Arc<Keys>,
    /// Whether the last attempt to read the file failed, and was logged.
    is_failing: bool,
}

impl KeySource {
    /// Blocks on file I/O.
    pub(crate) fn load(
        keytab: &Setting<Keytab>,
        principal: &Principal,
        conf: &Krb5Conf,
    ) -> Result<Self, KerberosError> {
        let (path, bytes) = match &keytab.value {
            Keytab::File(path) => (Some(path.clone()), files::read(path)),
            Keytab::Base64(text) => {
                let decoded = BASE64_STANDARD.decode(text.expose());
                (None, decoded.map_err(|_| "the keytab isn't Base64".to_owned()))
            }
        };
        let keys = bytes.and_then(|bytes| Keys::read(&bytes, principal, conf).map_err(|error| error.to_string()));
        let state = State {
            keys: Arc::new(keys.map_err(|reason| KerberosError::setting(&keytab.key, reason))?),
            is_failing: false,
        };
        Ok(Self {
            key: keytab.key.clone(),
            path,
            state: Mutex::new(state),
        })
    }

    /// The keys that were read last.
    pub(crate) fn last(&self) -> Arc<Keys> {
        Arc::clone(&self.state.lock().keys)
    }

    /// The file's keys. While it is missing or half written, the last ones stay in use. Keys that were removed from a
    /// whole file don't.
    pub(crate) async fn current(&self, conf: &Krb5Conf) -> Result<Arc<Keys>, KerberosError> {
        let Some(path) = &self.path else {
            return Ok(self.last());
        };
        let (bytes, last) = (files::read_later(path).await, self.last());
        let read = match bytes.map(|bytes| Keys::read(&bytes, last.principal(), conf)) {
            Ok(Ok(keys)) => Ok(keys),
            Ok(Err(error @ KeytabError::NoKey { .. })) => return Err(KerberosError::setting(&self.key, error)),
            Ok(Err(error)) => Err(error.to_string()),
            Err(reason) => Err(reason),
        };
        let (mut state, path) = (self.state.lock(), path.display());
        let was_failing = std::mem::replace(&mut state.is_failing, read.is_err());
        match read {
            Ok(keys) if keys != *state.keys => {
                tracing::info!(%path, principal = %keys.principal(), %keys, "reloaded the keytab");
                state.keys = Arc::new(keys);
            }
            Err(reason) if !was_failing => {
                tracing::warn!(%path, reason, "failed to reload the keytab; its earlier keys stay in use");
            }
            _ => {}
        }
        Ok(Arc::clone(&state.keys))
    }
}
