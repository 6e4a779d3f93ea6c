//! The group that a dialog is about.

use std::sync::Arc;

use admin::groups::{ListedGroup, TopicPartition, listed_groups, positions_at};

use crate::changes::form::Form;
use crate::problem::{Answer, Problem};
use crate::ui::format;
use crate::viewer::Viewer;

/// The group in the parameter `group`, and its partitions in order.
pub(super) async fn subject(viewer: &Viewer, form: &Form<'_>) -> Answer<Arc<(ListedGroup, Vec<TopicPartition>)>> {
    let name = form.subject("group");
    viewer.recent(name, form.max_age(), load(viewer, name)).await
}

async fn load(viewer: &Viewer, name: &str) -> Answer<(ListedGroup, Vec<TopicPartition>)> {
    let mut brokers = viewer.brokers().await?;
    let found = listed_groups(&mut brokers)
        .await?
        .into_iter()
        .find(|it| it.group == name);
    let listed = found.ok_or_else(|| Problem::missing(format!("There is no group {}.", format::name(name))))?;
    let mut found = positions_at(&mut brokers, listed.coordinator, std::slice::from_ref(&listed)).await?;
    let positions = found.remove(name).unwrap_or_default();
    match positions.error {
        Some(error) => Err(error.into()),
        None => Ok((listed, positions.partitions.into_keys().collect())),
    }
}
