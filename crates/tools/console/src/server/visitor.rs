//! What the server knows about a request before it picks the route.

use std::net::IpAddr;
use std::sync::Arc;

use axum::http::uri::Authority;

use super::cookie::Cookie;
use super::sessions::{Account, Session};
use super::settings::Access;
use super::site::Site;
use crate::rights::Rights;
use crate::url::Url;
use crate::visit::Visit;

/// A request that has passed the guard.
#[derive(Debug)]
pub(super) struct Caller {
    pub(super) site: Arc<Site>,
    pub(super) url: Url,
    /// The host and port that the browser has asked for.
    pub(super) host: Authority,
    pub(super) address: IpAddr,
    pub(super) cookie: Cookie,
    pub(super) session_id: Option<String>,
    /// Whether the script asks only for the dialog or the side panel.
    pub(super) wants_overlay: bool,
}

/// A caller who may see the cluster.
#[derive(Debug)]
pub(super) struct Visitor {
    pub(super) caller: Caller,
    pub(super) account: Arc<Account>,
    /// A console without sign-in opens a session only to keep a notice.
    pub(super) session: Option<Arc<Session>>,
}

impl Caller {
    /// Lets the caller in, or hands it back.
    pub(super) async fn admit(self) -> Result<Visitor, Box<Self>> {
        let session = match self.session_id.as_ref().and_then(|id| self.site.sessions.find(id)) {
            Some(session) if session.is_confirmed().await => Some(session),
            _ => None,
        };
        let is_open = self.site.settings.access == Access::Open;
        let open = self.site.shared.as_ref().filter(|_| is_open);
        match session.as_ref().map(|session| &session.account).or(open).cloned() {
            Some(account) => Ok(Visitor {
                caller: self,
                account,
                session,
            }),
            None => Err(Box::new(self)),
        }
    }
}

impl Visitor {
    /// What a page gets for the request's own URL.
    pub(super) fn visit(&self) -> Visit {
        Visit {
            url: self.caller.url.clone(),
            viewer: Arc::clone(&self.account.viewer),
            address: self.caller.address,
            may_write: self.caller.site.settings.may_write,
            rights: Rights::default(),
            is_update: false,
        }
    }

    /// Whether the visitor had to sign in, or to open the link with the token.
    pub(super) fn is_signed_in(&self) -> bool {
        self.caller.site.settings.access != Access::Open
    }
}
