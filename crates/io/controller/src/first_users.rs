//! The SCRAM users in a node's configuration (KIP-900). They are created only in a new cluster, so a restart can't
//! bring back a deleted user.

use std::sync::Once;

use config::security::FirstUser;
use metadata::MetadataImage;
use metadata::proto::UserScramCredential;
use types::Uuid;

use crate::raft::run_blocking;

/// The users of a new cluster.
#[derive(Debug)]
pub struct FirstUsers {
    with_salts: Vec<(FirstUser, Uuid)>,
    reported: Once,
}

impl FirstUsers {
    /// Generates a random salt for each user.
    pub fn new(users: &[FirstUser], mut random_salt: impl FnMut() -> Uuid) -> Self {
        Self {
            with_salts: users.iter().map(|user| (user.clone(), random_salt())).collect(),
            reported: Once::new(),
        }
    }

    /// Derives each user's SCRAM keys from the password, which takes milliseconds per user.
    pub(crate) fn to_records(&self) -> Vec<UserScramCredential> {
        let records = self.with_salts.iter().map(|(user, salt)| {
            UserScramCredential::new(
                &user.name,
                user.mechanism,
                run_blocking(|| user.credential(salt.as_bytes())),
            )
        });
        records.collect()
    }

    /// Warns once if some of the configured users don't exist in the cluster.
    pub(crate) fn report_missing(&self, image: &MetadataImage) {
        let users: Vec<_> = self
            .with_salts
            .iter()
            .filter(|(user, _)| image.scram_credential(&user.name, user.mechanism).is_none())
            .map(|(user, _)| format!("{} ({})", user.name, user.mechanism.name()))
            .collect();
        if !users.is_empty() {
            self.reported.call_once(|| {
                tracing::warn!(
                    users = users.join(", "),
                    hint = "add them with `klamm user create`",
                    "ignoring configured SCRAM users because the cluster isn't new"
                );
            });
        }
    }
}
