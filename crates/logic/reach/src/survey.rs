//! The newest report of each node, and the paths in them that count.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use types::{BrokerEpoch, BrokerId};

use crate::lateness::slack;
use crate::path::{Path, PathFault, PathState, Port, ROUND};

/// A report counts for this time. It is one round old when the next is due, and another voter adds a round.
pub const FRESH: Duration = Duration::from_secs(3);
/// The faults of a node count once it has reported for this time. Until then they may be left from its absence.
const STEADY: Duration = Duration::from_secs(3);
/// Bounds the memory that other nodes can make a voter use.
const NODES_MAX: usize = 2_048;
const PATHS_MAX: usize = 64;
/// A slow node's round trips are at least this many times those between the other nodes.
const SLOW_FACTOR: u32 = 3;
/// Load drops some attempts to connect, but not those of this many rounds (PATH-5).
const CLOSED_UNDER_LOAD: u32 = 10;

/// A voter's settings.
#[derive(Debug, Clone, Copy)]
pub struct Settings {
    /// `broker.session.timeout.ms`. An operator who gives silent nodes more time gives it to unreachable ones too.
    pub session_timeout: Duration,
    /// `klamm.slow.round.trip.ms`.
    pub slow_round_trip: Duration,
}

impl Settings {
    /// How long a verdict must last (PATH-4). It spans two reports, or four if only one other node is a witness.
    #[must_use]
    pub fn patience(&self, witnesses: usize) -> Duration {
        let usual = self.session_timeout.max(ROUND * 2) - ROUND / 2;
        if witnesses > 1 { usual } else { usual + ROUND * 2 }
    }
}

/// How busy a node is.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub struct Load {
    /// How long its tasks wait for the CPU.
    pub cpu_delay: Duration,
    /// Its own traffic fills its link.
    pub is_link_full: bool,
}

impl Load {
    /// The part of a round trip that is no fault (PATH-5). `usual` is the CPU delay of the other brokers.
    fn excuse(self, usual: Duration) -> Duration {
        if self.is_link_full {
            slack(Duration::MAX)
        } else {
            slack(self.cpu_delay.min(slack(usual)))
        }
    }
}

/// One node's paths.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Report {
    /// The node.
    pub from: BrokerId,
    /// The epoch of its broker, or [`BrokerEpoch::NONE`].
    pub broker_epoch: BrokerEpoch,
    /// The paths whose state it knows.
    pub paths: Vec<Path>,
    /// How busy it is.
    pub load: Load,
}

#[derive(Debug)]
struct Heard {
    report: Report,
    made: Duration,
    /// Since when the node's reports have been fresh without a gap.
    since: Duration,
}

/// The reports that a voter has heard.
#[derive(Debug, Default)]
pub struct Survey(BTreeMap<BrokerId, Heard>);

/// The network at one moment.
#[derive(Debug, Default)]
pub struct View {
    /// The nodes that have reported for a while, with their broker epochs.
    pub(crate) steady: BTreeMap<BrokerId, BrokerEpoch>,
    /// The round trips, by the node at the end, its port and the node at the start.
    pub(crate) open: BTreeMap<(BrokerId, Port, BrokerId), Duration>,
    /// The faults that count (PATH-2), with the same keys.
    pub(crate) broken: BTreeMap<(BrokerId, Port, BrokerId), PathFault>,
    /// The slow nodes, each with its shortest round trip and the median between the other nodes.
    pub(crate) slow: BTreeMap<BrokerId, (Duration, Duration)>,
}

impl Survey {
    /// Keeps a report that was made `age` ago, unless a newer one is known.
    pub fn hear(&mut self, mut report: Report, age: Duration, now: Duration) {
        let Some(made) = now.checked_sub(age).filter(|_| age < FRESH) else {
            return;
        };
        if self.0.len() >= NODES_MAX {
            self.0.retain(|_, heard| now < heard.made + FRESH);
        }
        let since = match self.0.get(&report.from) {
            Some(known) if known.made >= made => return,
            Some(known) if made < known.made + FRESH => known.since,
            None if self.0.len() >= NODES_MAX => return,
            Some(_) | None => made,
        };
        report.paths.truncate(PATHS_MAX);
        report.paths.shrink_to_fit();
        self.0.insert(report.from, Heard { report, made, since });
    }

    /// The fresh reports with their ages.
    pub fn reports(&self, now: Duration) -> impl Iterator<Item = (&Report, Duration)> {
        let fresh = self.0.keys().filter_map(move |node| self.fresh(*node, now));
        fresh.map(move |heard| (&heard.report, now.saturating_sub(heard.made)))
    }

    /// Whether a fresh report shows that the node is alive.
    #[must_use]
    pub fn hears(&self, node: BrokerId, now: Duration) -> bool {
        self.fresh(node, now).is_some()
    }

    fn fresh(&self, node: BrokerId, now: Duration) -> Option<&Heard> {
        self.0.get(&node).filter(|heard| now < heard.made + FRESH)
    }

    /// The CPU delay that at least two brokers have, or that the only one has. A busy node's report may be late.
    fn shared_delay(&self, now: Duration) -> Duration {
        let recent = self
            .0
            .values()
            .filter(|heard| now < heard.made + FRESH + slack(heard.report.load.cpu_delay));
        let brokers = recent.filter(|heard| heard.report.broker_epoch != BrokerEpoch::NONE);
        let mut delays = Vec::from_iter(brokers.map(|heard| heard.report.load.cpu_delay));
        delays.sort_unstable();
        delays.get(delays.len().saturating_sub(2)).copied().unwrap_or_default()
    }

    /// The paths between the nodes that are alive.
    #[must_use]
    pub fn view(&self, settings: &Settings, now: Duration) -> View {
        let mut view = View::default();
        let is_steady = |heard: &Heard| now >= heard.since + STEADY;
        let usual = self.shared_delay(now);
        let excuse = |node: BrokerId| {
            self.0
                .get(&node)
                .map_or(Duration::ZERO, |it| it.report.load.excuse(usual))
        };
        for start in self.0.keys().filter_map(|node| self.fresh(*node, now)) {
            let from = start.report.from;
            view.steady
                .extend(is_steady(start).then_some((from, start.report.broker_epoch)));
            for Path { to, port, state } in start.report.paths.iter().copied() {
                let listens = |end: &&Heard| port == Port::Controller || port == Port::Broker(end.report.broker_epoch);
                let Some(end) = self.fresh(to, now).filter(listens) else {
                    continue;
                };
                match state {
                    PathState::Open(round_trip) => drop(view.open.insert((to, port, from), round_trip)),
                    PathState::Broken(fault, rounds) => {
                        let has_outlived_onset = end.made + ROUND * rounds > start.made + ROUND / 2;
                        let is_closed = fault == PathFault::NoConnection && rounds >= CLOSED_UNDER_LOAD;
                        let is_load = excuse(from) + excuse(to) >= ROUND / 2 && !is_closed;
                        if has_outlived_onset && !is_load && is_steady(start) && is_steady(end) {
                            view.broken.insert((to, port, from), fault);
                        }
                    }
                }
            }
        }
        view.find_slow(|node| settings.slow_round_trip + excuse(node));
        view
    }
}

impl View {
    /// A node is slow if all its round trips are. So a distant site with several nodes keeps its roles.
    fn find_slow(&mut self, limit: impl Fn(BrokerId) -> Duration) {
        let mut ascending = Vec::from_iter(self.open.iter().map(|((to, _, from), time)| (*time, [*from, *to])));
        ascending.sort_unstable();
        let mut seen = BTreeSet::new();
        for (shortest, node) in ascending.iter().flat_map(|(time, ends)| ends.map(|end| (*time, end))) {
            if !seen.insert(node) || shortest < limit(node) || !self.steady.contains_key(&node) {
                continue;
            }
            let mut others = ascending.iter().filter(|(_, ends)| !ends.contains(&node));
            let middle = others.clone().count().saturating_sub(1) / 2;
            if let Some((usual, _)) = others.nth(middle).filter(|(usual, _)| shortest >= *usual * SLOW_FACTOR) {
                self.slow.insert(node, (shortest, *usual));
            }
        }
    }

    /// The nodes whose paths to this port are open, and those whose paths are broken.
    pub(crate) fn witnesses(&self, node: BrokerId, port: Port) -> (Vec<BrokerId>, Vec<BrokerId>) {
        let paths = (node, port, BrokerId(i32::MIN))..=(node, port, BrokerId(i32::MAX));
        let open = self.open.range(paths.clone()).map(|(path, _)| path.2);
        (
            open.collect(),
            self.broken.range(paths).map(|(path, _)| path.2).collect(),
        )
    }
}
