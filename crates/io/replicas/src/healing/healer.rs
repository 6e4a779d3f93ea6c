//! The task that checks suspect segments, and leads each damaged replica through its repair.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

use metadata::proto::{Finding, FindingKind};
use storage::Damage;
use tokio::time::{Instant, sleep_until};
use types::{Offset, TopicIdPartition};

use super::repair::{Repair, Unrepaired};
use crate::manager::ReplicaManager;
use crate::partition::Partition;

/// The pause after a repair has failed. It doubles up to `PAUSE_MAX`.
const PAUSE_MIN: Duration = Duration::from_millis(100);
const PAUSE_MAX: Duration = Duration::from_secs(5);
/// After this many attempts, a replica whose log diverges from the leader's at the damage copies the whole log. Until
/// then a truncation may remove the damage. The same holds if the leader's log starts after the damage.
const DIVERGED_ATTEMPTS: u32 = 4;

/// A replica that is suspect or damaged.
#[derive(Debug)]
struct Patient {
    partition: Arc<Partition>,
    due: Instant,
    failures: u32,
    /// The offsets of the damage that is known, and whether the log has said that it can't be repaired.
    logged: BTreeMap<Offset, bool>,
}

pub(super) async fn run(replicas: Arc<ReplicaManager>) {
    let reports = &replicas.shared().damage;
    let mut patients: BTreeMap<TopicIdPartition, Patient> = BTreeMap::new();
    loop {
        for (id, segments) in reports.take_news() {
            let Some(partition) = replicas.partition(id) else {
                continue;
            };
            if partition.suspect(&segments) || segments.is_empty() {
                let patient = patients.entry(id).or_insert_with(|| Patient {
                    partition: Arc::clone(&partition),
                    due: Instant::now(),
                    failures: 0,
                    logged: BTreeMap::new(),
                });
                (patient.partition, patient.due) = (partition, Instant::now());
            }
        }
        match patients.iter_mut().min_by_key(|(_, patient)| patient.due) {
            None => reports.has_news.notified().await,
            Some((id, patient)) if patient.due <= Instant::now() => {
                let id = *id;
                if patient.treat(&replicas).await {
                    patients.remove(&id);
                }
            }
            Some((_, patient)) => tokio::select! {
                () = reports.has_news.notified() => {}
                () = sleep_until(patient.due) => {}
            },
        }
    }
}

impl Patient {
    /// Checks the suspect segments, and makes one attempt to repair. Returns whether nothing is left to do.
    async fn treat(&mut self, replicas: &Arc<ReplicaManager>) -> bool {
        let partition = Arc::clone(&self.partition);
        let is_hosted = replicas.hosts(&partition);
        if is_hosted && partition.lacks_files() {
            self.report(replicas, &[], None);
            self.pause();
            return replicas.replace_vanished(&partition).await;
        }
        let checked = if is_hosted {
            replicas.check_suspects(&partition).await
        } else {
            Some(Vec::new())
        };
        let Some(damage) = checked else {
            self.pause();
            return false;
        };
        if damage.is_empty() {
            self.report(replicas, &[], None);
            replicas.step_back(&partition, false).await;
            let is_done = !is_hosted || !partition.needs_healing();
            if is_done {
                // Damage may have stopped a truncation, which the follower doesn't retry by itself.
                replicas.follow_anew(&partition).await;
            }
            self.pause();
            return is_done;
        }
        if self.log_news(&damage) {
            self.failures = 0;
            self.report(replicas, &damage, None);
            replicas.step_back(&partition, true).await;
        }
        let mut repair = Repair::new(replicas, &partition);
        // A copy of the leader's whole log needs fewer assumptions, so it gets the first attempts.
        repair.may_splice = self.failures >= DIVERGED_ATTEMPTS;
        let mut unrepaired = Vec::new();
        for segment in damage.chunk_by(|one, next| one.segment == next.segment) {
            unrepaired.extend(repair.segment(segment).await.err());
        }
        let is_progress = unrepaired.len()
            < damage
                .iter()
                .map(|damage| damage.segment)
                .collect::<BTreeSet<_>>()
                .len();
        if let Some(why) = unrepaired.first().filter(|_| !is_progress) {
            self.on_failure(replicas, &mut repair, &damage, why).await;
        } else {
            replicas.follow_anew(&partition).await;
            self.due = Instant::now();
        }
        false
    }

    async fn on_failure(
        &mut self,
        replicas: &Arc<ReplicaManager>,
        repair: &mut Repair<'_>,
        damage: &[Damage],
        why: &Unrepaired,
    ) {
        let copies_all = match why {
            Unrepaired::CompactedApart { is_leader } => *is_leader,
            Unrepaired::Diverged | Unrepaired::DeletedOnLeader => self.failures >= DIVERGED_ATTEMPTS,
            Unrepaired::NoCopy { .. }
            | Unrepaired::StartsEarlier(_)
            | Unrepaired::CoordinatorAwaits
            | Unrepaired::Failed(_) => false,
        };
        if copies_all && repair.leader_is_whole().await {
            replicas.step_back(&self.partition, true).await;
            if repair.start_anew().await {
                repair.report_event("began to copy the leader's whole log", false);
                self.due = Instant::now();
                return;
            }
        } else {
            // A replica without a source of repair follows again, so that old damage doesn't stop the producers (HEAL-1).
            let waits_for_leader = match why {
                Unrepaired::NoCopy { leader_is_silent, .. } => *leader_is_silent,
                // A leader stays stepped back, so that a replica with the records takes over.
                _ => self.partition.status().is_leader,
            };
            replicas.step_back(&self.partition, waits_for_leader).await;
        }
        self.pause();
        self.report(replicas, damage, Some(why));
        for damage in damage.iter().filter(|_| self.failures > DIVERGED_ATTEMPTS) {
            if self.logged.insert(damage.offsets.start, true) != Some(true) {
                repair.report_event("can't repair damaged records", true);
                tracing::error!(
                    partition = %self.partition.name(), first_offset = %damage.offsets.start,
                    end_offset = %damage.offsets.end, reason = %why, effect = "consumers stop at these offsets",
                    hint = "run klamm cluster describe", "damaged records can't be repaired"
                );
            }
        }
    }

    /// Logs the damage that is new. Returns whether there is any.
    fn log_news(&mut self, damage: &[Damage]) -> bool {
        let known = std::mem::take(&mut self.logged);
        let mut has_news = false;
        for damage in damage {
            let is_logged = known.get(&damage.offsets.start).copied();
            self.logged.insert(damage.offsets.start, is_logged.unwrap_or(false));
            if is_logged.is_none() {
                has_news = true;
                tracing::warn!(
                    partition = %self.partition.name(), segment_base_offset = %damage.segment,
                    byte_position = damage.bytes.start, first_offset = %damage.offsets.start,
                    end_offset = %damage.offsets.end, reason = damage.reason,
                    effect = "the replica repairs them from another one", "found damaged records"
                );
            }
        }
        has_news
    }

    fn report(&self, replicas: &ReplicaManager, damage: &[Damage], why: Option<&Unrepaired>) {
        let (partition, name) = (&self.partition, self.partition.name());
        let reason = why.map_or_else(|| "the repair is under way".to_owned(), ToString::to_string);
        let findings = damage.iter().map(|damage| Finding {
            reason: reason.clone(),
            ..partition.finding(damage.offsets.clone())
        });
        let shared = replicas.shared();
        shared
            .findings
            .set(FindingKind::RecordsDamaged, &name, findings.collect());
        let count = shared.findings.count(FindingKind::RecordsDamaged);
        shared
            .metrics
            .damaged_ranges
            .set(i64::try_from(count).unwrap_or(i64::MAX));
    }

    fn pause(&mut self) {
        self.due = Instant::now()
            + PAUSE_MIN
                .saturating_mul(2_u32.saturating_pow(self.failures))
                .min(PAUSE_MAX);
        self.failures = self.failures.saturating_add(1);
    }
}

impl ReplicaManager {
    /// Checks the replica's suspect segments. Returns all known damage, or `None` if the disk has failed.
    pub(super) async fn check_suspects(&self, partition: &Arc<Partition>) -> Option<Vec<Damage>> {
        for segment in partition.suspects() {
            self.check_segment(partition, segment, None).await?;
        }
        self.on_disk_of(partition, Partition::note_damage).await?.ok()
    }

    /// Runs work that blocks on the replica's disk. `None` if its directory goes offline.
    pub async fn on_disk_of<T: Send + 'static>(
        &self,
        partition: &Arc<Partition>,
        work: impl FnOnce(&Partition) -> T + Send + 'static,
    ) -> Option<T> {
        let (directory, partition) = (partition.directory(), Arc::clone(partition));
        let work = self.reads_of(directory).run(move || work(&partition));
        self.unless_offline(directory, work).await
    }

    /// Stops or resumes the replica's following. While it is stopped, heartbeats report the replica as damaged.
    pub(super) async fn step_back(self: &Arc<Self>, partition: &Arc<Partition>, steps_back: bool) {
        if self.shared().damage.set_stepping_back(partition.id(), steps_back) {
            self.follow_anew(partition).await;
        }
    }
}
