//! `klamm verify`: the options, and the run that they describe.

use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::Duration;

use admin::connection::{Connection, OnRefusal};
use anyhow::{Context as _, Result, ensure};
use clap::Args;
use history::Timeline;
use terminal::cluster_state::ClusterState;
use terminal::connection_options::ConnectionArgs;
use terminal::duration::parse_duration;
use terminal::local_security::{ADMIN, APP};
use terminal::output::Output;
use terminal::pair::parse_pair;
use terminal::progress::Progress;
use terminal::stop_signal::StopSignal;

use crate::chaos::{CommandNodes, ComposeNodes, FaultKind, FaultSupport, Injector, Nodes, OwnNodes, Schedule};
use crate::chaos_args::ChaosArgs;
use crate::mirror::{Mirror, Side};
use crate::plan::Plan;
use crate::probe::Probe;
use crate::queue::{NODE_OVERRIDES, QueueSetup};
use crate::recorder::Recorder;
use crate::report::{REPORT_FILE, write_report};
use crate::rest::Rest;
use crate::run::{EndConditions, Run, check_plan};
use crate::stored;
use crate::summary::{RunSettings, SUMMARY_FILE, Summary};
use crate::test_cluster::{OWN_NODES, TestCluster, begin_trail, lock, make_folder};
use crate::transactions::check_support;
use crate::wipe_all::check_stored;

/// The default duration of a run.
const DURATION: Duration = Duration::from_secs(60);
/// These settings delay acknowledgements until records are synced to disk. `TOPIC_FLUSH` is set on the test topic.
/// `BROKER_FLUSH` is set on the brokers, because only a broker setting can configure `__consumer_offsets`.
const TOPIC_FLUSH: &str = "flush.messages";
const BROKER_FLUSH: &str = "log.flush.interval.messages=1";
/// A run that damages files closes a segment every few seconds, so that there are old segments, indexes and snapshots.
/// So does a run with `wipe-all`, so that the bucket gets pieces.
const SHORT_SEGMENTS: (&str, &str) = ("segment.ms", "3000");
/// With a `clock` fault, the topic has a retention of 7 days. Otherwise no wrong clock could delete its records.
const WEEK_RETENTION: (&str, &str) = ("retention.ms", "604800000");

/// `klamm verify`.
#[derive(Debug, Args)]
pub struct VerifyArgs {
    /// Name of the topic, which mustn't exist yet [default: a new topic, deleted after a successful run]
    #[arg(short, long)]
    topic: Option<String>,
    /// Number of partitions of the topic
    #[arg(short, long, default_value_t = 12, value_parser = clap::value_parser!(u32).range(1..=1000))]
    partitions: u32,
    /// Number of replicas of each partition [default: 3, or the number of brokers if lower]
    #[arg(short, long, value_parser = clap::value_parser!(i16).range(1..))]
    pub(super) replication_factor: Option<i16>,
    /// Configuration of the topic; can be repeated
    #[arg(long, value_name = "KEY=VALUE", value_parser = parse_pair)]
    topic_config: Vec<(String, String)>,
    /// Number of idempotent producers with acks=all; they differ in codec, linger time and batch size
    #[arg(long, default_value_t = 5, value_parser = clap::value_parser!(u16).range(1..=1000))]
    producers: u16,
    /// Number of consumers without a group; each reads all partitions
    #[arg(long, default_value_t = 1, value_parser = clap::value_parser!(u16).range(0..=100))]
    consumers: u16,
    /// Number of consumer groups; each reads all partitions and commits offsets
    #[arg(long, default_value_t = 2, value_parser = clap::value_parser!(u16).range(0..=100))]
    groups: u16,
    /// Number of members in each group
    #[arg(long, default_value_t = 2, value_parser = clap::value_parser!(u16).range(1..=100))]
    members: u16,
    /// Make group members leave and rejoin their group at staggered multiples of this time, as in 5s
    #[arg(long, value_name = "TIME", value_parser = parse_duration)]
    pub(super) churn: Option<Duration>,
    /// Don't run the transactional writers and copy jobs, which add a light load on a second topic
    #[arg(long)]
    pub(super) no_transactions: bool,
    /// Number of members of a share group (a queue) on the topic; they accept, release and reject records, and are
    /// killed every few seconds
    #[arg(long, default_value_t = 0, value_parser = clap::value_parser!(u16).range(0..=100))]
    pub(super) share_members: u16,
    /// Give the share group klamm.share.order=key, and check the order of each key
    #[arg(long, conflicts_with = "other_binary")]
    share_order: bool,
    /// Add an administrator on a topic of its own: DeleteRecords, more partitions, reassignments, moves between log
    /// directories, changed configurations, and deleting and creating the topic
    #[arg(long)]
    pub(super) administer: bool,
    /// Records per second of all producers together; 0 for no limit
    #[arg(long, default_value_t = 2_000)]
    rate: u64,
    /// End the run after this number of acknowledged records
    #[arg(long)]
    pub(super) records: Option<u64>,
    /// End the run after this time, as in 90s, 10m or 2h [default: 60s, unless --records or --faults is given]
    #[arg(long, value_parser = parse_duration)]
    duration: Option<Duration>,
    /// Directory for the history, the summary and the report [default: klamm-verify-RUN]
    #[arg(long, value_name = "DIR")]
    out: Option<PathBuf>,
    /// Check a stored history without a cluster. HISTORY is a history file or the directory of an earlier run. With
    /// --out, the report is written again
    #[arg(long, value_name = "HISTORY")]
    check: Option<PathBuf>,
    /// Property of librdkafka, or for TLS or SASL as in --command-config; can be repeated
    #[arg(short = 'X', long = "property", value_name = "KEY=VALUE", value_parser = parse_pair)]
    properties: Vec<(String, String)>,
    /// List the faults that this machine supports, and what the unsupported faults need
    #[arg(long)]
    list_faults: bool,
    #[command(flatten)]
    pub(super) chaos: ChaosArgs,
    #[command(flatten)]
    pub(super) connection: ConnectionArgs,
    #[command(flatten)]
    pub(super) output: Output,
}

impl VerifyArgs {
    /// Runs the command. Returns an error if the cluster violated a guarantee.
    pub fn run(mut self) -> Result<()> {
        if let Some(path) = &self.check {
            if let Some(verdict) = check_stored(path)? {
                return verdict.publish(self.out.as_deref(), &self.output);
            }
            let (summary, timeline) = Summary::of(stored::read(path)?, None);
            if let Some(out) = &self.out {
                write_files(out, &summary, &timeline)?;
            }
            return self.print(&summary);
        }
        if self.list_faults {
            return self.list();
        }
        ensure!(
            !self.share_order || self.share_members > 1,
            "--share-order needs --share-members 2 or more"
        );
        if self.chaos.wipes_all() {
            self.check_wipe_all()?;
        }
        if self.chaos.mirror {
            self.check_mirror()?;
        }
        ensure!(
            self.chaos.chaos.contains(&FaultKind::Swap) == self.chaos.other_binary.is_some(),
            "--chaos swap and --other-binary PATH must be given together"
        );
        self.check_host_faults()?;
        if self.chaos.damages_files() {
            let nodes = self.chaos.nodes.unwrap_or(OWN_NODES);
            ensure!(
                nodes > 1 && self.replication_factor != Some(1),
                "corrupt and remove-files need at least two replicas, so that one good copy is left"
            );
            ensure!(
                self.chaos.other_binary.is_none(),
                "corrupt and remove-files can't be combined with swap, because the repair needs a finished upgrade"
            );
        }
        self.connection.take_security(&mut self.properties)?;
        let run: u64 = rand::random::<u64>() >> 16;
        let out = self
            .out
            .clone()
            .unwrap_or_else(|| PathBuf::from(format!("klamm-verify-{run:x}")));
        make_folder(&out)?;
        let stop = StopSignal::listen()?;
        let mut progress = Progress::begin();
        if self.chaos.wipes_all() {
            return self.run_wipes(run, &out, &stop, &mut progress);
        }
        let own = self.start_test_cluster(&out, "source", &stop, &mut progress)?;
        let second = self
            .chaos
            .mirror
            .then(|| self.start_test_cluster(&out, "new", &stop, &mut progress))
            .transpose()?;
        let clusters: Vec<&TestCluster> = [&own].into_iter().chain(&second).collect();
        let admin = own.connection(&self.connection, ADMIN)?;
        // If a client's login is refused, only warn, because exiting during the run would leave injected faults in
        // place. Wrong credentials are caught earlier, by the command's first request.
        let clients = own.connection(&self.connection, APP)?.on_refusal(OnRefusal::Warn);
        let mut plan = self.plan(run, clients);
        check_plan(&plan)?;
        let state = || ClusterState::new(admin.clone());
        if let Some(cluster) = &own.cluster {
            // Wait until all nodes are in the metadata, because a node can be ready before the other nodes have applied
            // its registration. A topic that is created before that could get fewer replicas than the test needs.
            let nodes = lock(cluster).layout().servers().len();
            state()?.wait_until_whole(&[], nodes, self.chaos.whole_within, || stop.requested())?;
        }
        own.allow_clients(&admin, &plan.topic)?;
        let brokers = state()?.brokers()?.len();
        let seed = self.chaos.seed.unwrap_or_else(|| rand::random::<u64>() >> 32);
        progress.say(&format!(
            "run {run:x} on {brokers} brokers, topic {}, seed {seed}; files in {}",
            plan.topic,
            out.display()
        ));
        let without_transactions = self.reason_against_transactions(&plan, &state()?, brokers);
        match &without_transactions {
            Some(reason) => progress.say(&format!("running without transactions: {reason}")),
            None => plan.transactions = true,
        }
        let without_share_group = self
            .add_share_group(&mut plan, &admin)
            .err()
            .map(|error| format!("{error:#}"));
        if let Some(reason) = &without_share_group {
            progress.say(&format!("running without a share group: {reason}"));
        }
        let replication_factor = self.replication_factor.or_else(|| i16::try_from(brokers.min(3)).ok());
        let mirror = second
            .as_ref()
            .map(|new| Mirror::prepare(&own, new, &mut plan, replication_factor, self.chaos.whole_within))
            .transpose()?;
        let new = mirror.as_ref().map(|mirror| &mirror.new);
        let (last, last_admin) = new.map_or((&own, &admin), |new| (new.cluster, &new.admin));
        let damages_files = self.chaos.damages_files();
        let rest = (self.administer || self.chaos.mirror || damages_files)
            .then(|| Rest::before_run(last_admin.clone(), last.files(), damages_files));
        let runner = Run {
            plan: &plan,
            seed,
            replication_factor,
            enough: self.enough(),
            whole_within: self.chaos.whole_within,
            state: state()?,
            admin: admin.clone(),
            rest: rest.transpose()?,
            mirror: mirror.as_ref(),
            out: &out,
            stop: &stop,
        };
        let recorded = runner
            .run(&mut progress, |recorder, side, seed| {
                match new.filter(|_| side.is_new) {
                    Some(new) => self.injector(new.cluster, &new.plan, side, seed, &new.admin, recorder),
                    None => self.injector(&own, &plan, side, seed, &admin, recorder),
                }
            })
            .inspect_err(|_| clusters.iter().for_each(|cluster| cluster.keep()))?;
        let (mut summary, timeline) = Summary::of(recorded, Some(self.settings(&plan, seed)));
        summary.without_transactions = without_transactions;
        summary.without_share_group = without_share_group;
        for cluster in clusters.iter().flat_map(|own| &own.cluster) {
            if let Some((node, status)) = lock(cluster).ended()? {
                summary.fail(&format!("node {node} exited unexpectedly with {status}"));
            }
        }
        if self.chaos.other_binary.is_some() && !own.has_swapped() {
            summary.fail("the run ended before a node changed its binary");
        }
        write_files(&out, &summary, &timeline)?;
        for cluster in clusters.iter().rev() {
            self.clean_up(cluster, &runner, &summary, &mut progress)?;
        }
        progress.say(&format!("report: {}", out.join(REPORT_FILE).display()));
        self.print(&summary)
    }

    pub(super) fn names_cluster(&self) -> bool {
        self.connection.is_given() || self.chaos.compose.is_some() || self.chaos.commands.any()
    }

    /// Prints the summary. Returns an error if the run failed, so that the exit code shows the verdict.
    fn print(&self, summary: &Summary) -> Result<()> {
        self.output.write(summary, Summary::render)?;
        ensure!(summary.passed, "{}", summary.verdict);
        Ok(())
    }

    fn list(&self) -> Result<()> {
        let scratch = std::env::temp_dir().join(format!("klamm-verify-{}", std::process::id()));
        make_folder(&scratch)?;
        let support = FaultSupport::all(&scratch, &begin_trail());
        let removed = std::fs::remove_dir_all(&scratch);
        self.output.write(&support, |all| FaultSupport::render(all))?;
        removed.with_context(|| format!("can't remove {}", scratch.display()))
    }

    /// Whether the test must make acknowledgements wait for disk syncs. That is needed for `power-all`, because only
    /// synced records survive a power cut of all nodes. Returns false if the user has set `flush.messages` explicitly.
    fn needs_synced_acknowledgements(&self) -> bool {
        let says = self.topic_config.iter().any(|(name, _)| name == TOPIC_FLUSH);
        self.chaos.chaos.contains(&FaultKind::PowerAll) && !says
    }

    fn reason_against_transactions(&self, plan: &Plan, state: &ClusterState, brokers: usize) -> Option<String> {
        if self.no_transactions {
            return Some("--no-transactions is given".to_owned());
        }
        let checked = self
            .check_coordinators_are_safe()
            .and_then(|()| check_support(plan, state, brokers));
        checked.err().map(|error| format!("{error:#}"))
    }

    /// Adds the share group to the plan, if the user has asked for one. The error says why the run goes without it.
    fn add_share_group(&self, plan: &mut Plan, admin: &Connection) -> Result<()> {
        if self.share_members > 0 {
            self.check_coordinators_are_safe()?;
            plan.queue = Some(QueueSetup::of(
                plan,
                self.share_members,
                self.share_order,
                &mut Probe::new(admin.clone())?,
            )?);
        }
        Ok(())
    }

    fn check_coordinators_are_safe(&self) -> Result<()> {
        ensure!(
            !self.chaos.chaos.contains(&FaultKind::PowerAll) || self.needs_synced_acknowledgements(),
            "with your {TOPIC_FLUSH}, power-all may lose the coordinators' records"
        );
        Ok(())
    }

    pub(super) fn plan(&self, run: u64, connection: Connection) -> Plan {
        let mut topic_configs = self.topic_config.clone();
        if self.needs_synced_acknowledgements() {
            topic_configs.push((TOPIC_FLUSH.to_owned(), "1".to_owned()));
        }
        for ((key, value), is_needed) in [
            (SHORT_SEGMENTS, self.chaos.damages_files() || self.chaos.wipes_all()),
            (WEEK_RETENTION, self.chaos.chaos.contains(&FaultKind::Clock)),
        ] {
            if is_needed && topic_configs.iter().all(|(name, _)| name != key) {
                topic_configs.push((key.to_owned(), value.to_owned()));
            }
        }
        Plan {
            run,
            connection,
            topic: self.topic.clone().unwrap_or_else(|| format!("klamm-verify-{run:x}")),
            partitions: self.partitions,
            topic_configs,
            producers: self.producers,
            consumers: self.consumers,
            groups: self.groups,
            members: self.members,
            churn: self.churn,
            transactions: false,
            administrator: self.administer,
            queue: None,
            moves: None,
            rate: Some(self.rate).filter(|rate| *rate > 0),
            properties: self.properties.clone(),
        }
    }

    fn settings(&self, plan: &Plan, seed: u64) -> RunSettings {
        RunSettings {
            run: format!("{:x}", plan.run),
            topic: plan.topic.clone(),
            partitions: plan.partitions,
            topic_configs: plan
                .topic_configs
                .iter()
                .map(|(name, value)| format!("{name}={value}"))
                .collect(),
            producers: plan.producers,
            consumers: plan.consumers,
            groups: plan.groups,
            members: plan.members,
            share_members: plan.queue.as_ref().map(|queue| queue.members),
            rate: plan.rate,
            seed,
            chaos: self.chaos.chaos.iter().map(|kind| kind.name()).collect(),
            version: env!("CARGO_PKG_VERSION"),
        }
    }

    pub(super) fn enough(&self) -> EndConditions {
        let says_when = self.records.is_some() || self.chaos.faults.is_some();
        EndConditions {
            duration: self.duration.or(if says_when { None } else { Some(DURATION) }),
            records: self.records,
            faults: self.chaos.faults.filter(|_| !self.chaos.chaos.is_empty()),
        }
    }

    /// Starts a test cluster, unless the user named a cluster. With a mirror, `side` names its folder.
    fn start_test_cluster(
        &self,
        out: &Path,
        side: &str,
        stop: &StopSignal,
        progress: &mut Progress,
    ) -> Result<TestCluster> {
        let chaos = &self.chaos;
        let elsewhere = self.names_cluster();
        ensure!(
            !(elsewhere && chaos.secure),
            "--secure starts a test cluster: for the cluster that you have named, give --command-config instead"
        );
        ensure!(
            !elsewhere || chaos.overrides.is_empty() || chaos.nodes.is_some(),
            "--override is for a test cluster: it can't change the cluster that you have named"
        );
        let is_wanted = chaos.nodes.is_some() || chaos.secure || !chaos.chaos.is_empty() || !chaos.overrides.is_empty();
        if elsewhere || !(is_wanted || chaos.mirror) {
            return Ok(TestCluster::default());
        }
        let mut data = chaos.data.clone().unwrap_or_else(|| out.join("cluster"));
        data.extend(chaos.mirror.then_some(side));
        let for_queue = NODE_OVERRIDES.into_iter().filter(|_| self.share_members > 0);
        let mut overrides: Vec<String> = for_queue.map(str::to_owned).collect();
        overrides.extend(chaos.node_overrides(self.administer));
        if self.needs_synced_acknowledgements() {
            overrides.push(BROKER_FLUSH.to_owned());
        }
        TestCluster::start(&data, chaos, &overrides, self.administer, stop, progress)
    }

    fn injector(
        &self,
        own: &TestCluster,
        plan: &Plan,
        side: Side,
        seed: u64,
        admin: &Connection,
        recorder: &Recorder,
    ) -> Result<Option<Injector>> {
        let chaos = &self.chaos;
        if chaos.chaos.is_empty() {
            return Ok(None);
        }
        let state = ClusterState::new(admin.clone())?;
        let nodes: Box<dyn Nodes> = match (&own.cluster, &chaos.compose) {
            (Some(cluster), _) => Box::new(OwnNodes::new(Arc::clone(cluster), own.network.clone())),
            (None, Some(file)) => Box::new(ComposeNodes::new(file.clone(), &state.brokers()?)?),
            (None, None) => Box::new(CommandNodes::new(chaos.commands.clone(), state.brokers()?)),
        };
        for kind in &chaos.chaos {
            nodes.check(*kind)?;
        }
        Ok(Some(Injector {
            nodes,
            is_test_cluster: own.cluster.is_some(),
            schedule: Schedule::new(seed, &chaos.chaos, chaos.overlap),
            state,
            probe: Probe::new(admin.clone())?,
            files: own.files().unwrap_or_default(),
            plan: plan.clone(),
            recorder: recorder.clone(),
            every: chaos.every,
            whole_within: chaos.whole_within,
            side,
        }))
    }

    /// Deletes the test topic and the test cluster's data after a successful run. After a failure, both are kept for
    /// debugging.
    fn clean_up(&self, own: &TestCluster, runner: &Run<'_>, summary: &Summary, progress: &mut Progress) -> Result<()> {
        if let Some(cluster) = &own.cluster {
            let mut cluster = lock(cluster);
            if !summary.passed {
                cluster.keep();
                progress.say(&format!("the nodes' data and logs: {}", cluster.data().display()));
            }
            return cluster.stop();
        }
        let first = self.topic.is_none().then(|| runner.plan.topic.clone());
        let second = runner.plan.transactions.then(|| runner.plan.transactions_topic());
        let third = self.administer.then(|| runner.plan.administered_topic());
        let queue = runner.plan.queue.as_ref().filter(|_| summary.passed);
        if let Some(Err(error)) = queue.map(|queue| queue.remove(&mut Probe::new(runner.admin.clone())?)) {
            progress.say(&format!("warning: {error:#}"));
        }
        // The administrator has deleted its topic during the run, as a client would.
        if let Some(Err(error)) = third
            .as_ref()
            .filter(|_| summary.passed)
            .map(|it| runner.state.purge_deleted(it))
        {
            progress.say(&format!("warning: {error:#}"));
        }
        let topics = [first, second, third, queue.map(|queue| queue.letters.clone())];
        for topic in topics.into_iter().flatten().filter(|_| summary.passed) {
            if let Err(error) = runner.state.delete_topic(&topic) {
                progress.say(&format!("warning: {error:#}"));
            }
        }
        Ok(())
    }
}

fn write_files(out: &Path, summary: &Summary, timeline: &Timeline) -> Result<()> {
    make_folder(out)?;
    std::fs::write(out.join(SUMMARY_FILE), serde_json::to_string_pretty(summary)?)
        .with_context(|| format!("can't write to {}", out.display()))?;
    write_report(&out.join(REPORT_FILE), summary, timeline)
}
