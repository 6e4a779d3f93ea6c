//! `kafka-consumer-groups --list`.

use admin::brokers::Brokers;
use admin::groups::ListedGroup;
use admin::printable::printable;
use anyhow::Result;
use terminal::output::write_line;

use crate::group_tools::listing::{GroupType, parse_words};
use crate::toolkit::columns::{padded, width};
use crate::toolkit::options::Options;

const TYPES: [&str; 2] = ["Classic", "Consumer"];

pub(super) async fn list(options: &Options, brokers: &mut Brokers) -> Result<()> {
    let (with_type, with_state) = (options.has("type"), options.has("state"));
    let types = parse_words(options.value("type")?, &TYPES, "types list", "types")?;
    let groups = GroupType::Consumer.groups_in_states(options, brokers).await?;
    let groups: Vec<&ListedGroup> = groups
        .iter()
        .filter(|group| types.is_empty() || types.iter().any(|kind| kind.eq_ignore_ascii_case(&group.kind)))
        .collect();
    if !with_type && !with_state {
        return groups.iter().try_for_each(|group| write_line(&printable(&group.group)));
    }
    let group_width = width(15, groups.iter().map(|group| group.group.as_str())) + 10;
    let line = |group: &str, kind: &str, state: &str| {
        let mut cells = vec![(group, group_width)];
        cells.extend(with_type.then_some((kind, 20)));
        cells.extend(with_state.then_some((state, 20)));
        padded(cells)
    };
    write_line(&line("GROUP", "TYPE", "STATE"))?;
    for group in groups {
        let kind = TYPES.iter().find(|kind| kind.eq_ignore_ascii_case(&group.kind));
        write_line(&line(&group.group, kind.unwrap_or(&"Unknown"), &group.state))?;
    }
    Ok(())
}
