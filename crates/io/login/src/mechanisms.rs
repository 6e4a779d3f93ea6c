//! Checks a client's credentials with the mechanism that it has chosen.

use std::collections::BTreeMap;
use std::time::Duration;

use client::scram_nonce;
use config::security::{EnabledMechanism, Secret, Verifier};
use gssapi::Acceptor;
use oauth::{ValidToken, Validator};
use sasl::scram::{ClientFirst, ScramMechanism};
use sasl::{Mechanism, SaslError, oauthbearer, plain};

use crate::SecurityError;
use crate::credentials::Images;
use crate::decoy::decoy;
use crate::exchange::Exchange;
use crate::failure::{Failure, shortened};
use crate::listener::{Attempt, SecuredListener};

/// An enabled mechanism of a listener.
#[derive(Debug)]
pub(crate) struct Offer {
    pub(crate) check: Check,
    /// `connections.max.reauth.ms`: the longest time until a client must authenticate again.
    pub(crate) max_session: Option<Duration>,
}

#[derive(Debug)]
pub(crate) enum Check {
    Plain(BTreeMap<String, Secret>),
    Gssapi(Box<Acceptor>),
    Scram(ScramMechanism),
    OAuthBearer(Box<Validator>),
}

/// The result of a successful SASL exchange.
#[derive(Debug, Default)]
pub(crate) struct Proof {
    /// The name of the client's principal.
    pub(crate) user: String,
    /// The groups of the client's token.
    pub(crate) token_groups: access::Groups,
    /// The mechanism of the SCRAM credential that the client was checked against, if any.
    pub(crate) scram: Option<ScramMechanism>,
    /// The identity of that credential, if the metadata has it.
    pub(crate) identity: Option<metadata::CredentialIdentity>,
    /// The id of the delegation token, if the client has logged in with one.
    pub(crate) token_id: Option<String>,
    /// Whether the user was checked against the configured users of a new cluster, because the node had no metadata.
    pub(crate) is_provisional: bool,
    /// When the OAuth token was issued, if the client has logged in with one.
    pub(crate) issued_at_ms: Option<i64>,
    /// The time at which the credential expires.
    pub(crate) expires_at_ms: Option<i64>,
    /// The server's final SASL message. The caller still has to send it to the client.
    pub(crate) last_message: String,
}

impl Offer {
    pub(crate) async fn start(enabled: &EnabledMechanism) -> Result<Self, SecurityError> {
        let check = match &enabled.verifier {
            Verifier::Gssapi(service) => Check::Gssapi(Box::new(Acceptor::new(service)?)),
            Verifier::Plain(passwords) => Check::Plain(passwords.clone()),
            Verifier::Scram(mechanism) => Check::Scram(*mechanism),
            Verifier::OAuthBearer(validation) => Check::OAuthBearer(Box::new(Validator::start(validation).await?)),
        };
        Ok(Self {
            check,
            max_session: enabled.max_session,
        })
    }

    pub(crate) fn mechanism(&self) -> Mechanism {
        match self.check {
            Check::Gssapi(_) => Mechanism::Gssapi,
            Check::Plain(_) => Mechanism::Plain,
            Check::Scram(mechanism) => Mechanism::Scram(mechanism),
            Check::OAuthBearer(_) => Mechanism::OAuthBearer,
        }
    }
}

impl SecuredListener {
    /// Runs the SASL exchange and verifies the client's credentials. The server's final message is returned, not sent.
    pub(crate) async fn verify(
        &self,
        offer: &Offer,
        exchange: &mut Exchange<'_>,
        images: &Images,
        attempt: &mut Attempt,
    ) -> Result<Proof, Failure> {
        let message = exchange.receive().await?;
        match &offer.check {
            Check::Gssapi(acceptor) => self.verify_ticket(acceptor, &message, exchange, attempt).await,
            Check::Plain(passwords) => {
                let (user, password) = plain::parse(&message)?;
                attempt.user = Some(shortened(user));
                // It is read before the check, so that a change meanwhile ends the session.
                let before = passwords.get(user).is_none().then(|| images());
                let scram = match passwords.get(user) {
                    Some(listed) if *listed == password => None,
                    Some(_) => return Err(SaslError::WrongPassword.into()),
                    None => Some(
                        self.scram
                            .check_plain(&self.scram.for_plain, None, images, user, &password)
                            .await?,
                    ),
                };
                Ok(Proof {
                    user: user.to_owned(),
                    scram,
                    identity: before
                        .zip(scram)
                        .and_then(|(image, it)| image.scram_identity(user, it).cloned()),
                    ..Proof::default()
                })
            }
            Check::Scram(mechanism) => {
                let first = ClientFirst::parse(&message)?;
                attempt.user = Some(shortened(&first.user));
                self.verify_scram(*mechanism, &first, exchange, images).await
            }
            Check::OAuthBearer(validator) => self.verify_bearer(validator, &message, exchange, images).await,
        }
    }

    async fn verify_scram(
        &self,
        mechanism: ScramMechanism,
        first: &ClientFirst<'_>,
        exchange: &mut Exchange<'_>,
        images: &Images,
    ) -> Result<Proof, Failure> {
        let (image, mut proof) = (images(), Proof::default());
        let credential = if first.is_token {
            let token = image
                .delegation_token(&first.user)
                .filter(|token| token.expiry_timestamp_ms > self.clock.now().0)
                .ok_or(Failure::UnknownToken)?;
            proof.user = token.owner.clone();
            proof.token_groups = self.groups.of_delegation_token(&token.owner, &image);
            proof.token_id = Some(first.user.clone());
            proof.expires_at_ms = Some(token.expiry_timestamp_ms);
            self.scram.of_token(&first.user, mechanism).await?
        } else {
            proof.user = first.user.clone();
            proof.identity = image.scram_identity(&first.user, mechanism).cloned();
            proof.is_provisional = self.scram.is_provisional(&image, &first.user);
            // Each login computes the decoy, so that all take the same time.
            let decoy = decoy(&image, &first.user, mechanism);
            match (self.scram.of_user(&image, &first.user, mechanism), decoy) {
                (Err(failure), Some(decoy)) => {
                    let challenge = first.challenge(mechanism, &decoy, &scram_nonce());
                    exchange.send(&challenge.message, None).await?;
                    // The log gets the real reason, even if the client leaves now.
                    drop(exchange.receive().await);
                    return Err(failure);
                }
                (found, _) => found?.clone(),
            }
        };
        let nonce = scram_nonce();
        let challenge = first.challenge(mechanism, &credential, &nonce);
        exchange.send(&challenge.message, None).await?;
        let message = exchange.receive().await?;
        let mut verdict = challenge.verify(&message);
        if verdict.is_err()
            && !first.is_token
            && let Some(own) = self.scram.of_own_login(&first.user, mechanism, &credential).await
        {
            verdict = first.challenge(mechanism, &own, &nonce).verify(&message);
        }
        proof.last_message = verdict?;
        proof.scram = Some(mechanism);
        Ok(proof)
    }

    async fn verify_bearer(
        &self,
        validator: &Validator,
        message: &[u8],
        exchange: &mut Exchange<'_>,
        images: &Images,
    ) -> Result<Proof, Failure> {
        let bearer = oauthbearer::parse(message)?;
        match self.validate_token(validator, &bearer.token, images).await {
            Ok(valid) if bearer.authorization_id.is_some_and(|id| id != valid.subject) => {
                Err(SaslError::AuthorizationId.into())
            }
            Ok(valid) => Ok(Proof {
                token_groups: self.groups.of_oauth_token(&valid),
                user: valid.subject,
                issued_at_ms: Some(valid.issued_at_ms),
                expires_at_ms: Some(valid.expires_at_ms),
                ..Proof::default()
            }),
            Err(refusal) => {
                exchange.send(oauthbearer::INVALID_TOKEN, None).await?;
                // Some clients close the connection instead of acknowledging the error. A failed read is ignored, so
                // that the log shows why the token was refused and not the read error.
                let _ = exchange.receive().await;
                Err(refusal)
            }
        }
    }

    pub(crate) async fn validate_token(
        &self,
        validator: &Validator,
        token: &Secret,
        images: &Images,
    ) -> Result<ValidToken, Failure> {
        let valid = validator.validate(token, self.clock.now().0).await?;
        self.check_subject(&valid.subject, images)?;
        if images().disconnected_at_ms(&valid.subject) >= Some(valid.issued_at_ms) {
            return Err(Failure::Disconnected(shortened(&valid.subject)));
        }
        Ok(valid)
    }

    /// Checks that an OAuth token may have this subject.
    pub(crate) fn check_subject(&self, subject: &str, images: &Images) -> Result<(), Failure> {
        self.reserved
            .as_ref()
            .map_or(Ok(()), |names| names.check(subject, &images()))
    }
}

/// The error message for the client, in Kafka's words (LOGIN-3).
pub(crate) fn refusal_text(failure: &Failure, mechanism: Option<Mechanism>) -> String {
    match (failure, mechanism) {
        (Failure::Changed(_), _) => failure.to_string(),
        (Failure::Bearer(_) | Failure::Disconnected(_) | Failure::ReservedSubject(_), _) => {
            oauthbearer::INVALID_TOKEN.to_owned()
        }
        (Failure::Sasl(SaslError::AuthorizationId), _) => {
            "Authentication failed: Client requested an authorization id that is different from username".to_owned()
        }
        (_, None | Some(Mechanism::Plain)) => "Authentication failed: Invalid username or password".to_owned(),
        (_, Some(mechanism)) => format!(
            "Authentication failed during authentication due to invalid credentials with SASL mechanism {}",
            mechanism.name()
        ),
    }
}
