//! Gathers the places that may have copies of erased records.
//!
//! No broker can see all places. So the first status that finds the brokers and the backup's current objects clean stores
//! that time in the requests, which *settles* them. The deadline of the bucket's older objects counts from there.

use std::collections::{BTreeMap, BTreeSet};

use anyhow::Result;
use metadata::LETTERS_PLACE;
use metadata::proto::erase_call::Call;
use metadata::proto::{Erasure, ErasureChange, ErasureDescription, ErasureState};
use serde::Serialize;
use types::ErrorCode;
use wire::OwnCall as _;

use super::calls::{ask_any, call_about, describe, reply_in};
use crate::brokers::Brokers;
use crate::error_advice::is_refused_with;
use crate::words::utc_text;

const WHAT: &str = "checking the erasure";
/// Brokers report the same topics. A detail is left out if it is among this many of the last ones.
const REPEATS_WITHIN: usize = 100;
const OLD_POINTS: &str = "old restore points";

/// What is known about one place.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize)]
#[serde(rename_all = "camelCase")]
pub enum PlaceState {
    /// It was checked, and has no copy.
    Erased,
    /// The cluster is working on it.
    Pending,
    /// Its copy goes at a deadline.
    Expiring,
    /// It may have a copy.
    Unchecked,
}

/// The places of one kind that have the same state.
#[derive(Debug, Clone, Serialize)]
#[serde(rename_all = "camelCase")]
pub struct Place {
    /// Such as `replicas` or `journal`.
    pub place: String,
    /// Their state.
    pub state: PlaceState,
    /// The brokers that have reported them.
    pub brokers: BTreeSet<i32>,
    /// The deadline, if it is known.
    pub until_ms: Option<i64>,
    /// One for each log or file that isn't erased.
    pub details: Vec<String>,
}

/// The state of all requests for one topic.
#[derive(Debug, Clone, Serialize)]
#[serde(rename_all = "camelCase")]
pub struct ErasureStatus {
    /// The topic's name.
    pub topic: String,
    /// The number of stored requests.
    pub requests: usize,
    /// The keys of all requests.
    pub keys: u64,
    /// The time of the newest request.
    pub requested_ms: Option<i64>,
    /// Whether no place has a copy.
    pub is_erased: bool,
    /// The places.
    pub places: Vec<Place>,
    /// What the cluster can't reach, or keeps on purpose.
    pub notes: Vec<String>,
    /// The dead-letter topics with their own requests for these keys.
    pub follow_ups: BTreeSet<String>,
}

#[derive(Debug, Default)]
struct Places(BTreeMap<(String, PlaceState), Place>);

impl Places {
    fn add(&mut self, name: &str, state: PlaceState, detail: String) -> &mut Place {
        let place = self.0.entry((name.to_owned(), state)).or_insert_with(|| Place {
            place: name.to_owned(),
            state,
            brokers: BTreeSet::new(),
            until_ms: None,
            details: Vec::new(),
        });
        if !detail.is_empty() && !(place.details.iter().rev().take(REPEATS_WITHIN)).any(|it| *it == detail) {
            place.details.push(detail);
        }
        place
    }

    fn are_erased_but_for_letters(&self) -> bool {
        let mut own = self.0.keys().filter(|(name, _)| name != LETTERS_PLACE);
        own.all(|(_, state)| *state == PlaceState::Erased)
    }

    fn are_erased(&self) -> bool {
        self.0.keys().all(|(_, state)| *state == PlaceState::Erased)
    }
}

/// Lists the topics that have requests, as far as the user may describe them.
pub async fn erased_topics(brokers: &mut Brokers) -> Result<ErasureDescription> {
    describe_topic(brokers, "").await
}

async fn describe_topic(brokers: &mut Brokers, topic: &str) -> Result<ErasureDescription> {
    describe(brokers, WHAT, &call_about(topic, Call::Describe(true))).await
}

/// Checks all places. It also settles the requests, if the user has Delete on the topic.
pub async fn erasure_status(brokers: &mut Brokers, topic: &str) -> Result<ErasureStatus> {
    brokers.refresh(Some(&[])).await?;
    let (mut description, mut places) = (describe_topic(brokers, topic).await?, Places::default());
    if let Some(mut newest) = description.requests.last().cloned() {
        check_brokers(brokers, topic, &description.brokers, newest.id, &mut places).await;
        if places.are_erased_but_for_letters() && newest.settled_ms == 0 {
            match change(brokers, topic, newest.id, false).await {
                Err(error) if is_refused_with(&error, ErrorCode::TopicAuthorizationFailed) => {}
                changed => changed?,
            }
            description = describe_topic(brokers, topic).await?;
            description.requests.retain(|request| request.id <= newest.id);
            newest = description.requests.last().cloned().unwrap_or(newest);
        }
        check_old_points(&description, &newest, &mut places);
        if description.has_hidden_letters {
            let detail = "the keys are still being erased in a topic that you may not describe";
            places.add(LETTERS_PLACE, PlaceState::Unchecked, detail.to_owned());
        }
    }
    Ok(ErasureStatus {
        topic: topic.to_owned(),
        requests: description.requests.len(),
        keys: description.key_count,
        requested_ms: description.requests.last().map(|request| request.time_ms),
        is_erased: places.are_erased() && !description.requests.is_empty(),
        places: places.0.into_values().collect(),
        notes: notes(&description),
        follow_ups: description.letter_topics.into_iter().collect(),
    })
}

async fn check_brokers(brokers: &mut Brokers, topic: &str, ids: &[i32], newest: u64, places: &mut Places) {
    let (request, timeout) = (call_about(topic, Call::Check(true)).request(), brokers.timeout());
    let requests = Vec::from_iter(ids.iter().map(|id| (*id, request.clone())));
    for (id, response) in brokers.call_each(requests, timeout).await {
        let reply = response.and_then(|response| reply_in(WHAT, &response));
        let unchecked = match &reply {
            Err(_) if brokers.address(id).is_none() => Some("is down. It erases its copies when it returns".to_owned()),
            Err(error) => Some(format!("didn't answer: {error:#}")),
            Ok(reply) => (reply.id < newest).then(|| "doesn't know the request".to_owned()),
        };
        if let Some(why) = unchecked {
            let place = places.add("brokers", PlaceState::Unchecked, format!("broker {id} {why}"));
            place.brokers.insert(id);
            continue;
        }
        for found in reply.into_iter().flat_map(|reply| reply.places) {
            let state = match found.state() {
                ErasureState::Erased => PlaceState::Erased,
                ErasureState::Pending => PlaceState::Pending,
                ErasureState::Expiring => PlaceState::Expiring,
                ErasureState::Unchecked => PlaceState::Unchecked,
            };
            let place = places.add(&found.name, state, found.detail);
            place.brokers.insert(id);
            place.until_ms = place.until_ms.max(found.until_ms);
        }
    }
}

fn check_old_points(description: &ErasureDescription, request: &Erasure, places: &mut Places) {
    let Some(bucket_ms) = description.bucket_ms else { return };
    let (until_ms, skips) = (
        request.settled_ms.saturating_add(bucket_ms),
        "a restore leaves the records out",
    );
    if request.settled_ms == 0 {
        let detail = format!("{skips}. The deadline begins when a status finds the other places erased");
        places.add(OLD_POINTS, PlaceState::Expiring, detail);
    } else if description.now_ms < until_ms {
        places.add(OLD_POINTS, PlaceState::Expiring, skips.to_owned()).until_ms = Some(until_ms);
    } else if !description.bucket_error.is_empty() {
        places.add(OLD_POINTS, PlaceState::Unchecked, description.bucket_error.clone());
    } else if let Some(oldest) = description.oldest_point_ms.filter(|time| *time <= request.settled_ms) {
        let detail = format!("the bucket still has the point of {}", utc_text(oldest));
        places.add(OLD_POINTS, PlaceState::Unchecked, detail);
    } else {
        places.add(OLD_POINTS, PlaceState::Erased, String::new());
    }
}

fn notes(description: &ErasureDescription) -> Vec<String> {
    let has_tombstones = description.requests.iter().any(|request| request.keeps_tombstones);
    let notes = [
        has_tombstones
            .then_some("The tombstones have the keys until compaction removes them, after delete.retention.ms."),
        description
            .is_mirrored
            .then_some("The topic is mirrored: erase the keys in its source, too."),
        Some("Standbys and consumers have their own copies, which this cluster can't see."),
    ];
    notes.into_iter().flatten().map(str::to_owned).collect()
}

async fn change(brokers: &mut Brokers, topic: &str, through_id: u64, forgets: bool) -> Result<()> {
    let change = ErasureChange {
        through_id,
        forgets,
        ..ErasureChange::default()
    };
    let call = call_about(topic, Call::Change(change));
    ask_any(brokers, "changing the requests", &call).await.map(drop)
}

/// Drops the requests of which no broker and no restore point has a record any more. Returns their number.
pub async fn forget_erasures(brokers: &mut Brokers, topic: &str) -> Result<usize> {
    erasure_status(brokers, topic).await?;
    let description = describe_topic(brokers, topic).await?;
    let finished = description.requests.iter().take_while(|request| {
        let mut places = Places::default();
        check_old_points(&description, request, &mut places);
        request.settled_ms != 0 && places.are_erased()
    });
    let finished = Vec::from_iter(finished.map(|request| request.id));
    if let Some(last) = finished.last() {
        change(brokers, topic, *last, true).await?;
    }
    Ok(finished.len())
}
