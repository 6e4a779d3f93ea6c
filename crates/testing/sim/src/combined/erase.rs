//! ERASE: `klamm erase` runs under faults, while a producer writes the same keys.
//!
//! A record of an erased key is *doomed* if it was acknowledged before the command's last run began. It is *spared* if it
//! was sent after that run. Records of other keys are spared, too. No doomed record may be served or stored afterwards,
//! through all later episodes, and no spared one may be lost.
//!
//! A standby gets the same command after its source. It is judged when it has taken over the clients.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

use admin::brokers::Brokers;
use admin::erase::{Erasing, PlaceState, erasure_status};
use bytes::Bytes;
use parking_lot::Mutex;
use rand::RngExt;
use records::{BatchBuilder, NewRecord, Tail, batches};
use types::Offset;
use wire::messages::fetch_request::{FetchPartition, FetchTopic};
use wire::messages::produce_request::{PartitionProduceData, TopicProduceData};
use wire::messages::{FetchRequest, ProduceRequest, TopicName};

use super::course::Course;
use crate::clients::{COMMIT_MS, values_of};
use crate::fabric::NodeId;
use crate::features::Feature;
use crate::keeping::all_files;
use crate::mirror::{A, Actor, B, Crew, Outcome, ensure};
use crate::procedures::{Interruption, Procedure, procedure};
use crate::world::World;

pub(crate) const PEOPLE: &str = "people";
const PARTITIONS: i32 = 2;
const KEYS: u64 = 5;
const ANSWER: Duration = Duration::from_millis(500);
/// The journal drops its files within a minute.
const STATUS_ROUNDS: usize = 90;
const VALUE_PREFIX: &str = "personal-";

/// An acknowledged record.
#[derive(Debug, Clone)]
struct Acked {
    place: (i32, Offset),
    key: u64,
    value: String,
}

#[derive(Debug, Default)]
struct Ledger {
    sent: usize,
    /// By the record's number.
    acked: BTreeMap<usize, Acked>,
    /// For each erased key, the first record that was sent after its last erasure.
    spared_from: BTreeMap<u64, usize>,
    /// The values that no broker may serve.
    doomed: BTreeSet<Bytes>,
}

/// The state of the topic's checks.
#[derive(Debug, Default)]
pub(super) struct People {
    ledger: Arc<Mutex<Ledger>>,
    reader: Crew,
}

impl Course<'_, '_> {
    pub(super) fn erase(&mut self) -> Outcome {
        let (site, key, ledger) = (self.home, self.sites.draw(0..KEYS), Arc::clone(&self.people.ledger));
        if self.sites.image(site).topic(PEOPLE).is_none() {
            self.calm()?;
            let (seed, clients) = (self.world().seed(), self.world().clients.clone());
            self.sites.perform(site, |_| async move {
                clients.create_topic(seed, PEOPLE, PARTITIONS, &[], None).await
            })?;
        }
        let (writing, before) = (write(self.stranger(), Arc::clone(&ledger)), ledger.lock().acked.len());
        let writer = Crew(vec![self.world().client_handle().spawn(writing).abort_handle()]);
        self.sites.wait("LIVE", "the people have records", |_| {
            ledger.lock().acked.len() > before + 60
        })?;
        self.stir();
        let doomed = Mutex::new(Vec::new());
        self.repeat("erasure", |world| {
            let acked = Vec::from_iter(ledger.lock().acked.values().filter(|it| it.key == key).cloned());
            *doomed.lock() = acked;
            Some(erasure(world, key))
        })?;
        if self.has(Feature::Mirror) && site == A {
            self.erase_in_standby(key)?;
        }
        let sent = ledger.lock().sent;
        ledger.lock().spared_from.insert(key, sent);
        // These faults hit the rewrites. A broker that is cut off can't know of the request until they end.
        self.stir();
        self.calm()?;
        let doomed = doomed.into_inner().into_iter().map(|it| Bytes::from(it.value));
        ledger.lock().doomed.extend(doomed);
        if self.has(Feature::Mirror) {
            // A copy back stops at a key that only the source has.
            self.sites.wait("LIVE", "the key has later records", |_| {
                let ledger = ledger.lock();
                let later = ledger.acked.range(sent..).filter(|(_, it)| it.key == key);
                BTreeSet::from_iter(later.map(|(_, it)| it.place.0)) == BTreeSet::from_iter(0..PARTITIONS)
            })?;
        }
        drop(writer);
        self.acted.entry(PEOPLE).or_default().set(Feature::Erase, true);
        Ok(())
    }

    fn erase_in_standby(&mut self, key: u64) -> Outcome {
        // A broker of the source that is cut off would still hand the records to the mirror.
        self.calm()?;
        self.sites.wait("LIVE", "the standby has the people", |sites| {
            sites.image(B).topic(PEOPLE).is_some()
        })?;
        self.home = B;
        self.stir();
        let erased = self.repeat("erasure", |world| Some(erasure(world, key)));
        self.home = A;
        self.acted.entry(PEOPLE).or_default().set(Feature::Mirror, true);
        erased
    }

    /// Starts a consumer that reads the topic again and again, from any replica.
    pub(super) fn watch_people(&mut self) {
        if self.has(Feature::Erase) && self.people.reader.0.is_empty() {
            let (mut actor, ledger) = (self.stranger(), Arc::clone(&self.people.ledger));
            let reading = async move {
                loop {
                    actor.router.client.rest(50..150).await;
                    let doomed = ledger.lock().doomed.clone();
                    let (node, partition) = (actor.router.client.any_broker(), draw_partition(&mut actor));
                    let values = read(&mut actor, node, partition).await.unwrap_or_default();
                    if let Some(found) = values.values().find(|value| doomed.contains(value.as_bytes())) {
                        let history = &actor.router.client.clients.history;
                        history.odd("ERASE", format!("node {node} has served {found} again"));
                    }
                }
            };
            self.people.reader = Crew(vec![self.world().client_handle().spawn(reading).abort_handle()]);
        }
    }

    /// At rest: when the status says so, no file has a doomed value. The leaders have all spared ones.
    pub(super) fn judge_people(&mut self) -> Outcome {
        let (site, ledger) = (self.home, Arc::clone(&self.people.ledger));
        self.people.reader = Crew::default();
        if ledger.lock().spared_from.is_empty() {
            return Ok(());
        }
        self.wait_for_status()?;
        for (node, host) in &self.world().hosts {
            for (path, content) in all_files(&host.disk) {
                let found = stored_values(&content).find(|value| ledger.lock().doomed.contains(*value));
                ensure(found.is_none(), "ERASE", || {
                    let value = found.map(String::from_utf8_lossy);
                    format!(
                        "the status says erased, but {} on node {node} has {value:?}",
                        path.display()
                    )
                })?;
            }
        }
        for partition in 0..PARTITIONS {
            let values = self.sites.perform(site, |mut actor| async move {
                loop {
                    let node = actor.router.client.any_broker();
                    match read(&mut actor, node, partition).await {
                        Some(values) => return values,
                        None => actor.router.client.back_off().await,
                    }
                }
            })?;
            let ledger = ledger.lock();
            for (number, record) in ledger.acked.iter().filter(|(_, it)| it.place.0 == partition) {
                let is_spared = ledger.spared_from.get(&record.key).is_none_or(|from| number >= from);
                let found = values.get(&record.place.1);
                ensure(found.map_or(!is_spared, |it| *it == record.value), "ACK", || {
                    format!("{record:?} wasn't erased, but its offset has {found:?}")
                })?;
            }
        }
        Ok(())
    }

    fn wait_for_status(&mut self) -> Outcome {
        let mut last = String::new();
        for _ in 0..STATUS_ROUNDS {
            let connection = self.world().connection();
            let checking = Interruption::NEVER.run(procedure(async move {
                erasure_status(&mut Brokers::reach(&connection).await?, PEOPLE).await
            }));
            match self.sites.perform(self.home, |_| checking)? {
                Some(Ok(status)) => {
                    let mut places = status.places.iter().filter(|it| it.place != "old restore points");
                    if status.requests > 0 && places.all(|it| it.state == PlaceState::Erased) {
                        return Ok(());
                    }
                    last = format!("{status:?}");
                }
                failed => last = format!("{failed:?}"),
            }
            self.sites.run_for(1_000)?;
        }
        ensure(false, "ERASE", || format!("the erasure doesn't end: {last}"))
    }

    /// The end of a run: the bucket drops the doomed values.
    pub(super) fn outlast_bucket(&mut self) -> Outcome {
        let doomed = self.people.ledger.lock().doomed.clone();
        if doomed.is_empty() || !self.has(Feature::Bucket) {
            return Ok(());
        }
        self.world().outlast_in_bucket(&doomed)?;
        self.sites.count(self.home, "erased bucket");
        self.acted.entry(PEOPLE).or_default().set(Feature::Bucket, true);
        Ok(())
    }
}

fn erasure(world: &mut World, key: u64) -> Procedure<u64> {
    let connection = world.connection();
    procedure(async move {
        let mut brokers = Brokers::reach(&connection).await?;
        let keys = BTreeSet::from([key.to_string().into_bytes()]);
        let mut erasing = Erasing::begin(&mut brokers, PEOPLE, keys).await?;
        erasing.count(&mut brokers, &mut ()).await?;
        erasing.store(&mut brokers, &mut ()).await
    })
}

/// All values in a file of any format. They have the same length.
fn stored_values(content: &[u8]) -> impl Iterator<Item = &[u8]> {
    let windows = content.windows(value_of(0).len());
    windows.filter(|bytes| bytes.starts_with(VALUE_PREFIX.as_bytes()))
}

fn value_of(number: usize) -> String {
    format!("{VALUE_PREFIX}{number:06}")
}

fn draw_partition(actor: &mut Actor) -> i32 {
    actor.router.client.dice.random_range(0..PARTITIONS)
}

/// Sends each batch once, to any broker. Its records have random keys.
async fn write(mut actor: Actor, ledger: Arc<Mutex<Ledger>>) {
    loop {
        let (index, client) = (draw_partition(&mut actor), &mut actor.router.client);
        let keys = Vec::from_iter((0..client.dice.random_range(1..4)).map(|_| client.dice.random_range(0..KEYS)));
        let first = ledger.lock().sent;
        ledger.lock().sent += keys.len();
        let mut batch = BatchBuilder::new();
        for (number, key) in (first..).zip(&keys) {
            batch.append(NewRecord::new(
                client.clients.network.now(),
                key.to_string(),
                value_of(number),
            ));
        }
        let partition = PartitionProduceData::default()
            .with_index(index)
            .with_records(batch.finish().ok());
        let topic = TopicProduceData::default()
            .with_name(TopicName(PEOPLE.into()))
            .with_partition_data(vec![partition]);
        let request = ProduceRequest::default()
            .with_acks(-1)
            .with_timeout_ms(COMMIT_MS)
            .with_topic_data(vec![topic]);
        let node = client.any_broker();
        if let Ok(response) = client.call(node, 12, &request, ANSWER).await
            && let Some(answer) = response.responses.first().and_then(|it| it.partition_responses.first())
            && answer.error_code == 0
        {
            for ((number, offset), key) in (first..).zip(answer.base_offset..).zip(keys) {
                let (place, value) = ((index, Offset(offset)), value_of(number));
                ledger.lock().acked.insert(number, Acked { place, key, value });
            }
        }
        client.rest(1..8).await;
    }
}

/// A partition's values up to the high watermark. `None` if the broker doesn't serve them all.
async fn read(actor: &mut Actor, node: NodeId, index: i32) -> Option<BTreeMap<Offset, String>> {
    let (mut values, mut from) = (BTreeMap::new(), 0);
    loop {
        let partition = FetchPartition::default()
            .with_partition(index)
            .with_fetch_offset(from)
            .with_partition_max_bytes(1 << 20);
        let topic = FetchTopic::default()
            .with_topic(TopicName(PEOPLE.into()))
            .with_partitions(vec![partition]);
        let request = FetchRequest::default().with_topics(vec![topic]);
        let response = actor.router.client.call(node, 12, &request, ANSWER).await.ok()?;
        let data = response.responses.first()?.partitions.first();
        let data = data.filter(|data| data.error_code == 0)?;
        if from >= data.high_watermark {
            return Some(values);
        }
        let records = data.records.clone()?;
        values.extend(values_of(&records));
        let last = batches(&records, Tail::MayBeTruncated).flatten().last()?;
        from = last.header.next_offset().0;
    }
}
