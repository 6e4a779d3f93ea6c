//! `kafka-share-groups --describe`: the offsets, the members or the state of groups.

use std::collections::BTreeMap;

use admin::brokers::Brokers;
use admin::groups::{ShareOffset, TopicPartition, describe_share_group, share_offsets};
use admin::printable::printable;
use admin::words::or_dash;
use anyhow::Result;
use terminal::output::{note, write_line};
use wire::messages::share_group_describe_response::DescribedGroup;

use crate::group_tools::failure::{print_error, wrapped};
use crate::group_tools::listing::coordinator_of;
use crate::toolkit::columns::Width::{Fit, Fixed};
use crate::toolkit::columns::{partitions_by_topic, table};
use crate::toolkit::options::Options;

pub(super) async fn describe(names: &[String], options: &Options, brokers: &mut Brokers) -> Result<()> {
    // A missing group fails the whole command before anything is printed.
    let mut groups = Vec::new();
    for name in names {
        groups.push(describe_share_group(brokers, name).await.map_err(wrapped)?);
    }
    let verbose = options.has("verbose");
    for (name, group) in names.iter().zip(&groups) {
        let text = if options.has("members") {
            announce(group)?;
            if group.members.is_empty() {
                continue;
            }
            members_table(group, verbose)
        } else if options.has("state") {
            announce(group)?;
            let (id, address) = coordinator_of(brokers, name).await?;
            state_table(group, format!("{address}  ({id})"), verbose)
        } else {
            offsets_table(name, &share_offsets(brokers, name).await.map_err(wrapped)?, verbose)
        };
        write_line(&format!("\n{text}"))?;
    }
    Ok(())
}

fn announce(group: &DescribedGroup) -> Result<()> {
    let name = printable(&group.group_id);
    match group.group_state.as_str() {
        "Dead" => print_error(&format!("Share group '{name}' does not exist."))?,
        "Empty" => note(&format!("\nShare group '{name}' has no active members.")),
        _ => {}
    }
    Ok(())
}

fn offsets_table(group: &str, offsets: &BTreeMap<TopicPartition, ShareOffset>, verbose: bool) -> String {
    if offsets.is_empty() {
        return format!("Share group '{}' has no offset information.", printable(group));
    }
    let columns = [
        ("GROUP", Fit(15)),
        ("TOPIC", Fit(15)),
        ("PARTITION", Fixed(10)),
        ("LEADER-EPOCH", Fixed(13).only_if(verbose)),
        ("START-OFFSET", Fixed(13)),
        ("LAG", Fixed(0)),
    ];
    let rows = offsets.iter().map(|((topic, partition), offset)| {
        [
            group.to_owned(),
            topic.clone(),
            partition.to_string(),
            or_dash(offset.leader_epoch),
            or_dash(offset.start_offset),
            or_dash(offset.lag),
        ]
    });
    table(columns, rows)
}

fn members_table(group: &DescribedGroup, verbose: bool) -> String {
    let columns = [
        ("GROUP", Fit(15)),
        ("CONSUMER-ID", Fit(15)),
        ("HOST", Fit(15)),
        ("CLIENT-ID", Fit(15)),
        ("#PARTITIONS", Fixed(12)),
        ("MEMBER-EPOCH", Fixed(13).only_if(verbose)),
        ("ASSIGNMENT", Fixed(0)),
    ];
    let rows = group.members.iter().map(|member| {
        let topics = member.assignment.topic_partitions.iter();
        let topics: BTreeMap<String, Vec<i32>> = topics
            .map(|topic| (topic.topic_name.to_string(), topic.partitions.clone()))
            .collect();
        [
            group.group_id.to_string(),
            member.member_id.to_string(),
            member.client_host.to_string(),
            member.client_id.to_string(),
            topics.values().map(Vec::len).sum::<usize>().to_string(),
            member.member_epoch.to_string(),
            partitions_by_topic(&topics),
        ]
    });
    let mut rows: Vec<_> = rows.collect();
    rows.sort_unstable();
    table(columns, rows)
}

fn state_table(group: &DescribedGroup, coordinator: String, verbose: bool) -> String {
    let columns = [
        ("GROUP", Fit(15)),
        ("COORDINATOR (ID)", Fit(25)),
        ("STATE", Fixed(15)),
        ("GROUP-EPOCH", Fixed(12).only_if(verbose)),
        ("ASSIGNMENT-EPOCH", Fixed(17).only_if(verbose)),
        ("#MEMBERS", Fixed(0)),
    ];
    let row = [
        group.group_id.to_string(),
        coordinator,
        group.group_state.to_string(),
        group.group_epoch.to_string(),
        group.assignment_epoch.to_string(),
        group.members.len().to_string(),
    ];
    table(columns, [row])
}
