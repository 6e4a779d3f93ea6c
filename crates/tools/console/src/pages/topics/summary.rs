//! The figures of one topic, for its row in the list and for the head of its page.

use admin::topics::TopicDescription;
use maud::{Markup, html};

use super::Health;
use crate::sampler::Snapshot;
use crate::sampler::groups::Readers;
use crate::ui::{self, format};

/// A topic at one moment. A figure is `None` while it loads, and if the cluster doesn't give it.
#[derive(Debug, Default)]
pub(crate) struct Summary<'a> {
    pub(crate) name: &'a str,
    pub(crate) is_internal: bool,
    pub(crate) partitions: usize,
    pub(crate) replication_factor: usize,
    pub(crate) health: Health,
    /// The offsets between start and end. Compaction and transaction markers make it larger than the records.
    pub(crate) records: Option<i64>,
    /// The size of the leaders' logs.
    pub(crate) size: Option<u64>,
    /// Records a second.
    pub(crate) rate: Option<f64>,
    /// `None` if no group reads the topic.
    pub(crate) readers: Option<&'a Readers>,
    pub(crate) loading: Loading,
}

/// Which figures are still on their way.
#[derive(Debug, Clone, Copy, Default)]
pub(crate) struct Loading {
    pub(crate) offsets: bool,
    pub(crate) sizes: bool,
    pub(crate) groups: bool,
}

impl<'a> Summary<'a> {
    /// The figures of one of the snapshot's topics.
    pub(crate) fn of(snapshot: &'a Snapshot, topic: &'a TopicDescription) -> Self {
        let name = topic.topic.as_str();
        let groups = snapshot.groups.as_ref().map(|answer| answer.as_deref().ok());
        Self {
            name,
            is_internal: topic.internal,
            partitions: topic.partitions.len(),
            replication_factor: topic.replication_factor,
            health: Health::of(snapshot, topic),
            records: snapshot.records(name),
            size: snapshot.size(name),
            rate: snapshot.rate(name),
            readers: groups.flatten().and_then(|groups| groups.of_topic(name)),
            loading: Loading {
                offsets: !snapshot.has_offsets(),
                sizes: snapshot.sizes().is_none(),
                groups: groups.is_none_or(|groups| groups.is_some_and(|groups| !groups.is_described)),
            },
        }
    }

    /// The records a second. They still load after the first offsets, because a rate needs two samples.
    pub(crate) fn rate_figure(&self) -> Markup {
        figure(
            self.rate.map(format::rate),
            self.loading.offsets || self.records.is_some(),
        )
    }
}

/// The figure if it is known. Otherwise its placeholder while it loads, and a dash after that.
pub(crate) fn figure(value: Option<Markup>, is_loading: bool) -> Markup {
    html! { @if value.is_none() && is_loading { (ui::loading()) } @else { (format::or_dash(value)) } }
}
