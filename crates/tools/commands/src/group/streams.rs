//! The table of `klamm group describe` for streams groups.

use admin::groups::{Streams, task_list};
use admin::printable::printable;
use admin::words::or_dash;
use terminal::output::table;

/// The table of tasks and the status. `None` for a group without members.
pub(super) fn text(streams: &Streams) -> Option<String> {
    if streams.members.is_empty() {
        return None;
    }
    let rows = streams.members.iter().map(|one| {
        [
            one.member.clone(),
            one.process.clone(),
            one.epoch.to_string(),
            or_dash(one.endpoint.as_ref()),
            task_list(&one.active),
            task_list(&one.standby),
        ]
    });
    let mut lines = vec![table(
        &["member", "process", "epoch", "endpoint", "active", "standby"],
        rows,
    )];
    lines.extend(streams.status.iter().map(|line| printable(line).into_owned()));
    Some(lines.join("\n"))
}

#[cfg(test)]
mod tests {
    use admin::groups::StreamsMember;

    use super::*;

    #[test]
    fn the_status_follows_the_table_of_a_group_with_members() {
        let mut streams = Streams::default();
        streams.status.push("member b runs an older topology".to_owned());
        assert_eq!(text(&streams), None);
        streams.members.push(StreamsMember::default());
        assert!(text(&streams).unwrap().ends_with("\nmember b runs an older topology"));
    }
}
