//! Routes a question that any broker can answer. Several may get it, so it must change nothing.

use std::time::Duration;

use futures::StreamExt;
use futures::stream::FuturesUnordered;
use parking_lot::Mutex;
use tokio::time::timeout;

/// A question for any broker also goes to the next one after this time without an answer.
const PATIENCE: Duration = Duration::from_millis(400);
/// A question for any broker is open with at most this many at a time.
const ASKED_MAX: usize = 4;

/// The brokers of a cluster, for several tasks.
#[derive(Debug, Default)]
pub struct KnownBrokers {
    /// The addresses in the last Metadata response.
    pub addresses: Mutex<Vec<String>>,
    /// Questions go to the brokers in turn, so that one with outdated metadata can't mislead for long.
    turn: Mutex<usize>,
}

impl KnownBrokers {
    /// Calls some known addresses, and then the `bootstrap` servers. Returns the first answer, or all failures.
    pub async fn ask_any<T, E, F>(&self, bootstrap: &[String], call: impl Fn(String) -> F) -> Result<T, Vec<E>>
    where
        F: Future<Output = Result<T, E>>,
    {
        let addresses = self.addresses_in_turn(bootstrap);
        let (mut left, mut calls, mut failures) = (addresses.into_iter(), FuturesUnordered::new(), Vec::new());
        loop {
            if calls.len() < ASKED_MAX
                && let Some(address) = left.next()
            {
                calls.push(call(address));
            }
            match timeout(PATIENCE, calls.next()).await {
                Ok(Some(Ok(response))) => return Ok(response),
                Ok(Some(Err(failure))) => failures.push(failure),
                Ok(None) => return Err(failures),
                Err(_) => {}
            }
        }
    }

    fn addresses_in_turn(&self, bootstrap: &[String]) -> Vec<String> {
        let mut addresses = self.addresses.lock().clone();
        let mut turn = self.turn.lock();
        *turn = (*turn + 1) % addresses.len().max(1);
        addresses.rotate_left(*turn);
        addresses.truncate(ASKED_MAX - 1);
        for address in bootstrap {
            if !addresses.contains(address) {
                addresses.push(address.clone());
            }
        }
        addresses
    }
}

#[cfg(test)]
mod tests {
    use std::future::{pending, ready};

    use tokio::time::Instant;

    use super::*;

    #[tokio::test(start_paused = true)]
    async fn brokers_are_asked_in_turn_and_before_the_bootstrap_servers() {
        let (brokers, bootstrap) = (KnownBrokers::default(), ["a", "z"].map(String::from));
        *brokers.addresses.lock() = ["a", "b", "c", "d"].map(String::from).into();
        for order in ["bcdaz", "cdaz"] {
            let asked = brokers.ask_any(&bootstrap, |address| ready(Err::<(), _>(address)));
            assert_eq!(asked.await.unwrap_err().concat(), order);
        }
    }

    #[tokio::test(start_paused = true)]
    async fn a_silent_broker_does_not_hide_the_next() {
        let (bootstrap, began) = (["silent", "next"].map(String::from), Instant::now());
        let call = |address: String| async move {
            if address == "silent" {
                pending::<()>().await;
            }
            Ok::<_, ()>(address)
        };
        assert_eq!(KnownBrokers::default().ask_any(&bootstrap, call).await.unwrap(), "next");
        assert!((PATIENCE..PATIENCE * 2).contains(&began.elapsed()));
    }
}
