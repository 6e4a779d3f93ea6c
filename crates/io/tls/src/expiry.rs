//! The dates of the certificates that a server or a client presents.

use std::time::Duration;

use rustls::CertificateError;
use rustls::pki_types::UnixTime;

use crate::setup::Setup;
use crate::trust::Purpose;

/// The certificates of a keystore that are outside their dates, or expire soon.
#[derive(Debug)]
pub struct Expiry {
    /// The certificates with their dates, as a text for the operator.
    pub problem: String,
    /// Whether a peer with the same truststore refuses the keystore because of a date. A spare key or a trusted
    /// certificate may expire without harm.
    pub is_refused: bool,
}

impl Setup {
    pub(crate) fn expiry(&self, now_ms: i64) -> Option<Expiry> {
        let now = UnixTime::since_unix_epoch(Duration::from_millis(now_ms.try_into().unwrap_or(0)));
        let problems = self.keystore.date_problems(now);
        if problems.is_empty() {
            return None;
        }
        let is_refused = self.keystore.chains().all(|chain| {
            [Purpose::Server, Purpose::Client].into_iter().any(|purpose| {
                let verdict = self.truststore().verify(chain, purpose, now);
                verdict.is_err_and(|it| matches!(it.alert, CertificateError::Expired | CertificateError::NotValidYet))
            })
        });
        Some(Expiry {
            problem: problems.join("; "),
            is_refused,
        })
    }
}
