//! Logs in to the cluster with what a visitor has entered. The cluster alone decides whether it is right.

use std::sync::Arc;

use base64::Engine as _;
use base64::engine::general_purpose::URL_SAFE_NO_PAD;
use config::security::{ClientSecurity, Mechanism, OAuthLogin, SaslLogin, Secret, Setting, TokenSource};

use super::sessions::Account;
use super::site::Site;
use crate::problem::Problem;
use crate::viewer::Viewer;

/// The fields of the sign-in form.
#[derive(Debug, Default)]
pub(super) struct Entered {
    pub(super) user: String,
    pub(super) password: Secret,
    /// The chosen mechanism for the password. `None` tries them in turn.
    pub(super) mechanism: Option<Mechanism>,
    pub(super) token: Secret,
}

/// Why a visitor isn't signed in.
#[derive(Debug)]
pub(super) enum Failure {
    /// The cluster has refused the credentials.
    Refused,
    /// The cluster couldn't be asked.
    Problem(Problem),
}

/// Tries `logins` in turn on the console's cluster. `claimed` is the user's name, unless the cluster names another.
pub(super) async fn log_in(
    site: &Site,
    logins: Vec<SaslLogin>,
    claimed: Option<String>,
) -> Result<Arc<Account>, Failure> {
    let connection = &site.settings.connection;
    let failed = |error: anyhow::Error| Failure::Problem(error.into());
    for login in logins {
        let security = ClientSecurity {
            tls: connection.security().tls,
            sasl: Some(login.clone()),
        };
        let cluster = connection.clone();
        let secured = tokio::task::spawn_blocking(move || cluster.secured_by(security)).await;
        let secured = secured.map_err(anyhow::Error::from).flatten().map_err(failed)?;
        match secured.connect().await {
            Ok(_) => {
                let connector = secured.connector();
                connector.end_at_disconnection();
                let user = connector.user().map(|user| user.name.clone()).or(claimed);
                let share = site.shares.of(user.as_deref());
                return Ok(Account::new(Viewer::new(secured, user, share), Some(login)));
            }
            Err(_) if secured.connector().was_refused() => {}
            Err(error) => return Err(failed(error)),
        }
    }
    Err(Failure::Refused)
}

impl Entered {
    /// The logins to try, the strongest first. Without TLS, PLAIN shows the password to the network. So it is then used
    /// only if it was chosen, or is all that the listener has for passwords.
    pub(super) fn logins(&self, offered: &[Mechanism], has_tls: bool) -> Vec<SaslLogin> {
        let has_scram = offered.iter().any(|it| matches!(it, Mechanism::Scram(_)));
        let is_wanted = |mechanism: Mechanism| match self.mechanism {
            _ if !self.token.expose().is_empty() => mechanism == Mechanism::OAuthBearer,
            _ if self.user.is_empty() || matches!(mechanism, Mechanism::OAuthBearer | Mechanism::Gssapi) => false,
            Some(chosen) => mechanism == chosen,
            None => mechanism != Mechanism::Plain || has_tls || !has_scram,
        };
        let mut wanted: Vec<Mechanism> = offered.iter().copied().filter(|it| is_wanted(*it)).collect();
        // By name, SCRAM-SHA-512 comes last and PLAIN first.
        wanted.sort_by_key(|mechanism| mechanism.name());
        wanted.into_iter().rev().map(|it| self.login(it)).collect()
    }

    fn login(&self, mechanism: Mechanism) -> SaslLogin {
        let (user, password) = (self.user.clone(), self.password.clone());
        match mechanism {
            // `logins` never chooses GSSAPI.
            Mechanism::Plain | Mechanism::Gssapi => SaslLogin::Plain { user, password },
            Mechanism::Scram(mechanism) => SaslLogin::Scram {
                mechanism,
                user,
                password,
                is_token: false,
            },
            Mechanism::OAuthBearer => with_tokens(TokenSource::Given(self.token.clone())),
        }
    }
}

pub(super) fn with_tokens(value: TokenSource) -> SaslLogin {
    let key = "token".to_owned();
    SaslLogin::OAuthBearer(OAuthLogin {
        source: Setting { key, value },
        extensions: Vec::new(),
    })
}

/// The user's name, for display and for its limits. That of an OAuth token is its claim `sub`.
pub(super) fn user_of(login: &SaslLogin) -> Option<String> {
    match login {
        SaslLogin::Scram { is_token: true, .. } | SaslLogin::Gssapi(_) => None,
        SaslLogin::Plain { user, .. } | SaslLogin::Scram { user, .. } => Some(user.clone()),
        SaslLogin::OAuthBearer(oauth) => {
            let TokenSource::Given(token) = &oauth.source.value else {
                return None;
            };
            let claims = URL_SAFE_NO_PAD.decode(token.expose().split('.').nth(1)?).ok()?;
            let claims: serde_json::Value = serde_json::from_slice(&claims).ok()?;
            Some(claims.get("sub")?.as_str()?.to_owned())
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_password_travels_in_clear_only_when_it_must() {
        let tried = |entered: &Entered, offered: &[Mechanism], has_tls| {
            let logins = entered.logins(offered, has_tls);
            Vec::from_iter(logins.iter().map(|login| login.mechanism().name())).join(" ")
        };
        let mut entered = Entered::default();
        assert_eq!(tried(&entered, &Mechanism::ALL, true), "");
        entered.user = "a".to_owned();
        assert_eq!(
            tried(&entered, &Mechanism::ALL, true),
            "SCRAM-SHA-512 SCRAM-SHA-256 PLAIN"
        );
        assert_eq!(tried(&entered, &Mechanism::ALL, false), "SCRAM-SHA-512 SCRAM-SHA-256");
        assert_eq!(tried(&entered, &[Mechanism::Plain], false), "PLAIN");
        entered.mechanism = Some(Mechanism::Plain);
        assert_eq!(tried(&entered, &Mechanism::ALL, false), "PLAIN");
        assert_eq!(tried(&entered, &[Mechanism::OAuthBearer], false), "");
        entered.token = Secret::new("x");
        assert_eq!(tried(&entered, &Mechanism::ALL, false), "OAUTHBEARER");
    }

    #[test]
    fn a_token_names_its_subject() {
        for (claims, expected) in [(r#"{"sub":"ann"}"#, Some("ann")), ("[]", None), ("x", None)] {
            let entered = Entered {
                token: Secret::new(format!("e30.{}.", URL_SAFE_NO_PAD.encode(claims))),
                ..Entered::default()
            };
            assert_eq!(user_of(&entered.login(Mechanism::OAuthBearer)).as_deref(), expected);
        }
    }
}
