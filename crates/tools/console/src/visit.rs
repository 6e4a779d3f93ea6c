//! What a page knows about the request that it answers.

use std::net::IpAddr;
use std::sync::Arc;

use crate::rights::Rights;
use crate::url::Url;
use crate::viewer::Viewer;

/// One request for a page, or one update of an open tab.
#[derive(Debug, Clone)]
pub(crate) struct Visit {
    pub(crate) url: Url,
    pub(crate) viewer: Arc<Viewer>,
    /// The browser's address.
    pub(crate) address: IpAddr,
    /// Whether changes are turned on.
    pub(crate) may_write: bool,
    /// What the user may change on this page.
    pub(crate) rights: Rights,
    /// Whether the tab shows the page already. Then only the live parts are used.
    pub(crate) is_update: bool,
}

#[cfg(test)]
impl Visit {
    /// A visit with changes turned on, whose viewer has no cluster.
    pub(crate) fn of(url: &str) -> Self {
        let timeout = std::time::Duration::from_secs(1);
        let connection = admin::connection::Connection::to("127.0.0.1:1".to_owned(), timeout);
        Self {
            url: Url::parse(url),
            viewer: Viewer::new(
                connection,
                None,
                crate::shares::Shares::new(2, http_server::HttpMemory::fixed(1 << 30)).whole(),
            ),
            address: IpAddr::from([127, 0, 0, 1]),
            may_write: true,
            rights: Rights::default(),
            is_update: false,
        }
    }
}
