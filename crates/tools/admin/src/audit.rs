//! Searches the audit trail, and says what the result may lack.

use std::collections::VecDeque;
use std::time::Duration;

use anyhow::{Context as _, Result, bail, ensure};
use client::{FETCH_WITH_NAMES, Isolation, RangeReader, fetch_partition, fetch_request, fetched_in, obey_throttle};
pub use metadata::audit::{AUDIT_TOPIC, KINDS, OcsfRecord};
use metadata::proto::{AuditCall, AuditKind, AuditRecord, AuditReply};
use serde::Serialize;
use tokio::time::{Instant, sleep};
use types::{ErrorCode, TimestampMs};
use wire::OwnCall as _;

use crate::brokers::Brokers;
use crate::error_advice::accepted;
use crate::groups::{EARLIEST, LATEST, leaders_of, offsets_at};
use crate::mirrors::bytes_text;
use crate::words::{thousands, utc_text};

/// Why a search has no result at all.
pub const NO_TRAIL: &str = "A cluster keeps an audit trail if it runs Klamm with an authorizer, has finished its upgrade, and \
                            doesn't set klamm.audit.enable=false";
/// The permission that a search needs.
pub const NEEDED_ACL: &str = "Read on the topic __klamm_audit, by its whole name";

const FETCH_BYTES: i32 = 256 << 10;
const BATCH_BYTES_MAX: usize = 8 << 20;
/// How long a search waits for the records that are on their way to the topic.
const WRITE_WAIT: Duration = Duration::from_secs(3);
const POLL: Duration = Duration::from_millis(50);
/// A record's time and the time of its append come from different clocks.
const CLOCK_MARGIN_MS: i64 = 300_000;

/// What to search for. A gap always matches, because anything may be missing in it.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct AuditQuery {
    /// The earliest time.
    pub since_ms: i64,
    /// With or without `User:`.
    pub user: Option<String>,
    /// It also matches the topic's schemas and ACLs.
    pub topic: Option<String>,
    /// A group.
    pub group: Option<String>,
    /// Names of [`KINDS`]. Empty means all.
    pub kinds: Vec<String>,
    /// The most records of the result. The newest stay.
    pub limit: usize,
}

/// The result of a search.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize)]
#[serde(rename_all = "camelCase")]
pub struct AuditTrail {
    /// In the order of the trail. Their texts come from clients.
    pub records: VecDeque<OcsfRecord>,
    /// The number of older matches that the limit has left out.
    pub omitted: u64,
    /// The number of gaps in the searched time, also among the omitted records.
    pub gaps: u64,
    /// The time of the topic's oldest record.
    pub kept_since_ms: Option<i64>,
    /// Sentences on what the topic doesn't have yet.
    pub cautions: Vec<String>,
}

impl AuditQuery {
    /// Reads the topic from the query's time to its end. `None` if the cluster has never kept a trail.
    pub async fn search(&self, brokers: &mut Brokers) -> Result<Option<AuditTrail>> {
        let Some(status) = settled_status(brokers).await? else {
            return Ok(None);
        };
        let mut trail = AuditTrail {
            cautions: cautions(&status),
            ..AuditTrail::default()
        };
        if status.state.unwrap_or_default().written == 0 {
            return Ok(Some(trail));
        }
        let leaders = leaders_of(brokers, Some(&[AUDIT_TOPIC])).await?;
        let (place, leader) = leaders
            .iter()
            .next()
            .with_context(|| format!("{AUDIT_TOPIC} doesn't exist"))?;
        let mut offsets = [None; 3];
        let times = [EARLIEST, self.since_ms.saturating_sub(CLOCK_MARGIN_MS).max(0), LATEST];
        for (offset, time) in offsets.iter_mut().zip(times) {
            match offsets_at(brokers, &leaders, [place], time).await?.remove(place) {
                Some(Ok(found)) => *offset = found,
                _ => bail!("no leader reports the offsets of {AUDIT_TOPIC}; see `klamm cluster describe`"),
            }
        }
        let [Some(start), from, Some(end)] = offsets else {
            bail!("the leader of {AUDIT_TOPIC} reports no offsets");
        };
        let mut oldest = RangeReader::new(start..end.min(start + 1));
        while !oldest.left.is_empty() {
            let first = next_records(brokers, *leader, &mut oldest).await?;
            trail.kept_since_ms = first.first().map(|record| record.time);
        }
        let (mut reader, mut previous) = (RangeReader::new(from.unwrap_or(end)..end), None);
        while !reader.left.is_empty() {
            for record in next_records(brokers, *leader, &mut reader).await? {
                let hole = previous.and_then(|previous| hole_before(&record, previous));
                previous = Some(Place {
                    sequence: record.metadata.sequence,
                    time_ms: record.time,
                });
                for record in hole.into_iter().chain([record]) {
                    self.add(&mut trail, record);
                }
            }
        }
        Ok(Some(trail))
    }

    fn add(&self, trail: &mut AuditTrail, record: OcsfRecord) {
        let is_gap = record.kind() == Some(AuditKind::Gap);
        if record.time >= self.since_ms && (is_gap || self.matches(&record)) {
            trail.gaps += u64::from(is_gap);
            trail.records.push_back(record);
            if trail.records.len() > self.limit {
                trail.records.pop_front();
                trail.omitted += 1;
            }
        }
    }

    fn matches(&self, record: &OcsfRecord) -> bool {
        let user = self.user.as_deref().map(|it| it.strip_prefix("User:").unwrap_or(it));
        let concerns = |kind: &str, name: &Option<String>| name.as_ref().is_none_or(|it| record.may_concern(kind, it));
        (self.kinds.is_empty() || self.kinds.contains(&record.metadata.event_code))
            && user.is_none_or(|user| record.may_be_by(user))
            && concerns("topic", &self.topic)
            && concerns("group", &self.group)
    }
}

/// For example "User:ann from 10.0.0.1 (billing-3)". `None` for a gap.
pub fn author(record: &OcsfRecord) -> Option<String> {
    let mut text = record.principal()?.to_owned();
    text.extend(
        record
            .src_endpoint
            .iter()
            .flat_map(|it| &it.ip)
            .map(|ip| format!(" from {ip}")),
    );
    text.extend(
        record
            .actor
            .iter()
            .flat_map(|it| &it.app_name)
            .map(|id| format!(" ({id})")),
    );
    Some(text)
}

/// For example "12 times, 3 KiB, since 2027-01-09T10:00:00Z". Empty for something that happened once.
pub fn amounts(record: &OcsfRecord) -> String {
    let count = (record.count > 1).then(|| format!("{} times", thousands(record.count)));
    let bytes = record.unmapped.map(|it| bytes_text(it.bytes));
    let since = earlier_start(record).map(|ms| format!("since {}", to_second(ms)));
    Vec::from_iter([count, bytes, since].into_iter().flatten()).join(", ")
}

/// The start of a sum or a gap, unless it is in the same second as the end.
pub fn earlier_start(record: &OcsfRecord) -> Option<i64> {
    record.start_time.filter(|ms| ms / 1_000 != record.time / 1_000)
}

/// A time without its milliseconds.
pub fn to_second(ms: i64) -> String {
    utc_text(ms - ms.rem_euclid(1_000))
}

/// The status once the topic has all that was recorded before this call, or after a short wait.
async fn settled_status(brokers: &mut Brokers) -> Result<Option<AuditReply>> {
    let (deadline, mut wanted) = (Instant::now() + WRITE_WAIT, None);
    loop {
        let response = brokers.call_any(&AuditCall {}.request()).await?;
        let mut reply = AuditCall::reply_in(&response)?.unwrap_or_default();
        checked(i16::try_from(reply.error_code)?)?;
        let state = reply.state.unwrap_or_default();
        if state.last == 0 {
            return Ok(None);
        }
        let has_all = state.written >= *wanted.get_or_insert(state.last);
        if has_all {
            reply.waiting = 0;
        }
        if has_all || Instant::now() >= deadline {
            return Ok(Some(reply));
        }
        sleep(POLL).await;
    }
}

fn checked(code: i16) -> Result<()> {
    let is_denied = code == ErrorCode::TopicAuthorizationFailed.code();
    let need = is_denied.then(|| format!("it needs {NEEDED_ACL}"));
    accepted("reading the audit trail", code, need.as_deref())
}

fn cautions(status: &AuditReply) -> Vec<String> {
    let (state, mut cautions) = (status.state.unwrap_or_default(), Vec::new());
    if !state.is_on {
        cautions.push("The audit trail is turned off.".to_owned());
    }
    if status.is_stale {
        cautions.push("The broker reaches no active controller, so the newest records may be missing.".to_owned());
    }
    if status.waiting > 0 {
        let (waiting, dropped) = (status.waiting, state.dropped);
        cautions.push(format!(
            "Records that {AUDIT_TOPIC} hasn't taken yet: {waiting}. Dropped meanwhile: {dropped}."
        ));
    }
    for source in status.silent.iter().filter(|_| state.is_on) {
        let (id, since) = (source.node_id, to_second(source.complete_ms));
        cautions.push(format!(
            "Broker {id} is down or keeps no trail. What it has seen since {since} may be missing."
        ));
    }
    if let Some(complete_ms) = status.complete_ms.filter(|_| state.is_on) {
        let since = to_second(complete_ms);
        cautions.push(format!(
            "What has repeated since {since} is summed when its interval ends."
        ));
    }
    cautions
}

/// The records of the next response.
async fn next_records(brokers: &mut Brokers, leader: i32, reader: &mut RangeReader) -> Result<Vec<OcsfRecord>> {
    let start = reader.left.start;
    let request = fetch_request(
        AUDIT_TOPIC,
        vec![fetch_partition(0, start, FETCH_BYTES)],
        Isolation::Uncommitted,
    );
    let response = brokers.call_up_to(leader, &request, FETCH_WITH_NAMES).await?;
    if obey_throttle(&response, Duration::MAX).await {
        return Ok(Vec::new());
    }
    let fetched = fetched_in(response)
        .next()
        .context("the Fetch response has no partition")?;
    checked(fetched.error_code)?;
    reader.on_fetched(fetched);
    let mut records = Vec::new();
    while let Some(batch) = reader.next_batch()? {
        for record in batch.records_within(BATCH_BYTES_MAX)? {
            let record = record?;
            let parsed = serde_json::from_slice(record.value.as_deref().unwrap_or_default());
            records.push(
                parsed.with_context(|| format!("offset {} of {AUDIT_TOPIC} has no audit record", record.offset))?,
            );
        }
    }
    ensure!(
        reader.left.start > start,
        "{AUDIT_TOPIC} returns no records at offset {start}"
    );
    Ok(records)
}

#[derive(Clone, Copy)]
struct Place {
    sequence: u64,
    time_ms: i64,
}

/// A gap for sequences that the topic lacks, such as those of damaged records that an operator has skipped.
fn hole_before(record: &OcsfRecord, previous: Place) -> Option<OcsfRecord> {
    let missing = record
        .metadata
        .sequence
        .saturating_sub(previous.sequence)
        .saturating_sub(1);
    (missing > 0 && record.kind() != Some(AuditKind::Gap)).then(|| {
        let text = format!(
            "{AUDIT_TOPIC} lacks {missing} records after sequence {}",
            previous.sequence
        );
        OcsfRecord::from(&AuditRecord::gap(previous.time_ms, text).at(TimestampMs(record.time)))
    })
}

#[cfg(test)]
mod tests {
    use metadata::proto::AuditResource;

    use super::*;

    fn record(sequence: u64, principal: &str, topic: &str) -> OcsfRecord {
        OcsfRecord::from(&AuditRecord {
            sequence,
            principal: principal.to_owned(),
            time_ms: sequence.cast_signed(),
            ..AuditRecord::new(AuditKind::Read, "Read", "").on(AuditResource::new("topic", topic))
        })
    }

    #[test]
    fn a_search_keeps_gaps_prefixes_and_the_sums_that_may_hide_a_match() {
        let query = AuditQuery {
            since_ms: 2,
            user: Some("User:ann".to_owned()),
            topic: Some("pay.cards".to_owned()),
            limit: 3,
            ..AuditQuery::default()
        };
        let (mut trail, after) = (AuditTrail::default(), |sequence| Place { sequence, time_ms: 1 });
        assert_eq!(hole_before(&record(2, "", ""), after(1)), None);
        let all = [
            record(1, "User:ann", "pay.cards"),
            hole_before(&record(2, "", ""), after(0)).unwrap(),
            record(3, "User:ann", "pay.cards"),
            record(4, "User:anna", "pay.cards"),
            record(5, "User:ann", "pay.card"),
            record(6, "User:ann", "pay.*"),
            record(7, "*", "*"),
        ];
        for record in all {
            query.add(&mut trail, record);
        }
        let times = Vec::from_iter(trail.records.iter().map(|it| it.time));
        assert_eq!((times, trail.gaps, trail.omitted), (vec![3, 6, 7], 1, 1));
    }
}
