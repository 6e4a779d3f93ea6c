//! What the clients of all sites have sent and received, and its comparison with the logs: ACK, MIR-3, MIR-5 and MIR-6.

use std::collections::{BTreeMap, BTreeSet};
use std::ops::Range;

use types::{Offset, ProducerId};

use super::sites::{NAMES, Outcome, Sites, ensure};
use super::watch::{Written, records_of};
use crate::clients::values_of;
use crate::dialer::Site;
use crate::features::Feature;
use crate::run::Counts;
use crate::transactions::Place;
use crate::world::LOOK_EVERY_MS;

/// The number that a reader notes for a tombstone.
const NO_VALUE: usize = usize::MAX;

/// A response about a partition.
#[derive(Debug)]
pub(crate) enum Response {
    /// The record with this value was acknowledged.
    Acked(Offset, usize),
    /// A fetch with `read_committed`.
    Read {
        range: Range<Offset>,
        high_watermark: Offset,
        values: BTreeMap<Offset, usize>,
    },
    /// A group's offset that no client has committed in this site, and the time when it was fetched.
    MirroredOffset(Offset, u64),
}

impl Response {
    /// Whether an acknowledgement or a fetch agrees with the log. `None` until the invariants have seen its records.
    pub(crate) fn agrees_with(&self, written: Written<'_>) -> Option<bool> {
        let end = written.0.end(written.1);
        match self {
            Self::Acked(offset, value) if *offset < end => {
                let found = written.batches(*offset).next();
                Some(match found.filter(|batch| batch.header.base_offset <= *offset) {
                    Some(batch) => values_of(&batch.bytes).contains(&(*offset, value.to_string())),
                    // It may have been committed and deleted between two checks.
                    None => *offset < written.0.deletable(written.1),
                })
            }
            Self::Read {
                range,
                high_watermark,
                values,
            } if *high_watermark <= end => Some(is_read_right(written, range, values.clone())),
            _ => None,
        }
    }
}

/// The commits of one group for one partition in one site.
#[derive(Debug, Default, Clone)]
pub(crate) struct Commits {
    pub(super) sent: BTreeSet<Offset>,
    pub(crate) acked: Option<Offset>,
}

/// A transaction, as its producer knows it.
#[derive(Debug)]
pub(crate) struct Transaction {
    /// Where its batches were acknowledged.
    pub(crate) batches: Vec<(Place, Offset)>,
    /// `None` if a commit was sent, and wasn't confirmed.
    pub(crate) is_committed: Option<bool>,
}

#[derive(Debug, Default)]
pub(crate) struct Journal {
    pub(crate) unjudged: Vec<(Site, Place, Response)>,
    pub(crate) commits: BTreeMap<(Site, &'static str, Place), Commits>,
    /// The offset below which a client or retention may have deleted records.
    pub(crate) deleted: BTreeMap<(Site, Place), Offset>,
    /// The site that has allocated each producer id.
    pub(super) producers: BTreeMap<ProducerId, Site>,
    /// The end of the last acknowledged batch of each partition.
    pub(crate) acked: BTreeMap<(Site, Place), Offset>,
    /// Each record has another number as its value.
    pub(crate) next_value: usize,
    pub(crate) counts: Counts,
    pub(crate) transactions: Vec<Transaction>,
    /// The schema id that each record has in a header.
    pub(crate) schema_id: Option<i32>,
}

impl Journal {
    pub(super) fn commits(&mut self, site: Site, group: &'static str, place: Place) -> &mut Commits {
        self.commits.entry((site, group, place)).or_default()
    }

    /// The highest offset that the group has committed in any site.
    pub(super) fn furthest(&self, group: &'static str, place: Place) -> Option<Offset> {
        let sites = (0..NAMES.len()).filter_map(|site| self.commits.get(&(site, group, place)));
        sites.filter_map(|commits| commits.sent.last().copied()).max()
    }
}

impl Sites<'_> {
    /// Judges the responses whose records the invariants have seen. The others wait.
    pub(super) fn judge_responses(&self) -> Outcome {
        let responses = std::mem::take(&mut self.journal.lock().unjudged);
        for (site, place, response) in responses {
            let Some(id) = self.id(site, place) else {
                if self.worlds[site].scenario.has(Feature::Undo) {
                    // The undeleted topic must agree with it.
                    self.journal.lock().unjudged.push((site, place, response));
                }
                continue;
            };
            let (written, end) = (self.written((site, id)), self.end(site, place));
            let why = || {
                format!(
                    "{place:?} of {} ends at {end}, and contradicts {response:?}",
                    NAMES[site]
                )
            };
            match (&response, response.agrees_with(written)) {
                (Response::Acked(..), Some(agrees)) => ensure(agrees, "ACK", why)?,
                (_, Some(agrees)) => ensure(agrees, "MIR-3", why)?,
                (Response::MirroredOffset(offset, at_ms), _) if self.has_seen_all(site, place, *at_ms) => {
                    ensure(*offset <= end, "MIR-5", why)?
                }
                _ => self.journal.lock().unjudged.push((site, place, response)),
            }
        }
        Ok(())
    }

    /// Whether the invariants have read a leader of the partition since `at_ms`.
    fn has_seen_all(&self, site: Site, place: Place, at_ms: u64) -> bool {
        self.now_ms() > at_ms + LOOK_EVERY_MS
            && self.worlds[site].invariants.committed().saw_everything()
            && self.replicas(site, place).any(|replica| replica.is_leader)
    }
}

/// Whether `values` are the visible records of the range, except for those that compaction may remove.
fn is_read_right(written: Written<'_>, range: &Range<Offset>, mut values: BTreeMap<Offset, usize>) -> bool {
    let batches = written
        .batches(range.start)
        .take_while(|batch| batch.header.base_offset < range.end);
    let visible = batches
        .filter(|batch| written.is_visible(batch))
        .flat_map(|batch| records_of(&batch));
    let has_all =
        visible
            .filter(|record| range.contains(&record.offset))
            .all(|record| match values.remove(&record.offset) {
                Some(value) if record.value.is_none() => value == NO_VALUE,
                Some(value) => record.value == Some(value.to_string().into()),
                None if record.value.is_none() && written.0.may_remove_tombstones(written.1) => true,
                None => written.is_compacted() && written.is_replaced(&record),
            });
    has_all && values.is_empty()
}
