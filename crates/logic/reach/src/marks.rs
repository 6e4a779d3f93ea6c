//! Chooses the brokers that are marked as unreachable, and so lead only what no other broker can lead.
//!
//! Leaders and coordinators call each other, so no path between two unmarked brokers may be broken. The broker with the
//! most broken paths is marked first, whichever end of them it is. So a broker that accuses all others is marked itself.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use types::{BrokerEpoch, BrokerId};

use crate::path::Port;
use crate::survey::{Settings, View};

/// A mark ends after this time without a fault. Each relapse doubles it, up to [`PROBATION_MAX`].
const PROBATION: Duration = Duration::from_secs(5);
const PROBATION_MAX: Duration = Duration::from_secs(120);
/// A fault after this time without one is no relapse.
const FORGIVEN_AFTER: Duration = Duration::from_secs(600);

/// What the metadata says about a broker.
#[derive(Debug, Clone, Copy)]
pub struct BrokerState {
    /// The epoch of its registration.
    pub epoch: BrokerEpoch,
    /// It is neither fenced nor stopping.
    pub is_active: bool,
    /// It is marked as unreachable.
    pub is_marked: bool,
}

type Brokers = BTreeMap<BrokerId, BrokerState>;

#[derive(Debug, Default)]
struct Record {
    /// Since when the broker has been at fault without a pause.
    since: Option<Duration>,
    last: Duration,
    probation: Duration,
    was_marked: bool,
}

/// The recent faults of each broker process. Every voter keeps them, so a new active controller needn't wait.
#[derive(Debug, Default)]
pub struct Marks(BTreeMap<(BrokerId, BrokerEpoch), Record>);

impl Marks {
    /// Returns the brokers whose mark must change.
    pub fn on_view(&mut self, view: &View, brokers: &Brokers, settings: &Settings, now: Duration) -> Vec<BrokerId> {
        let at_fault = at_fault(view, brokers);
        self.0.retain(|(id, epoch), record| {
            record.since = record.since.filter(|_| at_fault.contains_key(id));
            brokers.get(id).is_some_and(|broker| broker.epoch == *epoch) && now < record.last + FORGIVEN_AFTER
        });
        let (mut changes, mut newest_fault) = (Vec::new(), None);
        for (id, witnesses) in &at_fault {
            let record = self.0.entry((*id, brokers[id].epoch)).or_default();
            record.last = now;
            let since = *record.since.get_or_insert(now);
            if now >= since + settings.patience(*witnesses) {
                newest_fault = newest_fault.max((!view.slow.contains_key(id)).then_some(since));
                changes.extend((!brokers[id].is_marked).then_some(*id));
            }
        }
        for (id, broker) in brokers {
            let is_on_probation = self.0.get_mut(&(*id, broker.epoch)).is_some_and(|record| {
                if !std::mem::replace(&mut record.was_marked, broker.is_marked) && broker.is_marked {
                    record.probation = (record.probation * 2).clamp(PROBATION, PROBATION_MAX);
                }
                // A broker that has failed since may need this one as its successor. One that is slow still serves, and
                // may only have inherited the load.
                now < record.last + record.probation && newest_fault <= Some(record.last)
            });
            let is_well = view.steady.contains_key(id) && is_reached(view, brokers, *id) && !at_fault.contains_key(id);
            changes.extend((broker.is_marked && is_well && !is_on_probation).then_some(*id));
        }
        changes
    }
}

/// Whether another broker reaches this one. Marked brokers can't vouch for each other against the unmarked ones: they
/// may all be new, and behind one firewall.
fn is_reached(view: &View, brokers: &Brokers, id: BrokerId) -> bool {
    let (open, broken) = view.witnesses(id, Port::Broker(brokers[&id].epoch));
    let may_lead = |id: &BrokerId| brokers.get(id).is_some_and(|it| it.is_active && !it.is_marked);
    let is_shut_out = brokers[&id].is_marked && broken.iter().any(may_lead) && !open.iter().any(may_lead);
    !open.is_empty() && !is_shut_out
}

/// The brokers that must not lead, each with the number of nodes that show it.
fn at_fault(view: &View, brokers: &Brokers) -> BTreeMap<BrokerId, usize> {
    let lives = |id: &BrokerId| brokers.get(id).is_some_and(|it| view.steady.get(id) == Some(&it.epoch));
    let is_reached = |id: BrokerId| is_reached(view, brokers, id);
    let slow = view.slow.keys().filter(|id| lives(id));
    let mut found = BTreeMap::from_iter(slow.map(|id| (*id, view.steady.len())));
    let mut peers: BTreeMap<BrokerId, BTreeSet<BrokerId>> = BTreeMap::new();
    let mut accused = BTreeSet::new();
    for (to, port, from) in view.broken.keys() {
        if *port != Port::Controller && [to, from].iter().all(|id| lives(id) && !found.contains_key(id)) {
            peers.entry(*to).or_default().insert(*from);
            peers.entry(*from).or_default().insert(*to);
            accused.insert(*to);
        }
    }
    // Between equals, the broker that leads nothing is chosen, so that no leadership moves.
    let rank = |(id, peers): (&BrokerId, &BTreeSet<BrokerId>)| {
        let (broker, is_accused) = (brokers[id], accused.contains(id));
        let ties = (!broker.is_active, broker.is_marked, is_accused);
        (is_accused && !is_reached(*id), peers.len(), ties, *id)
    };
    while let Some((_, witnesses, _, worst)) = peers.iter().map(rank).max() {
        found.insert(worst, witnesses);
        peers.retain(|id, peers| {
            peers.remove(&worst);
            *id != worst && !peers.is_empty()
        });
    }
    // PATH-3.
    if !brokers.keys().any(|id| !found.contains_key(id) && is_reached(*id)) {
        found.clear();
    }
    found
}
