//! `kafka-streams-groups --reset-offsets`, `--delete-offsets` and `--delete`.

use std::collections::BTreeMap;

use admin::brokers::Brokers;
use admin::connection::Connection;
use admin::error_advice::is_refused_with;
use admin::groups::{commit_offsets, describe_streams_group};
use admin::printable::printable;
use anyhow::Result;
use types::ErrorCode;

use super::command::KIND;
use super::topics::{self, input_topics, internal_topics};
use crate::group_tools::delete_groups::{delete_groups, quoted};
use crate::group_tools::delete_offsets::delete_offsets;
use crate::group_tools::failure::{ensure_complete, is_unknown_group, print_error, wrapped};
use crate::group_tools::reset::{Offsets, Reset, committed, export, is_inactive, is_missed, table};
use crate::group_tools::reset_plan::Plan;
use crate::toolkit::kafka_words::exception_of;
use crate::toolkit::options::Options;
use crate::toolkit::report::write_line;

pub(super) async fn reset(
    groups: &[String],
    options: &Options,
    brokers: &mut Brokers,
    connection: &Connection,
) -> Result<()> {
    let (mut plan, mut is_complete) = (Plan::new(), true);
    for group in groups {
        let described = describe_streams_group(brokers, group).await.map_err(wrapped);
        let is_known = described.is_ok();
        let mut offsets = Offsets::new();
        if is_inactive(group, described.map(|found| found.group_state.to_string()))? {
            offsets = new_offsets(group, options, brokers).await?;
            is_complete &= !is_missed(options, group, &offsets);
        } else {
            is_complete = false;
        }
        // Unlike Kafka's tool, this one keeps the state of an application whose offsets it hasn't reset.
        if options.has("execute") && !offsets.is_empty() {
            commit_offsets(brokers, group, &offsets).await?;
            if is_known {
                is_complete &= delete_after_reset(group, options, brokers, connection).await?;
            } else if options.has_any(&["delete-internal-topic", "delete-all-internal-topics"]) {
                let group = printable(group);
                print_error(&format!(
                    "No topics are deleted, because '{group}' is no streams group."
                ))?;
                is_complete = false;
            }
        }
        plan.insert(group.clone(), offsets);
    }
    write_line(&export(options, &plan).unwrap_or_else(|| table(&plan, KIND)))?;
    ensure_complete(is_complete)
}

async fn new_offsets(group: &str, options: &Options, brokers: &mut Brokers) -> Result<Offsets> {
    let committed = committed(brokers, group).await?;
    let all = if options.has("all-input-topics") {
        Some(input_offsets(group, brokers).await?)
    } else {
        None
    };
    let mut reset = Reset::new(options, brokers).await?;
    let places = reset.places("input-topic", all.as_ref())?;
    if !places.iter().all(|place| committed.contains_key(place)) {
        print_error(&format!(
            "One or more topics are not part of the group '{}'.",
            printable(group)
        ))?;
        return Ok(Offsets::new());
    }
    reset.offsets(group, &places, &committed).await
}

/// The group's committed offsets, without those of repartition topics.
async fn input_offsets(group: &str, brokers: &mut Brokers) -> Result<Offsets> {
    let described = describe_streams_group(brokers, group).await.map_err(wrapped)?;
    let (inputs, mut offsets) = (input_topics(&described)?, committed(brokers, group).await?);
    offsets.retain(|(topic, _), _| inputs.contains(topic.as_str()));
    Ok(offsets)
}

/// Returns whether all topics were deleted.
async fn delete_after_reset(
    group: &str,
    options: &Options,
    brokers: &mut Brokers,
    connection: &Connection,
) -> Result<bool> {
    let names = if options.has("delete-all-internal-topics") {
        internal_topics(&describe_streams_group(brokers, group).await?)?
    } else {
        options.values("delete-internal-topic").map(str::to_owned).collect()
    };
    let Some((_, error)) = topics::delete(&names, connection).await?.into_iter().next() else {
        return Ok(true);
    };
    let reason = if is_refused_with(&error, ErrorCode::UnknownTopicOrPartition) {
        "because the topics do not exist.".to_owned()
    } else {
        format!("due to {}", exception_of(&error))
    };
    print_error(&format!(
        "Deleting internal topics for group '{}' failed {reason}",
        printable(group)
    ))?;
    Ok(false)
}

pub(super) async fn delete_input_offsets(
    options: &Options,
    brokers: &mut Brokers,
    connection: &Connection,
) -> Result<()> {
    let group = options.value("group")?.unwrap_or_default();
    let selected: Vec<String> = if options.has("all-input-topics") {
        let places = input_offsets(group, brokers).await?.into_keys();
        places
            .map(|(topic, partition)| format!("{topic}:{partition}"))
            .collect()
    } else {
        options.values("input-topic").map(str::to_owned).collect()
    };
    delete_offsets(
        group,
        &selected.iter().map(String::as_str).collect::<Vec<_>>(),
        connection,
    )
    .await
}

pub(super) async fn delete(
    groups: &[String],
    options: &Options,
    brokers: &mut Brokers,
    connection: &Connection,
) -> Result<()> {
    // The topology goes with the group, so it is read first.
    let mut internal = BTreeMap::new();
    for group in groups.iter().filter(|_| options.has("delete-all-internal-topics")) {
        match describe_streams_group(brokers, group).await {
            Ok(described) => drop(internal.insert(group, internal_topics(&described)?)),
            Err(error) if is_unknown_group(&error) => {}
            Err(error) => return Err(wrapped(error)),
        }
    }
    let deletion = delete_groups(KIND, groups, brokers).await?;
    internal.retain(|group, names| !names.is_empty() && deletion.deleted.contains(group));
    let mut failures = BTreeMap::new();
    for (group, names) in &internal {
        for (topic, error) in topics::delete(names, connection).await? {
            write_line(&format!("Failed to delete internal topic: {topic}"))?;
            failures.entry(printable(group)).or_insert(error);
        }
    }
    deletion.print(KIND)?;
    if !failures.is_empty() {
        write_line("Deletion of some associated internal topics failed:")?;
    } else if !internal.is_empty() {
        let groups = quoted(&internal.keys().copied().cloned().collect::<Vec<_>>());
        write_line(&format!(
            "Deletion of associated internal topics of the streams groups ({groups}) was successful."
        ))?;
    }
    for (group, error) in &failures {
        let reason = exception_of(error);
        write_line(&format!(
            "* Internal topics of the streams group '{group}' could not be deleted due to: {reason}"
        ))?;
    }
    ensure_complete(deletion.is_complete() && failures.is_empty())
}
