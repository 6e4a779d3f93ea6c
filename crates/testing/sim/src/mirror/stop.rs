//! Runs `klamm mirror stop`, and checks what it must have achieved: MIR-5, MIR-7 and MIR-8.

use std::future::pending;
use std::sync::mpsc;
use std::time::Duration;

use admin::mirrors::{Finding, MirrorClient, StopOutcome, StopTimes, force_stop, planned_stop};
use futures::FutureExt as _;
use types::{BrokerId, Offset};

use super::crew::LATE;
use super::operator::Operator;
use super::sites::{NAMES, Outcome, Sites, ensure};
use crate::faults::FaultPlan;
use crate::procedures::{Interruption, procedure};
use crate::transactions::Place;
use crate::world::LOOK_EVERY_MS;

const QUIET_MS: u64 = 300;
/// `--within` of most runs. The others are so short that they may give up.
const WITHIN_MS: u64 = 10_000;
/// About how often a planned and a forced stop wait.
const PLANNED_AWAITS: u32 = 20;
const FORCED_AWAITS: u32 = 4;

/// The end offset of each partition on the source, and the offset of the group `LATE`.
type Floors = [(Place, Offset, Option<Offset>); 3];

impl Operator {
    fn client(&self, sites: &mut Sites<'_>) -> MirrorClient {
        MirrorClient::new(&sites.worlds[self.site].connection(), NAMES[self.source], self.topics)
    }

    /// Without faults, as in a scripted test, the operator lets each command finish.
    fn is_patient(&self, sites: &Sites<'_>) -> bool {
        sites.worlds[self.site].scenario.faults == FaultPlan::NONE
    }

    pub(super) fn interruption(&self, sites: &mut Sites<'_>, awaits: u32) -> Interruption {
        if self.is_patient(sites) {
            Interruption::NEVER
        } else {
            Interruption::draw(&mut sites.worlds[self.site].dice, awaits)
        }
    }

    /// A planned stop. The source's `clients` are dropped after `load_ms`, unless faults stall them and the stop succeeds.
    pub(crate) fn stop<T>(&mut self, sites: &mut Sites<'_>, clients: T, load_ms: u64) -> Outcome {
        sites.count(self.site, "planned stop");
        let (mut clients, quiet_at) = (Some(clients), sites.now_ms() + load_ms);
        // An attempt without a clear answer may still succeed, with what it has seen of the source.
        let (mut floors, mut is_clear) = (self.floors(sites), true);
        self.repeat(sites, ("LIVE", "the stop"), |operator, sites| {
            let outcome = operator.run_stop(sites, |sites, findings| {
                drop(clients.take_if(|_| sites.now_ms() >= quiet_at));
                let Some(findings) = findings else { return Ok(()) };
                let is_open = |it: &Finding| it.subject == "cluster" || it.subject.starts_with("mirror");
                is_clear &= !findings.iter().any(is_open);
                if is_clear {
                    floors = operator.floors(sites);
                }
                // The command makes further attempts while the operator follows a hint.
                is_clear &= !operator.follow_hints(sites, &findings)?;
                Ok(())
            })?;
            is_clear &= outcome.is_some();
            Ok(outcome.filter(|outcome| outcome.is_done))
        })?;
        drop(clients);
        for (place, end, _) in floors {
            self.check_complete(sites, place, end)?;
        }
        for (place, _, floor) in floors.into_iter().filter(|(.., floor)| floor.is_some()) {
            let offset = sites.perform(self.site, |mut actor| async move { actor.committed(LATE, place).await })?;
            ensure(offset >= floor, "MIR-5", || {
                format!("{LATE} was at {floor:?} of {place:?}, and is at {offset:?} after the stop")
            })?;
        }
        Ok(())
    }

    /// Runs the command once. `None` if it fails or is interrupted. `watch` is called at every check meanwhile, and gets the
    /// findings of each attempt that has to wait.
    fn run_stop(
        &self,
        sites: &mut Sites<'_>,
        mut watch: impl FnMut(&mut Sites<'_>, Option<Vec<Finding>>) -> Outcome,
    ) -> Outcome<Option<StopOutcome>> {
        let is_short = !self.is_patient(sites) && sites.draw(0..3) == 0;
        let times = StopTimes {
            quiet_for: Duration::from_millis(QUIET_MS),
            within: Duration::from_millis(if is_short {
                QUIET_MS + sites.draw(1..500)
            } else {
                WITHIN_MS
            }),
        };
        let (mut client, (sender, waits)) = (self.client(sites), mpsc::channel());
        let on_wait = move |findings: &[Finding]| drop(sender.send(findings.to_vec()));
        let stop = procedure(async move { planned_stop(&mut client, times, pending(), on_wait).await });
        let run = self.interruption(sites, PLANNED_AWAITS).run(stop);
        let task = sites.worlds[self.site].client_handle().spawn(run);
        while !task.is_finished() {
            sites.run_for(LOOK_EVERY_MS)?;
            let findings = waits.try_recv().ok();
            if let Some(findings) = &findings {
                sites.worlds[self.site].note(format_args!("the stop waits for {findings:?}"));
            }
            watch(sites, findings)?;
        }
        // The checks must have seen the metadata that the command has seen.
        sites.run_for(LOOK_EVERY_MS)?;
        let Some(Ok(Some(result))) = task.now_or_never() else {
            sites.count(self.site, "interrupted stop");
            return Ok(None);
        };
        let Ok(outcome) = result else { return Ok(None) };
        if !outcome.is_done {
            sites.count(self.site, "stop that gave up");
        }
        let image = sites.image(self.site);
        let is_stopped = |name: &String| {
            let topic = image.topic(name).and_then(|topic| image.mirror_topic(topic.id));
            topic.is_some_and(|topic| topic.is_stopped())
        };
        let is_true = outcome.stopped.iter().all(is_stopped) && !outcome.resumed.iter().any(is_stopped);
        ensure(is_true, "TRUE", || format!("the topics' states contradict {outcome:?}"))?;
        Ok(Some(outcome))
    }

    /// Deletes the records on the source that this site had deleted before it followed. Returns whether a hint asked for that.
    fn follow_hints(&self, sites: &mut Sites<'_>, findings: &[Finding]) -> Outcome<bool> {
        let mut has_acted = false;
        for place in Place::ALL {
            let (subject, below) = (
                format!("partition {}-{}", place.topic(), place.index()),
                sites.start(self.site, place),
            );
            if findings
                .iter()
                .any(|it| it.subject == subject && it.hint.starts_with("delete them on the source"))
            {
                has_acted = true;
                let below = below.min(sites.end(self.source, place));
                let _ = sites.perform(self.source, |mut actor| async move {
                    actor.delete_records(place, below).await
                })?;
            }
        }
        Ok(has_acted)
    }

    fn floors(&self, sites: &Sites<'_>) -> Floors {
        Place::ALL.map(|place| {
            (
                place,
                sites.end(self.source, place),
                sites.journal.lock().commits(self.source, LATE, place).acked,
            )
        })
    }

    /// The source's end offset that the stop has stored.
    pub(super) fn stop_offset(&self, sites: &Sites<'_>, place: Place) -> Option<Offset> {
        let image = sites.image(self.site);
        let topic = image.mirror_topic(sites.id(self.site, place)?.topic_id)?;
        topic
            .stop_offsets
            .get(usize::try_from(place.index()).ok()?)
            .copied()
            .map(Offset)
    }

    /// MIR-7: all in-sync replicas have the source's records below `floor`, and no write here has taken their offsets.
    fn check_complete(&self, sites: &Sites<'_>, place: Place, floor: Offset) -> Outcome {
        let (image, world) = (sites.image(self.site), &sites.worlds[self.site]);
        let Some((id, partition)) = sites
            .id(self.site, place)
            .and_then(|id| Some((id, image.partition(id)?)))
        else {
            return ensure(floor == Offset::ZERO, "MIR-7", || format!("{place:?} is missing"));
        };
        let headers = sites
            .written((self.site, id))
            .batches(Offset::ZERO)
            .map(|batch| batch.header);
        let own = headers.filter(|header| Some(header.leader_epoch) >= partition.mirroring.stop_epoch());
        // A host that has just lost its disk is still in the ISR.
        let in_sync = sites
            .replicas(self.site, place)
            .filter(|it| partition.isr.contains(&BrokerId(it.node)) && !world.hosts[&it.node].dirty);
        let ends = in_sync
            .map(|replica| replica.log_end)
            .chain(own.map(|header| header.base_offset));
        let (end, stop) = (ends.min(), self.stop_offset(sites, place));
        ensure(
            stop >= Some(floor) && end.is_none_or(|end| Some(end) >= stop),
            "MIR-7",
            || {
                format!(
                    "the source had {floor} offsets of {place:?}, the stop names {stop:?}, and {end:?} are mirrored"
                )
            },
        )
    }

    /// MIR-7: `describe` reports the records that the source has got after a planned stop.
    pub(super) fn check_late_records(&mut self, sites: &mut Sites<'_>) -> Outcome {
        for place in Place::ALL {
            let (end, stop) = (sites.end(self.source, place), self.stop_offset(sites, place));
            if let Some(stop) = stop.filter(|stop| *stop < end) {
                sites.count(self.site, "write after the stop");
                self.see(sites, "MIR-7", place, |it| it.records_after_stop >= end.0 - stop.0)?;
            }
        }
        Ok(())
    }

    /// `stop --force`. Afterwards no mirrored transaction may stay open (MIR-8).
    pub(crate) fn force(&mut self, sites: &mut Sites<'_>) -> Outcome<StopOutcome> {
        sites.count(self.site, "forced stop");
        let outcome = self.repeat(sites, ("LIVE", "the forced stop"), |operator, sites| {
            let mut client = operator.client(sites);
            let stop = procedure(async move { force_stop(&mut client).await });
            let run = operator.interruption(sites, FORCED_AWAITS).run(stop);
            Ok(sites.perform(operator.site, |_| run)?.and_then(Result::ok))
        })?;
        for place in Place::ALL {
            let end = sites.end(self.site, place);
            sites.wait("MIR-8", "the mirrored transactions have ended", |sites| {
                let end = end.min(sites.end(self.site, place));
                end == Offset::ZERO || sites.replicas(self.site, place).any(|it| it.last_stable_offset >= end)
            })?;
        }
        Ok(outcome)
    }
}
