//! Limits the logins in progress on one listener (LOGIN-2).
//!
//! A login waits for a place, first come first served. While all places are taken, slow logins end early. So peers that
//! never finish only delay the others.

use std::time::Duration;

use tokio::sync::Semaphore;
use tokio::time::{Instant, sleep};

use crate::failure::Failure;

/// With frames of the default limit, so many logins need at most 256 MiB.
pub(crate) const PLACES: usize = 512;
/// The time for a login. Java's clients give up after 10 to 30 s.
pub(crate) const DEADLINE: Duration = Duration::from_secs(30);
/// The time for a login while all places are taken.
const DEADLINE_WHEN_FULL: Duration = Duration::from_secs(2);
/// How often a slow login checks whether its place is needed.
const CHECK_INTERVAL: Duration = Duration::from_millis(250);

#[derive(Debug)]
pub(crate) struct PendingLogins(Semaphore);

impl PendingLogins {
    pub(crate) fn new() -> Self {
        Self(Semaphore::new(PLACES))
    }

    pub(crate) async fn run<T>(&self, login: impl Future<Output = Result<T, Failure>>) -> Result<T, Failure> {
        let _place = self.0.acquire().await;
        let deadline = Instant::now() + DEADLINE;
        let too_slow = async {
            sleep(DEADLINE_WHEN_FULL).await;
            while self.0.available_permits() > 0 && Instant::now() < deadline {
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

    use super::*;

    #[tokio::test(start_paused = true)]
    async fn unfinished_logins_are_bounded_and_only_delay_a_good_one() {
        let (logins, began, running) = (PendingLogins::new(), Instant::now(), Cell::new(0));
        let stall = async || {
            let login = async {
                assert!(running.replace(running.get() + 1) < PLACES);
                pending::<Result<(), Failure>>().await
            };
            assert!(matches!(logins.run(login).await, Err(Failure::TooSlow)));
            running.set(running.get() - 1);
        };
        let good = async {
            sleep(CHECK_INTERVAL).await;
            logins.run(async { Ok(began.elapsed()) }).await.unwrap()
        };
        let (_, waited) = tokio::join!(join_all((0..3 * PLACES).map(|_| stall())), good);
        assert!(waited <= 3 * DEADLINE_WHEN_FULL + CHECK_INTERVAL, "{waited:?}");
    }
}
