//! The client's half of a SASL login: SaslHandshake, then SaslAuthenticate for each message of the mechanism.
//!
//! Both requests use version 1, which Kafka has supported since 2.2, so no ApiVersions request is needed. This module
//! parses the two responses itself. The codec would allocate whatever sizes the server declares, and the server isn't
//! trusted yet (WIRE-1).

use std::io;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, OnceLock};
use std::time::Duration;

use bytes::{Buf, BufMut, Bytes};
use config::security::{SaslLogin, Secret, TokenSource};
use gssapi::{Initiator, KerberosError};
use oauth::Retriever;
use parking_lot::Mutex;
use rand::distr::{Alphanumeric, SampleString};
use sasl::scram::{ExpectedSignature, ScramClient, ScramMechanism, ScramPassword};
use sasl::{Mechanism, SaslError, oauthbearer, plain};
use tls::Stream;
use tokio::time::Instant;
use types::ErrorCode;
use wire::{ApiKey, FrameReader, write_bare_frame};

use crate::{ConnectError, OwnUser};

const VERSION: i16 = 1;
/// The largest response that the client accepts during a login. SASL messages are only a few hundred bytes long.
const RESPONSE_BYTES_MAX: usize = 64 * 1024;
/// The client authenticates again after this fraction of its session's lifetime.
const SESSION_USED: f64 = 0.75;
/// The shortest time between two logins on a connection. Brokers refuse a second login within a second.
const LOGIN_INTERVAL_MIN: Duration = Duration::from_secs(1);

/// A client's credentials.
#[derive(Debug)]
pub(crate) struct SaslClient {
    login: SaslLogin,
    /// Retrieves OAuth tokens. `None` unless the mechanism is OAUTHBEARER.
    tokens: Option<Retriever>,
    /// Keeps Kerberos tickets. `None` unless the mechanism is GSSAPI.
    tickets: Option<Initiator>,
    /// The password with its cached salted form. It is set at the first SCRAM login.
    password: OnceLock<Arc<Mutex<ScramPassword>>>,
    was_refused: AtomicBool,
    /// What the first broker has said about the user.
    pub(crate) user: OnceLock<OwnUser>,
    ends_at_disconnection: AtomicBool,
}

/// One login in progress.
struct Exchange<'a> {
    stream: &'a mut Stream,
    client_id: &'a str,
    /// The SASL session's lifetime, from the last SaslAuthenticate response. 0 means unlimited.
    session_lifetime_ms: u64,
}

/// A random nonce for SCRAM.
#[must_use]
pub fn scram_nonce() -> String {
    Alphanumeric.sample_string(&mut rand::rng(), 24)
}

/// Runs [`ScramClient::prove`] on a blocking thread, and locks `password` only on that thread. An async task must not
/// hold this lock. Klamm's command-line tools block their async runtime while they call librdkafka, so such a task
/// might never run again to release the lock.
///
/// # Errors
/// The server's challenge is malformed.
pub async fn prove_password(
    client: ScramClient,
    password: Arc<Mutex<ScramPassword>>,
    challenge: Bytes,
) -> Result<(String, ExpectedSignature), ConnectError> {
    let prove = move || client.prove(&mut password.lock(), &challenge);
    let proving = tokio::task::spawn_blocking(move || tls::panics::catch(prove));
    Ok(proving.await.map_err(io::Error::from)?.map_err(io::Error::other)??)
}

/// The names of the mechanisms that the listener offers, or none if it doesn't use SASL. The connection can't be used
/// afterwards.
pub(crate) async fn offered_mechanisms(stream: &mut Stream, client_id: &str) -> Result<Vec<String>, ConnectError> {
    let mut exchange = Exchange {
        stream,
        client_id,
        session_lifetime_ms: 0,
    };
    // The response lists the mechanisms, whether the listener has the requested one or not.
    let name = string(Mechanism::Scram(ScramMechanism::Sha512).name());
    Ok(match exchange.call(ApiKey::SaslHandshake, &name).await? {
        (ErrorCode::None | ErrorCode::UnsupportedSaslMechanism, mut rest) => take_strings(&mut rest),
        _ => Vec::new(),
    })
}

impl SaslClient {
    pub(crate) fn new(login: &SaslLogin) -> Result<Self, ConnectError> {
        let tokens = match login {
            SaslLogin::OAuthBearer(oauth) => Some(Retriever::new(&oauth.source)?),
            SaslLogin::Plain { .. } | SaslLogin::Scram { .. } | SaslLogin::Gssapi(_) => None,
        };
        let tickets = match login {
            SaslLogin::Gssapi(kerberos) => Some(Initiator::new(kerberos)?),
            _ => None,
        };
        Ok(Self {
            login: login.clone(),
            tokens,
            tickets,
            password: OnceLock::new(),
            was_refused: AtomicBool::new(false),
            user: OnceLock::new(),
            ends_at_disconnection: AtomicBool::new(false),
        })
    }

    pub(crate) fn was_refused(&self) -> bool {
        self.was_refused.load(Ordering::Relaxed)
    }

    pub(crate) fn end_at_disconnection(&self) {
        self.ends_at_disconnection.store(true, Ordering::Relaxed);
    }

    pub(crate) fn note_user(&self, user: &OwnUser) -> Result<(), ConnectError> {
        let first = self.user.get_or_init(|| user.clone());
        if user.disconnected_at_ms > first.disconnected_at_ms && self.ends_at_disconnection.load(Ordering::Relaxed) {
            self.was_refused.store(true, Ordering::Relaxed);
            return Err(ConnectError::Refused(
                "an operator has disconnected this user".to_owned(),
            ));
        }
        Ok(())
    }

    /// Logs in. Returns when the next login is due, or `None` if the session doesn't expire.
    pub(crate) async fn log_in(
        &self,
        stream: &mut Stream,
        host: &str,
        client_id: &str,
    ) -> Result<Option<Instant>, ConnectError> {
        let outcome = self.exchange(stream, host, client_id).await;
        let has_no_token = matches!(&outcome, Err(ConnectError::Token(error)) if error.is_refusal());
        if has_no_token || matches!(outcome, Err(ConnectError::Refused(_))) {
            self.was_refused.store(true, Ordering::Relaxed);
            self.tokens.iter().for_each(Retriever::note_refusal);
        }
        outcome
    }

    async fn exchange(
        &self,
        stream: &mut Stream,
        host: &str,
        client_id: &str,
    ) -> Result<Option<Instant>, ConnectError> {
        let token = match &self.tokens {
            Some(tokens) => tokens.token().await?,
            None => Secret::default(),
        };
        let mut exchange = Exchange {
            stream,
            client_id,
            session_lifetime_ms: 0,
        };
        exchange.handshake(self.login.mechanism()).await?;
        let began = Instant::now();
        match &self.login {
            SaslLogin::Gssapi(_) => {
                if let Some(tickets) = &self.tickets {
                    exchange.present_ticket(tickets, host).await?;
                }
            }
            SaslLogin::Plain { user, password } => drop(exchange.authenticate(&plain::message(user, password)).await?),
            SaslLogin::Scram {
                mechanism,
                user,
                password,
                is_token,
            } => {
                let client = ScramClient::new(*mechanism, user, *is_token, &scram_nonce());
                let challenge = exchange.authenticate(client.first().as_bytes()).await?;
                let shared = self
                    .password
                    .get_or_init(|| Arc::new(Mutex::new(ScramPassword::new(password.clone()))));
                let (proof, expected) = prove_password(client, Arc::clone(shared), challenge).await?;
                expected.verify(&exchange.authenticate(proof.as_bytes()).await?)?;
            }
            SaslLogin::OAuthBearer(oauth) => {
                if !exchange
                    .authenticate(&oauthbearer::message(&token, &oauth.extensions))
                    .await?
                    .is_empty()
                {
                    let refusal = exchange.authenticate(oauthbearer::ACKNOWLEDGEMENT).await;
                    if let TokenSource::Renewed(tokens) = &oauth.source.value {
                        let advice = tokens.0.advice();
                        return Err(ConnectError::Refused(format!(
                            "the cluster has refused the token: {advice}"
                        )));
                    }
                    refusal?;
                    return Err(SaslError::Malformed("the server reported an OAUTHBEARER error, then success").into());
                }
            }
        }
        let lifetime = Duration::from_millis(exchange.session_lifetime_ms);
        let next = began.checked_add(lifetime.mul_f64(SESSION_USED).max(LOGIN_INTERVAL_MIN));
        Ok(next.filter(|_| !lifetime.is_zero()))
    }
}

impl Exchange<'_> {
    async fn handshake(&mut self, mechanism: Mechanism) -> Result<(), ConnectError> {
        let name = mechanism.name();
        let (error, mut rest) = self.call(ApiKey::SaslHandshake, &string(name)).await?;
        let reason = match error {
            ErrorCode::None => return Ok(()),
            ErrorCode::UnsupportedSaslMechanism => {
                let enabled = take_strings(&mut rest);
                format!(
                    "the listener doesn't offer {name}; set sasl.mechanism to {}",
                    enabled.join(" or ")
                )
            }
            ErrorCode::IllegalSaslState => {
                "the listener doesn't use SASL; check the port and security.protocol".to_owned()
            }
            other => format!("SaslHandshake was refused with {}", other.name()),
        };
        Err(ConnectError::Refused(reason))
    }

    /// The messages of GSSAPI (RFC 4752).
    async fn present_ticket(&mut self, tickets: &Initiator, host: &str) -> Result<(), ConnectError> {
        let initiation = tickets.begin(host).await?;
        let reply = self.authenticate(&initiation.token).await;
        if matches!(reply, Err(ConnectError::Refused(_))) {
            tickets.on_refusal(host);
        }
        let context = tickets.finish(&initiation, &reply?)?;
        let offer = self.authenticate(&[]).await?;
        context.check_peer(&offer).map_err(KerberosError::from)?;
        self.authenticate(&context.no_security_layer()).await.map(drop)
    }

    /// Sends one SASL message in a SaslAuthenticate request, and returns the server's SASL message.
    async fn authenticate(&mut self, message: &[u8]) -> Result<Bytes, ConnectError> {
        let size = i32::try_from(message.len()).map_err(io::Error::other)?;
        let (error, mut rest) = self
            .call(ApiKey::SaslAuthenticate, &[&size.to_be_bytes(), message].concat())
            .await?;
        let reason = take_string(&mut rest).ok_or(CUT)?;
        if error != ErrorCode::None {
            return Err(ConnectError::Refused(format!(
                "{reason} ({}); check sasl.mechanism and sasl.jaas.config",
                error.name()
            )));
        }
        let size = rest.try_get_i32().map_err(|_| CUT)?;
        let answer = take(&mut rest, size).ok_or(CUT)?;
        self.session_lifetime_ms = rest.try_get_i64().map_err(|_| CUT)?.try_into().unwrap_or(0);
        Ok(answer)
    }

    /// Sends a request. Returns the response's error code, and the fields after it.
    async fn call(&mut self, api: ApiKey, body: &[u8]) -> Result<(ErrorCode, Bytes), ConnectError> {
        let mut request = Vec::new();
        request.put_i16(api as i16);
        request.put_i16(VERSION);
        request.put_i32(0);
        request.extend(string(self.client_id));
        request.extend(body);
        write_bare_frame(self.stream, &request).await?;
        let mut response = FrameReader::new(RESPONSE_BYTES_MAX).next_exact(self.stream).await?;
        let code = response
            .try_get_i32()
            .and_then(|_correlation_id| response.try_get_i16());
        Ok((ErrorCode::from_code(code.map_err(|_| CUT)?), response))
    }
}

const CUT: SaslError = SaslError::Malformed("the response ends within a field");

/// Encodes a Kafka string with its int16 length. A text that is too long for that is encoded as empty.
fn string(text: &str) -> Vec<u8> {
    i16::try_from(text.len()).map_or(vec![0, 0], |size| [&size.to_be_bytes(), text.as_bytes()].concat())
}

fn take_strings(fields: &mut Bytes) -> Vec<String> {
    let count = fields.try_get_i32().unwrap_or(0);
    (0..count).map_while(|_| take_string(fields)).collect()
}

fn take_string(fields: &mut Bytes) -> Option<String> {
    let size = fields.try_get_i16().ok()?;
    Some(String::from_utf8_lossy(&take(fields, size.into())?).into_owned())
}

/// Splits the first `size` bytes off `fields`. A negative size means null, and yields no bytes.
fn take(fields: &mut Bytes, size: i32) -> Option<Bytes> {
    let size = usize::try_from(size).unwrap_or(0);
    (size <= fields.len()).then(|| fields.split_to(size))
}
