//! Says why `klamm consume` shows other records than the user may expect.

use std::time::Duration;

use admin::brokers::Brokers;
use admin::command_line::CommandLine;
use admin::configs::{ConfigResource, ResourceType, describe_each};
use admin::groups::{
    EARLIEST, LATEST, SHARE, STREAMS, TopicPartition, committed_offsets, leaders_of, listed_groups, offsets_at,
    share_offsets,
};
use admin::words::thousands;
use anyhow::{Error, Result, anyhow};
use terminal::output::note;
use terminal::program::is_broken_pipe;
use tokio::time::timeout;

use super::consume_command::{ConsumeArgs, topics_of};

/// Advice may take this part of `--timeout`, so that a silent broker doesn't hold up the command.
fn patience(args: &ConsumeArgs) -> Duration {
    args.connection.timeout() / 5
}

/// Says how many records are left out because reading starts at the end.
pub(super) async fn note_older_records(args: &ConsumeArgs, places: &[TopicPartition]) {
    let Ok(Ok(count @ 1..)) = timeout(patience(args), Box::pin(older_offsets(args, places))).await else {
        return;
    };
    let how = args.group.as_ref().map_or_else(
        || "--from-beginning or --last 10 shows them".to_owned(),
        |group| {
            let reset = CommandLine::new(&args.connection, ["group", "reset-offsets"])
                .name(group)
                .flag_if("--share", args.share_group().is_some())
                .options("-t", &args.topics);
            format!(
                "after `{}` the group gets them",
                reset.flag("--to-earliest").flag("--execute")
            )
        },
    );
    let doing = if args.exit_at_end {
        "reading only"
    } else {
        "waiting for"
    };
    // Markers and compacted records have offsets, too.
    note(&format!(
        "{doing} new records; up to {} older ones are left out: {how}",
        thousands(count)
    ));
}

/// The number of offsets in the partitions in which the group has no position.
async fn older_offsets(args: &ConsumeArgs, places: &[TopicPartition]) -> Result<u64> {
    let mut brokers = Brokers::reach(&args.connection).await?;
    let mut unread = places.to_vec();
    if let Some(group) = args.share_group() {
        let configs = describe_each(&mut brokers, &[ConfigResource::new(ResourceType::Group, group)]).await?;
        let start = configs.iter().flatten().find(|it| it.key == "share.auto.offset.reset");
        if start.and_then(|it| it.value.as_deref()) != Some("latest") {
            return Ok(0);
        }
        // A group that doesn't exist yet may be an error.
        let known = share_offsets(&mut brokers, group).await.unwrap_or_default();
        unread.retain(|place| known.get(place).is_none_or(|it| it.start_offset.is_none()));
    } else if let Some(group) = &args.group {
        let known = committed_offsets(&mut brokers, group).await?;
        unread.retain(|place| !known.contains_key(place));
    }
    // A group of another type has positions of its own, which the advised reset would destroy.
    if let Some(group) = args.group.as_ref().filter(|_| !unread.is_empty()) {
        let groups = listed_groups(&mut brokers).await?;
        let found = groups.iter().find(|it| it.group == *group);
        if found.is_some_and(|it| it.kind == STREAMS || (it.kind == SHARE) != args.share_group().is_some()) {
            return Ok(0);
        }
    }
    let leaders = leaders_of(&mut brokers, Some(topics_of(places).as_slice())).await?;
    let starts = offsets_at(&mut brokers, &leaders, &unread, EARLIEST).await?;
    let ends = offsets_at(&mut brokers, &leaders, &unread, LATEST).await?;
    let count = |place: &TopicPartition| match (starts.get(place), ends.get(place)) {
        (Some(Ok(Some(start))), Some(Ok(Some(end)))) => end.abs_diff(*start),
        _ => 0,
    };
    Ok(unread.iter().map(count).sum())
}

/// Names the cause of a failure if the group is of another type than the options say.
pub(super) async fn with_group_type(args: &ConsumeArgs, error: Error) -> Error {
    let Some(group) = args.group.as_ref().filter(|_| !is_broken_pipe(&error)) else {
        return error;
    };
    let listing = Box::pin(async { listed_groups(&mut Brokers::reach(&args.connection).await?).await });
    let Ok(Ok(groups)) = timeout(patience(args), listing).await else {
        return error;
    };
    let kind = groups.iter().find(|it| it.group == *group).map(|it| it.kind.as_str());
    let advice = match (kind, args.share_group().is_some()) {
        (None, _) | (Some(SHARE), true) => return error,
        (Some(SHARE), false) => "is a share group: add --share",
        (Some(STREAMS), _) => "belongs to a Kafka Streams application: choose another name",
        (Some(_), true) => "is a consumer group: leave out --share, or choose another name",
        (Some(_), false) => return error,
    };
    anyhow!("group {group} {advice}\n{error:#}")
}
