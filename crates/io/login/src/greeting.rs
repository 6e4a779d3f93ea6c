//! The greeting, a short exchange between two nodes after the login and before gRPC. If both nodes have
//! `klamm.cluster.secret`, they use SCRAM to prove that they know it. A refused node is sent the reason.
//!
//! ```text
//! sender  message                                  sent
//! caller  the bytes "NODE"                         always, before the first frame
//! caller  "+" and SCRAM's first message            always; only "+" if the caller has no secret
//! server  "?" and SCRAM's challenge                if both nodes have a secret
//! caller  SCRAM's proof                            if both nodes have a secret
//! server  "+" and SCRAM's signature, if any        if the server admits the caller
//! server  "-" and the reason                       if the server refuses the caller
//! ```
//!
//! Each message is a frame without a Kafka header. On a PLAINTEXT listener without a secret there is no greeting.

use std::io;
use std::sync::Arc;
use std::time::Duration;

use async_trait::async_trait;
use client::{ConnectError, Connector, prove_password, scram_nonce};
use config::security::ClusterSecret;
use logging::Reminder;
use parking_lot::Mutex;
use rpc::{NodeLogin, PeerAddress};
use sasl::scram::{ClientFirst, ScramClient, ScramCredential, ScramMechanism, ScramPassword};
use tls::Stream;
use tls::panics::contain;
use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _};
use tokio::net::TcpStream;
use tokio::time::{Instant, timeout};
use wire::{FrameReader, write_bare_frame};

use crate::failed_logins::FailedLogins;
use crate::failure::Failure;

/// The first bytes of a greeting. No Kafka request begins with them, because read as a request's size field they would
/// mean more than 1 GB.
pub(crate) const MAGIC: &[u8; 4] = b"NODE";
pub(crate) const MECHANISM: ScramMechanism = ScramMechanism::Sha256;
/// A node must finish its login and its greeting (the proof of the cluster secret) within this time.
pub(crate) const DEADLINE: Duration = Duration::from_secs(6);
const CLIENT_ID: &str = "klamm-node";
const MESSAGE_BYTES_MAX: usize = 16 * 1024;
/// The minimum interval between two warnings about a failed login to another node. Logins are retried many times a
/// second.
const WARNING_INTERVAL_SECONDS: u64 = 10;

/// Whether a connection begins with a request that has a node's client id. This proves nothing.
pub(crate) fn has_client_id_of_node(first_bytes: &[u8]) -> bool {
    // The size, the API, its version and the correlation id come first.
    const CLIENT_ID_AT: usize = 12;
    matches!(first_bytes.get(CLIENT_ID_AT..), Some([0, length, rest @ ..])
        if rest.get(..usize::from(*length)) == Some(CLIENT_ID.as_bytes()))
}

/// The connecting node's side of the greeting, in which two nodes prove that they know the cluster secret.
#[derive(Debug)]
pub(crate) struct Greeter {
    pub(crate) connector: Connector,
    pub(crate) secret: Option<ClusterSecret>,
    pub(crate) refusals: Reminder<WARNING_INTERVAL_SECONDS>,
    pub(crate) failed: FailedLogins,
}

#[async_trait]
impl NodeLogin for Greeter {
    async fn log_in(&self, to: &PeerAddress, tcp: TcpStream) -> io::Result<Stream> {
        let greeted = timeout(DEADLINE, contain(self.greet(&to.host, tcp))).await?;
        let greeted = greeted.map_err(io::Error::other)?;
        match &greeted {
            Ok(_) => self.failed.on_success(&to.to_string()),
            Err(error) if error.is_refusal() => {
                self.failed
                    .on_refusal(to.to_string(), &error.to_string(), Instant::now())
            }
            Err(_) => {}
        }
        greeted.map_err(|error| {
            let is_notable = error.is_refusal() || matches!(error, ConnectError::Kerberos(_));
            if is_notable && self.refusals.is_due() {
                tracing::warn!(address = %to, reason = error.to_string(), "failed to authenticate to another node");
            }
            io::Error::other(error.to_string())
        })
    }
}

impl Greeter {
    async fn greet(&self, host: &str, tcp: TcpStream) -> Result<Stream, ConnectError> {
        let mut stream = self.connector.log_in(tcp, host, CLIENT_ID).await?.stream;
        let mut reader = FrameReader::new(MESSAGE_BYTES_MAX);
        let client = ScramClient::new(MECHANISM, CLIENT_ID, false, &scram_nonce());
        let first = self.secret.as_ref().map(|_| client.first()).unwrap_or_default();
        stream.write_all(MAGIC).await?;
        write_bare_frame(&mut stream, format!("+{first}").as_bytes()).await?;
        let mut answer = reader.next_exact(&mut stream).await?;
        let mut expected = None;
        if let Some(secret) = &self.secret
            && answer.starts_with(b"?")
        {
            let password = Arc::new(Mutex::new(ScramPassword::new(secret.secret.clone())));
            let (proof, signature) = prove_password(client, password, answer.slice(1..)).await?;
            write_bare_frame(&mut stream, proof.as_bytes()).await?;
            (answer, expected) = (reader.next_exact(&mut stream).await?, Some(signature));
        }
        let Some(signature) = answer.strip_prefix(b"+") else {
            return Err(ConnectError::Refused(
                String::from_utf8_lossy(&answer.slice(1..)).into_owned(),
            ));
        };
        match expected {
            Some(expected) => expected.verify(signature)?,
            None if self.secret.as_ref().is_some_and(|secret| secret.is_required) => {
                return Err(ConnectError::Refused(
                    "the other node has no klamm.cluster.secret".to_owned(),
                ));
            }
            None => {}
        }
        Ok(stream)
    }
}

/// Reads the connecting node's greeting. If that node proves that it knows the cluster secret, returns the SCRAM server
/// signature to send back.
pub(crate) async fn receive(stream: &mut Stream, secret: Option<&ScramCredential>) -> Result<Option<String>, Failure> {
    let mut reader = FrameReader::new(MESSAGE_BYTES_MAX);
    if stream.read_u32().await?.to_be_bytes() != *MAGIC {
        return Err(io::Error::from(io::ErrorKind::InvalidData).into());
    }
    let first = reader.next_exact(stream).await?.slice(1..);
    let Some(secret) = secret.filter(|_| !first.is_empty()) else {
        return Ok(None);
    };
    let first = ClientFirst::parse(&first)?;
    let challenge = first.challenge(MECHANISM, secret, &scram_nonce());
    write_bare_frame(stream, format!("?{}", challenge.message).as_bytes()).await?;
    Ok(Some(challenge.verify(&reader.next_exact(stream).await?)?))
}

/// Sends the last message of the greeting between two nodes: the server's SCRAM signature, or the reason why the caller
/// is refused.
pub(crate) async fn answer(
    stream: &mut Stream,
    verdict: &Result<Option<String>, impl std::fmt::Display>,
) -> io::Result<()> {
    let message = match verdict {
        Ok(signature) => format!("+{}", signature.as_deref().unwrap_or_default()),
        Err(reason) => format!("-{reason}"),
    };
    write_bare_frame(stream, message.as_bytes()).await
}
