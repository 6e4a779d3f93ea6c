//! The ACLs of subjects.
//!
//! `T-key` and `T-value` have the ACLs of the topic T. Any other subject, such as a shared import, is readable by every
//! user. A change of it needs the ACLs of a topic with the subject's name.

use super::refusal::Refusal;
use super::request::{Call, subject_in};
use crate::store::definition::Definition;

/// An operation on a topic or on the cluster.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Permission<'a> {
    /// Reads the topic's subjects.
    Describe(&'a str),
    /// Registers their versions.
    Write(&'a str),
    /// Deletes them, and changes their settings.
    AlterConfigs(&'a str),
    /// Changes global settings, and imports. All subjects share the ids, and one import could use them up.
    AlterClusterConfigs,
}

/// Whether a caller with these ACLs may read the subject and its schemas.
pub fn may_read(subject: &str, allows: &dyn Fn(Permission<'_>) -> bool) -> bool {
    topic_of(subject).is_none_or(|topic| allows(Permission::Describe(topic)))
}

fn topic_of(subject: &str) -> Option<&str> {
    subject.strip_suffix("-value").or(subject.strip_suffix("-key"))
}

impl Call<'_> {
    pub(super) fn may_read(&self, subject: &str) -> bool {
        may_read(subject, self.context.allows)
    }

    pub(super) fn need(&self, permission: Permission<'_>) -> Result<(), Refusal> {
        if (self.context.allows)(permission) {
            return Ok(());
        }
        Err(Refusal::Denied(match permission {
            Permission::Describe(topic) => format!("Describe on the topic {topic}"),
            Permission::Write(topic) => format!("Write on the topic {topic}"),
            Permission::AlterConfigs(topic) => format!("AlterConfigs on the topic {topic}"),
            Permission::AlterClusterConfigs => "AlterConfigs on the cluster".to_owned(),
        }))
    }

    pub(super) fn need_read(&self, subject: &str) -> Result<(), Refusal> {
        topic_of(subject).map_or(Ok(()), |topic| self.need(Permission::Describe(topic)))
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
