//! Keeps an OAuth token from acting as a user that logs in another way.
//!
//! All logins share one set of names, but the identity provider chooses the subjects of its tokens. Whoever can register
//! the client `admin` there would otherwise be this cluster's administrator.

use std::collections::BTreeSet;

use access::{Principal, WILDCARD};
use config::ServerConfig;
use config::security::{ClientAuth, ListenerSecurity, OAuthValidation, SaslLogin, SecurityConfig, Verifier};
use metadata::MetadataImage;
use sasl::scram::ScramMechanism;

use crate::failure::{Failure, shortened};

/// The subjects that the tokens of one listener may not have.
#[derive(Debug)]
pub(crate) struct ReservedNames {
    /// The users in the node's settings. The SCRAM users of the metadata are reserved, too.
    configured: BTreeSet<String>,
    /// Whether a listener knows clients by the subjects of their certificates.
    has_certificates: bool,
    /// `klamm.oauth.trusted.subjects`.
    trusted: Vec<String>,
}

/// Whether nodes log in to this listener with OAuth tokens.
pub(crate) fn has_nodes_with_tokens(config: &ServerConfig, listener: &str) -> bool {
    let (listeners, security) = (&config.listeners, &config.security);
    let is_oauth = |login: &Option<SaslLogin>| matches!(login, Some(SaslLogin::OAuthBearer(_)));
    if listeners.controller_names.iter().any(|it| it == listener) {
        is_oauth(&security.to_controllers.sasl)
    } else {
        listeners.inter_broker == listener && is_oauth(&security.to_brokers.sasl)
    }
}

impl ReservedNames {
    /// `None` if names give no rights, or if the listener takes unsigned tokens, which anybody can write for any name.
    pub(crate) fn of(config: &ServerConfig, name: &str, listener: &ListenerSecurity) -> Option<Self> {
        let security = &config.security;
        let authorizer = security.authorizer.as_ref()?;
        let mut verifiers = listener.mechanisms.iter().map(|enabled| &enabled.verifier);
        if !verifiers.any(|it| matches!(it, Verifier::OAuthBearer(OAuthValidation::Jwks(_)))) {
            return None;
        }
        let mut names = Self::of_node(security);
        // Nodes that log in with tokens are super users, and their settings don't show their subjects.
        if !has_nodes_with_tokens(config, name) {
            names.configured.extend(authorizer.super_users.iter().cloned());
        }
        Some(names)
    }

    /// The names that are reserved on every listener with signed tokens.
    pub(crate) fn of_node(security: &SecurityConfig) -> Self {
        let mut configured = BTreeSet::from([Principal::anonymous().name]);
        configured.extend(security.first_users.iter().map(|user| user.name.clone()));
        for enabled in security.listeners.values().flat_map(|it| &it.mechanisms) {
            if let Verifier::Plain(passwords) = &enabled.verifier {
                configured.extend(passwords.keys().cloned());
            }
        }
        let mut tls = security.listeners.values().filter_map(|it| it.tls.as_ref());
        Self {
            configured,
            has_certificates: tls.any(|it| it.client_auth != ClientAuth::None),
            trusted: security.trusted_subjects.clone(),
        }
    }

    pub(crate) fn check(&self, subject: &str, image: &MetadataImage) -> Result<(), Failure> {
        let has_password = |mechanism| image.scram_credential(subject, mechanism).is_some();
        let is_reserved = self.configured.contains(subject)
            || (self.has_certificates && subject.contains("CN="))
            || ScramMechanism::ALL.into_iter().any(has_password);
        if is_reserved && !self.trusted.iter().any(|it| it == subject || it == WILDCARD) {
            return Err(Failure::ReservedSubject(shortened(subject)));
        }
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_subject_of_a_certificate_is_reserved_where_clients_have_certificates() {
        for has_certificates in [false, true] {
            let names = ReservedNames {
                configured: BTreeSet::new(),
                has_certificates,
                trusted: Vec::new(),
            };
            let is_reserved = |subject| names.check(subject, &MetadataImage::new()).is_err();
            assert_eq!(
                [is_reserved("CN=billing"), is_reserved("billing")],
                [has_certificates, false]
            );
        }
    }
}
