//! Measures the time that the peer takes in a handshake or a login.
//!
//! A deadline that also counted the node's own queues would abort all logins of a busy node. Their retries would then
//! keep it busy. So the clock stands during [`own_work`]. It also advances in short steps, and a step counts at most
//! its planned length. That leaves out most of the time in which the process or the task didn't run.

use std::time::Duration;

use tokio::sync::watch;
use tokio::time::{Instant, timeout};

const STEP: Duration = Duration::from_millis(250);

tokio::task_local! {
    static CLOCK: PeerClock;
}

/// A clock that runs while one login waits for its peer.
#[derive(Debug, Clone, Default)]
pub struct PeerClock {
    is_stopped: watch::Sender<bool>,
}

impl PeerClock {
    /// Runs `login`. Its calls of [`own_work`] stop this clock.
    pub fn measure<F: Future>(&self, login: F) -> impl Future<Output = F::Output> {
        CLOCK.scope(self.clone(), login)
    }

    /// Waits until the peer has taken this much more time.
    pub async fn sleep(&self, mut left: Duration) {
        let mut is_stopped = self.is_stopped.subscribe();
        while !left.is_zero() {
            // The waits can't fail, because `self` has the sender.
            let _ = is_stopped.wait_for(|is_stopped| !is_stopped).await;
            let (began, step) = (Instant::now(), left.min(STEP));
            let _ = timeout(step, is_stopped.changed()).await;
            left -= began.elapsed().min(step);
        }
    }
}

/// Starts the clock again when it is dropped.
struct Stop(PeerClock);

impl Drop for Stop {
    fn drop(&mut self) {
        self.0.is_stopped.send_replace(false);
    }
}

/// Runs `work`, which waits only for this node. If a [`PeerClock`] measures the caller, it stands meanwhile.
pub async fn own_work<F: Future>(work: F) -> F::Output {
    let _stop = CLOCK.try_with(|clock| {
        clock.is_stopped.send_replace(true);
        Stop(clock.clone())
    });
    work.await
}
