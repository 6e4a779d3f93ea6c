//! Limits the logins in progress on one listener (LOGIN-2).
//!
//! Logins beyond the limit wait for a free slot, in order of arrival. While all slots are in use, slow logins are
//! aborted early. So peers that never finish their login can delay other logins, but can't block them. One IP address
//! gets at most half of the slots, so it can't delay logins from other addresses.

use std::collections::HashMap;
use std::net::IpAddr;
use std::sync::{Arc, Weak};
use std::time::Duration;

use parking_lot::Mutex;
use tokio::sync::Semaphore;
use tokio::time::{Instant, sleep};

use crate::failure::Failure;

/// Maximum number of concurrent logins on a listener. With the default size limit of a SASL frame, they need at most
/// 256 MiB.
const PLACES: usize = 512;
const PLACES_PER_ADDRESS: usize = PLACES / 2;
/// A login must finish within this time. Java's clients give up after 10 to 30 s.
pub(crate) const DEADLINE: Duration = Duration::from_secs(30);
/// A login must finish within this time while the listener is at its limit of concurrent logins.
const DEADLINE_WHEN_FULL: Duration = Duration::from_secs(2);
/// How often a slow login checks whether the listener is at its limit of concurrent logins. If so, the login is
/// aborted.
const CHECK_INTERVAL: Duration = Duration::from_millis(250);

#[derive(Debug)]
pub(crate) struct PendingLogins {
    all: Semaphore,
    by_address: Mutex<HashMap<IpAddr, Weak<Semaphore>>>,
}

impl PendingLogins {
    pub(crate) fn new() -> Self {
        Self {
            all: Semaphore::new(PLACES),
            by_address: Mutex::default(),
        }
    }

    fn places_of(&self, address: IpAddr) -> Arc<Semaphore> {
        let mut by_address = self.by_address.lock();
        if let Some(places) = by_address.get(&address).and_then(Weak::upgrade) {
            return places;
        }
        if by_address.len() == by_address.capacity() {
            by_address.retain(|_, places| places.strong_count() > 0);
        }
        let places = Arc::new(Semaphore::new(PLACES_PER_ADDRESS));
        by_address.insert(address, Arc::downgrade(&places));
        places
    }

    pub(crate) async fn run<T>(
        &self,
        address: IpAddr,
        login: impl Future<Output = Result<T, Failure>>,
    ) -> Result<T, Failure> {
        let own = self.places_of(address);
        let _places = (own.acquire().await, self.all.acquire().await);
        let deadline = Instant::now() + DEADLINE;
        let too_slow = async {
            sleep(DEADLINE_WHEN_FULL).await;
            while own.available_permits().min(self.all.available_permits()) > 0 && Instant::now() < deadline {
                sleep(CHECK_INTERVAL).await;
            }
        };
        tokio::select! {
            biased;
            outcome = login => outcome,
            () = too_slow => Err(Failure::TooSlow),
        }
    }
}

#[cfg(test)]
mod tests {
    use std::cell::Cell;
    use std::future::pending;

    use futures::future::join_all;
    use tokio::task::unconstrained;

    use super::*;

    #[tokio::test(start_paused = true)]
    async fn unfinished_logins_are_bounded_and_only_delay_a_good_one() {
        assert_eq!(wait_behind_stalled(1).await, CHECK_INTERVAL);
        assert!(wait_behind_stalled(4).await <= 3 * DEADLINE_WHEN_FULL);
    }

    async fn wait_behind_stalled(addresses: usize) -> Duration {
        let (logins, began, running) = (PendingLogins::new(), Instant::now(), Cell::new(0));
        let stall = async |number: usize| {
            let address = IpAddr::from([10, 0, 0, (number % addresses) as u8]);
            let login = async {
                assert!(running.replace(running.get() + 1) < PLACES);
                pending::<Result<(), Failure>>().await
            };
            assert!(matches!(logins.run(address, login).await, Err(Failure::TooSlow)));
            running.set(running.get() - 1);
        };
        let good = async {
            sleep(CHECK_INTERVAL).await;
            logins
                .run([10, 0, 1, 0].into(), async { Ok(began.elapsed()) })
                .await
                .unwrap()
        };
        let (_, waited) = tokio::join!(
            join_all((0..3 * PLACES).map(|number| unconstrained(stall(number)))),
            good
        );
        waited
    }
}
