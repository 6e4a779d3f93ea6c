//! Decides which groups a login has beside those that the cluster stores for its name.
//!
//! Once OAuth tokens carry groups, no other way of their users may lead around a DENY (GROUPS-1). So the groups are
//! incomplete for a token on a listener without the claim, and for a delegation token of such a user. A delegation token
//! keeps none of the provider's groups, because it would keep them for days after the provider has withdrawn them.

use access::Groups;
use config::ServerConfig;
use config::security::{GroupsClaim, ListenerSecurity};
use metadata::MetadataImage;
use oauth::ValidToken;

use crate::subjects::ReservedNames;

/// The rules of one listener.
#[derive(Debug)]
pub(crate) struct GroupRules {
    claim: Option<GroupsClaim>,
    /// The users that no OAuth token can be. `None` unless tokens carry groups in this cluster.
    others: Option<ReservedNames>,
}

impl GroupRules {
    pub(crate) fn new(config: &ServerConfig, listener: &ListenerSecurity) -> Self {
        let security = &config.security;
        Self {
            claim: listener.groups_claim.clone(),
            others: security.has_token_groups.then(|| ReservedNames::of_node(security)),
        }
    }

    pub(crate) fn of_oauth_token(&self, token: &ValidToken) -> Groups {
        match self.claim.as_ref().map(|claim| token.groups(claim)) {
            Some(claimed) => Groups::new(claimed.names, claimed.is_incomplete),
            None => Groups::new([], self.others.is_some()),
        }
    }

    pub(crate) fn of_delegation_token(&self, owner: &str, image: &MetadataImage) -> Groups {
        Groups::new([], self.may_have_token_groups(owner, image))
    }

    pub(crate) fn may_have_token_groups(&self, user: &str, image: &MetadataImage) -> bool {
        self.others
            .as_ref()
            .is_some_and(|others| others.check(user, image).is_ok())
    }
}
