//! The events in the metadata image, and the part of them that a client gets.

use std::sync::Arc;

use access::{Operation, Resource};
use imbl::{OrdMap, Vector};

use crate::proto::{ClusterEvent, EventKind, EventsCall, EventsReply, FullEventKind};

/// The number of events of one kind that the image keeps. Nodes compare their images, so a change needs a new level.
pub const KIND_EVENTS_MAX: usize = 500;

/// The last events of each kind, oldest first.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct EventList(OrdMap<i32, Vector<Arc<ClusterEvent>>>);

impl EventList {
    pub(crate) fn add(&mut self, event: &ClusterEvent) {
        let events = self.0.entry(event.kind).or_default();
        events.push_back(Arc::new(event.clone()));
        if events.len() > KIND_EVENTS_MAX {
            events.pop_front();
        }
    }

    pub(crate) fn all(&self) -> impl Iterator<Item = &ClusterEvent> {
        self.0.values().flat_map(|events| events.iter().map(|event| &**event))
    }

    pub(crate) fn has(&self, kind: EventKind, is_wanted: impl Fn(&ClusterEvent) -> bool) -> bool {
        let events = self.0.get(&i32::from(kind));
        events.is_some_and(|events| events.iter().any(|event| is_wanted(event)))
    }

    /// Answers the client `principal`, whose permissions `may` checks (EVENT-3).
    pub fn reply(
        &self,
        call: &EventsCall,
        principal: &str,
        may: impl Fn(Operation, Resource<'_>) -> bool,
    ) -> EventsReply {
        let mut reply = EventsReply {
            start_ms: self.0.values().filter_map(|events| Some(events.front()?.time_ms)).min(),
            ..EventsReply::default()
        };
        let mut shown: Vec<&ClusterEvent> = Vec::new();
        for (kind, events) in &self.0 {
            if !call.kinds.is_empty() && !call.kinds.contains(kind) {
                continue;
            }
            let complete_after_ms = events.front().map_or(0, |oldest| oldest.time_ms);
            if events.len() == KIND_EVENTS_MAX && complete_after_ms >= call.since_ms {
                reply.full_kinds.push(FullEventKind {
                    kind: *kind,
                    complete_after_ms,
                });
            }
            for event in events {
                // The flag ignores `since_ms`, or it would reveal the time of a hidden event.
                if !is_visible(event, &may) {
                    reply.is_filtered = true;
                } else if event.time_ms >= call.since_ms {
                    shown.push(event);
                }
            }
        }
        shown.sort_unstable_by_key(|event| (event.time_ms, event.offset));
        if call.limit > 0 {
            reply.omitted = u32::try_from(shown.len())
                .unwrap_or(u32::MAX)
                .saturating_sub(call.limit);
        }
        let may_see_users = may(Operation::Describe, Resource::CLUSTER);
        for whole in shown.into_iter().skip(reply.omitted as usize) {
            let mut event = whole.clone();
            event.partitions.retain(|name| {
                name.rsplit_once('-')
                    .is_some_and(|(topic, _)| may(Operation::Describe, Resource::topic(topic)))
            });
            if !may_see_users && event.principal != principal {
                event.principal.clear();
                event.host.clear();
            }
            reply.is_filtered |= event != *whole;
            reply.events.push(event);
        }
        reply
    }
}

fn is_visible(event: &ClusterEvent, may: &impl Fn(Operation, Resource<'_>) -> bool) -> bool {
    let operation = match event.kind() {
        EventKind::Config => Operation::DescribeConfigs,
        _ => Operation::Describe,
    };
    match (event.topic.as_deref(), event.group.as_deref()) {
        (None, None) => may(operation, Resource::CLUSTER),
        // An ACL may deny the whole name of a group or a subject that is shortened here.
        (_, Some(name)) | (Some(name), _) if name.contains('…') && !may(operation, Resource::CLUSTER) => false,
        (topic, group) => {
            topic.is_none_or(|name| may(operation, Resource::topic(name)))
                && group.is_none_or(|name| may(operation, Resource::group(name)))
        }
    }
}
