//! Reports the listeners that can't load the identity provider's keys. A node runs without them.

use metadata::proto::{Finding, FindingKind};
use oauth::Validator;

use crate::mechanisms::Check;
use crate::{NodeSecurity, SecuredListener, SecurityError};

impl NodeSecurity {
    /// Checks that every listener with OAUTHBEARER has the provider's keys.
    ///
    /// # Errors
    /// Why the keys can't be loaded.
    pub async fn check_identity_provider(&self) -> Result<(), SecurityError> {
        for listener in self.listeners.values() {
            if let Some(validator) = listener.validator() {
                validator.check_provider(listener.clock.now().0).await?;
            }
        }
        Ok(())
    }

    pub(crate) fn provider_findings(&self) -> impl Iterator<Item = Finding> {
        self.listeners.values().filter_map(|listener| {
            Some(Finding {
                kind: FindingKind::IdentityProviderFails.into(),
                path: listener.name.clone(),
                reason: listener.validator()?.problem()?,
                ..Finding::default()
            })
        })
    }
}

impl SecuredListener {
    fn validator(&self) -> Option<&Validator> {
        self.offers.iter().find_map(|offer| match &offer.check {
            Check::OAuthBearer(validator) => Some(&**validator),
            _ => None,
        })
    }
}
