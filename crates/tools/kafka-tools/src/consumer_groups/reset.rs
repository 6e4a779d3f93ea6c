//! `kafka-consumer-groups --reset-offsets`.

use admin::brokers::Brokers;
use admin::groups::commit_offsets;
use anyhow::Result;
use terminal::output::write_line;

use super::described::described;
use crate::group_tools::listing::GroupType;
use crate::group_tools::reset::{Offsets, Reset, committed, export, is_inactive, table};
use crate::group_tools::reset_plan::Plan;
use crate::toolkit::options::Options;

pub(super) async fn reset_offsets(options: &Options, brokers: &mut Brokers) -> Result<()> {
    let mut plan = Plan::new();
    for group in GroupType::Consumer.selected(options, brokers).await? {
        let state = described(brokers, &group).await.map(|group| group.state);
        let mut offsets = Offsets::new();
        if is_inactive(&group, state)? {
            let committed = committed(brokers, &group).await?;
            let mut reset = Reset::new(options, brokers).await?;
            let places = reset.places("topic", options.has("all-topics").then_some(&committed))?;
            offsets = reset.offsets(&group, &places, &committed).await?;
        }
        if options.has("execute") && !offsets.is_empty() {
            commit_offsets(brokers, &group, &offsets).await?;
        }
        plan.insert(group, offsets);
    }
    write_line(&export(options, &plan).unwrap_or_else(|| table(&plan, GroupType::Consumer)))
}
