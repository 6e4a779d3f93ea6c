//! `kafka-streams-groups --describe`: the lag, the members or the state of groups.

use std::collections::BTreeSet;

use admin::brokers::Brokers;
use admin::groups::{
    EARLIEST, FoundOffsets, LATEST, TopicPartition, active_partitions, committed_offsets, current_leaders,
    describe_streams_group, offsets_at,
};
use admin::printable::printable;
use admin::words::or_dash;
use anyhow::Result;
use terminal::output::{note, write_line};
use wire::messages::streams_group_describe_response::{Assignment, DescribedGroup};

use crate::group_tools::failure::{print_error, wrapped};
use crate::group_tools::listing::coordinator_of;
use crate::toolkit::columns::Width::{Fit, Fixed};
use crate::toolkit::columns::{joined, table};
use crate::toolkit::options::Options;

pub(super) async fn describe(names: &[String], options: &Options, brokers: &mut Brokers) -> Result<()> {
    let verbose = options.has("verbose");
    for name in names {
        let group = describe_streams_group(brokers, name).await.map_err(wrapped)?;
        if options.has("state") {
            if group.group_state.as_str() == "Empty" {
                print_error(&format!("Streams group '{}' has no active members.", printable(name)))?;
            }
            let (id, address) = coordinator_of(brokers, name).await?;
            write_line(&state_table(&group, format!("{address} ({id})"), verbose))?;
        } else if group.members.is_empty() {
            // Kafka's tool prints nothing at all.
            note(&format!("Streams group '{}' has no active members.", printable(name)));
        } else if options.has("members") {
            write_line(&members_table(&group, verbose))?;
        } else {
            write_line(&offsets_table(&group, verbose, brokers).await?)?;
        }
    }
    Ok(())
}

/// The lag of the partitions that active tasks read. Without a committed offset, all records count.
async fn offsets_table(group: &DescribedGroup, verbose: bool, brokers: &mut Brokers) -> Result<String> {
    let members = group.members.iter();
    let places: BTreeSet<TopicPartition> = members.flat_map(|member| active_partitions(group, member)).collect();
    let committed = committed_offsets(brokers, &group.group_id).await?;
    let leaders = current_leaders(brokers).await?;
    let starts = offsets_at(brokers, &leaders, &places, EARLIEST).await?;
    let ends = offsets_at(brokers, &leaders, &places, LATEST).await?;
    let columns = [
        ("GROUP", Fit(15)),
        ("TOPIC", Fit(15)),
        ("PARTITION", Fixed(10)),
        ("CURRENT-OFFSET", Fixed(15).only_if(verbose)),
        ("LEADER-EPOCH", Fixed(15).only_if(verbose)),
        ("LOG-END-OFFSET", Fixed(15).only_if(verbose)),
        ("OFFSET-LAG", Fixed(if verbose { 15 } else { 0 })),
    ];
    let rows = places.iter().map(|place| {
        let found = |offsets: &FoundOffsets| offsets.get(place).and_then(|found| found.ok().flatten());
        let (at, end) = (committed.get(place), found(&ends));
        let next = at.map(|at| at.offset).or(found(&starts));
        [
            group.group_id.to_string(),
            place.0.clone(),
            place.1.to_string(),
            or_dash(at.map(|at| at.offset)),
            or_dash(at.and_then(|at| at.leader_epoch)),
            or_dash(end),
            or_dash(end.zip(next).map(|(end, next)| end - next)),
        ]
    });
    Ok(table(columns, rows))
}

fn members_table(group: &DescribedGroup, verbose: bool) -> String {
    let columns = [
        ("GROUP", Fit(15)),
        ("TARGET-ASSIGNMENT-EPOCH", Fixed(25).only_if(verbose)),
        ("TOPOLOGY-EPOCH", Fixed(14).only_if(verbose)),
        ("MEMBER", Fit(15)),
        ("MEMBER-PROTOCOL", Fixed(15).only_if(verbose)),
        ("MEMBER-EPOCH", Fixed(15).only_if(verbose)),
        ("PROCESS", Fit(15)),
        ("CLIENT-ID", Fit(15)),
        ("ASSIGNMENTS", Fixed(0)),
    ];
    let rows = group.members.iter().map(|member| {
        let target = verbose.then(|| tasks("TARGET-", &member.target_assignment));
        [
            group.group_id.to_string(),
            group.assignment_epoch.to_string(),
            or_dash(group.topology.as_ref().map(|topology| topology.epoch)),
            member.member_id.to_string(),
            if member.is_classic { "classic" } else { "streams" }.to_owned(),
            member.member_epoch.to_string(),
            member.process_id.to_string(),
            member.client_id.to_string(),
            tasks("", &member.assignment) + &target.unwrap_or_default(),
        ]
    });
    table(columns, rows)
}

/// Lists tasks as in `ACTIVE: 0:[0,1]; 1:[2]; STANDBY: 1:[0]; `.
fn tasks(prefix: &str, assignment: &Assignment) -> String {
    let roles = [
        ("ACTIVE", &assignment.active_tasks),
        ("STANDBY", &assignment.standby_tasks),
        ("WARMUP", &assignment.warmup_tasks),
    ];
    let roles = roles.into_iter().filter(|(_, all)| !all.is_empty()).map(|(role, all)| {
        let all = all
            .iter()
            .map(|ids| format!("{}:[{}]; ", ids.subtopology_id.as_str(), joined(&ids.partitions)));
        format!("{prefix}{role}: {}", all.collect::<String>())
    });
    roles.collect()
}

fn state_table(group: &DescribedGroup, coordinator: String, verbose: bool) -> String {
    let columns = [
        ("GROUP", Fit(15)),
        ("COORDINATOR (ID)", Fit(25)),
        ("ASSIGNOR", Fit(15)),
        ("STATE", Fixed(25)),
        ("GROUP-EPOCH", Fixed(15).only_if(verbose)),
        ("TARGET-ASSIGNMENT-EPOCH", Fixed(25).only_if(verbose)),
        ("#MEMBERS", Fixed(0)),
    ];
    let row = [
        group.group_id.to_string(),
        coordinator,
        group.assignor_name.as_deref().unwrap_or_default().to_owned(),
        group.group_state.to_string(),
        group.group_epoch.to_string(),
        group.assignment_epoch.to_string(),
        group.members.len().to_string(),
    ];
    table(columns, [row])
}
