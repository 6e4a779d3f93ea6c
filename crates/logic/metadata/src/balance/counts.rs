//! The goals that brokers have about equally many replicas, and about equally many preferred leaders.
//!
//! The emptiest broker takes from the fullest that has something for it. They must differ by two, so every step makes
//! the counts more even. Each pair of brokers passes over the giver's offers once, which bounds the work.

use std::collections::BTreeMap;

use types::BrokerId;

use super::bytes::most_bytes;
use super::draft::Draft;
use super::layout::{Goals, MoveReason};
use super::load::{Band, Count, Load};
use super::placer::scatter;

/// What is levelled. Leaders are levelled without copies, by the order of the replicas.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Counted {
    Replicas,
    Leaders,
}

impl Counted {
    fn of(self, count: Count) -> usize {
        match self {
            Self::Replicas => count.replicas,
            Self::Leaders => count.leaders,
        }
    }

    fn includes(self, load: &Load) -> bool {
        load.is_open() && (self == Self::Replicas || load.slot.accepts_leaders)
    }

    pub(super) fn band<'a>(self, loads: impl Iterator<Item = &'a Load>) -> Band {
        Band::around(loads.filter(|load| self.includes(load)).map(|load| self.of(load.count)))
    }
}

/// What a step must do for the partition's topic. A broker offers its partitions on each of these terms in turn.
#[derive(Debug, Clone, Copy)]
enum Terms {
    SpreadsTopic,
    KeepsSpread,
    Any,
}

struct Leveller {
    counted: Counted,
    goals: Goals,
    band: Band,
    most_bytes: u64,
    offers: BTreeMap<BrokerId, Vec<(usize, Terms)>>,
    /// How many offers of a giver a taker has seen.
    seen: BTreeMap<(BrokerId, BrokerId), usize>,
}

pub(super) fn level(draft: &mut Draft<'_>, counted: Counted, goals: Goals) {
    let mut leveller = Leveller {
        counted,
        goals,
        band: counted.band(draft.placer.open()),
        most_bytes: most_bytes(draft),
        offers: BTreeMap::new(),
        seen: BTreeMap::new(),
    };
    while let Some((at, from, to)) = leveller.step(draft) {
        match counted {
            Counted::Leaders => draft.promote(at, from, to),
            Counted::Replicas if draft.load(to).slot.is_new => draft.replace(at, from, to, MoveReason::NewBroker),
            Counted::Replicas => draft.replace(at, from, to, MoveReason::Replicas),
        }
    }
}

impl Leveller {
    /// The next partition, with its giver and its taker.
    fn step(&mut self, draft: &Draft<'_>) -> Option<(usize, BrokerId, BrokerId)> {
        let counted = self.counted;
        let count = |load: &Load| counted.of(load.count);
        let mut loads: Vec<&Load> = draft.placer.open().filter(|load| counted.includes(load)).collect();
        loads.sort_by_key(|load| count(load));
        for to in loads
            .iter()
            .filter(|to| counted == Counted::Leaders || draft.has_place(to, 0))
        {
            for from in loads.iter().rev().take_while(|from| count(from) >= count(to) + 2) {
                if self.is_wanted(draft, from, to)
                    && let Some(at) = self.next_offer(draft, from, to)
                {
                    return Some((at, from.id, to.id));
                }
            }
        }
        None
    }

    fn is_wanted(&self, draft: &Draft<'_>, from: &Load, to: &Load) -> bool {
        let (giver, taker) = (self.counted.of(from.count), self.counted.of(to.count));
        // The brokers of a small rack carry more than the mean, and a new one takes its share of that.
        let is_below_rack = || {
            let rack = draft.placer.open().filter(|load| load.rack == to.rack);
            from.rack == to.rack && taker < self.counted.band(rack).mean
        };
        (self.goals == Goals::All && (giver > self.band.high || taker < self.band.low))
            || (to.slot.is_new && (taker < self.band.mean || is_below_rack()))
    }

    fn next_offer(&mut self, draft: &Draft<'_>, from: &Load, to: &Load) -> Option<usize> {
        let counted = self.counted;
        let offers = self
            .offers
            .entry(from.id)
            .or_insert_with(|| offers(draft, from.id, counted));
        let seen = self.seen.entry((from.id, to.id)).or_default();
        while let Some((at, terms)) = offers.get(*seen).copied() {
            *seen += 1;
            let planned = &draft.partitions[at];
            let of_topic = |load: &Load| counted.of(draft.topic_of(at).on(load.id));
            let keeps_bytes =
                counted == Counted::Leaders || planned.slot.bytes <= self.most_bytes.saturating_sub(to.bytes);
            let is_possible = match counted {
                Counted::Replicas => draft.admits(at, from, to),
                Counted::Leaders => planned.is_led_by(from.id) && planned.replicas.contains(&to.id),
            };
            let meets_terms = || match terms {
                Terms::SpreadsTopic => keeps_bytes && of_topic(from) > of_topic(to) + 1,
                Terms::KeepsSpread => keeps_bytes && of_topic(from) > of_topic(to),
                Terms::Any => true,
            };
            if is_possible && meets_terms() {
                return Some(at);
            }
        }
        None
    }
}

/// What a broker can give, the best first. Ties are scattered, so that a taker gets a fair sample of topics and sizes.
fn offers(draft: &Draft<'_>, from: BrokerId, counted: Counted) -> Vec<(usize, Terms)> {
    let is_counted = |at: &usize| counted == Counted::Replicas || draft.partitions[*at].is_led_by(from);
    let mut partitions: Vec<usize> = draft.free_on(from).filter(is_counted).collect();
    let salt = scatter(from.0.unsigned_abs().into());
    partitions.sort_by_cached_key(|at| {
        let planned = &draft.partitions[*at];
        (
            planned.slot.is_resting,
            !planned.slot.is_tiered,
            planned.is_led_by(from),
            scatter(salt ^ *at as u64),
        )
    });
    let crowded = partitions
        .iter()
        .filter(|at| counted.of(draft.topic_of(**at).on(from)) > 1);
    let mut offers: Vec<_> = crowded.map(|at| (*at, Terms::SpreadsTopic)).collect();
    offers.extend(partitions.iter().map(|at| (*at, Terms::KeepsSpread)));
    partitions.sort_by_cached_key(|at| draft.partitions[*at].slot.bytes);
    offers.extend(partitions.iter().map(|at| (*at, Terms::Any)));
    offers
}
