//! Chooses the partitions of a record, and writes it there.

use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Duration;

use admin::key_places::{Effort, KeyPlaces, survey};
use admin::one_record::{Written, try_record, write_record};
use admin::topics::TopicDescription;
use maud::{Markup, html};
use rand::seq::IteratorRandom as _;
use records::{Compression, NewRecord};

use super::draft::{Done, Hold, Plan};
use super::effect::{refused, unless_checked, warning};
use super::form::Form;
use crate::command_line::CommandLine;
use crate::problem::{Answer, Problem};
use crate::ui::format;
use crate::url::{self, RECORD};
use crate::viewer::Viewer;

/// A preview waits for this search, and its result stays in memory for a while.
const EFFORT: Effort = Effort {
    time: Duration::from_secs(3),
    keys: 250_000,
};

/// A record with its destination.
#[derive(Debug)]
pub(super) struct Delivery {
    topic: String,
    record: NewRecord,
    compression: Compression,
    /// Only a tombstone may have more than one.
    pub(super) partitions: BTreeSet<i32>,
    /// What is written where.
    pub(super) effect: Markup,
    /// What the search for the key has found. That may change while the partitions stay the same.
    findings: Markup,
}

impl Delivery {
    /// Takes the `given` partition, or else looks where the key is. A record without a key goes to any partition with
    /// a leader. The leaders check the record.
    pub(super) async fn plan(
        viewer: &Viewer,
        form: &Form<'_>,
        topic: &TopicDescription,
        record: NewRecord,
        compression: Compression,
        given: Option<i32>,
    ) -> Result<Self, Hold> {
        let is_tombstone = record.value.is_none();
        let given = given.or((topic.partitions.len() == 1).then_some(0));
        let mut reason = None;
        let (partitions, destination, doubt) = match (given, &record.key) {
            (Some(given), _) => (BTreeSet::from([given]), format!("to partition {given}."), None),
            (None, Some(key)) => {
                let load = Box::pin(keys_of(viewer, &topic.topic));
                let places = viewer.recent(&topic.topic, form.max_age(), load).await?;
                let (partitions, why) = by_key(&places, key, is_tombstone);
                let destination = format!("to {}.", named(&partitions));
                reason = Some(why);
                (partitions, destination, places.doubt())
            }
            (None, None) => (
                any_with_leader(topic),
                "without a key to a random partition.".to_owned(),
                None,
            ),
        };
        check_leaders(topic, &partitions)?;
        let (mut brokers, mut is_checked) = (viewer.brokers().await?, true);
        for partition in &partitions {
            let tried = try_record(
                &mut brokers,
                &(topic.topic.clone(), *partition),
                record.clone(),
                compression,
            )
            .await;
            is_checked &= tried.map_err(|error| refused(error, format!("Write on topic {}", topic.topic)))?;
        }
        let effect = html! {
            p {
                @match &record.value {
                    Some(value) => { "Writes a value of " (format::plural(value.len(), "byte")) " " (destination) }
                    None => {
                        "Writes a tombstone " (destination)
                        " In a compacted topic, it deletes the earlier records that the key has there."
                    }
                }
            }
            (unless_checked(is_checked))
        };
        let findings = html! {
            @if let Some(reason) = reason { p.muted { (reason) } }
            @if let Some(doubt) = doubt {
                @let text = format!("The key may be in another partition. If you know which, enter it. {doubt}.");
                @if is_tombstone { (warning(format::prose(&text))) } @else { p.muted { (format::prose(&text)) } }
            }
        };
        Ok(Self {
            topic: topic.topic.clone(),
            record,
            compression,
            partitions,
            effect,
            findings,
        })
    }

    /// The plan that writes the record. It rests on the bytes that name the schemas, because Protobuf's maps have no fixed order.
    pub(super) fn into_plan(mut self, viewer: Arc<Viewer>, effect: Markup, command: Option<CommandLine>) -> Plan {
        let (record, findings) = (self.record.clone(), std::mem::take(&mut self.findings));
        let headers = Vec::from_iter(record.headers.iter().map(|it| (&it.key, &it.value)));
        let plan = Plan::new(effect, command, self.send(viewer)).with_figures(findings);
        let parts =
            [&record.key, &record.value].map(|part| part.as_ref().map(|bytes| (bytes.len(), bytes.first_chunk::<5>())));
        plan.resting_on((parts, headers))
    }

    /// Writes the record, and leads to its side panel.
    async fn send(self, viewer: Arc<Viewer>) -> Answer<Done> {
        let (mut page, mut written) = (url::topic(&self.topic), Vec::<String>::new());
        for partition in &self.partitions {
            let offset = match self.write(&viewer, *partition).await {
                Ok(offset) => offset,
                Err(problem) if written.is_empty() => return Err(problem),
                Err(problem) => {
                    let written = written.join(", ");
                    return Err(Problem::failed(format!(
                        "Wrote {written}, and stopped at partition {partition}.\n{problem}"
                    )));
                }
            };
            page = page.with(RECORD, format!("{partition}-{offset}"));
            written.push(format!("offset {offset} of partition {partition}"));
        }
        Ok(Done::at(
            page,
            format!("Wrote {} in {}", written.join(", "), self.topic),
        ))
    }

    async fn write(&self, viewer: &Viewer, partition: i32) -> Answer<i64> {
        let (mut brokers, timeout_ms) = (viewer.brokers().await?, viewer.connection.timeout_ms());
        let place = (self.topic.clone(), partition);
        match write_record(&mut brokers, &place, self.record.clone(), self.compression, timeout_ms).await {
            Ok(Written::At(offset)) => Ok(offset),
            Ok(Written::Unknown(error)) => Err(Problem::failed(format!(
                "It is unknown whether the record was written. Look into partition {partition} before you send it \
                 again.\n{error:#}"
            ))),
            Err(error) => Err(match refused(error, format!("Write on topic {}", self.topic)) {
                Problem::Unreachable(text) => Problem::failed(format!("The record wasn't sent.\n{text}")),
                problem => problem,
            }),
        }
    }
}

async fn keys_of(viewer: &Viewer, topic: &str) -> Answer<KeyPlaces> {
    let mut brokers = viewer.brokers().await?;
    Ok(survey(&mut brokers, topic, EFFORT).await?)
}

/// The partitions, and the reason for them.
fn by_key(places: &KeyPlaces, key: &[u8], is_tombstone: bool) -> (BTreeSet<i32>, String) {
    let holders = places.holders(key);
    let chosen = if is_tombstone {
        places.for_tombstone(key)
    } else {
        BTreeSet::from_iter(places.for_value(key))
    };
    let words = if holders.is_empty() {
        format!(
            "No value of this key was found, so it is placed as {} does.",
            places.partitioner()
        )
    } else {
        format!("The key was found in {}.", named(&holders))
    };
    (chosen, words)
}

fn named(partitions: &BTreeSet<i32>) -> String {
    let noun = if partitions.len() == 1 {
        "partition"
    } else {
        "partitions"
    };
    format!(
        "{noun} {}",
        Vec::from_iter(partitions.iter().map(i32::to_string)).join(", ")
    )
}

fn any_with_leader(topic: &TopicDescription) -> BTreeSet<i32> {
    let led = topic.partitions.iter().filter(|one| one.leader.is_some());
    BTreeSet::from_iter(led.map(|one| one.partition).choose(&mut rand::rng()))
}

fn check_leaders(topic: &TopicDescription, partitions: &BTreeSet<i32>) -> Result<(), Hold> {
    if partitions.is_empty() {
        return Err(Hold::Invalid("No partition has a leader.".to_owned()));
    }
    for chosen in partitions {
        match topic.partitions.iter().find(|one| one.partition == *chosen) {
            Some(found) if found.leader.is_some() => {}
            Some(_) => return Err(Hold::Invalid(format!("Partition {chosen} has no leader."))),
            None => return Err(Hold::Invalid(format!("The topic has no partition {chosen}."))),
        }
    }
    Ok(())
}
