//! The calls of `klamm mirror` that set a mirror up and watch it.

use metadata::proto::mirror_call::Call;
use metadata::proto::{
    ConfigureMirror, MirrorCall, MirrorPartition, MirrorReply, MirrorSetting, MirrorSeverity, NoArguments, StartMirror,
};
use types::{LeaderEpoch, Offset};

use super::sites::{NAMES, Outcome, Sites, ensure};
use crate::dialer::Site;
use crate::fabric::{BROKER_PORT, NodeId};
use crate::run::SETTLE_MS;
use crate::transactions::{Place, TABLE};

/// `mirror.metadata.refresh.interval.ms`.
pub(super) const REFRESH_MS: u64 = 300;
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
    pub(crate) fn start(&mut self, sites: &mut Sites<'_>) -> Outcome {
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
