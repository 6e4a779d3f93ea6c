//! A credential for a name that has none, so that a stranger can't tell which users exist (LOGIN-3).
//!
//! Its salt is the same on all nodes, and has the form of a real user's. It comes from random ids that only clients with a login
//! can read. A stored key must not go into it, because the salt would then let strangers test passwords offline.

use std::hash::{BuildHasher as _, BuildHasherDefault, DefaultHasher};

use metadata::MetadataImage;
use sasl::scram::{ScramCredential, ScramMechanism};

/// The users among which a name finds its model.
const MODELS_MAX: usize = 64;
/// Kafka's clients make their salts of these.
const DIGITS: &[u8; 36] = b"0123456789abcdefghijklmnopqrstuvwxyz";

/// A credential that fits no password. `None` if the cluster has no SCRAM user to hide.
pub(crate) fn decoy(image: &MetadataImage, user: &str, mechanism: ScramMechanism) -> Option<ScramCredential> {
    // A cluster's id may be a well-known one from an example.
    let topic_id = image.topic("__consumer_offsets").map(|topic| topic.id);
    let secret = format!("{:?} {topic_id:?} {}", image.cluster_id()?.0, mechanism.name());
    let digest = ScramMechanism::Sha512.hmac(secret.as_bytes(), user.as_bytes());
    let rank = |name: &&str| BuildHasherDefault::<DefaultHasher>::new().hash_one((&digest, name));
    let name = image.scram_users().take(MODELS_MAX).min_by_key(rank)?;
    let mut mechanisms = [mechanism].into_iter().chain(ScramMechanism::ALL);
    let model = mechanisms.find_map(|mechanism| image.scram_credential(name, mechanism))?;
    let is_text = model.salt.iter().all(|byte| DIGITS.contains(byte));
    let salt = digest.iter().take(model.salt.len()).map(|byte| match is_text {
        true => DIGITS.get(usize::from(*byte) % DIGITS.len()).copied().unwrap_or(*byte),
        false => *byte,
    });
    let key = mechanism.hmac(&rand::random::<[u8; 32]>(), b"");
    Some(ScramCredential {
        salt: salt.collect(),
        stored_key: key.clone(),
        server_key: key,
        iterations: model.iterations,
    })
}
