//! The state that all requests of a console share.

use std::sync::Arc;

use config::security::Secret;
use tokio::sync::Semaphore;

use super::login::user_of;
use super::sessions::{Account, Sessions, random_secret};
use super::settings::{Access, ConsoleSettings};
use super::throttle::Throttle;
use crate::viewer::Viewer;

/// The most requests with a large body, or with a change that is still running.
const CHANGES_MAX: usize = 8;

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
    /// The places for event streams. They leave connections for pages.
    pub(super) streams: Arc<Semaphore>,
    /// The places for changes.
    pub(super) changes: Arc<Semaphore>,
}

impl Site {
    pub(super) fn new(settings: ConsoleSettings) -> Self {
        let shared = || {
            let user = settings.connection.security().sasl.as_ref().and_then(user_of);
            Account::new(Viewer::new(settings.connection.clone(), user), None)
        };
        Self {
            token: (settings.access == Access::Token).then(|| Secret::new(random_secret())),
            shared: (!matches!(settings.access, Access::SignIn(_))).then(shared),
            sessions: Sessions::default(),
            throttle: Throttle::default(),
            streams: Arc::new(Semaphore::new(settings.connections_max / 2)),
            changes: Arc::new(Semaphore::new(CHANGES_MAX)),
            settings,
        }
    }
}
