//! The state that all requests of a console share.

use std::sync::Arc;

use config::security::Secret;

use super::login::user_of;
use super::sessions::{Account, Sessions, random_secret};
use super::settings::{Access, ConsoleSettings};
use super::throttle::Throttle;
use crate::shares::Shares;
use crate::viewer::Viewer;

/// A console's settings, sessions and limits.
#[derive(Debug)]
pub(super) struct Site {
    pub(super) settings: ConsoleSettings,
    /// The secret in the link, for [`Access::Token`].
    pub(super) token: Option<Secret>,
    /// The account of all visitors. `None` if each signs in as a user of the cluster.
    pub(super) shared: Option<Arc<Account>>,
    pub(super) sessions: Sessions,
    pub(super) throttle: Throttle,
    pub(super) shares: Shares,
}

impl Site {
    pub(super) fn new(settings: ConsoleSettings) -> Self {
        let shares = Shares::new(settings.connections_max, settings.memory.clone());
        let shared = || {
            let user = settings.connection.security().sasl.as_ref().and_then(user_of);
            Account::new(Viewer::new(settings.connection.clone(), user, shares.whole()), None)
        };
        Self {
            token: (settings.access == Access::Token).then(|| Secret::new(random_secret())),
            shared: (!matches!(settings.access, Access::SignIn(_))).then(shared),
            sessions: Sessions::default(),
            throttle: Throttle::default(),
            shares,
            settings,
        }
    }
}
