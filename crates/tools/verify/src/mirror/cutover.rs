//! The operator's steps of `docs/guide/migrate.md`: start the mirror, move the consumers, stop it, move the producers.

use std::sync::Arc;
use std::time::Duration;

use admin::connection::{Connection, OnRefusal};
use admin::groups::TopicPartition;
use anyhow::{Context as _, Result, bail};
use history::{Event, Property};
use terminal::cluster_state::ClusterState;
use terminal::local_security::{ADMIN, APP};
use terminal::progress::Progress;

use super::calls::Calls;
use super::moves::{Mover, Moves};
use super::stage::Stage;
use crate::group_members::note_committed;
use crate::plan::Plan;
use crate::probe::{Probe, Violation, until};
use crate::recorder::Recorder;
use crate::replica_files::{ReplicaFiles, first_difference};
use crate::test_cluster::TestCluster;
use crate::transactions::{CLIENTS, check_support};

/// One of the two clusters.
pub(crate) struct Site<'a> {
    pub(crate) cluster: &'a TestCluster,
    /// The plan for clients of this cluster.
    pub(crate) plan: Plan,
    pub(crate) admin: Connection,
    pub(crate) state: ClusterState,
    files: ReplicaFiles,
}

impl<'a> Site<'a> {
    fn of(cluster: &'a TestCluster, plan: &Plan) -> Result<Self> {
        let admin = cluster.connection(&plan.connection, ADMIN)?;
        let connection = cluster.connection(&plan.connection, APP)?.on_refusal(OnRefusal::Warn);
        Ok(Self {
            cluster,
            plan: Plan {
                connection,
                ..plan.clone()
            },
            state: ClusterState::new(admin.clone())?,
            admin,
            files: cluster.files().unwrap_or_default(),
        })
    }

    fn nodes(&self) -> usize {
        self.files.0.len()
    }
}

/// Both clusters of a run.
pub(crate) struct Mirror<'a> {
    source: Site<'a>,
    pub(crate) new: Site<'a>,
    moves: Arc<Moves>,
    replication_factor: Option<i16>,
    /// The time limit for each wait.
    within: Duration,
}

impl<'a> Mirror<'a> {
    /// Waits for the new cluster, and lets the clients of `plan` learn when to move.
    pub(crate) fn prepare(
        source: &'a TestCluster,
        new: &'a TestCluster,
        plan: &mut Plan,
        replication_factor: Option<i16>,
        within: Duration,
    ) -> Result<Self> {
        let (source, new) = (Site::of(source, plan)?, Site::of(new, plan)?);
        new.state.wait_until_whole(&[], new.nodes(), within, || false)?;
        if plan.transactions {
            check_support(&new.plan, &new.state, new.nodes())?;
        }
        let moves = Arc::new(Moves::to(new.plan.connection.clone()));
        plan.moves = Some(Arc::clone(&moves));
        Ok(Self {
            source,
            new,
            moves,
            replication_factor,
            within,
        })
    }

    /// Takes the steps that lead to `stage`.
    pub(crate) fn enter(&self, stage: Stage, recorder: &Recorder, progress: &mut Progress) -> Result<()> {
        let mut calls = Calls::new(&self.new.admin, self.within)?;
        if stage == Stage::Source {
            progress.say("starting the mirror …");
            calls.start(&self.source.admin, self.replication_factor)?;
            return self.wait_until_whole();
        }
        self.wait_until_whole()?;
        calls.check(&[])?;
        let clients = if stage == Stage::Split {
            "consumers"
        } else {
            "producers"
        }
        .to_owned();
        progress.say(&format!("moving the {clients} …"));
        let began_us = recorder.us();
        if stage == Stage::Split {
            self.move_consumers(&mut calls, recorder)?;
        } else {
            self.move_producers(&mut calls)?;
        }
        recorder.record(Event::Moved { clients, began_us });
        Ok(())
    }

    fn wait_until_whole(&self) -> Result<()> {
        for (name, site) in [("the source", &self.source), ("the new cluster", &self.new)] {
            site.plan
                .wait_until_whole(&site.state, &[], site.nodes(), self.within, || false)
                .context(name)?;
        }
        Ok(())
    }

    /// The groups move first, so that they rely on `check --group` alone.
    fn move_consumers(&self, calls: &mut Calls, recorder: &Recorder) -> Result<()> {
        let plan = &self.new.plan;
        let members = plan.consumers..plan.consumers + plan.groups * plan.members;
        self.moves.stop(members.map(Mover::Member), self.within)?;
        let groups: Vec<String> = (0..plan.groups).map(|group| plan.group(group)).collect();
        calls.check(&groups)?;
        note_committed(plan, recorder)?;
        self.moves.start();

        self.moves.stop((0..plan.consumers).map(Mover::Consumer), self.within)?;
        calls.check(&[])?;
        self.moves.start();
        Ok(())
    }

    /// A moved producer retries until the stop is complete. A transactional client also reads, so it starts only then.
    fn move_producers(&self, calls: &mut Calls) -> Result<()> {
        let plan = &self.new.plan;
        calls.begin_stop()?;
        for producer in 0..plan.producers {
            self.moves.stop([Mover::Producer(producer)], self.within)?;
            self.moves.start();
        }
        if plan.transactions {
            self.moves.stop(CLIENTS.map(Mover::Transactional), self.within)?;
        }
        calls.finish_stop()?;
        self.moves.start();
        Ok(())
    }

    /// Checks that the new cluster's logs begin with all batches of the source's replicas (MIR-1, MIR-7).
    pub(crate) fn compare(&self) -> Result<()> {
        let (plan, mut probe) = (&self.source.plan, Probe::new(self.source.admin.clone())?);
        let second = plan.transactions.then(|| plan.transactions_topic());
        for topic in [&plan.topic].into_iter().chain(&second) {
            for index in until(self.within, || false, || probe.topic(topic))?
                .partitions
                .into_keys()
            {
                let place = (topic.clone(), index);
                until(self.within, || false, || self.compare_partition(&mut probe, &place))?;
            }
        }
        Ok(())
    }

    fn compare_partition(&self, source: &mut Probe, place: &TopicPartition) -> Result<()> {
        let (partition, offsets, (topic, index)) = (source.partition(place)?, source.offsets(place)?, place);
        let files = &self.source.files;
        files
            .compare(&partition.replicas, place, &offsets)
            .context("the source")?;
        let expected = files.batches(partition.leader, place, &offsets)?;
        let leader = self.new.state.leader(topic, index.unsigned_abs())?;
        if let Some(offset) = first_difference(&expected, &self.new.files.batches(leader, place, &offsets)?) {
            let what = format!("the two clusters differ in the batch at offset {offset} of {topic}-{index}");
            bail!(Violation(Property::Vis2, what));
        }
        Ok(())
    }
}
