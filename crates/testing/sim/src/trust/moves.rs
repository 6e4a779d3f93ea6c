//! The clients move from A to B by the steps of docs/guide/migrate.md, beside a mishap.

use std::collections::BTreeMap;

use metadata::proto::mirror_call::Call;
use metadata::proto::{
    CheckMirror, ConfigureMirror, MirrorReply, MirrorSetting, MirrorSeverity, NoArguments, StartMirror, StopMirror,
};
use types::{BrokerId, Offset, TimestampMs};

use super::course::Story;
use super::ledger::{EVER, Share};
use super::queue::WORKERS;
use super::restores::mark;
use super::traffic::{TOPIC_RESOURCE, Write};
use crate::clients::{GROUP, TOPIC};
use crate::dialer::Site;
use crate::faults::Fault;
use crate::hosts::End;
use crate::mirror::{A, B, FOR_LONG_MS, KEYS, Operator, Outcome, Sites, TOMBSTONE_EVERY, ensure};
use crate::run::SETTLE_MS;
use crate::transactions::{Place, TABLE};
use crate::world::fault;

/// For this long the operator asks for a yes that would be wrong. A mirror makes several rounds meanwhile.
const TEMPT_MS: u64 = 1_000;
/// A source lists a dead broker for this long (PEER-2). No stop succeeds meanwhile, whatever the logs have.
const LISTED_MS: u64 = 5_000;

/// What happens beside a move.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Move {
    Plain,
    /// At first, only one of the group's topics is started.
    OneTopic,
    /// During a pause, the source's `delete.retention.ms` is lowered, and a tombstone comes and goes.
    ShortRetention,
    /// The source takes a write with `acks=1` while its high watermark stands still.
    BelowMinIsr,
    /// The source returns on new disks, with its old cluster id.
    EmptySource,
    /// The source's brokers return blank, and its controller keeps the topics.
    BlankSource,
    /// The source is lost with records that both groups have read. It returns, and the clients move back.
    Failback,
    /// The same, but the way back leaves out the share group. So no copy replaces its state from before the truncation.
    FailbackWithoutQueue,
}

impl Move {
    pub(super) const ALL: [Self; 8] = [
        Self::Plain,
        Self::OneTopic,
        Self::ShortRetention,
        Self::BelowMinIsr,
        Self::EmptySource,
        Self::BlankSource,
        Self::Failback,
        Self::FailbackWithoutQueue,
    ];

    pub(super) fn returns(self) -> bool {
        matches!(self, Self::Failback | Self::FailbackWithoutQueue)
    }
}

fn check(group: Option<&str>) -> Call {
    let mut call = CheckMirror::default();
    call.groups.extend(group.map(str::to_owned));
    Call::Check(call)
}

fn stop(force: bool) -> Call {
    Call::Stop(StopMirror {
        is_first: true,
        quiet_ms: 100,
        force,
    })
}

/// Deletes the compacted topic if a finding advises that. The mirror then copies it anew.
fn follow_advice(sites: &mut Sites<'_>, site: Site, reply: &MirrorReply) -> Outcome {
    let mut blocking = reply
        .findings
        .iter()
        .filter(|it| it.severity() == MirrorSeverity::Blocking);
    if blocking.any(|it| it.subject.contains(TABLE) && it.hint.contains("delete")) {
        sites.count(site, "topic copied anew");
        sites.delete_topic(site, Place::Table)?;
    }
    Ok(())
}

impl Story<'_, '_> {
    pub(super) fn move_beside(&mut self, mishap: Move) -> Outcome {
        self.boot(B);
        self.calm(B)?;
        self.world(B).judge_points_from_now();
        let operator = &mut Operator::create(self.sites, A, B)?;
        if mishap == Move::OneTopic {
            self.start_one_topic(operator)?;
        }
        operator.insist(self.sites, &Call::Start(StartMirror::default()))?;
        for (place, end) in self.ledger().gaps.clone() {
            self.meet_gap(operator, place, end)?;
        }
        self.stir(B)?;
        self.work()?;
        match mishap {
            Move::Plain | Move::OneTopic => self.cut_over(operator),
            Move::ShortRetention => self.miss_tombstone(operator),
            Move::BelowMinIsr => self.stop_below_min_isr(operator),
            Move::EmptySource | Move::BlankSource => self.empty_source(operator, mishap),
            Move::Failback | Move::FailbackWithoutQueue => self.fail_over_and_back(operator, mishap),
        }
    }

    /// The source has lost the records below `end`. The mirror must wait there, and say why, until the operator deletes them.
    fn meet_gap(&mut self, operator: &mut Operator, place: Place, end: Offset) -> Outcome {
        self.sites.count(A, "source with a gap");
        operator.see(self.sites, "TRUE", place, |it| {
            it.problem.iter().any(|it| it.hint.contains("gap"))
        })?;
        let is_done = self.tempt(operator, &check(None))?;
        let has_passed = self.sites.replicas(B, place).any(|it| it.log_end > Offset::ZERO);
        ensure(!is_done && !has_passed, "TRUE", || {
            format!("the mirror has passed the gap of {place:?} below {end}")
        })?;
        self.administer("DeleteRecords", |mut actor| async move {
            actor.delete_records(place, end).await
        })
    }

    /// Repeats a call and follows its advice, until it says yes.
    fn get_yes(&mut self, operator: &mut Operator, call: &Call) -> Outcome {
        operator.repeat(self.sites, ("LIVE", &format!("{call:?}")), |operator, sites| {
            let reply = operator.call(sites, call.clone())?.unwrap_or_default();
            follow_advice(sites, operator.site, &reply)?;
            Ok(reply.is_done.then_some(()))
        })?;
        self.sites.count(operator.site, "judged yes");
        Ok(())
    }

    /// Whether a call says yes within [`TEMPT_MS`].
    fn tempt(&mut self, operator: &mut Operator, call: &Call) -> Outcome<bool> {
        let until = self.sites.now_ms() + TEMPT_MS;
        while self.sites.now_ms() < until {
            if operator.call(self.sites, call.clone())?.is_some_and(|it| it.is_done) {
                return Ok(true);
            }
            self.sites.run_for(100)?;
        }
        Ok(false)
    }

    /// Runs `check` until it says that nothing is missing.
    fn check_all(&mut self, operator: &mut Operator) -> Outcome {
        let (site, claim) = (operator.site, "nothing is missing");
        self.get_yes(operator, &check(None))?;
        self.world(site).look()?;
        for place in Place::ALL {
            let due = self.ledger().end(place);
            let end = self
                .sites
                .replicas(site, place)
                .find(|it| it.is_leader)
                .map(|it| it.log_end);
            ensure(end.is_none_or(|end| end >= due), "TRUE", || {
                format!("{claim}, but {place:?} ends at {end:?} instead of {due}")
            })?;
        }
        self.judge_group(site, claim, EVER)?;
        self.judge_queue(site, claim)
    }

    fn cut_over(&mut self, operator: &mut Operator) -> Outcome {
        let site = operator.site;
        self.stir(site)?;
        // A stop must be right without the checks before it.
        if self.one_in(2) {
            self.get_yes(operator, &check(Some(GROUP)))?;
            self.judge_group(site, "the group can move", EVER)?;
            self.get_yes(operator, &check(Some(WORKERS)))?;
            self.judge_queue(site, "the group can move")?;
        }
        self.get_yes(operator, &stop(false))?;
        self.move_clients(site, "the stop has succeeded", EVER)
    }

    /// The old cluster ends at once, so nothing reaches the new one after its yes.
    fn move_clients(&mut self, site: Site, claim: &str, due: TimestampMs) -> Outcome {
        self.shut(self.home, End::Kill)?;
        let ledger = std::mem::take(self.ledger());
        self.home = site;
        *self.ledger() = ledger;
        self.world(site).trusting.judged_from = None;
        self.judge_cluster(claim, due)
    }

    fn start_one_topic(&mut self, operator: &mut Operator) -> Outcome {
        self.sites.count(B, "start of one topic");
        operator.topics = TOPIC;
        operator.insist(self.sites, &Call::Start(StartMirror::default()))?;
        operator.topics = "";
        if self.tempt(operator, &check(Some(GROUP)))? {
            self.judge_group(B, "the group can move", EVER)?;
        }
        Ok(())
    }

    /// Writes one record to the compacted topic. `remainder` decides its key, and whether it is a tombstone.
    fn write_key(&mut self, remainder: usize) -> Outcome {
        let next = self.sites.journal.lock().next_value;
        self.sites.journal.lock().next_value = next.next_multiple_of(KEYS * TOMBSTONE_EVERY) + remainder;
        self.write(Write::Plain(Place::Table))
    }

    fn miss_tombstone(&mut self, operator: &mut Operator) -> Outcome {
        self.sites.count(A, "lowered delete.retention.ms");
        self.write_key(KEYS)?;
        self.check_all(operator)?;
        self.calm(A)?;
        operator.insist(self.sites, &Call::Pause(NoArguments {}))?;
        operator.see(self.sites, "LIVE", Place::Table, |it| !it.is_following)?;
        self.configure(TOPIC_RESOURCE, TABLE, &[("delete.retention.ms", "100")])?;
        self.write_key(0)?;
        let tombstone = (Place::Table, self.ledger().end(Place::Table).plus(-1));
        let until = self.sites.now_ms() + SETTLE_MS;
        loop {
            self.sites.run_for(250)?;
            self.write_key(1)?;
            if !self.read()?.contains_key(&tombstone) {
                break;
            }
            ensure(self.sites.now_ms() < until, "LIVE", || "the tombstone stays".to_owned())?;
        }
        if self.one_in(2) {
            self.configure(TOPIC_RESOURCE, TABLE, &[("delete.retention.ms", "86400000")])?;
        }
        operator.insist(self.sites, &Call::Resume(NoArguments {}))?;
        self.cut_over(operator)
    }

    fn stop_below_min_isr(&mut self, operator: &mut Operator) -> Outcome {
        self.sites.count(A, "source below its min ISR");
        self.calm(A)?;
        self.configure(TOPIC_RESOURCE, TOPIC, &[("min.insync.replicas", "2")])?;
        self.check_all(operator)?;
        let isr = |sites: &Sites<'_>| -> Option<Vec<BrokerId>> {
            Some(sites.image(A).partition(sites.id(A, Place::Input)?)?.isr.clone())
        };
        let last = isr(self.sites).and_then(|isr| isr.into_iter().max());
        let last = last.ok_or_else(|| fault("the ISR is empty".to_owned()))?;
        self.world(A).inflict(Fault::Kill(vec![(last.0, FOR_LONG_MS)]))?;
        self.sites.wait("LIVE", "the ISR shrinks", |sites| {
            isr(sites).is_some_and(|isr| !isr.contains(&last))
        })?;
        // A point has only the records below the high watermark.
        self.world(A).trusting.judged_from = None;
        self.write(Write::LeaderOnly(Place::Input))?;
        self.sites.run_for(LISTED_MS)?;
        if self.tempt(operator, &stop(false))? {
            return self.move_clients(B, "the stop has succeeded", EVER);
        }
        self.calm(A)?;
        self.cut_over(operator)
    }

    fn empty_source(&mut self, operator: &mut Operator, mishap: Move) -> Outcome {
        self.sites.count(A, "source that returns empty");
        self.await_point()?;
        self.check_all(operator)?;
        if mishap == Move::BlankSource {
            self.restart_brokers(A, End::Wipe)?;
            // In the other runs, the source's partitions stay offline.
            if !self.world(A).scenario.seed.is_multiple_of(4) {
                self.give_up_disks(A)?;
            }
        } else {
            let id = self
                .sites
                .image(A)
                .cluster_id()
                .map(ToString::to_string)
                .unwrap_or_default();
            self.shut(A, End::Wipe)?;
            self.world(A).trusting.added = format!("cluster.id={id}\nklamm.bucket.restore=none\n");
            self.boot(A);
        }
        self.within(3_000, |sites| sites.worlds[A].is_calm())?;
        self.stir(B)?;
        // Each check also copies what the source has now.
        self.tempt(operator, &check(None))?;
        operator.insist(self.sites, &stop(true))?;
        self.move_clients(B, "the standby had everything", EVER)
    }

    /// The share group may then repeat records, but must skip none.
    fn exclude_queue(&mut self, operator: &mut Operator) -> Outcome {
        for entry in self
            .ledger()
            .records
            .values_mut()
            .filter(|it| it.share != Share::Waiting)
        {
            entry.share = Share::Delivered;
        }
        self.exclude_groups(operator, WORKERS)
    }

    fn exclude_groups(&mut self, operator: &mut Operator, pattern: &str) -> Outcome {
        let mut call = ConfigureMirror::default();
        call.settings.push(MirrorSetting {
            key: "groups.exclude".to_owned(),
            value: pattern.to_owned(),
        });
        operator.insist(self.sites, &Call::Alter(call)).map(drop)
    }

    fn fail_over_and_back(&mut self, forth: &mut Operator, mishap: Move) -> Outcome {
        self.sites.count(A, "failback");
        // This waits for all markers, so the forced stop tears no transaction.
        self.read()?;
        self.check_all(forth)?;
        let due = self.stamp();
        let common_end = |place| {
            self.sites
                .replicas(B, place)
                .map(|it| it.log_end)
                .max()
                .unwrap_or_default()
        };
        let forks = BTreeMap::from([Place::Input, Place::Output].map(|place| (place, common_end(place))));
        self.sites.silence(A);
        // The groups get further on A than they will on B.
        for _ in 0..self.sites.draw(1..6) {
            self.write(Write::Commit)?;
        }
        self.work()?;
        forth.insist(self.sites, &stop(true))?;
        self.sites.tamper(None);
        self.move_clients(B, "nothing was missing", due)?;
        self.boot(A);
        self.calm(A)?;
        // In a rough run, the truncation races the upload.
        if self.plan.is_tiered && !self.plan.is_rough {
            self.sites
                .wait("LIVE", "the records that B lacks are tiered", |sites| {
                    mark(sites, A, Place::Input).is_some_and(|it| Offset(it.tiered_end) > forks[&Place::Input])
                })?;
        }
        let back = &mut Operator::create(self.sites, B, A)?;
        if mishap == Move::FailbackWithoutQueue {
            self.exclude_queue(back)?;
        }
        self.stir(A)?;
        let old = self.sites.id(A, Place::Input);
        back.repeat(self.sites, ("LIVE", "the truncation"), |back, sites| {
            truncate(back, sites, &forks)
        })?;
        if mishap == Move::FailbackWithoutQueue {
            // The operator has deleted the topic, and with it the share group's old state.
            if self.sites.id(A, Place::Input) != old {
                self.exclude_groups(back, "")?;
            }
            self.get_yes(back, &stop(false))?;
            self.move_clients(A, "the stop has succeeded", EVER)?;
        } else if self.one_in(2) {
            self.cut_over(back)?;
        } else {
            self.read()?;
            self.check_all(back)?;
            back.insist(self.sites, &stop(true))?;
            self.move_clients(A, "nothing was missing", EVER)?;
        }
        // The bucket of A keeps the truncated records until the operator gives them up.
        self.demand_point(true).map(drop)
    }
}

/// One attempt at `start --truncate`. `Some` if all partitions follow. `forks` has the offsets from which the logs differ.
fn truncate(operator: &mut Operator, sites: &mut Sites<'_>, forks: &BTreeMap<Place, Offset>) -> Outcome<Option<()>> {
    let partitions = operator.describe(sites)?;
    if partitions.iter().filter(|it| it.is_following).count() == Place::ALL.len() {
        return Ok(Some(()));
    }
    let mut problems = partitions.iter().flat_map(|it| &it.problem);
    if operator.has_all_topics(sites) && problems.all(|it| it.severity() != MirrorSeverity::Blocking) {
        return Ok(None);
    }
    let start = |validate_only, cuts| {
        Call::Start(StartMirror {
            validate_only,
            truncate: true,
            cuts,
            ..StartMirror::default()
        })
    };
    let Some(plan) = operator.call(sites, start(true, Vec::new()))? else {
        return Ok(None);
    };
    follow_advice(sites, operator.site, &plan)?;
    let reply = operator.call(sites, start(false, plan.cuts))?;
    // A mirror can't set tiered records aside. It must refuse only those, and drop none of them.
    let mut is_refused = false;
    for (&place, &fork) in forks {
        let subject = format!("partition {TOPIC}-{}", place.index());
        let mut findings = plan.findings.iter().filter(|it| it.subject == subject);
        if !findings.any(|it| it.severity() == MirrorSeverity::Blocking && it.hint.contains("topic delete")) {
            continue;
        }
        sites.worlds[A].look()?;
        let tiered_end = mark(sites, A, place).map(|it| Offset(it.tiered_end));
        let is_kept = sites
            .replicas(A, place)
            .all(|it| !it.is_leader || Some(it.log_end) >= tiered_end);
        let is_done = reply.as_ref().is_some_and(|it| it.is_done);
        ensure(tiered_end > Some(fork) && is_kept && !is_done, "TRUE", || {
            format!("{place:?} differs from {fork} on, is tiered below {tiered_end:?}, and gets {reply:?}")
        })?;
        is_refused = true;
    }
    if is_refused {
        sites.count(A, "refused truncation of tiered records");
        sites.delete_topic(A, Place::Input)?;
    }
    Ok(None)
}
