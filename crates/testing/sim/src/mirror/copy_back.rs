//! Runs `klamm mirror copy-back` under faults, and compares what it has written with the records since the stop.
//!
//! However often it is interrupted, the source gets committed records only, each once, and in their order. After a run
//! that reports success it lacks none, and each group has the same records ahead of it in both sites (TRUE).

use std::collections::BTreeMap;

use admin::mirrors::{CopiedBack, Severity};
use config::topic_schema::OWNED_KEY;
use records::Record;
use types::{Offset, TopicIdPartition};

use super::crew::{EARLY, LATE};
use super::operator::Operator;
use super::sites::{NAMES, Outcome, Sites, ensure};
use super::watch::records_of;
use crate::dialer::Site;
use crate::procedures::copy_back;
use crate::queues::LETTERS;
use crate::transactions::{Place, TABLE};
use crate::view::{SCHEMAS_TOPIC, partitions_of};

/// About how often the command waits.
const AWAITS: u32 = 110;

/// One stopped partition.
#[derive(Debug, Clone, Copy)]
struct Way {
    place: Place,
    stop: Offset,
    /// The source's end before the first run.
    first_copy: Offset,
}

/// The offset of each record's copy on the source. A record that compaction may have removed is ahead of no group, and is left out.
type Copies = BTreeMap<Offset, Offset>;

impl Operator {
    /// Repeats the command until it succeeds, or refuses with a reason. Both sites must be at rest.
    pub(crate) fn copy_back(&mut self, sites: &mut Sites<'_>) -> Outcome {
        let ways = Place::ALL.map(|place| Way {
            place,
            stop: self.stop_offset(sites, place).unwrap_or_default(),
            first_copy: sites.end(self.source, place),
        });
        // The first run begins while clients still write and commit, so that the next ones must continue its copy.
        let clients = (sites.producers(self.site), sites.consumer(self.site, LATE));
        self.run_copy_back(sites)?;
        drop(clients);
        let storm_ms = sites.draw(0..1_000);
        sites.storm(storm_ms);
        let (result, ends) = self.repeat(sites, ("LIVE", "the copy back"), |operator, sites| {
            let ends = Place::ALL.map(|place| sites.end(operator.site, place));
            let Some(result) = operator.run_copy_back(sites)? else {
                return Ok(None);
            };
            let is_over = result.is_done || operator.follow_refusal(sites, &ways, &result)?;
            Ok(is_over.then_some((result, ends)))
        })?;
        sites.count(
            self.site,
            if result.is_done {
                "copy back"
            } else {
                "refused copy back"
            },
        );
        sites.recover(self.site)?;
        sites.recover(self.source)?;
        sites.finish_checks()?;
        for (way, end) in ways.into_iter().zip(ends) {
            let is_done = result.is_done && self.topics.split('|').any(|it| ["", way.place.topic()].contains(&it));
            let copies = self.check_copies(sites, way, if is_done { end } else { way.stop })?;
            for group in [EARLY, LATE].into_iter().filter(|_| is_done) {
                self.check_position(sites, way, group, &copies)?;
            }
        }
        Ok(())
    }

    /// `None` if the command fails or is interrupted.
    fn run_copy_back(&self, sites: &mut Sites<'_>) -> Outcome<Option<CopiedBack>> {
        let source = sites.worlds[self.source].location.clone();
        let world = &mut sites.worlds[self.site];
        let command = copy_back(
            world.connection(),
            world.connection_to(&source),
            NAMES[self.source],
            self.topics,
        );
        let run = self.interruption(sites, AWAITS).run(command);
        let Some(result) = sites.perform(self.site, |_| run)? else {
            sites.count(self.site, "interrupted copy back");
            return Ok(None);
        };
        let result = result.map_err(|error| format!("{error:#}"));
        sites.worlds[self.site].note(format_args!("copy-back: {result:?}"));
        Ok(result.ok())
    }

    /// A partition may be refused only after other writes to the source, or if records since the stop may be gone.
    /// The operator then goes on with the compacted topic alone. Returns true if that one is refused, too.
    fn follow_refusal(&mut self, sites: &mut Sites<'_>, ways: &[Way], result: &CopiedBack) -> Outcome<bool> {
        let blocking = Vec::from_iter(result.findings.iter().filter(|it| it.severity == Severity::Blocking));
        if blocking.iter().any(|it| it.hint.contains(OWNED_KEY)) {
            sites.perform(self.source, |actor| {
                actor.configure(SCHEMAS_TOPIC, (OWNED_KEY, "false"))
            })?;
        }
        if blocking.iter().any(|it| it.subject.contains(LETTERS)) {
            ensure(self.has_late_letters(sites), "LIVE", || {
                format!("{LETTERS} is refused without a reason: {result:?}")
            })?;
            self.topics = "events|table|_schemas";
        }
        for &Way {
            place,
            stop,
            first_copy,
        } in ways
        {
            let subject = format!("partition {}-{}", place.topic(), place.index());
            if !blocking.iter().any(|it| it.subject == subject) {
                continue;
            }
            let is_deleted = sites.start(self.site, place).max(sites.start(self.source, place)) > stop;
            let may_be_compacted = sites.worlds[self.site].compacted.contains(&place.topic())
                && sites.end(self.source, place) > first_copy;
            ensure(first_copy > stop || is_deleted || may_be_compacted, "LIVE", || {
                format!("{place:?} is refused without a reason: {result:?}")
            })?;
            if place == Place::Table {
                return Ok(true);
            }
            self.topics = TABLE;
        }
        Ok(false)
    }

    /// Whether the source has written dead letters after the stop, for records whose locks have expired there.
    fn has_late_letters(&self, sites: &Sites<'_>) -> bool {
        let (image, ids) = (
            sites.image(self.site),
            partitions_of(&sites.image(self.source), LETTERS),
        );
        let stopped = image.topic(LETTERS).and_then(|topic| image.mirror_topic(topic.id));
        let stop_of = |id: TopicIdPartition| stopped?.stop_offsets.get(usize::try_from(id.partition.0).ok()?);
        let mut replicas = sites.worlds[self.source].replicas.iter();
        replicas.any(|it| ids.contains(&it.id) && Some(&it.log_end.0) > stop_of(it.id))
    }

    /// The source has the records below `complete`, except for those that compaction may have removed here.
    fn check_copies(&self, sites: &Sites<'_>, way: Way, complete: Offset) -> Outcome<Copies> {
        let place = way.place;
        let mut unpaired = visible(sites, self.source, place, way.first_copy)
            .into_iter()
            .peekable();
        let (originals, mut copies) = (visible(sites, self.site, place, way.stop), Copies::new());
        for record in &originals {
            let is_same =
                |it: &Record| it.key == record.key && it.value == record.value && it.timestamp == record.timestamp;
            let is_replaced = sites.worlds[self.site].compacted.contains(&place.topic())
                && originals
                    .iter()
                    .any(|it| it.offset > record.offset && it.key == record.key);
            if let Some(copy) = unpaired.next_if(is_same) {
                copies.extend((!is_replaced).then_some((record.offset, copy.offset)));
            } else if record.offset < complete {
                ensure(is_replaced, "TRUE", || {
                    format!("the copy of {place:?} lacks {record:?}, and has {:?}", unpaired.peek())
                })?;
            }
        }
        let extra = unpaired.next();
        ensure(extra.is_none(), "ACK", || {
            format!("the copy of {place:?} has {extra:?} twice, out of order, or without an original")
        })?;
        Ok(copies)
    }

    fn check_position(&self, sites: &mut Sites<'_>, way: Way, group: &'static str, copies: &Copies) -> Outcome {
        let mut fetch = |site| {
            sites.perform(site, |mut actor| async move {
                actor.fetch_offset(group, way.place).await.ok()?
            })
        };
        let (Some(here), there) = (fetch(self.site)?, fetch(self.source)?) else {
            return Ok(());
        };
        let is_same = there.is_some_and(|there| {
            here.min(way.stop) == there.min(way.stop)
                && copies
                    .iter()
                    .all(|(original, copy)| (*original < here) == (*copy < there))
        });
        ensure(is_same, "TRUE", || {
            format!("{group} is at {here} of {way:?}, and at {there:?} on the source, which has {copies:?}")
        })
    }
}

/// The committed records that a partition has got from an offset on, also the deleted ones.
fn visible(sites: &Sites<'_>, site: Site, place: Place, from: Offset) -> Vec<Record> {
    let Some(id) = sites.id(site, place) else {
        return Vec::new();
    };
    let written = sites.written((site, id));
    let batches = written.batches(from).filter(|batch| written.is_visible(batch));
    batches.flat_map(|batch| records_of(&batch)).collect()
}
