//! The login of an HTTP request, with the users of a listener. Each request carries its credentials, so a deleted user
//! or an old password fails at once (LOGIN-4).

use std::net::{IpAddr, SocketAddr};
use std::sync::Arc;

use access::{Groups, Principal};
use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use sasl::{Mechanism, SaslError, Secret};
use tls::panics::contain;
use tokio::time::sleep;

use crate::credentials::Images;
use crate::failure::{Failure, shortened};
use crate::listener::{Attempt, SecuredListener};
use crate::mechanisms::Check;

/// The user of an HTTP request.
#[derive(Debug)]
pub struct HttpUser {
    /// Its name.
    pub principal: Principal,
    /// The groups of its token.
    pub token_groups: Groups,
}

impl From<Principal> for HttpUser {
    /// A user without a token.
    fn from(principal: Principal) -> Self {
        Self {
            principal,
            token_groups: Groups::default(),
        }
    }
}

impl SecuredListener {
    /// The listener's certificate and its rules for those of clients. They follow each reload.
    #[must_use]
    pub fn tls(&self) -> Option<Arc<tls::Server>> {
        self.tls.clone()
    }

    /// Whether clients need a password or a token.
    #[must_use]
    pub fn has_sasl(&self) -> bool {
        !self.offers.is_empty()
    }

    /// Checks an `Authorization` header: Basic for the users of PLAIN and SCRAM, or Bearer. A failure is logged.
    pub async fn log_in_http(&self, header: &str, peer: IpAddr, images: &Images) -> Option<HttpUser> {
        let mut attempt = Attempt::default();
        let login = async { contain(self.check_header(header, peer, images, &mut attempt)).await? };
        let outcome = self.pending_http.run(peer, login).await;
        if let Ok(user) = &outcome {
            self.audit_login(peer, &attempt, &user.principal);
            return outcome.ok();
        }
        // The report comes first, because a client that disconnects ends this future.
        self.report(SocketAddr::new(peer, 0), &attempt, outcome);
        sleep(self.failure_delay).await;
        None
    }

    async fn check_header(
        &self,
        header: &str,
        peer: IpAddr,
        images: &Images,
        attempt: &mut Attempt,
    ) -> Result<HttpUser, Failure> {
        let (scheme, value) = header.split_once(' ').ok_or(Failure::HttpHeader)?;
        if scheme.eq_ignore_ascii_case("Bearer") {
            attempt.mechanism = Some(Mechanism::OAuthBearer);
            return self.check_token(&Secret::new(value.trim()), images).await;
        }
        let decoded = STANDARD.decode(value.trim()).unwrap_or_default();
        let pair = str::from_utf8(&decoded).ok().and_then(|text| text.split_once(':'));
        let (user, password) = pair
            .filter(|_| scheme.eq_ignore_ascii_case("Basic"))
            .ok_or(Failure::HttpHeader)?;
        (attempt.mechanism, attempt.user) = (Some(Mechanism::Plain), Some(shortened(user)));
        self.check_password(user, &Secret::new(password), peer, images).await?;
        Ok(Principal { name: user.to_owned() }.into())
    }

    async fn check_token(&self, token: &Secret, images: &Images) -> Result<HttpUser, Failure> {
        for offer in &self.offers {
            if let Check::OAuthBearer(validator) = &offer.check {
                let valid = self.validate_token(validator, token, images).await?;
                return Ok(HttpUser {
                    token_groups: self.groups.of_oauth_token(&valid),
                    principal: Principal { name: valid.subject },
                });
            }
        }
        Err(Failure::Mechanism(Mechanism::OAuthBearer.name().to_owned()))
    }

    async fn check_password(
        &self,
        user: &str,
        password: &Secret,
        peer: IpAddr,
        images: &Images,
    ) -> Result<(), Failure> {
        let (mut mechanisms, mut listed) = (Vec::new(), None);
        for offer in &self.offers {
            match &offer.check {
                Check::Plain(passwords) => listed = passwords.get(user),
                Check::Scram(mechanism) => mechanisms.push(*mechanism),
                Check::OAuthBearer(_) | Check::Gssapi(_) => {}
            }
        }
        if listed == Some(password) {
            return Ok(());
        }
        match self
            .scram
            .check_plain(&mechanisms, Some(peer), images, user, password)
            .await
        {
            Err(Failure::UnknownUser) if listed.is_some() => Err(SaslError::WrongPassword.into()),
            checked => checked.map(drop),
        }
    }
}
