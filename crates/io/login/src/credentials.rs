//! Finds the SCRAM credential of a user or of a delegation token.
//!
//! Credentials normally come from the metadata. A controller's listener has two more sources, because controllers must
//! log in to each other before they can get metadata:
//! - Until the controller has metadata, it accepts the users configured for a new cluster. Their connections are closed
//!   when the metadata arrives.
//! - The controller always accepts the user and password that it uses to log in to other controllers. Otherwise a
//!   controller that missed a change of this user's password would refuse the leader's login, and so never receive that
//!   change. Also, deleting the user would stop the quorum permanently.

use std::collections::HashMap;
use std::io;
use std::net::IpAddr;
use std::sync::{Arc, OnceLock};

use config::security::{FirstPassword, FirstUser, Secret};
use metadata::MetadataImage;
use parking_lot::Mutex;
use sasl::SaslError;
use sasl::scram::{ITERATIONS, ScramCredential, ScramMechanism, token_password};
use tls::peer_time::own_work;

use crate::decoy::decoy;
use crate::failure::Failure;

/// Maximum number of cached delegation token credentials. A full cache is cleared.
const DERIVED_TOKENS_MAX: usize = 4_096;
/// Maximum number of remembered passwords. A full cache is cleared.
const PROVEN_MAX: usize = 16_384;

/// Returns the current metadata image of the broker or controller that owns a listener.
pub type Images = Arc<dyn Fn() -> Arc<MetadataImage> + Send + Sync>;

#[derive(Debug, Default)]
pub(crate) struct ScramCredentials {
    /// The SCRAM users of a new cluster. Empty on a broker's listener. Their keys are derived at the first login, so
    /// that startup stays fast.
    pub(crate) first_users: Vec<(FirstUser, OnceLock<ScramCredential>)>,
    /// The user name that this node itself uses when it connects to the listener of the same name on other nodes.
    pub(crate) own_user: Option<String>,
    /// `delegation.token.secret.key`, from which the passwords of delegation tokens are derived.
    pub(crate) token_key: Option<Secret>,
    pub(crate) derived_own: tokio::sync::Mutex<Option<ScramCredential>>,
    pub(crate) derived_tokens: Mutex<HashMap<(String, ScramMechanism), ScramCredential>>,
    /// The mechanisms whose stored users may also log in with PLAIN.
    pub(crate) for_plain: Vec<ScramMechanism>,
    /// Held while a PLAIN password is hashed. So strangers who guess passwords keep at most one core busy (LOGIN-2).
    pub(crate) hashing: Arc<tokio::sync::Mutex<()>>,
    pub(crate) proven: Mutex<HashMap<(String, ScramMechanism, IpAddr), Proven>>,
}

/// A password that has matched a stored credential. HTTP clients send it with each request, and a key derivation takes
/// milliseconds.
#[derive(Debug)]
pub(crate) struct Proven {
    stored: ScramCredential,
    /// The same password, hashed with one iteration.
    quick: ScramCredential,
}

impl ScramCredentials {
    pub(crate) fn of_user<'a>(
        &'a self,
        image: &'a MetadataImage,
        user: &str,
        mechanism: ScramMechanism,
    ) -> Result<&'a ScramCredential, Failure> {
        if let Some(credential) = image.scram_credential(user, mechanism) {
            return Ok(credential);
        }
        if (image.cluster_id().is_none() || self.own_user.as_deref() == Some(user))
            && let Some((first, derived)) = self
                .first_users
                .iter()
                .find(|(first, _)| first.name == user && first.mechanism == mechanism)
        {
            return Ok(derived.get_or_init(|| first.credential(&random_salt())));
        }
        let other = ScramMechanism::ALL
            .into_iter()
            .find(|other| image.scram_credential(user, *other).is_some());
        Err(other.map_or(Failure::UnknownUser, |other| Failure::OtherScram(other.name())))
    }

    /// Checks a PLAIN password against the user's stored credentials, and returns the mechanism of the one that fits.
    ///
    /// The password of an `http_peer` is remembered until that address sends a wrong one. So guesses stay slow (LOGIN-2).
    pub(crate) async fn check_plain(
        &self,
        mechanisms: &[ScramMechanism],
        http_peer: Option<IpAddr>,
        images: &Images,
        user: &str,
        password: &Secret,
    ) -> Result<ScramMechanism, Failure> {
        let mut failure = Failure::UnknownUser;
        for &mechanism in mechanisms {
            let Some(stored) = images().scram_credential(user, mechanism).cloned() else {
                continue;
            };
            let key = http_peer.map(|peer| (user.to_owned(), mechanism, peer));
            if let Some(key) = &key {
                let mut proven = self.proven.lock();
                let fits = |it: &Proven| it.stored == stored && it.quick.has_password(mechanism, password);
                if proven.get(key).is_some_and(fits) {
                    return Ok(mechanism);
                }
                proven.remove(key);
            }
            let (turn, password) = (own_work(Arc::clone(&self.hashing).lock_owned()).await, password.clone());
            let fits = tokio::task::spawn_blocking(move || {
                let _turn = turn;
                let quick = ScramCredential::from_password(mechanism, &password, &random_salt(), 1);
                stored
                    .has_password(mechanism, &password)
                    .then_some(Proven { stored, quick })
            });
            if let Some(fitting) = own_work(fits).await.map_err(io::Error::from)? {
                let mut proven = self.proven.lock();
                if proven.len() >= PROVEN_MAX {
                    proven.clear();
                }
                proven.extend(key.map(|key| (key, fitting)));
                return Ok(mechanism);
            }
            failure = SaslError::WrongPassword.into();
        }
        // An unknown user's refusal takes as long as that of a wrong password.
        if let (Failure::UnknownUser, Some(&mechanism)) = (&failure, mechanisms.first())
            && let Some(decoy) = decoy(&images(), user, mechanism)
        {
            let (turn, password) = (own_work(Arc::clone(&self.hashing).lock_owned()).await, password.clone());
            let hashing = tokio::task::spawn_blocking(move || {
                let _turn = turn;
                decoy.has_password(mechanism, &password)
            });
            own_work(hashing).await.map_err(io::Error::from)?;
        }
        Err(failure)
    }

    /// Whether this user's login is valid only until the node has metadata. That is the case if the login relies on the
    /// configured users of a new cluster (`first_users`).
    pub(crate) fn is_provisional(&self, image: &MetadataImage, user: &str) -> bool {
        image.cluster_id().is_none() && self.own_user.as_deref() != Some(user)
    }

    /// Derives a credential from this controller's own password, with the salt of `stored`. Returns `None` unless
    /// `user` is the user with which this controller logs in.
    pub(crate) async fn of_own_login(
        &self,
        user: &str,
        mechanism: ScramMechanism,
        stored: &ScramCredential,
    ) -> Option<ScramCredential> {
        self.own_user.as_ref().filter(|own| *own == user)?;
        let password = self.first_users.iter().find_map(|(first, _)| match &first.password {
            FirstPassword::Unsalted { password, .. } if first.name == user && first.mechanism == mechanism => {
                Some(password.clone())
            }
            _ => None,
        })?;
        let (salt, iterations) = (stored.salt.clone(), stored.iterations);
        let mut derived = own_work(self.derived_own.lock()).await;
        if derived
            .as_ref()
            .is_none_or(|known| known.salt != salt || known.iterations != iterations)
        {
            let derive = move || ScramCredential::from_password(mechanism, &password, &salt, iterations);
            *derived = own_work(tokio::task::spawn_blocking(derive)).await.ok();
        }
        derived.clone()
    }

    /// Derives the SCRAM credential of a delegation token, and caches it. The caller checks that the token exists.
    pub(crate) async fn of_token(&self, id: &str, mechanism: ScramMechanism) -> Result<ScramCredential, Failure> {
        let key = (id.to_owned(), mechanism);
        if let Some(known) = self.derived_tokens.lock().get(&key) {
            return Ok(known.clone());
        }
        let password = token_password(self.token_key.as_ref().ok_or(Failure::UnknownToken)?, id);
        let deriving = tokio::task::spawn_blocking(move || derive(mechanism, &password));
        let credential = own_work(deriving).await.map_err(io::Error::from)?;
        let mut derived = self.derived_tokens.lock();
        if derived.len() >= DERIVED_TOKENS_MAX {
            derived.clear();
        }
        derived.insert(key, credential.clone());
        Ok(credential)
    }
}

/// Derives a credential with a random salt. Only this process uses the credential.
pub(crate) fn derive(mechanism: ScramMechanism, password: &Secret) -> ScramCredential {
    ScramCredential::from_password(mechanism, password, &random_salt(), *ITERATIONS.start())
}

fn random_salt() -> [u8; 24] {
    rand::random()
}
