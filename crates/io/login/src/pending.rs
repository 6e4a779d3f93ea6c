//! Limits the logins in progress on one listener (LOGIN-2).
//!
//! A login needs a *place* and a *turn* to begin. One IP address gets at most half of each.
//!
//! - Places bound the memory. While all are taken, the logins of slow peers are aborted early. So peers that never
//!   finish can delay other logins, but can't block them. Only the peer's time counts, never the wait for this node.
//! - The few turns keep the node's own queues short, so a login that has begun ends soon. A login gives its turn away
//!   when its peer is slow or far away.
//!
//! Logins begin in order of arrival, but one that has waited for long lets newer ones pass. In a strict order, each login
//! of a large wave would begin just before its client gives up, and none would end.

use std::collections::HashMap;
use std::net::IpAddr;
use std::sync::{Arc, Weak};
use std::time::Duration;

use parking_lot::Mutex;
use prometheus_client::metrics::gauge::Gauge;
use tls::peer_time::PeerClock;
use tokio::sync::{Semaphore, SemaphorePermit};
use tokio::task::unconstrained;
use tokio::time::timeout;

use crate::failure::Failure;

/// Maximum number of concurrent logins. With the default size limit of a SASL frame, they need at most 256 MiB.
const PLACES: usize = 512;
const TURNS: usize = 32;
/// A login keeps its turn until its peer has taken this long. So 1,280 distant clients can begin in a second.
const TURN: Duration = Duration::from_millis(25);
/// After this wait, a login lets newer ones pass. Clients give up after 10 to 30 s.
const OVERDUE: Duration = Duration::from_secs(5);
/// The time that a peer may take for its login, and the longest wait before a login begins.
pub(crate) const DEADLINE: Duration = Duration::from_secs(30);
/// The time that a peer may take while all places are taken.
const DEADLINE_WHEN_FULL: Duration = Duration::from_secs(2);
/// How often a slow login checks whether all places are taken.
const CHECK_INTERVAL: Duration = Duration::from_millis(250);

#[derive(Debug)]
struct Limits {
    places: Semaphore,
    turns: Semaphore,
}

struct Permits<'a> {
    _place: Option<SemaphorePermit<'a>>,
    turn: Option<SemaphorePermit<'a>>,
}

impl Limits {
    fn new(places: usize, turns: usize) -> Self {
        Self {
            places: Semaphore::new(places),
            turns: Semaphore::new(turns),
        }
    }

    async fn acquire(&self) -> Permits<'_> {
        Permits {
            _place: self.places.acquire().await.ok(),
            turn: self.turns.acquire().await.ok(),
        }
    }

    fn is_full(&self) -> bool {
        self.places.available_permits() == 0
    }
}

/// Takes a login out of the gauge when it is dropped.
struct Waiting<'a>(&'a Gauge);

impl Drop for Waiting<'_> {
    fn drop(&mut self) {
        self.0.dec();
    }
}

#[derive(Debug)]
pub(crate) struct PendingLogins {
    all: Limits,
    by_address: Mutex<HashMap<IpAddr, Weak<Limits>>>,
    /// Held by the one overdue login that waits among the newer ones.
    overdue: tokio::sync::Mutex<()>,
    /// The logins of the listener that haven't begun.
    pub(crate) waiting: Gauge,
}

impl PendingLogins {
    pub(crate) fn new(waiting: Gauge) -> Self {
        Self {
            all: Limits::new(PLACES, TURNS),
            by_address: Mutex::default(),
            overdue: tokio::sync::Mutex::default(),
            waiting,
        }
    }

    fn limits_of(&self, address: IpAddr) -> Arc<Limits> {
        let mut by_address = self.by_address.lock();
        if let Some(limits) = by_address.get(&address).and_then(Weak::upgrade) {
            return limits;
        }
        if by_address.len() == by_address.capacity() {
            by_address.retain(|_, limits| limits.strong_count() > 0);
        }
        let limits = Arc::new(Limits::new(PLACES / 2, TURNS / 2));
        by_address.insert(address, Arc::downgrade(&limits));
        limits
    }

    async fn wait<'a>(&'a self, own: &'a Limits) -> [Permits<'a>; 2] {
        self.waiting.inc();
        let _waiting = Waiting(&self.waiting);
        let acquire = || async move { [own.acquire().await, self.all.acquire().await] };
        if let Ok(permits) = timeout(OVERDUE, acquire()).await {
            return permits;
        }
        let _first = self.overdue.lock().await;
        acquire().await
    }

    pub(crate) async fn run<T>(
        &self,
        address: IpAddr,
        login: impl Future<Output = Result<T, Failure>>,
    ) -> Result<T, Failure> {
        let own = self.limits_of(address);
        let mut permits = timeout(DEADLINE, self.wait(&own))
            .await
            .map_err(|_| Failure::NotBegun)?;
        let clock = PeerClock::default();
        let too_slow = async {
            clock.sleep(TURN).await;
            for permit in &mut permits {
                drop(permit.turn.take());
            }
            clock.sleep(DEADLINE_WHEN_FULL.saturating_sub(TURN)).await;
            let mut taken = DEADLINE_WHEN_FULL;
            while !own.is_full() && !self.all.is_full() && taken < DEADLINE {
                clock.sleep(CHECK_INTERVAL).await;
                taken += CHECK_INTERVAL;
            }
        };
        tokio::select! {
            biased;
            outcome = clock.measure(login) => outcome,
            // A peer that sends without a pause uses up the task's budget, which must not stop the clock.
            () = unconstrained(too_slow) => Err(Failure::TooSlow),
        }
    }
}

#[cfg(test)]
mod tests {
    use std::cell::Cell;
    use std::future::pending;

    use futures::future::join_all;
    use tls::peer_time::own_work;
    use tokio::time::{Instant, sleep};

    use super::*;

    #[tokio::test(start_paused = true)]
    async fn unfinished_logins_are_bounded_and_only_delay_a_good_one() {
        assert_eq!(wait_behind_stalled(1).await, CHECK_INTERVAL);
        assert!(wait_behind_stalled(4).await <= 3 * DEADLINE_WHEN_FULL);
    }

    /// The node computes 20 logins a second. Each client gives up after 10 s, and tries again.
    #[tokio::test(start_paused = true)]
    async fn a_wave_of_impatient_clients_ends_at_the_speed_of_the_node() {
        const CLIENTS: u32 = 2_000;
        const STEP: Duration = Duration::from_millis(25);
        let (logins, began) = (PendingLogins::new(Gauge::default()), Instant::now());
        let thread = tokio::sync::Mutex::new(());
        let compute = async || {
            let _thread = thread.lock().await;
            sleep(STEP).await;
        };
        let login = async || {
            own_work(compute()).await;
            sleep(Duration::from_millis(2)).await;
            own_work(compute()).await;
            Ok(())
        };
        let client = async |number: u32| {
            sleep(Duration::from_millis(5) * number).await;
            let address = IpAddr::from([10, 0, 0, (number % 50) as u8]);
            loop {
                if let Ok(outcome) = timeout(Duration::from_secs(10), logins.run(address, login())).await {
                    return outcome.unwrap();
                }
            }
        };
        let wave = join_all((0..CLIENTS).map(|number| unconstrained(client(number))));
        let work = 2 * STEP * CLIENTS;
        timeout(work + work / 10, wave).await.unwrap();
        assert!(began.elapsed() >= work);
        assert_eq!(logins.waiting.get(), 0);
    }

    #[tokio::test(start_paused = true)]
    async fn only_the_time_of_the_peer_counts() {
        let (logins, began) = (PendingLogins::new(Gauge::default()), Instant::now());
        let login = async {
            own_work(sleep(2 * DEADLINE)).await;
            pending::<Result<(), Failure>>().await
        };
        let outcome = logins.run([10, 0, 0, 1].into(), login).await;
        assert!(matches!(outcome, Err(Failure::TooSlow)));
        assert_eq!(began.elapsed(), 3 * DEADLINE);
    }

    async fn wait_behind_stalled(addresses: usize) -> Duration {
        let (logins, began, running) = (PendingLogins::new(Gauge::default()), Instant::now(), Cell::new(0));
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
