//! Ends an accepted connection when a reload withdraws the trust in its peer (TLS-4).
//!
//! An operator removes a CA or a single certificate from the truststore to lock its holders out, and a busy Kafka
//! connection would otherwise last for ever. So the connection keeps the peer's chain, and checks it once after each reload.

use std::sync::Arc;

use rustls::pki_types::{CertificateDer, UnixTime};

use crate::reload::Reloadable;
use crate::trust::Purpose;

/// The certificate chain with which a listener has accepted a peer.
pub(crate) struct PeerTrust {
    pub(crate) stores: Arc<Reloadable>,
    /// The value of [`Reloadable::reloads`] before the chain was last checked.
    pub(crate) checked: u64,
    pub(crate) chain: Vec<CertificateDer<'static>>,
    pub(crate) purpose: Purpose,
    /// The dates are judged as at the handshake, so that the renewal of a keystore closes no connection.
    pub(crate) accepted_at: UnixTime,
}

impl PeerTrust {
    /// Checks the chain against the truststore, if that was reloaded since the last call.
    pub(crate) fn check(&mut self) -> Result<(), rustls::Error> {
        let reloads = self.stores.reloads();
        if reloads != self.checked {
            let setup = self.stores.current();
            let verdict = setup.truststore().verify(&self.chain, self.purpose, self.accepted_at);
            verdict.map_err(|distrust| distrust.alert)?;
            self.checked = reloads;
        }
        Ok(())
    }
}
