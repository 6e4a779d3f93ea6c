//! The browsers that are signed in. Credentials stay in memory, and are dropped with their last session.
//!
//! VIEWER-2: two sessions share a viewer only if each has logged in to the cluster with the same credentials.

use std::collections::HashMap;
use std::hash::Hash;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use config::security::SaslLogin;
use http_server::Purpose;
use parking_lot::Mutex;
use tokio::time::Instant;

use crate::viewer::Viewer;

/// A session ends after this long without a request or a visible tab.
const IDLE_MAX: Duration = Duration::from_secs(60 * 60);
/// The longest life of a session.
const LIFE_MAX: Duration = Duration::from_secs(12 * 60 * 60);
/// The most users, counted by name.
const USERS_MAX: usize = 64;
/// The most accounts of one user, such as its tokens. Each has its own connections and samples.
const ACCOUNTS_MAX: usize = 4;
/// The most sessions of one user.
const SESSIONS_MAX: usize = 64;
/// How often an account in use logs in again. Open connections outlive a changed password or a deleted user.
const RECHECK_INTERVAL: Duration = Duration::from_secs(60);

/// A viewer with the credentials that it was made from.
#[derive(Debug)]
pub(super) struct Account {
    pub(super) viewer: Arc<Viewer>,
    /// What the visitor has entered. `None` if the account is the console's own.
    login: Option<SaslLogin>,
    checked_at: Mutex<Instant>,
}

/// One browser.
#[derive(Debug)]
pub(super) struct Session {
    pub(super) account: Arc<Account>,
    /// What the next page says about a change that has just been made.
    pub(super) notice: Mutex<Option<String>>,
    began: Instant,
    used_at: Mutex<Instant>,
    is_closed: AtomicBool,
}

/// The sessions by id.
#[derive(Debug, Default)]
pub(super) struct Sessions(Mutex<HashMap<String, Arc<Session>>>);

/// 256 random bits, as text.
pub(super) fn random_secret() -> String {
    format!("{:032x}{:032x}", rand::random::<u128>(), rand::random::<u128>())
}

impl Account {
    pub(super) fn new(viewer: Arc<Viewer>, login: Option<SaslLogin>) -> Arc<Self> {
        Arc::new(Self {
            viewer,
            login,
            checked_at: Mutex::new(Instant::now()),
        })
    }

    /// An account from before its user's disconnection ends as soon as it learns of that.
    fn is_same(&self, other: &Self) -> bool {
        let [own, others] = [self, other].map(|account| account.viewer.connection.connector());
        self.login == other.login && own.user() == others.user()
    }

    fn is_refused(&self) -> bool {
        self.login.is_some() && self.viewer.connection.connector().was_refused()
    }

    /// Logs in again in the background, if that is due. The connector remembers a refusal.
    fn recheck(&self) {
        let mut checked_at = self.checked_at.lock();
        if self.login.is_some() && checked_at.elapsed() >= RECHECK_INTERVAL {
            *checked_at = Instant::now();
            let viewer = Arc::clone(&self.viewer);
            tokio::spawn(async move { drop(viewer.log_in().await) });
        }
    }
}

impl Session {
    /// Notes that the session is in use. Returns false if it has ended.
    pub(super) fn touch(&self) -> bool {
        let is_open = self.is_open();
        if is_open {
            *self.used_at.lock() = Instant::now();
            self.account.recheck();
        }
        is_open
    }

    /// Asks the cluster whether the session may go on. A page can be made of earlier answers alone, and a disconnected
    /// user must not get it.
    pub(super) async fn is_confirmed(&self) -> bool {
        if self.account.login.is_some() {
            self.account.viewer.probe().await;
        }
        self.is_open()
    }

    fn is_open(&self) -> bool {
        !self.is_closed.load(Ordering::Relaxed)
            && self.began.elapsed() < LIFE_MAX
            && self.used_at.lock().elapsed() < IDLE_MAX
            && !self.account.is_refused()
    }

    fn close(&self) {
        self.is_closed.store(true, Ordering::Relaxed);
    }
}

impl Sessions {
    /// Opens a session for an account whose login has just succeeded, and returns its id. At a limit, the least recently
    /// used session, account or user gives way. Only a new user displaces another.
    pub(super) fn open(&self, account: Arc<Account>) -> (String, Arc<Session>) {
        self.expire();
        let mut all = self.0.lock();
        let mut accounts = all.values().map(|session| &session.account);
        let same = accounts.find(|known| known.is_same(&account));
        let account = same.cloned().unwrap_or(account);
        make_room(&all, &account);
        all.retain(|_, session| session.is_open());
        let session = Arc::new(Session {
            account,
            notice: Mutex::default(),
            began: Instant::now(),
            used_at: Mutex::new(Instant::now()),
            is_closed: AtomicBool::new(false),
        });
        let id = random_secret();
        all.insert(id.clone(), Arc::clone(&session));
        (id, session)
    }

    /// The session with this id, unless it has ended.
    pub(super) fn find(&self, id: &str) -> Option<Arc<Session>> {
        let session = self.0.lock().get(id).cloned()?;
        let is_open = session.touch();
        if !is_open {
            self.expire();
        }
        is_open.then_some(session)
    }

    /// Ends a session, and with it its event streams.
    pub(super) fn close(&self, id: &str) {
        if let Some(session) = self.0.lock().remove(id) {
            session.close();
        }
    }

    /// Drops the sessions that have ended. This also stops their samplers, which would go on with a refused login.
    pub(super) fn expire(&self) {
        self.0.lock().retain(|_, session| session.is_open());
    }
}

/// Closes sessions, so that `account` can have one more.
fn make_room(all: &HashMap<String, Arc<Session>>, account: &Arc<Account>) {
    let user = &account.viewer.user;
    let own = || {
        all.values()
            .filter(|it| it.account.viewer.user == *user && it.is_open())
    };
    // Tokens without a subject may belong to many people.
    let accounts_max = if user.is_some() { ACCOUNTS_MAX } else { USERS_MAX };
    let other_users = all.values().filter(|it| it.account.viewer.user != *user);
    let memory = &account.viewer.share.memory;
    let is_new = own().next().is_none();
    let lacks_memory = is_new && memory.used_bytes(Purpose::Kept) > memory.bytes_max(Purpose::Kept);
    let users_max = if lacks_memory { 1 } else { USERS_MAX };
    close_idlest(other_users, users_max, |it| it.account.viewer.user.clone());
    let other_accounts = own().filter(|it| !Arc::ptr_eq(&it.account, account));
    close_idlest(other_accounts, accounts_max, |it| Arc::as_ptr(&it.account));
    close_idlest(own(), SESSIONS_MAX, Arc::as_ptr);
}

/// Groups sessions by `key`. If there are `groups_max` groups, it closes the least recently used one.
fn close_idlest<'a, K: Eq + Hash>(
    sessions: impl Iterator<Item = &'a Arc<Session>>,
    groups_max: usize,
    key: impl Fn(&'a Arc<Session>) -> K,
) {
    let mut groups: HashMap<K, Vec<&Session>> = HashMap::new();
    for session in sessions {
        groups.entry(key(session)).or_default().push(session);
    }
    if groups.len() >= groups_max {
        let last_use = |group: &Vec<&Session>| group.iter().map(|session| *session.used_at.lock()).max();
        let idlest = groups.into_values().min_by_key(last_use);
        idlest.into_iter().flatten().for_each(Session::close);
    }
}

#[cfg(test)]
mod tests {
    use admin::connection::Connection;
    use config::security::Secret;
    use tokio::time::advance;

    use super::*;
    use crate::shares::Shares;

    /// The connection has no address, so a repeated login reaches nothing.
    fn viewer(user: Option<String>) -> Arc<Viewer> {
        Viewer::new(
            Connection::to(",".to_owned(), Duration::ZERO),
            user,
            Shares::new(2, http_server::HttpMemory::fixed(1 << 30)).whole(),
        )
    }

    fn account(user: &str, password: &str) -> Arc<Account> {
        let (user, password) = (user.to_owned(), Secret::new(password));
        Account::new(viewer(Some(user.clone())), Some(SaslLogin::Plain { user, password }))
    }

    #[tokio::test]
    async fn only_the_same_credentials_share_a_viewer() {
        let sessions = Sessions::default();
        let (id, first) = sessions.open(account("a", "1"));
        let shares = |account| Arc::ptr_eq(&sessions.open(account).1.account, &first.account);
        assert!(!shares(account("a", "2")) && !shares(account("b", "1")));
        assert!(shares(account("a", "1")));
        assert!(sessions.find(&id).is_some() && sessions.find("").is_none());
        sessions.close(&id);
        assert!(!first.touch() && sessions.find(&id).is_none());
    }

    #[tokio::test(start_paused = true)]
    async fn a_session_ends_when_it_is_idle_or_old_and_takes_its_credentials_along() {
        let sessions = Sessions::default();
        let (idle, session) = sessions.open(account("a", "1"));
        let credentials = Arc::downgrade(&session.account);
        drop(session);
        let (busy, _) = sessions.open(Account::new(viewer(None), None));
        for half_hours in 1..=24 {
            advance(IDLE_MAX / 2).await;
            assert_eq!(sessions.find(&busy).is_some(), half_hours < 24);
            sessions.expire();
            assert_eq!(credentials.upgrade().is_some(), half_hours < 2);
        }
        assert!(sessions.find(&idle).is_none());
    }

    #[tokio::test(start_paused = true)]
    async fn one_user_pushes_out_only_its_own_sessions_and_accounts_are_bounded() {
        let sessions = Sessions::default();
        let (other, _) = sessions.open(account("other", "1"));
        for _ in 0..2 * SESSIONS_MAX {
            sessions.open(account("a", "1"));
        }
        assert_eq!(sessions.0.lock().len(), SESSIONS_MAX + 1);
        for password in 0..2 * USERS_MAX {
            advance(Duration::from_millis(1)).await;
            sessions.open(account("a", &password.to_string()));
        }
        assert_eq!(sessions.0.lock().len(), ACCOUNTS_MAX + 1);
        assert!(sessions.find(&other).is_some());
        for user in 0..2 * USERS_MAX {
            advance(Duration::from_millis(1)).await;
            sessions.open(account(&user.to_string(), "1"));
        }
        assert_eq!(sessions.0.lock().len(), USERS_MAX);
    }
}
