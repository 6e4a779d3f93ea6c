//! The image's ACLs, groups of users, SCRAM credentials and delegation tokens.

use std::collections::BTreeMap;
use std::sync::Arc;

use access::{Acls, Groups, InvalidAcl};
use imbl::OrdMap;
use sasl::scram::{ScramCredential, ScramMechanism};
use types::TimestampMs;

use super::MetadataImage;
use super::disconnections::Disconnections;
use crate::proto::{
    AccessControlEntry, DelegationToken, MetadataRecord, RemoveAccessControlEntry, RemoveDelegationToken,
    RemoveUserScramCredential, UserGroups, UserScramCredential,
};
use crate::record::ReplayError;

#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub(super) struct SecurityImage {
    acls: Acls,
    pub(super) disconnections: Disconnections,
    /// The SCRAM credentials by user name. A user without credentials has no entry.
    users: OrdMap<String, Arc<BTreeMap<ScramMechanism, Stored>>>,
    tokens: OrdMap<String, Arc<DelegationToken>>,
}

#[derive(Debug, Clone, PartialEq, Eq)]
struct Stored {
    credential: ScramCredential,
    identity: CredentialIdentity,
}

/// Tells a credential from an earlier one of the same name that was deleted or replaced.
///
/// It exists only in this process, and isn't part of the image's value. An image from a snapshot has new identities,
/// because the snapshot may hide a deletion.
#[derive(Debug, Clone, Default)]
pub struct CredentialIdentity(Arc<()>);

impl CredentialIdentity {
    /// Whether the credential stayed the same between the two images that have these identities.
    #[must_use]
    pub fn is(&self, other: &Self) -> bool {
        Arc::ptr_eq(&self.0, &other.0)
    }
}

impl PartialEq for CredentialIdentity {
    fn eq(&self, _: &Self) -> bool {
        true
    }
}

impl Eq for CredentialIdentity {}

impl MetadataImage {
    /// The ACLs.
    #[must_use]
    pub fn acls(&self) -> &Acls {
        &self.security.acls
    }

    /// A user's credential for one mechanism.
    #[must_use]
    pub fn scram_credential(&self, user: &str, mechanism: ScramMechanism) -> Option<&ScramCredential> {
        Some(&self.security.users.get(user)?.get(&mechanism)?.credential)
    }

    /// The identity of that credential.
    #[must_use]
    pub fn scram_identity(&self, user: &str, mechanism: ScramMechanism) -> Option<&CredentialIdentity> {
        Some(&self.security.users.get(user)?.get(&mechanism)?.identity)
    }

    /// The users with a SCRAM credential, ordered by name.
    pub fn scram_users(&self) -> impl Iterator<Item = &str> {
        self.security.users.keys().map(String::as_str)
    }

    pub(crate) fn scram_user_count(&self) -> usize {
        self.security.users.len()
    }

    /// A delegation token. It may have expired.
    #[must_use]
    pub fn delegation_token(&self, id: &str) -> Option<&DelegationToken> {
        self.security.tokens.get(id).map(AsRef::as_ref)
    }

    /// The delegation tokens, ordered by id.
    pub fn delegation_tokens(&self) -> impl Iterator<Item = &DelegationToken> {
        self.security.tokens.values().map(AsRef::as_ref)
    }
}

impl SecurityImage {
    pub(super) fn add_acl(&mut self, record: &AccessControlEntry) -> Result<(), ReplayError> {
        self.acls.insert(record.try_into()?);
        Ok(())
    }

    pub(super) fn remove_acl(&mut self, record: &RemoveAccessControlEntry) -> Result<(), ReplayError> {
        let entry = record.acl.as_ref().ok_or(InvalidAcl::Empty("ACL"))?;
        self.acls.remove(&entry.try_into()?);
        Ok(())
    }

    pub(super) fn set_groups(&mut self, record: &UserGroups) -> Result<(), ReplayError> {
        self.acls.set_groups(&record.user, record.groups.clone());
        Ok(())
    }

    pub(super) fn set_credential(&mut self, record: &UserScramCredential) -> Result<(), ReplayError> {
        let mechanism = mechanism(record.mechanism)?;
        let credential = ScramCredential {
            salt: record.salt.to_vec(),
            stored_key: record.stored_key.to_vec(),
            server_key: record.server_key.to_vec(),
            iterations: record.iterations,
        };
        let credentials = Arc::make_mut(self.users.entry(record.name.clone()).or_default());
        let identity = credentials
            .remove(&mechanism)
            // Some operators store the same keys again at each reconciliation.
            .filter(|old| old.credential == credential)
            .map(|old| old.identity)
            .unwrap_or_default();
        credentials.insert(mechanism, Stored { credential, identity });
        Ok(())
    }

    pub(super) fn remove_credential(&mut self, record: &RemoveUserScramCredential) -> Result<(), ReplayError> {
        let mechanism = mechanism(record.mechanism)?;
        if let Some(credentials) = self.users.get_mut(&record.name) {
            Arc::make_mut(credentials).remove(&mechanism);
            if credentials.is_empty() {
                self.users.remove(&record.name);
            }
        }
        Ok(())
    }

    pub(super) fn set_token(&mut self, record: &DelegationToken) -> Result<(), ReplayError> {
        self.tokens.insert(record.token_id.clone(), Arc::new(record.clone()));
        Ok(())
    }

    pub(super) fn remove_token(&mut self, record: &RemoveDelegationToken) -> Result<(), ReplayError> {
        self.tokens.remove(&record.token_id);
        Ok(())
    }

    pub(super) fn to_records(&self) -> impl Iterator<Item = MetadataRecord> {
        let acls = self.acls.iter().map(|acl| AccessControlEntry::from(acl).into());
        let acls = acls.chain(self.disconnections.to_records());
        let members = self.acls.memberships().starting_at("");
        let acls = acls.chain(members.map(|(user, groups)| UserGroups::new(user, groups).into()));
        let users = self.users.iter().flat_map(|(name, credentials)| {
            credentials
                .iter()
                .map(|(mechanism, stored)| UserScramCredential::new(name, *mechanism, stored.credential.clone()).into())
        });
        let tokens = self.tokens.values().map(|token| token.as_ref().clone().into());
        acls.chain(users).chain(tokens)
    }
}

fn mechanism(code: i32) -> Result<ScramMechanism, ReplayError> {
    ScramMechanism::from_code(code).ok_or(ReplayError::UnknownScramMechanism(code))
}

impl UserGroups {
    /// Builds the metadata record that stores a user's groups.
    #[must_use]
    pub fn new(user: &str, groups: &Groups) -> Self {
        Self {
            user: user.to_owned(),
            groups: groups.names().to_vec(),
        }
    }
}

impl UserScramCredential {
    /// Builds the metadata record that stores a user's SCRAM credential.
    #[must_use]
    pub fn new(name: &str, mechanism: ScramMechanism, credential: ScramCredential) -> Self {
        Self {
            name: name.to_owned(),
            mechanism: mechanism as i32,
            salt: credential.salt.into(),
            stored_key: credential.stored_key.into(),
            server_key: credential.server_key.into(),
            iterations: credential.iterations,
        }
    }
}

impl DelegationToken {
    /// Whether the token has expired.
    #[must_use]
    pub fn is_expired(&self, now: TimestampMs) -> bool {
        self.expiry_timestamp_ms < now.0
    }

    /// Whether the user is the token's owner, its requester, or one of its renewers.
    #[must_use]
    pub fn names(&self, user: &str) -> bool {
        self.owner == user || self.requester == user || self.renewers.iter().any(|renewer| renewer == user)
    }
}
