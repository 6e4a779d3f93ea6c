//! `kafka-consumer-groups --reset-offsets`.

use admin::brokers::Brokers;
use admin::groups::{commit_offsets, topics_of};
use anyhow::Result;

use super::described::described;
use crate::group_tools::failure::ensure_complete;
use crate::group_tools::listing::GroupType;
use crate::group_tools::reset::{Offsets, Reset, committed, export, is_inactive, is_missed, table};
use crate::group_tools::reset_plan::Plan;
use crate::toolkit::options::Options;
use crate::toolkit::report::write_line;

pub(super) async fn reset_offsets(options: &Options, brokers: &mut Brokers) -> Result<()> {
    let (mut plan, mut is_complete) = (Plan::new(), true);
    for group in GroupType::Consumer.selected(options, brokers).await? {
        let state = described(brokers, &group).await.map(|group| group.state);
        let mut offsets = Offsets::new();
        if is_inactive(&group, state)? {
            let committed = committed(brokers, &group).await?;
            let mut reset = Reset::of_topics(options, brokers, topics(options, &committed).as_deref()).await?;
            let places = reset.places("topic", options.has("all-topics").then_some(&committed))?;
            offsets = reset.offsets(&group, &places, &committed).await?;
            is_complete &= !is_missed(options, &group, &offsets);
        } else {
            is_complete = false;
        }
        if options.has("execute") && !offsets.is_empty() {
            commit_offsets(brokers, &group, &offsets).await?;
        }
        plan.insert(group, offsets);
    }
    write_line(&export(options, &plan).unwrap_or_else(|| table(&plan, GroupType::Consumer)))?;
    ensure_complete(is_complete)
}

/// The topics that a group's reset can touch. Listing all topics for each of many groups would take most of the time.
/// `None` for a file, which may name any topic.
fn topics<'a>(options: &'a Options, committed: &'a Offsets) -> Option<Vec<&'a str>> {
    let named = options.values("topic").filter_map(|text| text.split(':').next());
    let mut topics = Vec::from_iter(named);
    if options.has("all-topics") {
        topics = topics_of(committed.keys());
    }
    (!options.has("from-file")).then_some(topics)
}
