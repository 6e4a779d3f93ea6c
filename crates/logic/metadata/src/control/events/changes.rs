//! The events of what clients change: topics, configurations, quotas and access. AUDIT-1 holds for them, too.

use std::collections::{BTreeMap, BTreeSet};

use access::{Acl, PatternType};

use crate::control::audit::{describe, kind_and_secrecy, topic_name};
use crate::events::partition_count;
use crate::image::{ConfigResource, MetadataImage};
use crate::proto::control_request::Request;
use crate::proto::metadata_record::Record;
use crate::proto::{
    AccessControlEntry, ClusterEvent, Config, ConfigResourceType, EventKind, MetadataRecord, MirrorState,
};

/// One event for each topic that gets new partitions, or whose replicas a client reassigns.
pub(super) fn topic_events(
    request: &Request,
    records: &[MetadataRecord],
    before: &MetadataImage,
    after: &MetadataImage,
) -> Vec<ClusterEvent> {
    let reassigns = matches!(request, Request::AlterPartitionReassignments(_));
    let places = records.iter().filter_map(|record| match record.record.as_ref()? {
        Record::Partition(new) => Some((topic_name(after, &new.topic_id)?, new.index)),
        Record::PartitionChange(change) if reassigns => Some((topic_name(after, &change.topic_id)?, change.index)),
        // A reassignment to the present replicas only pins the partition.
        Record::PinPartition(pin) if reassigns => Some((topic_name(after, &pin.topic_id)?, pin.index)),
        _ => None,
    });
    let mut indexes: BTreeMap<&str, BTreeSet<i32>> = BTreeMap::new();
    for (name, index) in places {
        indexes.entry(name).or_default().insert(index);
    }
    let events = indexes.into_iter().map(|(name, indexes)| {
        let partitions = partition_count(indexes.len());
        let text = match request {
            Request::RescueTopic(_) => format!("rescued topic {name} with {partitions}"),
            Request::UndeleteTopic(_) => format!("undeleted topic {name} with {partitions}"),
            _ if reassigns => format!("reassigned {partitions} of topic {name}"),
            _ if before.topic(name).is_some() => format!("added {partitions} to topic {name}"),
            _ => format!("created topic {name} with {partitions}"),
        };
        ClusterEvent::new(EventKind::Topic, text).of_topic(name)
    });
    events.collect()
}

/// One event for each topic that a client adds to a mirror, pauses, resumes or stops.
pub(super) fn mirror_events(
    records: &[MetadataRecord],
    before: &MetadataImage,
    after: &MetadataImage,
) -> Vec<ClusterEvent> {
    let event = |record: &MetadataRecord| {
        let Some(Record::MirrorTopic(new)) = &record.record else {
            return None;
        };
        let name = topic_name(after, &new.topic_id)?;
        let old = before.topic(name).and_then(|topic| before.mirror_topic(topic.id));
        let verb = match (old.map(|old| old.state()), new.state()) {
            (old, new) if old == Some(new) => return None,
            (None, _) => "started",
            (_, MirrorState::Mirroring) => "resumed",
            (_, MirrorState::Paused) => "paused",
            (_, MirrorState::Stopping) => "began to stop",
            (_, MirrorState::Stopped) => "stopped",
        };
        let text = format!("{verb} the mirroring of topic {name}");
        Some(ClusterEvent::new(EventKind::Cluster, text).of_topic(name))
    };
    records.iter().filter_map(event).collect()
}

/// The event of a record that is a whole change by itself.
pub(super) fn change_event(record: &Record, before: &MetadataImage) -> Option<ClusterEvent> {
    if let Record::FeatureLevel(feature) = record {
        let text = format!("set the feature {} to level {}", feature.name, feature.level);
        return Some(ClusterEvent::new(EventKind::Cluster, text));
    }
    if let Record::PolicyFullness(verdict) = record {
        let event = ClusterEvent::new(EventKind::Topic, verdict.text());
        return Some(if verdict.is_full { event.warning() } else { event });
    }
    let (action, subject) = describe(record, before)?;
    let as_logged = |kind: EventKind| ClusterEvent::new(kind, format!("{action}: {subject}"));
    let deletion = |text: String| ClusterEvent::new(EventKind::Deletion, text).of_topic(&subject);
    match record {
        // `topic_events` reports an undelete.
        Record::KeptTopic(kept) if kept.is_undeleted => None,
        Record::ForgetTopic(_) => Some(deletion(format!("purged topic {subject}"))),
        Record::RemoveTopic(_) | Record::KeptTopic(_) => Some(deletion(format!("deleted topic {subject}"))),
        Record::Erasure(request) => Some(as_logged(EventKind::Records).of_topic(&request.topic)),
        Record::ErasureChange(change) => Some(as_logged(EventKind::Records).of_topic(&change.topic)),
        Record::SetTopicAside(_) => Some(deletion(format!("set topic {subject} aside"))),
        Record::UserDisconnection(_) | Record::UserGroups(_) => Some(as_logged(EventKind::Access)),
        Record::AccessControlEntry(entry) => acl_event(action, entry),
        Record::RemoveAccessControlEntry(removed) => acl_event(action, removed.acl.as_ref()?),
        Record::UserScramCredential(_) | Record::RemoveUserScramCredential(_) => Some(as_logged(EventKind::Access)),
        // A token's id and owner need a permission of their own.
        Record::DelegationToken(_) | Record::RemoveDelegationToken(_) => {
            Some(ClusterEvent::new(EventKind::Access, action))
        }
        Record::ClientQuota(_) | Record::Policy(_) | Record::RemovePolicy(_) => Some(as_logged(EventKind::Config)),
        Record::Config(config) => config_event(config, &subject, before),
        _ => Some(as_logged(EventKind::Cluster)),
    }
}

fn acl_event(action: &str, entry: &AccessControlEntry) -> Option<ClusterEvent> {
    let acl = Acl::try_from(entry).ok()?;
    let text = format!(
        "{action}: {} {} to {} {} {}{} from host {}",
        acl.permission.name(),
        acl.principal,
        acl.operation.name(),
        acl.resource_type.name(),
        if acl.pattern_type == PatternType::Literal {
            ""
        } else {
            "with the prefix "
        },
        acl.resource_name,
        acl.host
    );
    Some(ClusterEvent::new(EventKind::Access, text))
}

/// `None` if the value stays the same, or belongs to the creation of a topic.
fn config_event(config: &Config, subject: &str, before: &MetadataImage) -> Option<ClusterEvent> {
    let name = config.resource_name.as_str();
    let resource = ConfigResource::from_wire(config.resource_type(), name)?;
    let old = before.config(&resource).get(&config.key);
    if old == config.value.as_ref() {
        return None;
    }
    let (_, is_secret) = kind_and_secrecy(config);
    let was = old
        .filter(|_| !is_secret)
        .map(|old| format!(" (was {old:.100})"))
        .unwrap_or_default();
    let verb = if config.value.is_some() { "set" } else { "removed" };
    let event = ClusterEvent::new(EventKind::Config, format!("{verb} {subject}{was}"));
    match config.resource_type() {
        ConfigResourceType::Topic => before.topic(name).map(|_| event.of_topic(name)),
        ConfigResourceType::Group => Some(event.of_group(name)),
        _ => Some(event),
    }
}
