//! The end of a run. After the last fault, the cluster must come to rest without an operator's help, except for a
//! restart after a failed disk, an empty metadata log in place of a damaged one, a skip of a damaged last copy,
//! and an election for a partition that waits for a missing disk.

use std::path::Path;
use std::sync::Arc;
use std::sync::atomic::Ordering;

use metadata::proto::{FindingKind, SkipDamageRequest};
use rand::RngExt;
use storage::FileSystem;
use tokio::sync::oneshot;
use types::{BrokerId, TopicId};

use super::damage::metadata_directory;
use super::ledger::all_partitions;
use super::offsets::Committer;
use super::stored_log::{LOG_DIRS, Snapshot, has_suffix};
use crate::fabric::NodeId;
use crate::faults::Fault;
use crate::hosts::End;
use crate::invariants::Violation;
use crate::missing_disks::LOOKS_AFTER_MS;
use crate::run::SETTLE_MS;
use crate::transactions::Router;
use crate::view::{NodeView, two_votes};
use crate::world::World;

/// The time between two checks for rest, each of which reads all disks.
const CHECK_EVERY_MS: u64 = 300;

fn unrest(why: String) -> Violation {
    Violation::new("REST", why)
}

impl World {
    /// Ends all faults, and checks the cluster at rest.
    pub(super) fn come_to_rest(&mut self) -> Result<(), Violation> {
        self.end_chaos();
        self.note(format_args!("the chaos is over"));
        self.clients.stop.store(true, Ordering::Relaxed);
        // No consumer reads now, so only the scrub can find the remaining damage.
        self.wait_for_rest(SETTLE_MS)?;
        self.restart_damaged_hosts()?;
        self.finish_undo()?;
        self.write_everywhere()?;
        self.wait_for_rest(SETTLE_MS)?;
        // The reading starts at the highest log start offset of the unharmed replicas.
        self.note_repairs();
        self.wait_for_topic_ids()?;
        self.read_everything()?;
        self.wait_until_idle()?;
        self.wait_for_rest(SETTLE_MS)
    }

    /// Waits until all replicas are in sync, equal and undamaged.
    pub(super) fn wait_for_rest(&mut self, patience_ms: u64) -> Result<(), Violation> {
        let until = self.now_ms + patience_ms;
        loop {
            self.look()?;
            let views = self.views();
            let checked = self.check_replicas(&views).and_then(|()| self.check_disks(&views));
            if checked.is_ok() || self.now_ms >= until {
                return checked;
            }
            self.restart_failed_disks()?;
            if self.now_ms > until - patience_ms / 2 {
                self.skip_last_copies()?;
            }
            self.run_for(CHECK_EVERY_MS)?;
        }
    }

    /// Runs `klamm log skip` for damage of which no replica has a good copy. Only records that were never acknowledged can
    /// be in this state, so the later checks still miss no record.
    fn skip_last_copies(&mut self) -> Result<(), Violation> {
        let asks_for_restart = |text: &str| text.contains("restart this broker");
        for node in 1..=self.scenario.nodes {
            let findings = self.findings(node).into_iter();
            for finding in
                findings.filter(|it| it.reason == "no replica has a good copy" || asks_for_restart(&it.reason))
            {
                let running = self.hosts[&node].running.as_ref();
                let Some(running) = running else { continue };
                let Some(context) = running.parts.lock().context.clone() else {
                    continue;
                };
                let request = SkipDamageRequest {
                    topic: finding.topic,
                    partition: finding.partition,
                    ..SkipDamageRequest::default()
                };
                self.note(format_args!("node {node} skips damage: {request:?}"));
                let (reply, mut replied) = oneshot::channel();
                let skip = async move { reply.send(context.replicas.skip_damage(&request).await) };
                running.scope.inside(|| drop(tokio::spawn(skip)));
                *self.faults.entry("skipped damage").or_default() += 1;
                self.run_for(CHECK_EVERY_MS)?;
                if replied
                    .try_recv()
                    .is_ok_and(|reply| asks_for_restart(&reply.error_message))
                {
                    self.as_operator(|world| world.shut_down(node, 20))?;
                }
            }
        }
        Ok(())
    }

    /// A failed log directory stays offline until its broker restarts.
    fn restart_failed_disks(&mut self) -> Result<(), Violation> {
        for node in 1..=self.scenario.nodes {
            let host = &self.hosts[&node];
            let context = host.running.as_ref().and_then(|it| it.parts.lock().context.clone());
            if host.ailing && host.heals_at.is_none() && context.is_some_and(|it| it.replicas.logs().any_offline()) {
                self.as_operator(|world| world.inflict(Fault::Kill(vec![(node, 20)])))?;
            }
        }
        Ok(())
    }

    /// A restart by the operator doesn't begin the chaos again, so the looks for missing disks go on.
    fn as_operator(&mut self, restart: impl FnOnce(&mut Self) -> Result<(), Violation>) -> Result<(), Violation> {
        let was_looking = self.operator_at.is_some();
        restart(self)?;
        self.operator_at = was_looking.then_some(self.now_ms + LOOKS_AFTER_MS);
        Ok(())
    }

    /// Restarts the nodes whose files were harmed, because some files are only read at startup.
    fn restart_damaged_hosts(&mut self) -> Result<(), Violation> {
        for node in self.keeping.damaged_hosts.clone() {
            if self.dice.random_bool(0.5) {
                self.as_operator(|world| world.inflict(Fault::Kill(vec![(node, 20)])))?;
            } else {
                self.as_operator(|world| world.shut_down(node, 20))?;
            }
            self.wait_for_rest(SETTLE_MS)?;
        }
        Ok(())
    }

    /// Follows the advice of a node that has exited because of damaged metadata. Returns false for any other exit.
    pub(crate) fn empty_damaged_metadata(&mut self, node: NodeId, failure: &str) -> bool {
        // A node that meets the damage while it runs gives the advice at its next start.
        let has_advice = failure.contains("empty the metadata log directory");
        if !self.keeping.damaged_voters.contains(&node) || !(has_advice || failure.contains("metadata log segment")) {
            return false;
        }
        self.note(format_args!("node {node} ends with its metadata: {failure}"));
        self.end(node, End::Kill, 100);
        if has_advice {
            self.empty_metadata(node);
        }
        true
    }

    /// Deletes the metadata log of a node that is down.
    pub(super) fn empty_metadata(&mut self, node: NodeId) {
        let Some(host) = self.hosts.get_mut(&node) else { return };
        // The directory is missing if the node hasn't started since its disk was wiped.
        let _ = host.disk.remove_dir_all(&metadata_directory());
        let _ = host.disk.sync_dir(Path::new(LOG_DIRS[0]));
        host.copy = None;
    }

    /// Checks the metadata, and the state of the running replicas.
    fn check_replicas(&self, views: &[NodeView]) -> Result<(), Violation> {
        let image = self.invariants.newest();
        let image = image.ok_or_else(|| unrest("there is no metadata".to_owned()))?;
        for node in self.hosts.keys() {
            let broker = image.broker(BrokerId(*node)).filter(|broker| !broker.fenced);
            let is_it = |view: &NodeView| view.node == *node && view.broker_epoch == broker.map(|it| it.epoch);
            if broker.is_none() || !views.iter().any(is_it) {
                return Err(unrest(format!("node {node} doesn't serve")));
            }
        }
        let ledger = self.keeping.ledger.lock();
        for (id, partition) in all_partitions(image)
            .iter()
            .filter_map(|id| Some((id, image.partition(*id)?)))
        {
            let name = ledger.name(*id);
            if partition.leader.is_none()
                || partition.is_reassigning()
                || partition.isr.len() < partition.replicas.len()
            {
                return Err(unrest(format!("{name} isn't whole: {partition:?}")));
            }
            let replicas: Vec<_> = views.iter().filter_map(|view| view.replicas.get(id)).collect();
            let end = replicas.iter().map(|replica| replica.log_end).max();
            if replicas.len() != partition.replicas.len()
                || replicas.iter().any(|it| Some(it.last_stable_offset) != end)
            {
                return Err(unrest(format!("{name} isn't stable up to its end: {replicas:?}")));
            }
        }
        if self.writing() > 0 {
            let last = ledger.last_refusal.map(|(id, code)| (ledger.name(id), code));
            let why = format!("a client's request doesn't succeed; the last refused batch: {last:?}");
            return Err(Violation::new("LIVE", why));
        }
        two_votes(views).map_or(Ok(()), |votes| Err(unrest(format!("a node keeps two votes, {votes}"))))
    }

    /// Checks the replicas' files and the brokers' findings.
    fn check_disks(&self, views: &[NodeView]) -> Result<(), Violation> {
        let ledger = self.keeping.ledger.lock();
        let mut audited = Vec::new();
        for view in views {
            let (node, host) = (view.node, &self.hosts[&view.node]);
            let disk = Snapshot::of(&host.disk);
            for replica in view.replicas.values() {
                audited.push((replica.id, ledger.audit(&disk, replica)?));
            }
            let entries = LOG_DIRS.iter().flat_map(|root| disk.list(Path::new(root)));
            let logs = entries.filter(|path| disk.is_directory(path) && *path != metadata_directory());
            let logs: Vec<_> = logs
                .filter(|path| !has_suffix(path, "-stray") && !has_suffix(path, "-delete"))
                .collect();
            // A power cut may leave the directory of a new log without any content.
            let has_records = |log: &Path| {
                disk.list(log)
                    .iter()
                    .any(|it| has_suffix(it, ".log") && !disk.read(it).is_empty())
            };
            let hosted = view.replicas.keys().filter_map(|id| disk.log(&ledger.name(*id)));
            let hosted: Vec<_> = hosted.map(|log| log.directory).collect();
            if let Some(log) = logs.iter().find(|log| !hosted.contains(log) && has_records(log)) {
                return Err(unrest(format!("node {node} has no replica for {log:?}")));
            }
            // A power cut may keep the first records of a new log, and lose its topic id.
            let may_set_aside = self.keeping.damaged_hosts.contains(&node) || host.cuts > 0;
            let may_stay = |topic: &str| {
                may_set_aside || TopicId::parse(topic).is_some_and(|id| ledger.undo.may_stay.contains(&id))
            };
            self.check_kept_logs(&ledger, node, &disk)?;
            // If all other nodes have restarted, none can tell that the end of a moved log was never committed (MOVED-3).
            let have_restarted = self.hosts.iter().all(|(other, host)| *other == node || host.lives > 1);
            let is_in_doubt = |reason: &str| have_restarted && reason.ends_with("which may have been acknowledged");
            let mut findings = self.findings(node).into_iter();
            if let Some(finding) = findings.find(|it| {
                it.kind() != FindingKind::LogSetAside || !(may_stay(&it.topic_id) || is_in_doubt(&it.reason))
            }) {
                return Err(unrest(format!("node {node} still reports {finding:?}")));
            }
        }
        for (id, own) in &audited {
            let mut others = audited.iter().filter(|(other, _)| other == id);
            others.try_for_each(|(_, other)| ledger.compare(own, other))?;
        }
        Ok(())
    }

    /// A start from a summary doesn't read the topic id, so it may need the scrub.
    fn wait_for_topic_ids(&mut self) -> Result<(), Violation> {
        let until = self.now_ms + SETTLE_MS;
        while self.check_topic_ids().is_err() && self.now_ms < until {
            self.run_for(CHECK_EVERY_MS)?;
        }
        self.check_topic_ids()
    }

    fn check_topic_ids(&self) -> Result<(), Violation> {
        for view in self.views() {
            let disk = Snapshot::of(&self.hosts[&view.node].disk);
            for id in view.replicas.keys() {
                let name = self.keeping.ledger.lock().name(*id);
                if disk.log(&name).and_then(|log| disk.topic_id(&log.directory)) != Some(id.topic_id) {
                    let why = format!("{name} on node {} has a damaged partition.metadata", view.node);
                    return Err(Violation::new("HEAL", why));
                }
            }
        }
        Ok(())
    }

    /// Checks that every partition accepts records.
    fn write_everywhere(&mut self) -> Result<(), Violation> {
        let (mut producer, partitions) = (self.producer(None), self.keeping.ledger.lock().partitions());
        self.perform("a last write to each partition", async move {
            for id in partitions {
                producer.send(id, &[(u32::MAX, true)]).await;
            }
        })
    }

    /// Reads all replicas and the group's offsets as a client.
    pub(super) fn read_everything(&mut self) -> Result<(), Violation> {
        let mut readers = Vec::new();
        for replica in self.views().iter().flat_map(|view| view.replicas.values()) {
            if !self.keeping.ledger.lock().is_internal(replica.id) {
                readers.push(self.reader().read_replica(replica.node, replica.id, replica.log_end));
            }
        }
        let mut committer = Committer {
            router: Router::new(self.clients.clone(), self.seed()),
            ledger: Arc::clone(&self.keeping.ledger),
        };
        self.perform("the reading of all replicas", async move {
            futures::future::join_all(readers).await;
            committer.check().await;
        })
    }
}
