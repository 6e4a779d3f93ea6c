//! The ACLs of subjects.
//!
//! `T-key` and `T-value` have the ACLs of the topic T. Any other subject has those of a topic with its name, and is also readable:
//! - through the topic T, if its name is `T-RECORD`, as with `TopicRecordNameStrategy`;
//! - through a readable subject that refers to it, as a shared import is.
//!
//! A subject of `RecordNameStrategy` names no topic, and a consumer knows only its id. So a reader of any topic may look up such an id, and
//! what it refers to.

use std::collections::BTreeSet;

use super::refusal::Refusal;
use super::request::{Call, subject_in};
use crate::store::definition::Definition;
use crate::store::versions::Term;

/// An operation on a topic or on the cluster.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Permission<'a> {
    /// Reads the topic's subjects.
    Describe(&'a str),
    /// Looks up the ids of subjects that name no topic.
    ReadAnyTopic,
    /// Registers the versions of the topic's subjects.
    Write(&'a str),
    /// Deletes them, and changes their settings.
    AlterConfigs(&'a str),
    /// Changes global settings, and imports. All subjects share the ids, and one import could use them up.
    AlterClusterConfigs,
}

pub(super) fn topic_of(subject: &str) -> Option<&str> {
    subject.strip_suffix("-value").or(subject.strip_suffix("-key"))
}

/// The topic of `TopicRecordNameStrategy`. The name of a record type has no dash.
fn topic_before_record(subject: &str) -> Option<&str> {
    subject.rsplit_once('-').map(|(topic, _)| topic)
}

impl Call<'_> {
    pub(super) fn may_read(&self, subject: &str) -> bool {
        let (mut seen, mut next) = (BTreeSet::from([subject]), vec![subject]);
        while let Some(target) = next.pop() {
            if self.may_describe(target) || (target != subject && self.is_open_by_id(target)) {
                return true;
            }
            if topic_of(target).is_some() {
                continue;
            }
            for version in self.state.versions.all(target) {
                let referrers = self
                    .state
                    .versions
                    .with(Term::RefersTo(target.to_owned(), version.version));
                next.extend(
                    referrers
                        .map(|it| it.subject.as_str())
                        .filter(|name| seen.insert(*name)),
                );
            }
        }
        false
    }

    fn may_describe(&self, subject: &str) -> bool {
        let allows = |topic| (self.context.allows)(Permission::Describe(topic));
        match topic_of(subject) {
            Some(topic) => allows(topic),
            None => allows(subject) || topic_before_record(subject).is_some_and(allows),
        }
    }

    /// Whether the caller may look up the subject's schemas by their ids, even without an ACL for it.
    pub(super) fn is_open_by_id(&self, subject: &str) -> bool {
        topic_before_record(subject).is_none() && (self.context.allows)(Permission::ReadAnyTopic)
    }

    pub(super) fn need(&self, permission: Permission<'_>) -> Result<(), Refusal> {
        if (self.context.allows)(permission) {
            return Ok(());
        }
        Err(Refusal::Denied(match permission {
            Permission::Describe(topic) => format!("Describe on the topic {topic}"),
            Permission::ReadAnyTopic => "Read on a topic".to_owned(),
            Permission::Write(topic) => format!("Write on the topic {topic}"),
            Permission::AlterConfigs(topic) => format!("AlterConfigs on the topic {topic}"),
            Permission::AlterClusterConfigs => "AlterConfigs on the cluster".to_owned(),
        }))
    }

    pub(super) fn need_read(&self, subject: &str) -> Result<(), Refusal> {
        if self.may_read(subject) {
            return Ok(());
        }
        self.need(Permission::Describe(topic_of(subject).unwrap_or(subject)))
    }

    /// The messages of parsers and comparisons quote imports, so the caller must be allowed to read them all.
    pub(super) fn need_imports(&self, definition: &Definition) -> Result<(), Refusal> {
        if self
            .state
            .imports(definition)
            .iter()
            .all(|(_, version)| self.may_read(&version.subject))
        {
            return Ok(());
        }
        Err(Refusal::Denied(
            "Describe on the topics of all subjects that the schema refers to".to_owned(),
        ))
    }

    /// The subject in a path, if the caller may read it.
    pub(super) fn readable(&self, segment: &str) -> Result<String, Refusal> {
        let subject = subject_in(segment)?;
        self.need_read(&subject)?;
        Ok(subject)
    }

    pub(super) fn need_write(&self, subject: &str) -> Result<(), Refusal> {
        self.need(Permission::Write(topic_of(subject).unwrap_or(subject)))
    }

    /// The subject in a path, if the caller may delete and configure it.
    pub(super) fn alterable(&self, segment: &str) -> Result<String, Refusal> {
        let subject = subject_in(segment)?;
        self.need(Permission::AlterConfigs(topic_of(&subject).unwrap_or(&subject)))?;
        Ok(subject)
    }
}
