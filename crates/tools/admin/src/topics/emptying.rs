//! Empties a topic, for the command and for the console. The topic, its configurations and groups' offsets stay.

use std::collections::BTreeMap;

use anyhow::{Result, anyhow, bail, ensure};
use metadata::control::ONLY_COMPACTED;
use metadata::proto::dry_run_call::Change;
use serde::Serialize;
use types::ErrorCode;

use super::configs::configs_request;
use super::{TopicDescription, delete_records};
use crate::brokers::Brokers;
use crate::dry_run;
use crate::error_advice::refusal;
use crate::groups::{EARLIEST, LATEST, TopicPartition, offsets_at};
use crate::partitions::leaders;
use crate::words::join_ids;

/// The records that a topic has now. Those that arrive later aren't deleted.
#[derive(Debug)]
pub struct Emptying {
    topic: String,
    /// The offsets below which the records are deleted.
    pub ends: BTreeMap<TopicPartition, i64>,
    /// The number of records at most. Markers and compacted records also have offsets.
    pub records: i64,
}

/// A partition that has been emptied.
#[derive(Debug, Serialize)]
#[serde(rename_all = "camelCase")]
pub struct Emptied {
    /// The partition's number.
    pub partition: i32,
    /// The new log start offset.
    pub start_offset: i64,
}

impl Emptying {
    /// Finds the ends of one partition, or of all. It refuses if a partition can't be emptied now.
    pub async fn plan(brokers: &mut Brokers, topic: &TopicDescription, only: Option<i32>) -> Result<Self> {
        let name = topic.topic.as_str();
        let what = format!("emptying topic {name}");
        if dry_run::ask(brokers, None, &what, name, Change::DeleteRecords(true))
            .await?
            .is_none()
        {
            ensure!(!topic.internal, "{name} is an internal topic, which can't be emptied");
            ensure!(!is_only_compacted(brokers, topic).await?, "{}", ONLY_COMPACTED);
        }
        let mut leaders = leaders(&brokers.refresh(Some(&[name])).await?);
        ensure!(!leaders.is_empty(), "there is no topic {name}");
        if let Some(only) = only {
            leaders.retain(|place, _| place.1 == only);
            ensure!(!leaders.is_empty(), "topic {name} has no partition {only}");
        }
        let first = offsets_at(brokers, &leaders, leaders.keys(), EARLIEST).await?;
        let last = offsets_at(brokers, &leaders, leaders.keys(), LATEST).await?;
        let (mut ends, mut records) = (BTreeMap::new(), 0);
        for place in leaders.keys() {
            let (Some(Ok(Some(start))), Some(Ok(Some(end)))) = (first.get(place), last.get(place)) else {
                bail!(
                    "partition {} of {name} has no leader that is ready, so it can't be emptied now",
                    place.1
                );
            };
            records += *end - *start;
            ends.insert(place.clone(), *end);
        }
        Ok(Self {
            topic: name.to_owned(),
            ends,
            records,
        })
    }

    /// Deletes the records. If only some partitions are emptied, the error names them.
    pub async fn apply(&self, brokers: &mut Brokers, timeout_ms: i32) -> Result<Vec<Emptied>> {
        // Leaders may have moved while the user was asked.
        let leaders = leaders(&brokers.refresh(Some(&[self.topic.as_str()])).await?);
        let results = delete_records(brokers, &leaders, &self.ends, timeout_ms).await;
        let results = results.map_err(|error| error.context("some partitions may have been emptied"))?;
        let (mut emptied, mut failure) = (Vec::new(), None);
        for place in self.ends.keys() {
            let partition = place.1;
            match results
                .get(place)
                .copied()
                .unwrap_or(Err(ErrorCode::UnknownServerError.code()))
            {
                Ok(start_offset) => emptied.push(Emptied {
                    partition,
                    start_offset,
                }),
                Err(code) => {
                    let what = format!("emptying partition {partition} of {}", self.topic);
                    let is_policy = code == ErrorCode::PolicyViolation.code();
                    let reason =
                        is_policy.then_some("the topic is compacted, is mirrored, or holds the registry's schemas");
                    failure = failure.or(refusal(&what, code, reason));
                }
            }
        }
        match failure {
            None => Ok(emptied),
            Some(error) if emptied.is_empty() => Err(error),
            Some(error) => {
                let done = join_ids(&Vec::from_iter(emptied.iter().map(|one| one.partition)));
                Err(anyhow!("{error:#}\nThese partitions were emptied: {done}"))
            }
        }
    }
}

/// False if the user may not read the policy. The leaders then refuse the deletion itself.
async fn is_only_compacted(brokers: &mut Brokers, topic: &TopicDescription) -> Result<bool> {
    let request = configs_request(std::slice::from_ref(topic), Some(&["cleanup.policy"]));
    let results = brokers.call_any(&request).await?.results;
    let policy = results
        .into_iter()
        .flat_map(|result| result.configs)
        .find_map(|config| config.value);
    Ok(policy.is_some_and(|policy| policy.contains("compact") && !policy.contains("delete")))
}
