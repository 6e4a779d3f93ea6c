//! Opens connections: TCP, then TLS and SASL if the settings ask for them. The caller sets the deadline.

use std::io;
use std::net::{SocketAddr, ToSocketAddrs as _};
use std::sync::Arc;
use std::time::Duration;

use config::security::{ClientSecurity, TlsConfig};
use futures::future::BoxFuture;
use thiserror::Error;
use tls::{HandshakeError, Stream, TlsError, connect_to_any};
use tokio::net::TcpStream;
use tokio::sync::oneshot;
use tokio::time::Instant;
use wire::{FrameError, NotKafka};

use crate::OwnUser;
use crate::sasl_client::{SaslClient, offered_mechanisms};

/// An address has this time to answer before the next one is tried too, as in RFC 8305.
const HEAD_START: Duration = Duration::from_millis(250);

/// Opens connections with one set of credentials. The default is PLAINTEXT.
#[derive(Debug, Clone, Default)]
pub struct Connector {
    tls: Option<Arc<tls::Client>>,
    sasl: Option<Arc<SaslClient>>,
}

/// A connection that is ready for requests.
#[derive(Debug)]
pub struct Opened {
    /// The connection, after any TLS handshake and SASL login.
    pub stream: Stream,
    /// The server's name, which a Kerberos login needs.
    pub host: String,
    /// From this time on, [`Connector::reauthenticate`] must precede the next request (KIP-368).
    pub reauthenticate_at: Option<Instant>,
}

/// Why a connection can't be opened.
#[derive(Debug, Error)]
pub enum ConnectError {
    /// A keystore or a truststore can't be used.
    #[error(transparent)]
    Stores(#[from] TlsError),
    /// No OAuth token could be retrieved.
    #[error(transparent)]
    Token(#[from] oauth::OAuthError),
    /// There is no Kerberos ticket, or the server hasn't proved its identity.
    #[error(transparent)]
    Kerberos(#[from] gssapi::KerberosError),
    /// The connection failed.
    #[error(transparent)]
    Io(io::Error),
    /// The TLS handshake failed.
    #[error(transparent)]
    Tls(#[from] HandshakeError),
    /// The server's response couldn't be read during the login.
    #[error("{}", interruption(.0))]
    Interrupted(FrameError),
    /// The server's SASL message is invalid.
    #[error("the login failed: {0}")]
    Sasl(#[from] sasl::SaslError),
    /// The server refused the mechanism or the credentials.
    #[error("{0}")]
    Refused(String),
}

impl ConnectError {
    /// Whether the cause is a certificate, a credential or a setting, so that a retry won't help.
    #[must_use]
    pub fn is_refusal(&self) -> bool {
        match self {
            Self::Stores(_) | Self::Sasl(_) | Self::Refused(_) => true,
            Self::Tls(error) => error.is_refusal(),
            Self::Token(error) => error.is_refusal(),
            Self::Kerberos(error) => error.is_refusal(),
            Self::Interrupted(error) => matches!(error, FrameError::NotKafka(_)),
            Self::Io(_) => false,
        }
    }
}

fn interruption(cause: &FrameError) -> String {
    match cause {
        // The text of `NotKafka` is for a server, whose peer has the wrong setting.
        FrameError::NotKafka(NotKafka::Tls) => {
            "the server's port is a TLS listener; set security.protocol=SASL_SSL on this client".to_owned()
        }
        _ => format!(
            "the login was interrupted ({cause}). Check that the client's security.protocol matches the listener's"
        ),
    }
}

impl From<io::Error> for ConnectError {
    fn from(error: io::Error) -> Self {
        HandshakeError::inside(&error)
            .cloned()
            .map_or(Self::Io(error), Self::Tls)
    }
}

impl From<FrameError> for ConnectError {
    fn from(error: FrameError) -> Self {
        match error {
            FrameError::Io(error) => error.into(),
            other => Self::Interrupted(other),
        }
    }
}

/// Resolves `host:port` on a thread of its own. A runtime waits for its blocking threads when it ends, so a hanging
/// lookup there would delay the exit of a command that another bootstrap server has answered.
async fn resolve(address: &str) -> io::Result<Vec<SocketAddr>> {
    if let Ok(literal) = address.parse() {
        return Ok(vec![literal]);
    }
    let (address, (answer, answered)) = (address.to_owned(), oneshot::channel());
    std::thread::Builder::new()
        .name("lookup".to_owned())
        .spawn(move || drop(answer.send(address.to_socket_addrs().map(Vec::from_iter))))?;
    answered.await.map_err(io::Error::other)?
}

impl Connector {
    /// Creates a connector, and loads the client's keystore and truststore. Blocks on file I/O.
    ///
    /// # Errors
    /// The keystore, the truststore or an OAuth setting can't be used.
    pub fn new(security: &ClientSecurity) -> Result<Self, ConnectError> {
        Self::with_tls(security, tls::Client::new)
    }

    /// Like [`Self::new`], for calls to the internal services of another node.
    ///
    /// # Errors
    /// The keystore, the truststore or an OAuth setting can't be used.
    pub fn for_node(security: &ClientSecurity) -> Result<Self, ConnectError> {
        Self::with_tls(security, tls::Client::for_node)
    }

    fn with_tls(
        security: &ClientSecurity,
        load: fn(&TlsConfig) -> Result<Arc<tls::Client>, TlsError>,
    ) -> Result<Self, ConnectError> {
        Ok(Self {
            tls: security.tls.as_ref().map(load).transpose()?,
            sasl: security.sasl.as_ref().map(SaslClient::new).transpose()?.map(Arc::new),
        })
    }

    /// Whether connections have neither TLS nor SASL.
    #[must_use]
    pub fn is_plaintext(&self) -> bool {
        self.tls.is_none() && self.sasl.is_none()
    }

    /// Whether a broker or the identity provider has ever refused the SASL login of this connector, or of a clone.
    #[must_use]
    pub fn was_refused(&self) -> bool {
        self.sasl.as_ref().is_some_and(|sasl| sasl.was_refused())
    }

    /// The user of the first SASL login of this connector, or of a clone. Only Klamm's brokers name it.
    #[must_use]
    pub fn user(&self) -> Option<&OwnUser> {
        self.sasl.as_ref()?.user.get()
    }

    /// Makes the user's next disconnection count as a refusal. Otherwise the connector would just log in again.
    pub fn end_at_disconnection(&self) {
        self.sasl.iter().for_each(|sasl| sasl.end_at_disconnection());
    }

    pub(crate) fn note_user(&self, user: &OwnUser) -> Result<(), ConnectError> {
        self.sasl.as_ref().map_or(Ok(()), |sasl| sasl.note_user(user))
    }

    /// The names of the SASL mechanisms that the listener at `address` offers. There are none if it doesn't use SASL.
    /// No credentials are sent.
    ///
    /// # Errors
    /// See [`ConnectError`].
    pub async fn mechanisms(&self, address: &str, client_id: &str) -> Result<Vec<String>, ConnectError> {
        let anonymous = Self {
            tls: self.tls.clone(),
            sasl: None,
        };
        offered_mechanisms(&mut anonymous.open(address, client_id).await?.stream, client_id).await
    }

    /// The TLS client, if TLS is used. The caller needs it to reload the keystore and truststore.
    #[must_use]
    pub fn tls(&self) -> Option<&Arc<tls::Client>> {
        self.tls.as_ref()
    }

    /// Connects to `address` (`host:port`) and logs in.
    ///
    /// # Errors
    /// See [`ConnectError`].
    pub fn open<'a>(&'a self, address: &'a str, client_id: &'a str) -> BoxFuture<'a, Result<Opened, ConnectError>> {
        Box::pin(async move {
            let tcp = connect_to_any(&resolve(address).await?, HEAD_START).await?;
            // Without TCP_NODELAY, a small request may wait for the acknowledgement of the previous one. A failure to
            // set the option is ignored, because it only adds latency.
            let _ = tcp.set_nodelay(true);
            let host = address.rsplit_once(':').map_or(address, |(host, _)| host);
            self.log_in(tcp, host, client_id).await
        })
    }

    /// Logs in on a new connection to `host`.
    ///
    /// # Errors
    /// See [`ConnectError`].
    pub fn log_in<'a>(
        &'a self,
        tcp: TcpStream,
        host: &'a str,
        client_id: &'a str,
    ) -> BoxFuture<'a, Result<Opened, ConnectError>> {
        Box::pin(async move {
            let mut stream = match &self.tls {
                Some(tls) => Box::pin(tls.connect(host, tcp)).await?,
                None => Stream::plain(tcp),
            };
            let reauthenticate_at = self.reauthenticate(&mut stream, host, client_id).await?;
            Ok(Opened {
                stream,
                host: host.to_owned(),
                reauthenticate_at,
            })
        })
    }

    /// Repeats the SASL login. No request may be in flight. Returns when the next login is due, or `None` if the
    /// session doesn't expire.
    ///
    /// # Errors
    /// See [`ConnectError`].
    pub fn reauthenticate<'a>(
        &'a self,
        stream: &'a mut Stream,
        host: &'a str,
        client_id: &'a str,
    ) -> BoxFuture<'a, Result<Option<Instant>, ConnectError>> {
        Box::pin(async move {
            match &self.sasl {
                Some(sasl) => tls::panics::contain(sasl.log_in(stream, host, client_id))
                    .await
                    .map_err(io::Error::other)?,
                None => Ok(None),
            }
        })
    }
}
