//! Reads both logs for the partitions that have met a gap. `mirror::Audit` has the rules.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use futures::StreamExt;
use futures::stream::FuturesUnordered;
use mirror::{Audit, AuditStep, BareEnd, Doubt, LocalLog, OpenTransaction, Problem, Proof, SourceLeader};
use partition::IsolationLevel;
use replicas::ReadRequest;
use tokio::time::{sleep, timeout};
use types::{ErrorCode, LeaderEpoch, Offset, TopicPartition};

use super::led::Led;
use crate::Mirrors;
use crate::running::Running;
use crate::source::Source;

/// The audits of one mirror at a time. Each may take 25 MB.
const AUDITS_MAX: usize = 4;
/// The bytes of one read.
const READ_BYTES: i32 = 1 << 20;
/// How often the partitions are looked at without a reason.
const INTERVAL: Duration = Duration::from_secs(1);
/// The attempts to read this cluster's log, and the pause between them. It waits for the bucket.
const OWN_READS: (usize, Duration) = (500, Duration::from_millis(20));

pub(super) async fn audit_gaps(mirrors: &Mirrors, mirror: &Running) {
    let (mut audits, mut busy) = (FuturesUnordered::new(), BTreeSet::new());
    loop {
        for led in mirror.led(mirrors) {
            let (doubt, leader) = {
                let state = led.state.lock();
                let doubt = state.following.doubt(mirrors.now());
                (doubt, doubt.and_then(|_| state.leader.clone()))
            };
            if let Some((doubt, leader)) = doubt.zip(leader)
                && busy.len() < AUDITS_MAX
                && let Some(log) = led.log()
                && led.partition.gauges().high_watermark >= log.end
                && busy.insert(led.name.clone())
            {
                audits.push(
                    Auditor {
                        mirrors,
                        mirror,
                        led,
                        leader,
                        log,
                    }
                    .run(doubt),
                );
            }
        }
        tokio::select! {
            biased;
            Some(name) = audits.next() => { busy.remove(&name); }
            _ = timeout(INTERVAL, mirror.fetching.gaps.notified()) => {}
        }
    }
}

struct Auditor<'a> {
    mirrors: &'a Mirrors,
    mirror: &'a Running,
    led: Arc<Led>,
    leader: SourceLeader,
    log: LocalLog,
}

impl Auditor<'_> {
    async fn run(self, doubt: Doubt) -> TopicPartition {
        let began = self.mirrors.now();
        let outcome = self.audit(doubt).await;
        if self.is_current() {
            let during = began..self.mirrors.now();
            self.led
                .update(self.mirror, |state| state.following.on_audit(outcome, &during));
        }
        self.led.name.clone()
    }

    /// A pause, an append or another leader on either side ends the audit.
    fn is_current(&self) -> bool {
        self.led.log().is_some_and(|log| log.end == self.log.end)
            && self.led.state.lock().leader.as_ref() == Some(&self.leader)
    }

    async fn audit(&self, doubt: Doubt) -> Result<Option<Proof>, Problem> {
        let setup = self.mirror.setup(self.mirrors).await;
        let setup = setup.map_err(|refusal| Problem::Unreachable(refusal.message))?;
        let (source, place, mut bare_end) = (&setup.source, (&self.led.name, &self.leader), None);
        if let Doubt::NoBatch(from) = doubt {
            let (offsets, records) = source.read(place, from, 1).await?;
            if !records.is_empty() || offsets.end <= from {
                return Ok(None);
            }
            let epoch = self.epoch_below(source, offsets.end).await?;
            bare_end = Some(BareEnd {
                from,
                end: offsets.end,
                epoch,
            });
        }
        let decoders = self.mirrors.shared.budgets.decoders.clone();
        let mut audit = Audit::new(
            self.log,
            &self.open_transactions(),
            self.leader.epoch,
            bare_end,
            decoders,
        );
        let mut step = AuditStep::Source(self.log.end);
        while self.is_current() {
            let (of_source, records) = match step {
                AuditStep::Proven(proof) => return Ok(Some(proof)),
                AuditStep::Horizon => {
                    step = audit.on_horizon(source.removal_horizon(&self.led.name, &self.leader).await?)?;
                    continue;
                }
                AuditStep::Own(from) => (None, self.read_own(from).await?),
                AuditStep::Source(from) => {
                    let (offsets, records) = source.read(place, from, READ_BYTES).await?;
                    // Without compaction, the records are on their way from the source's remote storage.
                    if records.is_empty() && from < offsets.end && !self.led.is_compacted() {
                        return Err(Problem::Refused(ErrorCode::OffsetNotAvailable));
                    }
                    self.mirrors.replicas.throttle_mirror(records.len()).await;
                    (Some((from, offsets)), records)
                }
            };
            let job = move || {
                let step = match of_source {
                    Some((from, offsets)) => audit.on_source(from, offsets, &records),
                    None => audit.on_own(&records),
                };
                step.map(|step| (audit, step))
            };
            let done = self.mirrors.replicas.pool().run(job).await;
            (audit, step) = done.ok_or_else(|| Problem::Local("the broker stops".to_owned()))??;
        }
        Ok(None)
    }

    fn open_transactions(&self) -> Vec<OpenTransaction> {
        let status = self.led.partition.mirrored_status().unwrap_or_default();
        let open = status.open_transactions.iter().map(|entry| OpenTransaction {
            producer_id: entry.producer_id,
            first_offset: entry.current_txn_first_offset.unwrap_or_default(),
        });
        open.collect()
    }

    async fn read_own(&self, from: Offset) -> Result<Bytes, Problem> {
        let request = ReadRequest {
            from,
            max_bytes: READ_BYTES as usize,
            min_one: true,
            leader_epoch: Some(self.led.epoch),
            last_fetched_epoch: None,
            from_follower: false,
            isolation: IsolationLevel::ReadUncommitted,
        };
        for _ in 0..OWN_READS.0 {
            let read = self.mirrors.reader.read(&self.led.partition, &request).await;
            let records = read
                .map_err(|error| Problem::Local(error.to_string()))?
                .records
                .concat();
            if !records.is_empty() {
                return Ok(records.into());
            }
            sleep(OWN_READS.1).await;
        }
        Ok(Bytes::new())
    }

    /// The source's first leader epoch that reaches `end`.
    async fn epoch_below(&self, source: &Source, end: Offset) -> Result<LeaderEpoch, Problem> {
        let leaders = BTreeMap::from([(self.led.name.clone(), self.leader.clone())]);
        let (mut asked, mut found) = (self.leader.epoch, None);
        while asked >= self.log.last_epoch.unwrap_or(LeaderEpoch(0)) {
            let epochs = BTreeMap::from([(self.led.name.clone(), asked)]);
            let answer = source.epoch_ends(&leaders, &epochs).await.remove(&self.led.name);
            let answer = answer.ok_or(Problem::NoLeader)??;
            if answer.end_offset < end {
                break;
            }
            let epoch = answer.epoch.min(asked);
            (asked, found) = (LeaderEpoch(epoch.0.saturating_sub(1)), Some(epoch));
        }
        found.ok_or(Problem::Refused(ErrorCode::OffsetNotAvailable))
    }
}
