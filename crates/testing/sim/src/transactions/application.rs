//! The simulated applications that run transactions. They sometimes abandon a transaction or become zombies. A zombie
//! continues its transaction while the next producer with the same transactional id starts.

use std::sync::atomic::Ordering;

use rand::RngExt;
use rand::seq::SliceRandom;
use types::ErrorCode;

use super::ledger::Place;
use super::producer::{Producer, TIMEOUT_MS};
use super::router::Router;

const COPY_JOB: &str = "copy-job";
/// The transactional ids.
pub(super) const IDS: [&str; 3] = ["writer-1", "writer-2", COPY_JOB];

/// Runs producer instances with this transactional id, one after another, until the clients stop.
pub(crate) async fn run(router: Router, id: &'static str) {
    let clients = router.client.clients.clone();
    clients.writing.fetch_add(1, Ordering::Relaxed);
    let mut producer = Producer::new(router, id);
    while !clients.stopping() {
        if transact(&mut producer, id).await.is_err() {
            producer = producer.successor();
        }
        // Pauses only half of the time, so that the next transaction often races with the previous one's markers.
        if producer.router.one_in(2) {
            producer.router.client.rest(1..100).await;
        }
    }
    clients.writing.fetch_sub(1, Ordering::Relaxed);
}

/// Runs one transaction. After an error, the producer instance must not be used again.
async fn transact(producer: &mut Producer, id: &str) -> Result<(), ErrorCode> {
    producer.prepare().await?;
    let has_begun = if id == COPY_JOB {
        copy(producer).await
    } else {
        write(producer).await.map(|()| true)
    };
    match has_begun {
        Ok(true) => finish(producer).await,
        Ok(false) => Ok(()),
        Err(_) => producer.recover().await,
    }
}

async fn write(producer: &mut Producer) -> Result<(), ErrorCode> {
    producer.begin(None);
    let dice = &mut producer.router.client.dice;
    // Every transaction of a writer has a record in `Place::Input`, which isn't compacted. If a commit gets no
    // response, that record shows whether the commit succeeded.
    let mut places = vec![Place::Input];
    places.extend(
        Place::ALL
            .into_iter()
            .zip([0.2, 0.3, 0.7])
            .filter(|(_, odds)| dice.random_bool(*odds))
            .map(|(place, _)| place),
    );
    places.shuffle(dice);
    for place in places {
        let count = producer.router.client.dice.random_range(1..3);
        producer.send(place, count).await?;
    }
    Ok(())
}

/// Copies the next fetched input records to the output partition. Returns false if there is no input.
async fn copy(producer: &mut Producer) -> Result<bool, ErrorCode> {
    let from = producer.router.stable_offset().await;
    let node = producer.router.client.any_broker();
    let fetched = producer.router.fetch(node, Place::Input, from, true).await;
    let Some(input) = fetched.filter(|input| !input.range.is_empty()) else {
        return Ok(false);
    };
    producer.begin(Some(input.range.clone()));
    // If the fetched range has only markers and aborted records, the transaction commits only the offset.
    if !input.records.is_empty() {
        producer.send(Place::Output, input.records.len()).await?;
    }
    producer.send_offset(input.range.end).await?;
    if producer.router.one_in(3) {
        producer.router.fetch_offset(false).await;
    }
    Ok(true)
}

async fn finish(producer: &mut Producer) -> Result<(), ErrorCode> {
    let count = |producer: &Producer, kind| producer.router.client.clients.count_fault(kind);
    match producer.router.client.dice.random_range(0..40) {
        0..3 => {
            count(producer, "zombie");
            let successor = producer.successor();
            tokio::spawn(continue_as_zombie(std::mem::replace(producer, successor)));
            Ok(())
        }
        3 => {
            count(producer, "pause around the timeout");
            let timeout = u64::from(TIMEOUT_MS);
            producer.router.client.rest(timeout - 100..timeout + 50).await;
            if producer.send(Place::Output, 1).await.is_err() {
                return producer.recover().await;
            }
            producer.end(true).await
        }
        // Once the clients are stopping, no new producer instance starts. So only the transaction timeout can abort a
        // transaction that is abandoned then.
        drawn if drawn < 6 || (drawn < 16 && producer.router.client.clients.stopping()) => {
            count(producer, "abandoned transaction");
            *producer = producer.successor();
            Ok(())
        }
        drawn => producer.end(drawn >= 14).await,
    }
}

/// Continues a transaction as a zombie, while the next producer instance with the same id starts.
async fn continue_as_zombie(mut producer: Producer) {
    let writing = producer.router.client.clients.writing.clone();
    writing.fetch_add(1, Ordering::Relaxed);
    producer.router.client.rest(0..80).await;
    if producer.router.one_in(2) || producer.send(Place::Output, 1).await.is_ok() {
        // The result is ignored here. The final check of the history decides whether this commit was allowed to
        // succeed.
        let _ = producer.end(true).await;
    }
    writing.fetch_sub(1, Ordering::Relaxed);
}
