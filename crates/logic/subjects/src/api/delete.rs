//! A soft delete hides a version, and its id stays readable. A hard delete removes a soft-deleted version.

use super::answer::{Answer, Outcome};
use super::refusal::Refusal;
use super::request::Call;
use crate::store::definition::to_json;
use crate::store::record::{Key, SchemaValue, SubjectVersion};
use crate::store::versions::{Term, Version};

impl Call<'_> {
    pub(super) fn delete_version(&self, subject: &str, number: Option<i32>) -> Outcome {
        let (versions, is_hard, name) = (&self.state.versions, self.flag("permanent"), subject.to_owned());
        let last = self.last_version(subject)?;
        let version = match number {
            Some(number) => versions.get(subject, number).ok_or(Refusal::UnknownVersion(number))?,
            None if is_hard => last,
            None => versions.live(subject).next_back().unwrap_or(last),
        };
        let value = match (is_hard, version.deleted) {
            (true, false) => return Err(Refusal::VersionNotSoftDeleted(name, version.version)),
            (false, true) => return Err(Refusal::VersionSoftDeleted(name, version.version)),
            (true, true) => None,
            (false, false) => Some(to_json(&SchemaValue {
                deleted: true,
                ..version.value.clone()
            })),
        };
        self.need_writable_mode(Some(subject))?;
        self.need_no_referrer(version, None)?;
        Ok(Answer::json(&version.version).after([(version.key(), value)]))
    }

    /// Also removes the subject's settings and mode.
    pub(super) fn delete_subject(&self, subject: &str) -> Outcome {
        let (versions, name) = (&self.state.versions, subject.to_owned());
        let last = self.last_version(subject)?.version;
        let live: Vec<_> = versions.live(subject).collect();
        let (deleted, changes) = match (self.flag("permanent"), live.is_empty()) {
            (true, false) => return Err(Refusal::SubjectNotSoftDeleted(name)),
            (false, true) => return Err(Refusal::SubjectSoftDeleted(name)),
            (true, true) => {
                // A version may refer to an earlier one, which must still exist when its id is retired.
                let tombstones = versions.all(subject).rev().map(|version| (version.key(), None));
                (versions.all(subject).collect(), tombstones.collect())
            }
            (false, false) => {
                // Compaction drops the subject's earlier record of this kind, so this one must cover its versions too.
                let version = self
                    .state
                    .deleted_up_to
                    .get(subject)
                    .map_or(last, |earlier| last.max(*earlier));
                let value = to_json(&SubjectVersion {
                    subject: name.clone(),
                    version,
                });
                (live, vec![(Key::DeleteSubject { subject: name }, Some(value))])
            }
        };
        self.need_writable_mode(Some(subject))?;
        deleted
            .iter()
            .try_for_each(|version| self.need_no_referrer(version, Some(subject)))?;
        let settings = [Key::config(Some(subject)), Key::mode(Some(subject))].into_iter();
        let settings = settings
            .filter(|key| self.state.settings.contains_key(key))
            .map(|key| (key, None));
        let numbers: Vec<_> = deleted.iter().map(|version| version.version).collect();
        Ok(Answer::json(&numbers).after(settings).after(changes))
    }

    fn last_version(&self, subject: &str) -> Result<&Version, Refusal> {
        self.state
            .versions
            .all(subject)
            .next_back()
            .ok_or_else(|| Refusal::UnknownSubject(subject.to_owned()))
    }

    /// A soft-deleted referrer prevents only the hard delete. After that, another schema could get the version's
    /// number, and would change the meaning of the referrer's id (SCH-1).
    fn need_no_referrer(&self, version: &Version, except_in: Option<&str>) -> Result<(), Refusal> {
        let (subject, number) = (version.subject.clone(), version.version);
        let referrers = self.state.versions.with(Term::RefersTo(subject.clone(), number));
        let referrers = referrers.filter(|referrer| except_in != Some(&referrer.subject));
        match referrers.min_by_key(|referrer| referrer.deleted) {
            Some(referrer) if !referrer.deleted => Err(Refusal::Referenced(subject, number)),
            Some(_) if version.deleted => Err(Refusal::ReferencedByDeleted(subject, number)),
            _ => Ok(()),
        }
    }
}
