//! The clients of a run with the audit trail, and the comparison of their acknowledgements with the trail.

use std::ops::RangeInclusive;
use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::Duration;

use admin::audit::{AUDIT_TOPIC, AuditQuery, AuditTrail, OcsfRecord};
use admin::brokers::Brokers;
use client::{PRODUCE_WITH_NAMES, produce_request, produced_in, str_bytes, topic_name};
use metadata::proto::AuditKind;
use parking_lot::Mutex;
use rand::RngExt;
use records::{BatchBuilder, NewRecord};
use types::{Offset, TimestampMs};

use crate::clients::{CREATE_MS, Client, TOPIC, configuration, deletion};
use crate::clock::{EPOCH_MS, SKEW_MS};
use crate::invariants::Violation;
use crate::procedures::procedure;
use crate::run;
use crate::view::{newest_image, partitions_of};
use crate::world::{Scenario, Workload, World};

pub(crate) const SETTINGS: &str = "authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer\n\
    super.users=User:ANONYMOUS\n\
    klamm.audit.interval.ms=3000\n";
/// Longer than an interval, and than the report after it.
const LAST_SUMS_MS: u64 = 5_000;
const ANSWER: Duration = Duration::from_secs(4);
const GROUP_RESOURCE: i8 = 32;
/// A sum has the time of the node's next look at it, which a stalled report delays.
const SUM_DELAY_MS: i64 = 10_000;

/// What a client has done.
#[derive(Debug)]
enum Deed {
    /// It has changed the settings of this group.
    Configured(String),
    /// It has deleted the records before this offset.
    Deleted(i64),
    Wrote,
}

/// A deed that was acknowledged, with the wall-clock times of its request.
#[derive(Debug)]
struct Acknowledged {
    deed: Deed,
    during: RangeInclusive<i64>,
}

type Ledger = Arc<Mutex<Vec<Acknowledged>>>;

impl Scenario {
    /// The scenario for this seed, with the clients of the audit trail instead of the ordinary ones.
    #[must_use]
    pub fn with_audit(seed: u64) -> Self {
        let mut scenario = Self {
            workload: Workload::Audit,
            chaos_ms: 8_000,
            churn: false,
            synced: true,
            ..Self::from_seed(seed)
        };
        scenario.faults.restores = false;
        scenario
    }
}

/// Runs the phases. `middle` injects faults.
pub(crate) fn live(world: &mut World, middle: fn(&mut World) -> Result<(), Violation>) -> Result<(), Violation> {
    let (clients, seed, ledger) = (world.clients.clone(), world.seed(), Ledger::default());
    let creation = async move { clients.create_topic(seed, TOPIC, 1, &[], None).await };
    world.perform("the creation of the topic", creation)?;
    for name in 0..2 {
        let client = Client::new(world.clients.clone(), world.seed());
        world.start_client(act(client, name, Arc::clone(&ledger)));
    }
    world.wait("the trail doesn't begin", has_written_all)?;
    middle(world)?;
    world.end_chaos();
    world.clients.stop.store(true, Ordering::Relaxed);
    world.wait("the cluster doesn't recover", |it| {
        it.writing() == 0 && it.all_in_sync()
    })?;
    world.run_for(LAST_SUMS_MS)?;
    world.wait("the topic doesn't take the trail", has_written_all)?;

    let connection = world.connection();
    let search = procedure(async move {
        let query = AuditQuery {
            limit: usize::MAX,
            ..AuditQuery::default()
        };
        query.search(&mut Brokers::reach(&connection).await?).await
    });
    let trail = match world.perform("klamm audit", search)? {
        Ok(Some(trail)) => trail,
        other => return Err(Violation::new("LIVE", format!("klamm audit has failed: {other:?}"))),
    };
    let ledger = ledger.lock();
    (world.counts.acked, world.counts.consumed) = (ledger.len() as u64, trail.records.len());
    world.faults.insert("audit gap", trail.gaps);
    compare(&ledger, &trail)
}

/// Injects random faults, or bursts of them that also hit the writes of the trail.
pub(crate) fn chaos(world: &mut World) -> Result<(), Violation> {
    if world.scenario.seed.is_multiple_of(3) {
        return run::chaos(world);
    }
    let written = |world: &World| {
        let image = newest_image(&world.views());
        image.map_or(0, |image| image.audit().state().written as usize)
    };
    world.bursts(&[AUDIT_TOPIC, AUDIT_TOPIC, "__cluster_metadata"], written)
}

fn has_written_all(world: &World) -> bool {
    newest_image(&world.views()).is_some_and(|image| {
        let mut partitions = partitions_of(&image, AUDIT_TOPIC).into_iter();
        partitions.any(|id| image.partition(id).is_some_and(|it| it.isr.len() == 3))
            && (image.audit().waiting_count() == 0 || !world.clients.stopping())
    })
}

async fn act(mut client: Client, name: u32, ledger: Ledger) {
    // Each client deletes only before its own records, so each deletion has its own text.
    let mut last_written = None;
    for round in 0.. {
        if client.clients.stopping() {
            return;
        }
        let began = wall_ms(&client);
        let deed = match (client.dice.random_range(0..2), last_written.take()) {
            (0, kept) => {
                last_written = kept;
                configure(&mut client, format!("g-{name}-{round}")).await
            }
            (_, Some(offset)) => delete(&mut client, offset).await,
            (_, None) => {
                last_written = write(&mut client).await;
                last_written.map(|_| Deed::Wrote)
            }
        };
        match deed {
            Some(deed) => {
                let during = began - SKEW_MS..=wall_ms(&client) + SKEW_MS;
                ledger.lock().push(Acknowledged { deed, during });
            }
            None => client.refresh().await,
        }
        client.rest(10..80).await;
    }
}

fn wall_ms(client: &Client) -> i64 {
    EPOCH_MS + client.clients.now_ms().cast_signed()
}

async fn configure(client: &mut Client, group: String) -> Option<Deed> {
    let request = configuration(
        GROUP_RESOURCE,
        str_bytes(&group),
        &[("share.auto.offset.reset", "earliest")],
    );
    let node = client.any_broker();
    let answer = client.call(node, 1, &request, ANSWER).await.ok()?;
    (answer.responses.first()?.error_code == 0).then_some(Deed::Configured(group))
}

async fn delete(client: &mut Client, offset: i64) -> Option<Deed> {
    let request = deletion(topic_name(TOPIC), 0, Offset(offset));
    let node = client.find_leader(0).await?.node;
    let answer = client.call(node, 2, &request, ANSWER).await.ok()?;
    let result = answer.topics.first()?.partitions.first()?;
    (result.error_code == 0 && result.low_watermark == offset).then_some(Deed::Deleted(offset))
}

async fn write(client: &mut Client) -> Option<i64> {
    let record = NewRecord::new(TimestampMs(wall_ms(client)), "k", "v");
    let request = produce_request(TOPIC, 0, BatchBuilder::new().with(record).finish().ok()?, CREATE_MS);
    let node = client.find_leader(0).await?.node;
    let result = produced_in(client.call(node, PRODUCE_WITH_NAMES, &request, ANSWER).await.ok()?)?;
    (result.error_code == 0).then_some(result.base_offset)
}

fn compare(ledger: &[Acknowledged], trail: &AuditTrail) -> Result<(), Violation> {
    for (record, sequence) in trail.records.iter().zip(1..) {
        if record.metadata.sequence != sequence {
            return Err(Violation::new(
                "AUDITING-2",
                format!("record {sequence} of the topic is {record:?}"),
            ));
        }
    }
    let of_kind = |kind| trail.records.iter().filter(move |it| it.kind() == Some(kind));
    let overlaps = |record: &OcsfRecord, during: &RangeInclusive<i64>, delay_ms: i64| {
        record.start_time.unwrap_or(record.time) - delay_ms <= *during.end() && *during.start() <= record.time
    };
    for acknowledged @ Acknowledged { deed, during } in ledger {
        let in_gap = |delay_ms| of_kind(AuditKind::Gap).any(|gap| overlaps(gap, during, delay_ms));
        let mut changes = of_kind(AuditKind::Change).filter(|it| it.may_be_by("ANONYMOUS"));
        let (promise, is_kept) = match deed {
            Deed::Configured(group) => (
                "AUDITING-1",
                changes.filter(|it| it.may_concern("group", group)).count() == 1,
            ),
            Deed::Deleted(offset) => {
                let text = format!("before offset {offset} in");
                ("AUDITING-3", changes.any(|it| it.message.contains(&text)) || in_gap(0))
            }
            Deed::Wrote => {
                let is_summed = of_kind(AuditKind::Write).any(|sum| overlaps(sum, during, SUM_DELAY_MS));
                ("AUDITING-3", is_summed || in_gap(0))
            }
        };
        if !is_kept {
            return Err(Violation::new(
                promise,
                format!("the trail doesn't have {acknowledged:?} once"),
            ));
        }
    }
    let writes = ledger.iter().filter(|it| matches!(it.deed, Deed::Wrote)).count() as u64;
    let summed: u64 = of_kind(AuditKind::Write).map(|sum| sum.count).sum();
    if summed < writes && trail.gaps == 0 {
        return Err(Violation::new(
            "AUDITING-3",
            format!("{summed} of {writes} writes are counted, without a gap"),
        ));
    }
    Ok(())
}
