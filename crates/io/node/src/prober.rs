//! Probes the paths from this node to the voters and to other brokers (promise REACH). The crate `reach` has the rules.

use std::collections::BTreeMap;
use std::sync::{Arc, OnceLock};
use std::time::Duration;

use broker::BrokerContext;
use controller::raft::VoterAddress;
use controller::{Controller, report_message};
use futures::future::{OptionFuture, join_all};
use metadata::levels::Level;
use metadata::proto::{Finding, FindingKind};
use reach::{Connection, Outcome, PADDING_MAX, Path, PathWatch, Port, ROUND, Report, neighbours};
use rpc::proto::{PathProbe, PathProbeReply, QuorumStatusCall};
use rpc::{CallRefused, DialOutcome, Network, PeerAddress, PeerIdentity, ProbeService};
use tokio::time::{Instant, sleep};
use types::{BrokerEpoch, BrokerId};

use crate::link_meter::LinkMeter;

/// A node that is only a broker asks for the list of voters once in this many rounds.
const VOTERS_EVERY: usize = 10;
/// The metadata log's disk is named as scarce from this time for one write.
const SLOW_WRITE: Duration = Duration::from_secs(2);
/// A reply vouches for this broker until the next one is overdue. That is less than a session.
const VOUCHES_FOR: Duration = Duration::from_millis(1_500);
static PADDING: [u8; PADDING_MAX] = [0; PADDING_MAX];

type Target = (BrokerId, Port, PeerAddress);

/// The result of one path's round.
struct Probed {
    /// The findings of the node at its end.
    findings: Vec<Finding>,
    /// The time of the quicker probe, or the whole round without an answer. `None` if the port refuses.
    round_trip: Option<Duration>,
}

/// The task that probes a node's paths.
#[derive(Debug)]
pub(crate) struct Prober {
    pub(crate) network: Arc<dyn Network>,
    pub(crate) identity: PeerIdentity,
    pub(crate) configured_voters: Vec<VoterAddress>,
    pub(crate) controller: Option<Arc<Controller>>,
    /// Set once the broker has opened its logs. The controller takes part before that.
    pub(crate) broker: Arc<OnceLock<Arc<BrokerContext>>>,
}

impl Prober {
    /// Runs until the node stops.
    pub(crate) async fn run(self) {
        let mut watches: BTreeMap<Target, PathWatch> = BTreeMap::new();
        let mut voters = Vec::new();
        let mut link = LinkMeter::default();
        for round in 0..usize::MAX {
            while !self.may_probe() {
                self.expect_witnesses(&[]);
                sleep(ROUND / 4).await;
            }
            let targets = self.quorum_voters().unwrap_or_else(|| voters.clone());
            let brokers = self.brokers();
            self.expect_witnesses(&brokers);
            let targets = targets.into_iter().chain(brokers);
            let with_watch = |target| watches.remove_entry(&target).unwrap_or((target, PathWatch::default()));
            watches = targets.map(with_watch).collect();
            let call = self.call(&watches);
            let probes = join_all(watches.iter_mut().map(|(to, watch)| self.probe(to, watch, &call)));
            let asks = self.controller.is_none() && (voters.is_empty() || round.is_multiple_of(VOTERS_EVERY));
            let asking =
                OptionFuture::from(asks.then(|| self.ask_for_voters(if voters.is_empty() { round } else { 0 })));
            let (probed, asked, ()) = tokio::join!(biased; probes, asking, sleep(ROUND));
            voters = asked.flatten().unwrap_or(voters);
            let shortest = probed.iter().filter_map(|it| it.round_trip).min();
            let full_link = link.on_round(self.network.as_ref(), self.identity.delays(), shortest);
            self.name_scarce("network", "link", full_link);
            self.name_scarce("disk", "metadata log", self.slow_metadata_disk());
            self.publish(probed.into_iter().map(|it| it.findings).collect());
        }
    }

    /// A node probes once its metadata shows a cluster that it serves. A broker without metadata probes too, because the
    /// active controller's port may keep it from getting any.
    fn may_probe(&self) -> bool {
        let images = self.controller.as_ref().map(|controller| controller.quorum().images());
        let of_broker = self.broker.get().map(|broker| broker.shared.image.load_full());
        let is_blank = images.is_none() && of_broker.as_ref().is_some_and(|image| image.cluster_id().is_none());
        let of_controller = images.map(|images| images.borrow().image.level());
        is_blank || of_controller.max(of_broker.map(|image| image.level())) >= Some(Level::OLDEST)
    }

    /// A broker that probes nobody vouches for itself, so that a freeze still leaves it in doubt.
    fn expect_witnesses(&self, brokers: &[Target]) {
        let Some(own) = self.broker.get() else { return };
        own.shared.witnesses.expect(brokers.iter().map(|(id, ..)| *id));
        if brokers.is_empty() {
            own.shared
                .witnesses
                .vouch(own.shared.local, Instant::now() + VOUCHES_FOR);
        }
    }

    /// The other voters, if this node is a controller.
    fn quorum_voters(&self) -> Option<Vec<Target>> {
        let voters = self.controller.as_ref()?.quorum().status().voters.into_iter();
        let others = voters.filter(|voter| voter.node_id != self.identity.node_id());
        Some(
            others
                .map(|it| (it.node_id, Port::Controller, address_of(&it.address)))
                .collect(),
        )
    }

    /// The voters, at the addresses that this broker's session uses. Each attempt asks another controller.
    async fn ask_for_voters(&self, attempt: usize) -> Option<Vec<Target>> {
        let controllers = &self.broker.get()?.controllers;
        let candidates = controllers.candidates();
        let asked = candidates.get(attempt.checked_rem(candidates.len())?)?;
        let call = QuorumStatusCall {
            header: Some(self.identity.header(BrokerEpoch::NONE)),
            ..QuorumStatusCall::default()
        };
        let voters = self.network.quorum_status(asked, call, ROUND).await.ok()?.voters;
        let targets = voters.iter().filter_map(|voter| {
            let id = BrokerId(voter.node_id);
            let configured = self.configured_voters.iter().find(|it| it.node_id == Some(id));
            let advertised = voter.address(controllers.listener_name());
            Some((id, Port::Controller, configured.map(address_of).or(advertised)?))
        });
        Some(targets.collect())
    }

    fn brokers(&self) -> Vec<Target> {
        let Some(own) = self.broker.get() else {
            return Vec::new();
        };
        let image = own.shared.image.load();
        // A stopping broker closes its listeners long before its process ends.
        let running = image.brokers().filter(|broker| !broker.in_controlled_shutdown);
        let ring = Vec::from_iter(running.map(|broker| (broker.id, broker.fenced)));
        let target = |id| {
            let broker = image.broker(id)?;
            let listener = broker.listener(&own.config.listeners.inter_broker)?;
            let address = PeerAddress::new(&listener.host, listener.port).of(id);
            Some((id, Port::Broker(broker.epoch), address))
        };
        neighbours(own.shared.local, &ring)
            .into_iter()
            .filter_map(target)
            .collect()
    }

    /// The call of this round, with this node's report. The node's own controller gets the report at once.
    fn call(&self, watches: &BTreeMap<Target, PathWatch>) -> PathProbe {
        let broker_epoch = self
            .broker
            .get()
            .map_or(BrokerEpoch::NONE, |it| it.shared.broker_epoch());
        let path = |(&(to, port, _), watch): (&Target, &PathWatch)| watch.state().map(|state| Path { to, port, state });
        let report = Report {
            from: self.identity.node_id(),
            broker_epoch,
            paths: watches.iter().filter_map(path).collect(),
            load: self.identity.delays().load(),
        };
        let report = report_message(&report, Duration::ZERO);
        if let Some(controller) = &self.controller {
            controller.hear_paths(&report, Duration::ZERO);
        }
        PathProbe {
            header: Some(self.identity.header(broker_epoch)),
            report: Some(report),
            wants_reports: self.controller.is_some(),
            ..PathProbe::default()
        }
    }

    /// Probes one path for a round.
    async fn probe(&self, (id, port, to): &Target, watch: &mut PathWatch, call: &PathProbe) -> Probed {
        let (plan, began, slack) = (watch.plan(), Instant::now(), self.identity.delays().slack(*id));
        let send = |padding_bytes: usize| {
            let mut call = call.clone();
            call.padding = PADDING[..padding_bytes].into();
            call.report.take_if(|_| *port != Port::Controller);
            self.send(to, call)
        };
        let (large, small, dialed) = tokio::join!(
            biased;
            send(plan.padding_bytes),
            OptionFuture::from(plan.is_thorough.then(|| send(0))),
            OptionFuture::from(plan.is_thorough.then(|| self.network.dial_if_named(to, ROUND))),
        );
        let small = small.flatten();
        let reply = large.as_ref().or(small.as_ref()).map(|(reply, _)| reply);
        if let Some(own) = self.broker.get().filter(|_| *port != Port::Controller) {
            if reply.is_some_and(|reply| reply.is_caller_deposed) {
                own.shared.witnesses.vouch(*id, began);
            } else if reply.is_some() || dialed == Some(Some(DialOutcome::Refused)) {
                own.shared.witnesses.vouch(*id, began + VOUCHES_FOR + slack);
            }
        }
        let must_reconnect = watch.on_round(Outcome {
            round_trip: large.as_ref().map(|(_, round_trip)| *round_trip),
            small_passed: small.is_some(),
            connection: match dialed {
                None => Connection::Untried,
                Some(None) => Connection::Unnamed,
                Some(Some(DialOutcome::Accepted)) => Connection::Opened,
                Some(Some(DialOutcome::Refused | DialOutcome::Silent)) => Connection::Failed,
            },
        });
        if must_reconnect {
            self.network.resolve_again(to);
        }
        let quicker = large.iter().chain(&small).map(|(_, round_trip)| *round_trip).min();
        Probed {
            round_trip: quicker.or((dialed != Some(Some(DialOutcome::Refused))).then_some(ROUND)),
            findings: large.or(small).map(|(reply, _)| reply.findings).unwrap_or_default(),
        }
    }

    async fn send(&self, to: &PeerAddress, call: PathProbe) -> Option<(PathProbeReply, Duration)> {
        let began = Instant::now();
        let reply = self.network.probe(to, call, ROUND).await.ok()?;
        let round_trip = began.elapsed();
        if let Some(controller) = &self.controller {
            for report in &reply.reports {
                controller.hear_paths(report, round_trip);
            }
        }
        Some((reply, round_trip))
    }

    fn slow_metadata_disk(&self) -> Option<String> {
        let time = self
            .identity
            .delays()
            .awake(self.controller.as_ref()?.quorum().write_time());
        (time >= SLOW_WRITE).then(|| format!("a write to the metadata log takes {} s", time.as_secs()))
    }

    /// Sets or withdraws the finding that a resource is scarce.
    fn name_scarce(&self, resource: &str, subject: &str, reason: Option<String>) {
        let Some(broker) = self.broker.get() else { return };
        let finding = reason.map(|reason| Finding {
            path: resource.to_owned(),
            reason,
            ..Finding::default()
        });
        broker
            .shared
            .findings
            .set(FindingKind::ResourceScarce, subject, Vec::from_iter(finding));
    }

    /// Gives the broker the findings of this node's controller, or else those of the voter that has the most.
    fn publish(&self, of_voters: Vec<Vec<Finding>>) {
        let Some(broker) = self.broker.get() else { return };
        let findings = match &self.controller {
            Some(controller) => controller.path_findings(),
            None => of_voters.into_iter().max_by_key(Vec::len).unwrap_or_default(),
        };
        for kind in [FindingKind::PathBroken, FindingKind::NodeSlow] {
            let of_kind = findings.iter().filter(|finding| finding.kind() == kind);
            broker.shared.findings.set(kind, "", of_kind.cloned().collect());
        }
    }
}

/// Answers the probes on a broker's port.
#[derive(Debug)]
pub(crate) struct BrokerProbes {
    pub(crate) identity: PeerIdentity,
    pub(crate) broker: Arc<BrokerContext>,
}

impl ProbeService for BrokerProbes {
    fn probe(&self, call: PathProbe) -> Result<PathProbeReply, CallRefused> {
        let image = self.broker.shared.image.load();
        let caller = call.header.as_ref().and_then(|it| image.broker(BrokerId(it.node_id)));
        Ok(PathProbeReply {
            is_caller_deposed: caller.map_or(image.cluster_id().is_some(), |it| it.fenced),
            ..self.identity.probe(call)?
        })
    }
}

fn address_of(voter: &VoterAddress) -> PeerAddress {
    PeerAddress::new(&voter.host, voter.port).of(voter.node_id)
}
