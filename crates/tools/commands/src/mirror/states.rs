//! `klamm mirror pause`, `resume` and `delete`.

use admin::mirrors::{Call, NoArguments};
use anyhow::Result;

use super::arguments::{Named, Selected};
use super::report::{Report, listed};

pub(super) async fn pause(selected: &Selected) -> Result<()> {
    let report = Report::from(selected.client().call(Call::Pause(NoArguments {})).await?);
    selected
        .mirror
        .output
        .write(&report, |report| match report.topics.as_slice() {
            [] => "Nothing was changed: no selected topic is being copied.".to_owned(),
            topics => format!(
                "Paused {}.\nnext: {}, before the source's retention deletes what isn't copied",
                listed(topics, "topic"),
                selected.command("resume")
            ),
        })
}

pub(super) async fn resume(selected: &Selected) -> Result<()> {
    let report = Report::from(selected.client().call(Call::Resume(NoArguments {})).await?);
    selected
        .mirror
        .output
        .write(&report, |report| match report.topics.as_slice() {
            [] => "Nothing was changed: no selected topic is PAUSED or STOPPING.".to_owned(),
            topics => format!("Resumed {}.", listed(topics, "topic")),
        })
}

pub(super) async fn delete(mirror: &Named) -> Result<()> {
    let report = Report::from(mirror.client().call(Call::Delete(NoArguments {})).await?);
    mirror.output.write(&report, |_| {
        format!("Deleted mirror {}. Its topics, offsets and ACLs stay.", mirror.name)
    })
}
