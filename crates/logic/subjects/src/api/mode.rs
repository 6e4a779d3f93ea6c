//! `/mode`: whether a subject accepts changes, and whether the caller chooses the ids.

use serde::{Deserialize, Serialize};
use serde_json::{Value, json};

use super::answer::{Answer, Outcome};
use super::permissions::Permission;
use super::refusal::Refusal;
use super::request::Call;
use crate::store::definition::Object;
use crate::store::record::Key;

#[derive(Clone, Copy, PartialEq, Eq, Deserialize, Serialize)]
#[serde(rename_all = "UPPERCASE")]
pub(super) enum Mode {
    ReadWrite,
    ReadOnly,
    /// As the global mode, it also applies to subjects with a mode of their own.
    #[serde(rename = "READONLY_OVERRIDE")]
    ReadOnlyOverride,
    Import,
}

impl Mode {
    pub(super) fn named_in(object: &Object) -> Option<Self> {
        Self::deserialize(Value::from(object.get("mode")?.as_str()?.to_ascii_uppercase())).ok()
    }

    fn object(self) -> Object {
        Object::from_iter([("mode".to_owned(), json!(self))])
    }
}

impl Call<'_> {
    /// The mode that is in force.
    pub(super) fn mode(&self, subject: Option<&str>) -> Mode {
        match self.own_mode(None) {
            Some(Mode::ReadOnlyOverride) => Mode::ReadOnlyOverride,
            global => self.own_mode(subject).or(global).unwrap_or(Mode::ReadWrite),
        }
    }

    pub(super) fn need_writable_mode(&self, subject: Option<&str>) -> Result<(), Refusal> {
        match (self.mode(subject), subject) {
            (Mode::ReadWrite | Mode::Import, _) => Ok(()),
            (_, Some(subject)) => Err(Refusal::NotPermitted(format!("Subject {subject} is in read-only mode"))),
            (_, None) => Err(Refusal::NotPermitted("The registry is in read-only mode".to_owned())),
        }
    }

    pub(super) fn get_mode(&self, subject: Option<&str>) -> Outcome {
        let mode = match subject {
            Some(name) if !self.flag("defaultToGlobal") => {
                self.own_mode(subject).ok_or_else(|| Refusal::NoMode(name.to_owned()))?
            }
            _ if self.context.read_only.is_some() => Mode::ReadOnly,
            _ => self.mode(subject),
        };
        Ok(Answer::json(&mode.object()))
    }

    pub(super) fn put_mode(&self, subject: Option<&str>) -> Outcome {
        let mode = Mode::named_in(&self.body()?).ok_or(Refusal::InvalidMode)?;
        if mode == Mode::Import {
            self.need(Permission::AlterClusterConfigs)?;
            let is_live = |subject| self.state.versions.live(subject).next().is_some();
            let has_versions = subject.map_or_else(|| self.state.versions.subjects().any(is_live), is_live);
            if has_versions && self.mode(subject) != Mode::Import && !self.flag("force") {
                return Err(Refusal::NotPermitted(
                    "Cannot import beside existing subjects without force=true".to_owned(),
                ));
            }
        }
        Ok(Answer::json(&mode.object()).after([self.update(Key::mode(subject), subject, mode.object())]))
    }

    pub(super) fn delete_mode(&self, subject: Option<&str>) -> Outcome {
        let previous = self.own_mode(subject).unwrap_or(Mode::ReadWrite);
        Ok(Answer::json(&previous.object()).after(self.reset(Key::mode(subject), subject)?))
    }

    /// An unknown mode of another registry counts as read-only.
    fn own_mode(&self, subject: Option<&str>) -> Option<Mode> {
        Some(Mode::named_in(self.state.settings.get(&Key::mode(subject))?).unwrap_or(Mode::ReadOnly))
    }
}
