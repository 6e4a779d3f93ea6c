//! The reads below `/subjects`.

use std::collections::BTreeSet;

use super::answer::{Answer, Outcome};
use super::candidate::{Match, Search};
use super::contract::property;
use super::refusal::Refusal;
use super::request::{Call, without_context};
use crate::store::versions::{Term, Version};

impl<'a> Call<'a> {
    pub(super) fn list_subjects(&self) -> Outcome {
        let deleted_only = self.flag("deletedOnly");
        self.page(
            self.listed_subjects()?
                .filter(|subject| match self.state.versions.live(subject).next() {
                    Some(_) => !deleted_only,
                    None => self.with_deleted,
                }),
        )
    }

    pub(super) fn list_versions(&self, subject: &str) -> Outcome {
        self.version(subject, None)?;
        let deleted_only = self.flag("deletedOnly");
        let versions = self.visible(subject).filter(|version| version.deleted || !deleted_only);
        self.page(versions.map(|version| version.version))
    }

    pub(super) fn text(&self, version: &Version) -> Outcome {
        Ok(Answer::text(self.formatted(version)?.into_owned().schema))
    }

    pub(super) fn referrers(&self, version: &Version) -> Outcome {
        let referrers = self.visible_with(Term::RefersTo(version.subject.clone(), version.version));
        self.page(referrers.map(|referrer| referrer.id).collect::<BTreeSet<_>>())
    }

    pub(super) fn latest_with_metadata(&self, subject: &str) -> Outcome {
        self.version(subject, None)?;
        let wanted: BTreeSet<_> = self.parameters("key").zip(self.parameters("value")).collect();
        let found = self.visible(subject).rfind(|version| {
            wanted
                .iter()
                .all(|(key, value)| property(&version.definition, key) == Some(value))
        });
        self.show(found.ok_or(Refusal::UnknownSchema)?)
    }

    pub(super) fn look_up(&self, subject: &str) -> Outcome {
        self.version(subject, None)?;
        let is_visible = |version: &Version| self.is_visible(version);
        match self.search(&self.candidate(subject)?, subject, is_visible, Search::AnySpelling)? {
            Match::Known(version) => self.show(version),
            Match::New(_) => Err(Refusal::UnknownSchema),
        }
    }

    /// The version with this number, or the latest.
    pub(super) fn version(&self, subject: &str, number: Option<i32>) -> Result<&'a Version, Refusal> {
        let latest = self
            .visible(subject)
            .next_back()
            .ok_or_else(|| Refusal::UnknownSubject(subject.to_owned()))?;
        number.map_or(Ok(latest), |number| self.numbered(subject, number))
    }

    pub(super) fn numbered(&self, subject: &str, number: i32) -> Result<&'a Version, Refusal> {
        let version = self.state.versions.get(subject, number);
        version
            .filter(|version| self.is_visible(version))
            .ok_or(Refusal::UnknownVersion(number))
    }

    /// The readable subjects that start with the parameter `subjectPrefix`.
    pub(super) fn listed_subjects(&self) -> Result<impl Iterator<Item = &str>, Refusal> {
        let prefix = without_context(self.parameter("subjectPrefix").unwrap_or_default())?;
        Ok(self
            .state
            .versions
            .subjects()
            .filter(move |subject| subject.starts_with(prefix) && self.may_read(subject)))
    }

    pub(super) fn visible(&self, subject: &str) -> impl DoubleEndedIterator<Item = &'a Version> {
        self.state
            .versions
            .all(subject)
            .filter(|version| self.is_visible(version))
    }

    pub(super) fn visible_with(&self, term: Term) -> impl Iterator<Item = &Version> {
        self.state.versions.with(term).filter(|version| self.may_show(version))
    }

    pub(super) fn may_show(&self, version: &Version) -> bool {
        self.is_visible(version) && self.may_read(&version.subject)
    }

    fn is_visible(&self, version: &Version) -> bool {
        self.with_deleted || !version.deleted
    }
}
