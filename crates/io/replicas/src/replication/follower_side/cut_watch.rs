//! Notices that the network to a leader was cut and works again.
//!
//! TCP doubles its pause after each lost packet. After a cut of 1.5 s a connection stays silent until 3 s, and on a
//! flapping network for much longer. A new connection works at once.
//!
//! REPL-5: a follower replaces its connection if a probe is unanswered, and the leader's port was silent and then
//! accepts. The port of a busy or frozen leader always accepts, so its streams stay.

use std::future::pending;
use std::time::Duration;

use futures::future::BoxFuture;
use rpc::DialOutcome;
use tokio::time::{Interval, MissedTickBehavior, interval};

/// The interval at which silence is counted, and the timeout for connecting to the leader's port.
pub(super) const TICK: Duration = Duration::from_millis(250);
/// The leader is probed this many ticks after its last message.
const PROBE_AFTER: u32 = 2;
/// The leader's port is tried from this tick on.
const DIAL_AFTER: u32 = 4;

/// What the stream must do.
#[derive(Debug, PartialEq, Eq)]
pub(super) enum Step {
    Probe,
    Reconnect,
}

/// Watches one stream. It has no timer while the stream is idle.
pub(super) struct CutWatch {
    dial: Box<dyn Fn() -> BoxFuture<'static, DialOutcome> + Send>,
    dialing: Option<BoxFuture<'static, DialOutcome>>,
    ticks: Interval,
    silent_ticks: u32,
    /// Whether the leader has sent more than replies to probes since this watch's last probe.
    has_traffic: bool,
    was_cut: bool,
}

impl CutWatch {
    /// `dial` connects to the leader's port.
    pub(super) fn new(dial: impl Fn() -> BoxFuture<'static, DialOutcome> + Send + 'static) -> Self {
        let mut ticks = interval(TICK);
        ticks.set_missed_tick_behavior(MissedTickBehavior::Delay);
        Self {
            dial: Box::new(dial),
            dialing: None,
            ticks,
            silent_ticks: 0,
            has_traffic: true,
            was_cut: false,
        }
    }

    /// Notes a message from the leader.
    pub(super) fn on_message(&mut self, is_probe_reply: bool) {
        self.has_traffic |= !is_probe_reply;
        self.silent_ticks = 0;
        self.was_cut = false;
        self.dialing = None;
    }

    /// Waits for the next step. `is_probed` says that a probe is unanswered. The future may be dropped at any time.
    pub(super) async fn next_step(&mut self, is_probed: bool) -> Step {
        if !self.has_traffic && !is_probed {
            return pending().await;
        }
        loop {
            if let Some(dialing) = &mut self.dialing {
                let is_silent = dialing.await == DialOutcome::Silent;
                self.dialing = None;
                if self.was_cut && !is_silent {
                    return Step::Reconnect;
                }
                self.was_cut = is_silent;
            }
            self.ticks.tick().await;
            self.silent_ticks += 1;
            if self.silent_ticks >= PROBE_AFTER && std::mem::take(&mut self.has_traffic) {
                return Step::Probe;
            }
            if self.silent_ticks >= DIAL_AFTER {
                self.dialing = Some((self.dial)());
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use std::future::ready;

    use tokio::time::{Instant, timeout};

    use super::*;

    const LONG: Duration = Duration::from_secs(30);

    /// A watch that has sent its probe. The leader's port is silent for the time `cut`.
    async fn probed(cut: Duration) -> CutWatch {
        let healed = Instant::now() + cut;
        let mut watch = CutWatch::new(move || {
            let is_cut = Instant::now() < healed;
            Box::pin(ready(if is_cut {
                DialOutcome::Silent
            } else {
                DialOutcome::Accepted
            }))
        });
        assert_eq!(watch.next_step(false).await, Step::Probe);
        watch
    }

    #[tokio::test(start_paused = true)]
    async fn a_silent_stream_is_replaced_as_soon_as_a_cut_ends() {
        let (began, cut) = (Instant::now(), Duration::from_millis(1_600));
        assert_eq!(probed(cut).await.next_step(true).await, Step::Reconnect);
        assert!((cut..=cut + TICK).contains(&began.elapsed()));
    }

    #[tokio::test(start_paused = true)]
    async fn the_stream_of_a_busy_leader_stays() {
        let mut watch = probed(Duration::ZERO).await;
        assert!(timeout(LONG, watch.next_step(true)).await.is_err());
    }

    #[tokio::test(start_paused = true)]
    async fn an_idle_leader_is_probed_once() {
        let mut watch = probed(LONG / 2).await;
        watch.on_message(true);
        assert!(timeout(LONG, watch.next_step(false)).await.is_err());
        watch.on_message(false);
        assert_eq!(watch.next_step(false).await, Step::Probe);
    }
}
