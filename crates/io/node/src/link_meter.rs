//! Measures the traffic of this node's link. `reach::LinkWatch` says whether it fills the link.

use std::time::Duration;

use reach::{LinkSample, LinkWatch, ROUND};
use rpc::{Delays, Network};
use tokio::time::Instant;

/// A full link may lose all probes for this many rounds.
const SILENT_ROUNDS_MAX: u32 = 3;

#[derive(Debug, Clone, Copy)]
struct Reading {
    bytes: u64,
    at: Instant,
}

/// The state between two rounds of probes.
#[derive(Debug, Default)]
pub(crate) struct LinkMeter {
    last: Option<Reading>,
    watch: LinkWatch,
    /// The number of rounds in a row in which no node has answered.
    silent_rounds: u32,
}

impl LinkMeter {
    /// Ends a round with this shortest round trip, if any node was probed. Returns a sentence for the operator while
    /// the link is full.
    pub(crate) fn on_round(
        &mut self,
        network: &dyn Network,
        delays: &Delays,
        round_trip: Option<Duration>,
    ) -> Option<String> {
        // Dead peers are silent, too. So silence may prolong a full link, but never begins one.
        let is_silent = round_trip >= Some(ROUND);
        self.silent_rounds = if is_silent { self.silent_rounds + 1 } else { 0 };
        let is_explained = self.watch.queue().is_some() && self.silent_rounds <= SILENT_ROUNDS_MAX;
        let round_trip = round_trip.filter(|_| !is_silent || is_explained);
        let Some(sample) = round_trip.and_then(|round_trip| self.sample(network, round_trip)) else {
            delays.set_link_queue(None);
            return None;
        };
        // The probe and its reply each wait for the CPU.
        self.watch.on_round(sample, delays.control_delay() * 2);
        delays.set_link_queue(self.watch.queue());
        // Busy processors lengthen round trips, too. That moves no role either, but a faster link wouldn't help.
        let is_certain = self.watch.stays_full() && delays.load().cpu_delay.is_zero();
        let queue = self.watch.queue().filter(|_| is_certain)?;
        Some(format!(
            "its traffic of {} Mbit/s fills its link, and packets wait {} ms",
            sample.bytes_a_second / 125_000,
            queue.as_millis()
        ))
    }

    fn sample(&mut self, network: &dyn Network, round_trip: Duration) -> Option<LinkSample> {
        let (bytes, at) = (network.link_bytes()?, Instant::now());
        let rate = match self.last.replace(Reading { bytes, at }) {
            Some(last) => {
                (u128::from(bytes.checked_sub(last.bytes)?) * 1_000).checked_div((at - last.at).as_millis())?
            }
            // The node had no traffic before its start. This may be its only calm round, if the load begins at once.
            None => 0,
        };
        Some(LinkSample {
            round_trip,
            bytes_a_second: u64::try_from(rate).ok()?,
        })
    }
}
