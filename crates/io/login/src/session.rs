//! The session of a SASL login: when it ends (LOGIN-4), and how the client renews it (KIP-368).

use std::fmt;
use std::net::SocketAddr;
use std::sync::Arc;
use std::time::Duration;

use access::Groups;
use bytes::Bytes;
use metadata::CredentialIdentity;
use sasl::Mechanism;
use sasl::scram::ScramMechanism;
use tls::panics::contain;
use tokio::io::{AsyncRead, AsyncWrite};
use tokio::time::{Instant, timeout};
use wire::FrameReader;

use crate::credentials::Images;
use crate::exchange::Exchange;
use crate::failure::Failure;
use crate::listener::{Attempt, SecuredListener};
use crate::pending::DEADLINE;

/// The shortest time between two re-authentications of a connection, as in Kafka.
const RENEWAL_INTERVAL_MIN: Duration = Duration::from_secs(1);
/// How long after a session's end a fetch may still get records. A client can authenticate again only between requests.
const LATE_RESPONSE_MAX: Duration = Duration::from_secs(5);

/// The session of a SASL login.
pub struct Session {
    pub(crate) listener: Arc<SecuredListener>,
    pub(crate) images: Images,
    pub(crate) mechanism: Mechanism,
    pub(crate) user: String,
    pub(crate) token_groups: Arc<Groups>,
    /// The mechanism of the SCRAM credential that the session depends on. A PLAIN login may have one, too.
    pub(crate) scram: Option<ScramMechanism>,
    /// That credential at the login, if the metadata had it.
    pub(crate) identity: Option<CredentialIdentity>,
    pub(crate) token_id: Option<String>,
    /// Whether the login happened before the node had metadata. Such a session ends when the metadata arrives, because
    /// the metadata may hold a different password for the user.
    pub(crate) is_provisional: bool,
    /// When the session's OAuth token was issued.
    pub(crate) issued_at_ms: Option<i64>,
    /// When that token expires. `connections.max.reauth.ms` can end the session earlier.
    pub(crate) token_ends_at: Option<Instant>,
    pub(crate) ends_at: Option<Instant>,
    pub(crate) renewed_at: Option<Instant>,
}

impl Session {
    /// Checks that the session is still valid, so that the next request may be served.
    ///
    /// # Errors
    /// The session has expired, or its user or token is no longer valid. The caller must close the connection.
    pub fn check(&self) -> Result<(), &'static str> {
        self.check_with_grace(Duration::ZERO)
    }

    /// Checks that a fetch which has waited may still get its records.
    ///
    /// # Errors
    /// As [`Self::check`].
    pub fn check_late_response(&self) -> Result<(), &'static str> {
        self.check_with_grace(LATE_RESPONSE_MAX)
    }

    fn check_with_grace(&self, grace: Duration) -> Result<(), &'static str> {
        let reason = if self.ends_at.is_some_and(|at| at.elapsed() > grace) {
            "the session has expired, and the client didn't authenticate again"
        } else if self.issued_at_ms.is_some() && (self.images)().disconnected_at_ms(&self.user) >= self.issued_at_ms {
            "the token was issued before an operator disconnected the user"
        } else if self.is_revoked() {
            "the SCRAM user was deleted or has a new password, or the delegation token has expired"
        } else if self.mechanism == Mechanism::OAuthBearer
            && self.listener.check_subject(&self.user, &self.images).is_err()
        {
            "the token's subject has become the name of a SCRAM user"
        } else {
            return Ok(());
        };
        self.listener.metrics.count_ended_session(&self.listener.name);
        Err(reason)
    }

    /// The groups of the session's token. A re-authentication replaces them.
    #[must_use]
    pub fn token_groups(&self) -> Arc<Groups> {
        Arc::clone(&self.token_groups)
    }

    /// Whether a SaslHandshake request would begin a re-authentication now. If not, it is handled as an ordinary
    /// request.
    #[must_use]
    pub fn is_renewable(&self) -> bool {
        self.ends_at.is_some() && self.renewed_at.is_none_or(|at| at.elapsed() >= RENEWAL_INTERVAL_MIN)
    }

    /// Re-authenticates the client, beginning with `handshake`. All earlier requests must have been answered. A failure
    /// is logged and returns `None`, and the caller must then close the connection.
    pub async fn renew(
        &self,
        mut stream: impl AsyncRead + AsyncWrite + Unpin + Send,
        reader: &mut FrameReader,
        handshake: Bytes,
        peer: SocketAddr,
    ) -> Option<Self> {
        let request_max_bytes = reader.replace_limit(self.listener.login_max_bytes);
        let (mut exchange, mut attempt) = (Exchange::new(&mut stream, reader), Attempt::default());
        let login = self
            .listener
            .authenticate(&mut exchange, handshake, &self.images, Some(self), &mut attempt);
        let login = async { contain(login).await? };
        let outcome = timeout(DEADLINE, login).await.unwrap_or(Err(Failure::TooSlow));
        reader.replace_limit(request_max_bytes);
        self.listener.report(peer, &attempt, outcome)
    }

    /// Whether this node's settings name the session's user as a login of nodes, or as a user of a new cluster.
    pub(crate) fn is_of_configured_user(&self) -> bool {
        let (scram, name) = (&self.listener.scram, self.token_id.as_ref().unwrap_or(&self.user));
        let is_named =
            scram.own_user.as_ref() == Some(name) || scram.first_users.iter().any(|(first, _)| first.name == *name);
        is_named && !self.is_provisional
    }

    /// Whether the session's SCRAM credential or delegation token was deleted or replaced.
    pub(crate) fn is_revoked(&self) -> bool {
        let Some(mechanism) = self.scram else {
            return false;
        };
        let image = (self.images)();
        match &self.token_id {
            Some(id) => image
                .delegation_token(id)
                .is_none_or(|token| token.expiry_timestamp_ms <= self.listener.clock.now().0),
            None if self.is_provisional => image.cluster_id().is_some(),
            None => match self.identity.as_ref().zip(image.scram_identity(&self.user, mechanism)) {
                Some((own, current)) => !own.is(current),
                None => self.listener.scram.of_user(&image, &self.user, mechanism).is_err(),
            },
        }
    }
}

impl fmt::Debug for Session {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Session")
            .field("user", &self.user)
            .finish_non_exhaustive()
    }
}
