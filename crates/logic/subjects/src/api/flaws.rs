//! Which invalid schemas may be registered. Other registries accept hyphens in names and defaults of the wrong type,
//! and a connector that has registered such a schema there keeps these flaws in each new version.

use schema::{InvalidSchema, Origin, Schema};

use super::refusal::Refusal;
use super::request::Call;
use crate::store::definition::Definition;

/// The setting that turns the rules for new schemas off.
pub(super) const VALIDATE: &str = "validateNewSchemas";

impl Call<'_> {
    /// Fails unless the subject may take a schema that parses only as a stored one.
    pub(super) fn need_excuse(
        &self,
        subject: &str,
        sent: &Definition,
        schema: &dyn Schema,
        mut flaw: InvalidSchema,
    ) -> Result<(), Refusal> {
        let is_stored = |schema: String| {
            let fingerprint = Definition { schema, ..sent.clone() }.fingerprint();
            let mut stored = self.state.versions.with_fingerprint(fingerprint);
            stored.any(|version| self.may_show(version))
        };
        if self.setting(subject, VALIDATE).is_some_and(|value| *value == false)
            || is_stored(sent.schema.clone())
            || is_stored(schema.text())
        {
            return Ok(());
        }
        // The strictest rules that the last version meets apply to its successor.
        let last = self.state.versions.all(subject).next_back();
        if let Some(last) = last.filter(|last| last.definition.schema_type == sent.schema_type) {
            for origin in Origin::ALL {
                self.need_time()?;
                if self.parse(&last.definition, origin)?.is_ok() {
                    let Err(new_flaw) = self.parse(sent, origin)? else {
                        return Ok(());
                    };
                    flaw = new_flaw;
                    break;
                }
            }
        }
        Err(Refusal::InvalidSchema(format!(
            "{flaw}. To accept it anyway, set {VALIDATE} to false in the subject's config"
        )))
    }
}
