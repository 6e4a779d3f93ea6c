//! The mirrors, with their topics and the ACLs that they have created.

use std::sync::Arc;

use access::Acl;
use imbl::OrdMap;
use types::{PartitionIndex, TopicId};

use super::{ConfigMap, MetadataImage, TopicImage};
use crate::proto::{
    AccessControlEntry, MetadataRecord, Mirror, MirrorAcl, MirrorGroup, MirrorState, MirrorTopic, SkippedOffsets,
    TopicAncestry,
};
use crate::record::{ReplayError, uuid_bytes, uuid_from};

#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub(super) struct MirrorsImage {
    mirrors: OrdMap<String, Arc<Mirror>>,
    pub(super) topics: OrdMap<TopicId, Arc<MirrorTopic>>,
    /// The stopped topics that were deleted or set aside, until a mirror has a topic of that name again.
    pub(super) removed: OrdMap<String, Arc<MirrorTopic>>,
    /// The name of the mirror that has created each ACL.
    acls: OrdMap<Acl, String>,
}

// prost doesn't derive it for a message with a list of messages.
impl Eq for Mirror {}
impl Eq for MirrorTopic {}

impl MirrorGroup {
    /// The settings by key.
    #[must_use]
    pub fn configs(&self) -> ConfigMap {
        self.settings
            .iter()
            .map(|setting| (setting.key.clone(), setting.value.clone()))
            .collect()
    }
}

impl MirrorTopic {
    /// Whether the mirror copies records, configs and offsets of the topic.
    #[must_use]
    pub fn is_running(&self) -> bool {
        matches!(self.state(), MirrorState::Mirroring | MirrorState::Stopping)
    }

    /// Whether the topic takes writes.
    #[must_use]
    pub fn is_stopped(&self) -> bool {
        self.state() == MirrorState::Stopped
    }

    /// Whether the topic was stopped without the source, so perhaps with open transactions.
    #[must_use]
    pub fn is_forced(&self) -> bool {
        self.is_stopped() && self.stop_offsets.is_empty()
    }

    /// The offsets of the partition that the source has deleted before they were copied.
    #[must_use]
    pub fn skipped_in(&self, partition: PartitionIndex) -> Option<SkippedOffsets> {
        let at = self.skipped.binary_search_by_key(&partition.0, |skipped| skipped.index);
        self.skipped.get(at.ok()?).copied()
    }

    /// Whether a leader has reported that the partition has records which the source lacks.
    #[must_use]
    pub fn has_diverged(&self, partition: PartitionIndex) -> bool {
        self.diverged.binary_search(&partition.0).is_ok()
    }
}

impl MirrorsImage {
    pub(super) fn set(&mut self, record: &Mirror) {
        self.mirrors.insert(record.name.clone(), Arc::new(record.clone()));
    }

    pub(super) fn remove(&mut self, name: &str) -> Result<(), ReplayError> {
        self.check_exists(name)?;
        self.mirrors.remove(name);
        let (topics, acls) = (std::mem::take(&mut self.topics), std::mem::take(&mut self.acls));
        self.topics = topics.into_iter().filter(|(_, topic)| topic.mirror != name).collect();
        let removed = std::mem::take(&mut self.removed).into_iter();
        self.removed = removed.filter(|(_, topic)| topic.mirror != name).collect();
        self.acls = acls.into_iter().filter(|(_, mirror)| mirror != name).collect();
        Ok(())
    }

    pub(super) fn add_acl(&mut self, record: &MirrorAcl) -> Result<(), ReplayError> {
        self.check_exists(&record.mirror)?;
        let acl = Acl::try_from(record.acl.as_ref().ok_or(ReplayError::UnknownRecord)?)?;
        self.acls.insert(acl, record.mirror.clone());
        Ok(())
    }

    pub(super) fn forget_acl(&mut self, entry: Option<&AccessControlEntry>) {
        if let Some(Ok(acl)) = entry.map(Acl::try_from) {
            self.acls.remove(&acl);
        }
    }

    pub(super) fn to_records(&self) -> impl Iterator<Item = MetadataRecord> + '_ {
        let mirrors = self.mirrors.values().map(|mirror| Mirror::clone(mirror).into());
        let topics = self.topics.values().chain(self.removed.values());
        let topics = topics.map(|topic| MirrorTopic::clone(topic).into());
        let acls = self.acls.iter().map(|(acl, mirror)| {
            let (mirror, acl) = (mirror.clone(), Some(acl.into()));
            MirrorAcl { mirror, acl }.into()
        });
        mirrors.chain(topics).chain(acls)
    }

    fn check_exists(&self, name: &str) -> Result<(), ReplayError> {
        let known = self.mirrors.get(name);
        known
            .map(drop)
            .ok_or_else(|| ReplayError::UnknownMirror(name.to_owned()))
    }
}

impl MetadataImage {
    /// A mirror by name.
    #[must_use]
    pub fn mirror(&self, name: &str) -> Option<&Arc<Mirror>> {
        self.mirrors.mirrors.get(name)
    }

    /// The mirrors, ordered by name.
    pub fn mirrors(&self) -> impl Iterator<Item = &Arc<Mirror>> {
        self.mirrors.mirrors.values()
    }

    /// The state of a topic that belongs to a mirror, also after its stop.
    #[must_use]
    pub fn mirror_topic(&self, id: TopicId) -> Option<&Arc<MirrorTopic>> {
        self.mirrors.topics.get(&id)
    }

    /// Whether only a mirror writes to the topic.
    #[must_use]
    pub fn is_mirrored(&self, id: TopicId) -> bool {
        self.mirror_topic(id).is_some_and(|topic| !topic.is_stopped())
    }

    /// The topics of a mirror with their states, ordered by id.
    pub fn topics_of_mirror<'a>(
        &'a self,
        name: &'a str,
    ) -> impl Iterator<Item = (&'a Arc<TopicImage>, &'a Arc<MirrorTopic>)> {
        let own = self
            .mirrors
            .topics
            .iter()
            .filter(move |(_, topic)| topic.mirror == name);
        own.filter_map(|(id, topic)| Some((self.topic_by_id(*id)?, topic)))
    }

    /// The ACLs that a mirror has created.
    pub fn acls_of_mirror<'a>(&'a self, name: &'a str) -> impl Iterator<Item = &'a Acl> {
        let acls = self.mirrors.acls.iter();
        acls.filter_map(move |(acl, mirror)| (mirror == name).then_some(acl))
    }

    /// The name of the mirror that has created an ACL.
    #[must_use]
    pub fn mirror_of_acl(&self, acl: &Acl) -> Option<&str> {
        self.mirrors.acls.get(acl).map(String::as_str)
    }

    /// Whether a topic is a copy of the source's topic with this id, or was its original. Its predecessors count, too.
    #[must_use]
    pub fn has_same_origin(&self, id: TopicId, source_topic_id: &[u8]) -> bool {
        let is_copy = self.mirror_topic(id).is_some_and(|topic| {
            // An upgrade gives ids to the topics of a source that had none.
            topic.source_topic_id == source_topic_id || topic.source_topic_id.is_empty()
        });
        let mut own = self.predecessors(id).iter().chain([&id]);
        is_copy || own.any(|own| own.0.as_bytes() == source_topic_id)
    }

    /// What the mirrors of this cluster's topic must know to follow it. `None` unless it was undeleted or rescued.
    #[must_use]
    pub fn ancestry(&self, id: TopicId) -> Option<TopicAncestry> {
        let (former, bytes) = (self.predecessors(id), |id: &TopicId| uuid_bytes(id.0));
        let is_rescued = self.history.rescued.contains_key(&id);
        let undeleted = former.iter().take_while(|id| !is_rescued && self.was_deleted(**id));
        (!former.is_empty()).then(|| TopicAncestry {
            predecessors: former.iter().map(bytes).collect(),
            undeleted: undeleted.map(bytes).collect(),
        })
    }

    pub(super) fn apply_mirror_topic(&mut self, record: &MirrorTopic) -> Result<(), ReplayError> {
        let id = TopicId(uuid_from(&record.topic_id)?);
        self.mirrors.check_exists(&record.mirror)?;
        // The record's bytes are slices of its whole batch or snapshot, which would stay in memory.
        let topic = MirrorTopic {
            topic_id: record.topic_id.to_vec().into(),
            source_topic_id: record.source_topic_id.to_vec().into(),
            ..record.clone()
        };
        if record.removed_name.is_empty() {
            let name = self.topic_by_id(id).ok_or(ReplayError::UnknownTopic(id))?.name.clone();
            self.mirrors.removed.remove(name.as_str());
            self.mirrors.topics.insert(id, Arc::new(topic));
        } else {
            self.mirrors
                .removed
                .insert(record.removed_name.clone(), Arc::new(topic));
        }
        Ok(())
    }
}
