//! `kafka-share-groups --reset-offsets` and `--delete-offsets`.

use std::collections::BTreeSet;

use admin::brokers::Brokers;
use admin::error_advice::{Refusal, is_refused_with};
use admin::groups::{alter_share_offsets, delete_share_offsets, describe_share_group, share_offsets, start_offsets};
use admin::printable::printable;
use anyhow::{Error, Result};
use terminal::output::note;
use types::ErrorCode;

use crate::group_tools::delete_offsets::{OF_GROUP, OF_PARTITION};
use crate::group_tools::failure::{ensure_complete, is_unknown_group, print_error};
use crate::group_tools::listing::GroupType;
use crate::group_tools::reset::{self, Offsets, Reset, export, is_missed};
use crate::group_tools::reset_plan::Plan;
use crate::toolkit::columns::{Width, table};
use crate::toolkit::kafka_words::{exception_of, message_of};
use crate::toolkit::options::Options;
use crate::toolkit::report::write_line;

pub(super) async fn reset(options: &Options, brokers: &mut Brokers) -> Result<()> {
    let group = options.value("group")?.unwrap_or_default();
    let obstacle = match describe_share_group(brokers, group).await {
        Ok(found) if matches!(found.group_state.as_str(), "Empty" | "Dead") => None,
        Ok(_) => Some(format!("Share group '{}' is not empty.", printable(group))),
        Err(error) => (!is_unknown_group(&error)).then(|| message_of(&error)),
    };
    if let Some(obstacle) = obstacle {
        note(&obstacle);
        return ensure_complete(false);
    }
    // Unlike `share_offsets`, this fails if a partition's state can't be read, instead of leaving the partition out.
    let current = if options.has_any(&["all-topics", "to-current"]) {
        start_offsets(brokers, group).await?
    } else {
        Offsets::new()
    };
    let all = if options.has("all-topics") {
        Some(share_offsets(brokers, group).await?)
    } else {
        None
    };
    let mut reset = Reset::new(options, brokers).await?;
    let places = reset.places("topic", all.as_ref())?;
    let offsets = reset.offsets(group, &places, &current).await?;
    let (mut plan, is_missed) = (Plan::new(), is_missed(options, group, &offsets));
    if !is_missed {
        if options.has("execute") {
            alter_share_offsets(brokers, group, &offsets).await?;
        }
        plan.insert(group.to_owned(), offsets);
    }
    write_line(&export(options, &plan).unwrap_or_else(|| reset::table(&plan, GroupType::Share)))?;
    ensure_complete(!is_missed)
}

pub(super) async fn delete(options: &Options, brokers: &mut Brokers) -> Result<()> {
    let group = options.value("group")?.unwrap_or_default();
    let topics: BTreeSet<&str> = options.values("topic").collect();
    let topics: Vec<String> = topics.into_iter().map(str::to_owned).collect();
    let results = match delete_share_offsets(brokers, group, &topics).await {
        Err(error) if !error.is::<Refusal>() => return Err(error),
        results => results,
    };
    // An error of the group is the error of each topic.
    let error_of = |topic: &String| match &results {
        Ok(results) => results.get(topic)?.as_ref().err(),
        Err(error) => Some(error),
    };
    let is_among = |error: &Error, codes: &[ErrorCode]| codes.iter().any(|code| is_refused_with(error, *code));
    match topics.iter().find_map(error_of) {
        Some(error) if is_among(error, &OF_GROUP) => print_error(&message_of(error))?,
        Some(error) if !is_among(error, &OF_PARTITION) => {
            print_error(&format!("Encounter some unknown error: {}", exception_of(error)))?;
        }
        Some(_) | None => {}
    }
    let status =
        |topic| error_of(topic).map_or("Successful".to_owned(), |error| format!("Error: {}", message_of(error)));
    let rows = topics.iter().map(|topic| [topic.clone(), status(topic)]);
    write_line(&format!(
        "\n{}",
        table([("TOPIC", Width::Fit(15)), ("STATUS", Width::Fixed(0))], rows)
    ))?;
    ensure_complete(topics.iter().all(|topic| error_of(topic).is_none()))
}
