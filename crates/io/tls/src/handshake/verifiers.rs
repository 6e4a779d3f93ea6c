//! The verifiers that rustls calls to check the peer's certificate.
//!
//! Each handshake has its own verifier. If the verifier rejects the certificate, rustls only sends a TLS alert to the
//! peer. So the verifier stores the detailed reason, for this side's error message.

use std::sync::{Arc, OnceLock};

use config::security::ClientAuth;
use rustls::client::danger::{HandshakeSignatureValid, ServerCertVerified, ServerCertVerifier};
use rustls::pki_types::{CertificateDer, ServerName, UnixTime};
use rustls::server::danger::{ClientCertVerified, ClientCertVerifier};
use rustls::{CertificateError, DigitallySignedStruct, DistinguishedName, Error, SignatureScheme};

use super::Lane;
use crate::HandshakeError;
use crate::certificate::Certificate;
use crate::setup::Setup;
use crate::trust::{Distrust, Purpose, check_host, signatures};

/// The result of checking a peer's certificate: its principal if it is trusted, or else the reason for refusing it.
type Verdict = Result<Option<String>, HandshakeError>;

/// The methods that the verifiers of both sides have in common.
macro_rules! signature_checks {
    () => {
        fn verify_tls12_signature(
            &self,
            message: &[u8],
            leaf: &CertificateDer<'_>,
            signature: &DigitallySignedStruct,
        ) -> Result<HandshakeSignatureValid, Error> {
            signatures::verify_tls12(message, leaf, signature)
        }

        fn verify_tls13_signature(
            &self,
            message: &[u8],
            leaf: &CertificateDer<'_>,
            signature: &DigitallySignedStruct,
        ) -> Result<HandshakeSignatureValid, Error> {
            signatures::verify_tls13(message, leaf, signature)
        }

        fn supported_verify_schemes(&self) -> Vec<SignatureScheme> {
            signatures::ALGORITHMS.supported_schemes()
        }
    };
}

/// Checks a client's certificate.
#[derive(Debug)]
pub(crate) struct ClientVerifier {
    setup: Arc<Setup>,
    announces_node: bool,
    now: UnixTime,
    verdict: OnceLock<Verdict>,
}

impl ClientVerifier {
    pub(crate) fn new(setup: Arc<Setup>, announces_node: bool, now: UnixTime) -> Self {
        Self {
            setup,
            announces_node,
            now,
            verdict: OnceLock::new(),
        }
    }

    pub(crate) fn client_auth(&self) -> ClientAuth {
        self.setup.config.client_auth
    }

    /// The result of checking the client's certificate, or `None` if the client sent no certificate. Rely on the result
    /// only after the handshake has succeeded. Only that proves that the client owns the certificate's private key.
    pub(crate) fn verdict(&self) -> Option<Verdict> {
        self.verdict.get().cloned()
    }

    /// Checks the certificate chain again when a TLS session is resumed. Without this check, a client could renew its
    /// session ticket for ever, even after its certificate has expired.
    pub(crate) async fn resume(self: Arc<Self>, chain: Vec<CertificateDer<'static>>, lane: Lane) -> Verdict {
        lane.run(move || self.identify(&chain))
            .await?
            .map_err(|distrust| HandshakeError::refusal(distrust.reason))
    }

    pub(crate) fn purpose(&self) -> Purpose {
        // Otherwise each web server with a certificate from the same authority could act as a node.
        let is_waived = self.announces_node && self.setup.keystore.is_for_servers_only();
        if is_waived { Purpose::Node } else { Purpose::Client }
    }

    fn identify(&self, chain: &[CertificateDer<'_>]) -> Result<Option<String>, Distrust> {
        self.setup.truststore().verify(chain, self.purpose(), self.now)?;
        if self.client_auth() == ClientAuth::None {
            return Ok(None);
        }
        let leaf = Certificate::parse(&chain[0])?;
        self.setup
            .mapping
            .apply(&leaf.subject())
            .map(Some)
            .ok_or_else(|| Distrust {
                alert: CertificateError::ApplicationVerificationFailure,
                reason: format!(
                    "no rule of {} matches {leaf}",
                    self.setup.config.principal_mapping_rules.key
                ),
            })
    }
}

impl ClientCertVerifier for ClientVerifier {
    fn offer_client_auth(&self) -> bool {
        self.announces_node || self.client_auth() != ClientAuth::None
    }

    fn client_auth_mandatory(&self) -> bool {
        self.client_auth() == ClientAuth::Required
    }

    fn root_hint_subjects(&self) -> &[DistinguishedName] {
        self.setup.truststore().hints()
    }

    fn verify_client_cert(
        &self,
        leaf: &CertificateDer<'_>,
        others: &[CertificateDer<'_>],
        _machine_time: UnixTime,
    ) -> Result<ClientCertVerified, Error> {
        let result = self.identify(&chain(leaf, others));
        self.verdict.get_or_init(|| {
            result
                .clone()
                .map_err(|distrust| HandshakeError::refusal(distrust.reason))
        });
        match result {
            Err(distrust) if self.client_auth() != ClientAuth::None => Err(distrust.alert.into()),
            // With `ssl.client.auth=none`, a node with an untrusted certificate continues as an anonymous client.
            _ => Ok(ClientCertVerified::assertion()),
        }
    }

    signature_checks!();
}

/// Checks a server's certificate.
#[derive(Debug)]
pub(crate) struct ServerVerifier {
    setup: Arc<Setup>,
    host: String,
    refusal: OnceLock<HandshakeError>,
}

impl ServerVerifier {
    pub(crate) fn new(setup: Arc<Setup>, host: String) -> Self {
        Self {
            setup,
            host,
            refusal: OnceLock::new(),
        }
    }

    pub(crate) fn refusal(&self) -> Option<HandshakeError> {
        self.refusal.get().cloned()
    }
}

impl ServerCertVerifier for ServerVerifier {
    fn verify_server_cert(
        &self,
        leaf: &CertificateDer<'_>,
        others: &[CertificateDer<'_>],
        _name: &ServerName<'_>,
        _ocsp: &[u8],
        now: UnixTime,
    ) -> Result<ServerCertVerified, Error> {
        let verify = || {
            self.setup
                .truststore()
                .verify(&chain(leaf, others), Purpose::Server, now)?;
            if !self.setup.config.skips_host_check {
                check_host(&Certificate::parse(leaf)?, &self.host)?;
            }
            Ok(ServerCertVerified::assertion())
        };
        verify().map_err(|Distrust { alert, reason }| {
            self.refusal.get_or_init(|| match alert {
                CertificateError::Expired => HandshakeError::server_expired(reason),
                _ => HandshakeError::refusal(reason),
            });
            alert.into()
        })
    }

    signature_checks!();
}

fn chain<'a>(leaf: &CertificateDer<'a>, others: &[CertificateDer<'a>]) -> Vec<CertificateDer<'a>> {
    [std::slice::from_ref(leaf), others].concat()
}
