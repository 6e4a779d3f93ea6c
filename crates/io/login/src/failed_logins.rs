//! The nodes that keep refusing this node's login. `/readyz` and `klamm cluster describe` name them.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use parking_lot::Mutex;
use tokio::time::Instant;

/// Shorter failures aren't reported. A starting node refuses SCRAM logins until it has the metadata.
const LASTING: Duration = Duration::from_secs(2);
/// A failure is forgotten after this time without another one. A node retries sooner if it still needs the peer.
const REMEMBERED: Duration = Duration::from_secs(15);

/// The failed logins of this node, by the other node's address. Clones share their state.
#[derive(Debug, Clone, Default)]
pub struct FailedLogins(Arc<Mutex<BTreeMap<String, Failures>>>);

#[derive(Debug)]
struct Failures {
    first: Instant,
    last: Instant,
    reason: String,
}

impl FailedLogins {
    /// One line for each node that keeps refusing the login, with its address and the reason.
    #[must_use]
    pub fn lines(&self, now: Instant) -> Vec<String> {
        let all = self.0.lock();
        let current = all
            .iter()
            .filter(|(_, failures)| failures.last - failures.first >= LASTING && now - failures.last < REMEMBERED);
        current
            .map(|(address, failures)| format!("{address}: {}", failures.reason))
            .collect()
    }

    pub(crate) fn on_refusal(&self, address: String, reason: &str, now: Instant) {
        let mut all = self.0.lock();
        all.retain(|_, failures| now - failures.last < REMEMBERED);
        let failures = Failures {
            first: all.get(&address).map_or(now, |before| before.first),
            last: now,
            reason: reason.replace(char::is_control, " "),
        };
        all.insert(address, failures);
    }

    pub(crate) fn on_success(&self, address: &str) {
        self.0.lock().remove(address);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_lasting_failure_is_named_until_a_login_succeeds_or_attempts_end() {
        let (failed, start) = (FailedLogins::default(), Instant::now());
        let later = start + LASTING;
        failed.on_refusal("a:1".to_owned(), "starting", start);
        assert!(failed.lines(later).is_empty());
        failed.on_refusal("a:1".to_owned(), "wrong\npassword", later);
        assert_eq!(failed.lines(later), ["a:1: wrong password"]);
        assert!(failed.lines(later + REMEMBERED).is_empty());
        failed.on_success("a:1");
        assert!(failed.lines(later).is_empty());
    }
}
