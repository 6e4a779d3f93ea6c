//! The topics of a streams group: its inputs, and the internal topics that may be deleted with it.

use std::collections::BTreeSet;

use admin::connection::Connection;
use admin::error_advice::refusal;
use admin::groups::subtopologies;
use admin::printable::printable;
use admin::topics::delete_topics;
use anyhow::{Error, Result, bail};
use wire::messages::streams_group_describe_response::DescribedGroup;

use crate::group_tools::failure::print_error;

/// The topics that the application reads and doesn't make itself.
pub(super) fn input_topics(group: &DescribedGroup) -> Result<BTreeSet<&str>> {
    if group
        .topology
        .as_ref()
        .is_none_or(|topology| topology.subtopologies.is_none())
    {
        bail!(
            "the coordinator doesn't describe the topology of group {}",
            printable(&group.group_id)
        );
    }
    let topics = subtopologies(group).flat_map(|part| &part.source_topics);
    Ok(topics.map(|topic| topic.as_str()).collect())
}

/// The changelog and repartition topics that Kafka Streams has named. Prints an error for each other one.
pub(super) fn internal_topics(group: &DescribedGroup) -> Result<Vec<String>> {
    let inputs = input_topics(group)?;
    let made = subtopologies(group).flat_map(|part| {
        part.repartition_source_topics
            .iter()
            .chain(&part.state_changelog_topics)
    });
    let made: BTreeSet<&str> = made.map(|topic| topic.name.as_str()).collect();
    let mut internal = Vec::new();
    for &topic in made.difference(&inputs) {
        if has_internal_name(topic, &group.group_id) {
            internal.push(topic.to_owned());
        } else {
            print_error(&format!(
                "The internal topic '{topic}' is not inferred as internal and thus will not be deleted with the group '{}'.",
                printable(&group.group_id)
            ))?;
        }
    }
    Ok(internal)
}

fn has_internal_name(topic: &str, application: &str) -> bool {
    const ENDS: [&str; 4] = [
        "-changelog",
        "-repartition",
        "-subscription-registration-topic",
        "-subscription-response-topic",
    ];
    const NUMBERED: [&str; 2] = [
        "-KTABLE-FK-JOIN-SUBSCRIPTION-REGISTRATION",
        "-KTABLE-FK-JOIN-SUBSCRIPTION-RESPONSE",
    ];
    let numbered = topic.strip_suffix("-topic").and_then(|rest| rest.rsplit_once('-'));
    let is_numbered = numbered
        .is_some_and(|(name, number)| number.parse::<u64>().is_ok() && NUMBERED.iter().any(|end| name.ends_with(end)));
    topic.starts_with(&format!("{application}-")) && (is_numbered || ENDS.iter().any(|end| topic.ends_with(end)))
}

/// Deletes topics. Returns those that the cluster has refused to delete, each with the error.
pub(super) async fn delete(topics: &[String], connection: &Connection) -> Result<Vec<(String, Error)>> {
    if topics.is_empty() {
        return Ok(Vec::new());
    }
    let results = delete_topics(&mut connection.connect().await?, topics, connection.timeout_ms()).await?;
    let failures = results.into_iter().filter_map(|result| {
        let name = result.name.map(|name| name.to_string()).unwrap_or_default();
        let error = refusal(
            &format!("deleting topic {name}"),
            result.error_code,
            result.error_message.as_deref(),
        )?;
        Some((name, error))
    });
    Ok(failures.collect())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_the_applications_own_generated_names_are_internal() {
        for (topic, expected) in [
            ("app-counts-changelog", true),
            ("app-KTABLE-FK-JOIN-SUBSCRIPTION-RESPONSE-0000000014-topic", true),
            ("app-KTABLE-FK-JOIN-SUBSCRIPTION-RESPONSE-x-topic", false),
            ("apple-counts-changelog", false),
            ("app-orders", false),
        ] {
            assert_eq!(has_internal_name(topic, "app"), expected, "{topic}");
        }
    }
}
