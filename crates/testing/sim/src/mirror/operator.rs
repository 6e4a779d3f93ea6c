//! The calls of `klamm mirror`, and what they must have achieved: MIR-5, MIR-7 and MIR-8.

use metadata::proto::mirror_call::Call;
use metadata::proto::{
    ConfigureMirror, MirrorCall, MirrorPartition, MirrorReply, MirrorSetting, MirrorSeverity, NoArguments, StartMirror,
    StopMirror,
};
use types::{BrokerId, LeaderEpoch, Offset};

use super::crew::LATE;
use super::sites::{NAMES, Outcome, Sites, ensure};
use crate::dialer::Site;
use crate::fabric::{BROKER_PORT, NodeId};
use crate::run::SETTLE_MS;
use crate::transactions::{Place, TABLE};

/// `mirror.metadata.refresh.interval.ms`.
pub(super) const REFRESH_MS: u64 = 300;
const QUIET_MS: u32 = 300;
const POLL_MS: u64 = 100;

/// The operator of the mirror with which `site` follows `source`.
#[derive(Debug)]
pub(crate) struct Operator {
    pub(crate) site: Site,
    pub(crate) source: Site,
    /// `--topics`. Empty for all.
    pub(crate) topics: &'static str,
    /// The calls go to one broker, until it fails.
    node: NodeId,
    /// The last reply, for the text of a violation.
    last: Option<MirrorReply>,
}

/// The end offset of each partition on the source, and the offset of the group `LATE`.
type Floors = [(Place, Offset, Option<Offset>); 3];

impl Operator {
    pub(crate) fn create(sites: &mut Sites<'_>, source: Site, site: Site) -> Outcome<Self> {
        let addresses =
            [1, 2, 3].map(|node| format!("{}:{BROKER_PORT}", sites.worlds[source].location.host_name(node)));
        let settings = [
            ("bootstrap.servers", addresses.join(",")),
            ("mirror.metadata.refresh.interval.ms", REFRESH_MS.to_string()),
        ];
        let settings = settings
            .map(|(key, value)| MirrorSetting {
                key: key.to_owned(),
                value,
            })
            .into();
        let mut operator = Self {
            site,
            source,
            topics: "",
            node: 1,
            last: None,
        };
        operator.insist(
            sites,
            &Call::Create(ConfigureMirror {
                settings,
                ..ConfigureMirror::default()
            }),
        )?;
        Ok(operator)
    }

    /// Makes one call. `None` after an error, or without a reply.
    pub(crate) fn call(&mut self, sites: &mut Sites<'_>, call: Call) -> Outcome<Option<MirrorReply>> {
        let (text, node) = (format!("{call:?}"), self.node);
        let call = MirrorCall {
            name: NAMES[self.source].to_owned(),
            topics: self.topics.to_owned(),
            call: Some(call),
            ..MirrorCall::default()
        };
        self.last = sites.perform(self.site, |actor| actor.call(node, call))?;
        sites.worlds[self.site].note(format_args!("{text} to node {node}: {}", self.summary()));
        let reply = self.last.clone().filter(|reply| reply.error_code == 0);
        if reply.is_none() {
            self.node = node % 3 + 1;
        }
        Ok(reply)
    }

    fn summary(&self) -> String {
        let Some(reply) = &self.last else {
            return "no reply".to_owned();
        };
        let findings = reply
            .findings
            .iter()
            .chain(reply.mirrors.iter().flat_map(|mirror| &mirror.findings));
        let findings: Vec<_> = findings.map(|it| format!("{}: {}", it.subject, it.text)).collect();
        format!("done {} {} {findings:?}", reply.is_done, reply.error_message)
    }

    /// Repeats `attempt` until it has a result. If that takes too long, `promise` is violated.
    pub(crate) fn repeat<T>(
        &mut self,
        sites: &mut Sites<'_>,
        (promise, what): (&'static str, &str),
        mut attempt: impl FnMut(&mut Self, &mut Sites<'_>) -> Outcome<Option<T>>,
    ) -> Outcome<T> {
        let until = sites.now_ms() + SETTLE_MS;
        loop {
            if let Some(result) = attempt(self, sites)? {
                return Ok(result);
            }
            ensure(sites.now_ms() < until, promise, || {
                format!(
                    "{} waited in vain for {what}: {}\n{:?}",
                    NAMES[self.site],
                    self.summary(),
                    self.last
                )
            })?;
            sites.run_for(POLL_MS)?;
        }
    }

    /// Repeats a call until it is done.
    pub(crate) fn insist(&mut self, sites: &mut Sites<'_>, call: &Call) -> Outcome<MirrorReply> {
        self.repeat(sites, ("LIVE", &format!("{call:?}")), |operator, sites| {
            Ok(operator.call(sites, call.clone())?.filter(|reply| reply.is_done))
        })
    }

    /// Starts the mirror, and waits for its topics.
    pub(super) fn start(&mut self, sites: &mut Sites<'_>) -> Outcome {
        self.insist(sites, &Call::Start(StartMirror::default()))?;
        sites.wait("LIVE", "the mirror has its topics", |sites| self.has_all_topics(sites))
    }

    pub(crate) fn has_all_topics(&self, sites: &Sites<'_>) -> bool {
        let mut places = Place::ALL
            .into_iter()
            .filter(|place| sites.id(self.source, *place).is_some());
        places.all(|place| {
            sites
                .id(self.site, place)
                .is_some_and(|id| sites.image(self.site).is_mirrored(id.topic_id))
        })
    }

    /// The partitions that `describe` shows.
    pub(crate) fn describe(&mut self, sites: &mut Sites<'_>) -> Outcome<Vec<MirrorPartition>> {
        let reply = self.call(sites, Call::Describe(NoArguments {}))?.unwrap_or_default();
        let topics = reply.mirrors.into_iter().flat_map(|mirror| mirror.topics);
        Ok(topics.flat_map(|topic| topic.partitions).collect())
    }

    /// Waits until `describe` shows a partition as `wanted`.
    pub(crate) fn see(
        &mut self,
        sites: &mut Sites<'_>,
        promise: &'static str,
        place: Place,
        wanted: impl Fn(&MirrorPartition) -> bool,
    ) -> Outcome<MirrorPartition> {
        let is_it = |it: &MirrorPartition| it.topic == place.topic() && it.partition == place.index() && wanted(it);
        self.repeat(sites, (promise, &format!("a state of {place:?}")), |operator, sites| {
            Ok(operator.describe(sites)?.into_iter().find(is_it))
        })
    }

    /// Runs `start --truncate`, and follows its hints, until every partition follows the source.
    pub(super) fn start_with_truncation(&mut self, sites: &mut Sites<'_>) -> Outcome {
        sites.finish_checks()?;
        let (site, source) = (self.site, self.source);
        let lacked = Place::ALL.map(|place| (place, sites.allow_truncation(site, source, place)));
        for (_, commits) in sites.journal.lock().commits.iter_mut().filter(|(key, _)| key.0 == site) {
            commits.acked = None;
        }
        let count = Place::ALL.iter().filter_map(|place| sites.id(source, *place)).count();
        self.repeat(sites, ("LIVE", "the truncation"), |operator, sites| {
            let partitions = operator.describe(sites)?;
            if partitions.iter().filter(|it| it.is_following).count() == count {
                return Ok(Some(()));
            }
            let has_failed = partitions
                .iter()
                .flat_map(|it| &it.problem)
                .any(|it| it.severity() == MirrorSeverity::Blocking);
            if has_failed || !operator.has_all_topics(sites) {
                operator.truncate(sites, &lacked)?;
            }
            Ok(None)
        })
    }

    fn truncate(&mut self, sites: &mut Sites<'_>, lacked: &[(Place, Option<(Offset, LeaderEpoch)>)]) -> Outcome {
        let start = |validate_only, cuts| {
            Call::Start(StartMirror {
                validate_only,
                truncate: true,
                cuts,
                force: false,
            })
        };
        let Some(plan) = self.call(sites, start(true, Vec::new()))? else {
            return Ok(());
        };
        if plan
            .findings
            .iter()
            .any(|it| it.hint.starts_with(&format!("after `klamm topic delete {TABLE}")))
        {
            sites.count(self.site, "topic copied anew");
            return sites.delete_topic(self.site, Place::Table);
        }
        for cut in &plan.cuts {
            sites.count(self.site, "truncation");
            let is_it = |(place, _): &&(Place, _)| cut.topic == place.topic() && cut.partition == place.index();
            let Some(&(place, Some((from, epoch)))) = lacked.iter().find(is_it) else {
                return ensure(false, "MIR-9", || format!("{cut:?} is of no mirrored partition"));
            };
            let starts = [self.site, self.source].map(|site| sites.start(site, place));
            let common = starts[0].max(starts[1]).max(Offset(cut.offset))..from;
            ensure(common.is_empty(), "MIR-9", || {
                format!("{cut:?}, but both sites have {common:?}")
            })?;
            sites.watch.cuts.insert((self.site, place), (Offset(cut.offset), epoch));
            sites.give_up_if_passed(self.site, place);
        }
        self.call(sites, start(false, plan.cuts))?;
        sites.watch.cuts.clear();
        Ok(())
    }

    /// A planned stop. The source's `clients` are dropped after `load_ms`, unless faults stall them and the stop succeeds.
    pub(super) fn stop<T>(&mut self, sites: &mut Sites<'_>, clients: T, load_ms: u64) -> Outcome {
        sites.count(self.site, "planned stop");
        let (mut clients, quiet_at) = (Some(clients), sites.now_ms() + load_ms);
        // An attempt without a clear answer may still succeed, with what it has seen of the source.
        let (mut floors, mut is_clear, mut is_first) = (self.floors(sites), true, true);
        self.repeat(sites, ("LIVE", "the stop"), |operator, sites| {
            drop(clients.take_if(|_| sites.now_ms() >= quiet_at));
            if is_clear {
                floors = operator.floors(sites);
            }
            let reply = operator.call(
                sites,
                Call::Stop(StopMirror {
                    is_first,
                    quiet_ms: QUIET_MS,
                    force: false,
                }),
            )?;
            operator.follow_hints(sites)?;
            is_first &= reply.is_none();
            is_clear &= reply
                .as_ref()
                .is_some_and(|reply| reply.findings.iter().all(|it| !it.subject.starts_with("mirror")));
            Ok(reply.filter(|reply| reply.is_done))
        })?;
        drop(clients);
        for (place, end, _) in floors {
            self.check_complete(sites, place, end)?;
        }
        for (place, _, floor) in floors.into_iter().filter(|(.., floor)| floor.is_some()) {
            let offset = sites.perform(self.site, |mut actor| async move { actor.committed(LATE, place).await })?;
            let is_right = sites
                .journal
                .lock()
                .commits(self.source, LATE, place)
                .allows(floor, offset);
            ensure(is_right, "MIR-5", || {
                format!("{LATE} was at {floor:?} of {place:?}, and is at {offset:?} after the stop")
            })?;
        }
        Ok(())
    }

    /// Deletes the records on the source that this site had deleted before it followed.
    fn follow_hints(&self, sites: &mut Sites<'_>) -> Outcome {
        for place in Place::ALL {
            let (subject, below) = (
                format!("partition {}-{}", place.topic(), place.index()),
                sites.start(self.site, place),
            );
            let mut findings = self.last.iter().flat_map(|reply| &reply.findings);
            if findings.any(|it| it.subject == subject && it.hint.starts_with("delete them on the source")) {
                let below = below.min(sites.end(self.source, place));
                let _ = sites.perform(self.source, |mut actor| async move {
                    actor.delete_records(place, below).await
                })?;
            }
        }
        Ok(())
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
    fn stop_offset(&self, sites: &Sites<'_>, place: Place) -> Option<Offset> {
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
    pub(super) fn force(&mut self, sites: &mut Sites<'_>) -> Outcome<MirrorReply> {
        sites.count(self.site, "forced stop");
        let reply = self.insist(
            sites,
            &Call::Stop(StopMirror {
                force: true,
                ..StopMirror::default()
            }),
        )?;
        for place in Place::ALL {
            let end = sites.end(self.site, place);
            sites.wait("MIR-8", "the mirrored transactions have ended", |sites| {
                let end = end.min(sites.end(self.site, place));
                end == Offset::ZERO || sites.replicas(self.site, place).any(|it| it.last_stable_offset >= end)
            })?;
        }
        Ok(reply)
    }
}

impl Sites<'_> {
    pub(crate) fn create_topic(&mut self, site: Site, place: Place, configs: &[(&'static str, &str)]) -> Outcome {
        let configs: Vec<_> = configs.iter().map(|(key, value)| (*key, (*value).to_owned())).collect();
        let (seed, partitions) = (self.worlds[site].seed(), if place == Place::Table { 1 } else { 2 });
        let clients = self.worlds[site].clients.clone();
        self.perform(site, |_| async move {
            clients
                .create_topic(seed, place.topic(), partitions, &configs, None)
                .await
        })?;
        self.wait("LIVE", "the topic exists", |sites| sites.id(site, place).is_some())
    }

    pub(crate) fn delete_topic(&mut self, site: Site, place: Place) -> Outcome {
        let (old, until) = (self.id(site, place), self.now_ms() + SETTLE_MS);
        while let Some(id) = self.id(site, place).filter(|id| Some(*id) == old) {
            ensure(self.now_ms() < until, "LIVE", || format!("{place:?} can't be deleted"))?;
            self.perform(site, |actor| actor.delete_topic(id.topic_id))?;
        }
        Ok(())
    }
}
