//! `/config`: the settings of a subject, and the global ones that apply where a subject has none.

use serde_json::Value;

use super::answer::{Answer, Outcome};
use super::compatibility::Level;
use super::flaws::VALIDATE;
use super::refusal::Refusal;
use super::request::Call;
use crate::store::definition::{Object, to_json};
use crate::store::record::{Change, Key};

/// The level's name in records and in answers to GET. A PUT calls it `compatibility`.
pub(super) const LEVEL: &str = "compatibilityLevel";

impl<'a> Call<'a> {
    pub(super) fn setting(&self, subject: &str, name: &str) -> Option<&'a Value> {
        let of = |scope| {
            self.state
                .settings
                .get(&Key::config(scope))?
                .get(name)
                .filter(|value| !value.is_null())
        };
        of(Some(subject)).or_else(|| of(None))
    }

    pub(super) fn get_config(&self, subject: Option<&str>) -> Outcome {
        match subject {
            Some(name) if !self.flag("defaultToGlobal") && !self.state.settings.contains_key(&Key::config(subject)) => {
                Err(Refusal::NoConfig(name.to_owned()))
            }
            _ => Ok(Answer::json(&self.config(subject))),
        }
    }

    /// Changes the settings that the request names, and keeps the others.
    pub(super) fn put_config(&self, subject: Option<&str>) -> Outcome {
        let mut request: Object = self.body()?;
        request.retain(|_, value| !value.is_null());
        let mut changed = Object::new();
        for (name, value) in &request {
            let has_its_type = match name.as_str() {
                "compatibility" | LEVEL => {
                    changed.insert(
                        LEVEL.to_owned(),
                        Level::named(value).ok_or(Refusal::InvalidLevel)?.name().into(),
                    );
                    continue;
                }
                "normalize" | VALIDATE => value.is_boolean(),
                "compatibilityPolicy" if value == "STRICT" => true,
                "compatibilityGroup" => value.is_string(),
                "defaultMetadata" | "overrideMetadata" | "defaultRuleSet" | "overrideRuleSet" => value.is_object(),
                // Tools send the defaults of all settings that they know.
                _ if *value == false || value == "" => continue,
                _ => return Err(Refusal::InvalidRequest(format!("the setting {name} isn't supported"))),
            };
            if !has_its_type {
                return Err(Refusal::InvalidRequest(format!(
                    "the value of {name} has the wrong type"
                )));
            }
            changed.insert(name.clone(), value.clone());
        }
        if changed.is_empty() {
            return Err(Refusal::InvalidLevel);
        }
        self.need_writable_mode(subject)?;
        Ok(Answer::json(&request).after([self.update(Key::config(subject), subject, changed)]))
    }

    pub(super) fn delete_config(&self, subject: Option<&str>) -> Outcome {
        self.need_writable_mode(subject)?;
        Ok(Answer::json(&self.config(subject)).after(self.reset(Key::config(subject), subject)?))
    }

    /// Changes some members of a CONFIG or MODE record.
    pub(super) fn update(&self, key: Key, subject: Option<&str>, changed: Object) -> Change {
        let mut value = self
            .state
            .settings
            .get(&key)
            .map(|old| Object::clone(old))
            .unwrap_or_default();
        value.extend(subject.map(|subject| ("subject".to_owned(), subject.into())));
        value.extend(changed);
        (key, Some(to_json(&value)))
    }

    /// Removes a CONFIG or MODE record. A subject must have one.
    pub(super) fn reset(&self, key: Key, subject: Option<&str>) -> Result<Option<Change>, Refusal> {
        match (self.state.settings.contains_key(&key), subject) {
            (false, Some(subject)) => Err(Refusal::UnknownSubject(subject.to_owned())),
            (exists, _) => Ok(exists.then_some((key, None))),
        }
    }

    /// The settings that are in force.
    fn config(&self, subject: Option<&str>) -> Object {
        let mut config = Object::from_iter([(LEVEL.to_owned(), Level::DEFAULT.name().into())]);
        for stored in [None, subject]
            .into_iter()
            .filter_map(|scope| self.state.settings.get(&Key::config(scope)))
        {
            // Confluent's records also have their subject, offset and time.
            let members = Object::clone(stored).into_iter();
            config.extend(
                members.filter(|(name, value)| !value.is_null() && !["subject", "offset", "ts"].contains(&&**name)),
            );
        }
        config
    }
}
