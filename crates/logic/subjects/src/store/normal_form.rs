//! Remembers a hash of each version's normal form, so that the search for another spelling parses a version only once.
//!
//! The normal form depends only on the version, which never changes, and on its imports. Another writer of `_schemas`
//! can replace an import, so a remembered hash counts only with the imports from which it was calculated.

use std::sync::{Arc, OnceLock};

use schema::Schema;
use uuid::Uuid;

use super::definition::hash;
use super::state::State;
use super::versions::Version;

/// Filled on first use, because the replay parses no schema. It takes no part in the comparison of two states.
#[derive(Debug, Default)]
pub(super) struct NormalForm(OnceLock<Hashes>);

#[derive(Debug)]
struct Hashes {
    imports: Uuid,
    normalized: Option<Uuid>,
}

impl PartialEq for NormalForm {
    fn eq(&self, _: &Self) -> bool {
        true
    }
}

impl Eq for NormalForm {}

/// Equal for all spellings of a schema, also with and without references.
fn normal_hash(schema: &dyn Schema) -> Uuid {
    hash(schema.resolved(true).unwrap_or_else(|| schema.normalized()), "")
}

/// The [`normal_hash`] of each text that a version of this schema may have, also one from another registry.
pub(crate) fn matching_hashes(schema: &dyn Schema) -> Vec<Uuid> {
    let elsewhere = schema.normalized_elsewhere().map(|text| hash(text, ""));
    elsewhere.into_iter().chain([normal_hash(schema)]).collect()
}

impl State {
    /// The version's [`normal_hash`], or `None` if it is invalid. `parse` is called only if the hash isn't known.
    pub(crate) fn normal_hash_of<E>(
        &self,
        version: &Version,
        parse: impl FnOnce() -> Result<Option<Arc<dyn Schema>>, E>,
    ) -> Result<Option<Uuid>, E> {
        let imports = self.imports(&version.definition).into_iter();
        let imports = imports.fold(Uuid::nil(), |earlier, (name, import)| {
            hash(hash(earlier, name), import.fingerprint)
        });
        let NormalForm(remembered) = &version.normal_form;
        if let Some(known) = remembered.get().filter(|known| known.imports == imports) {
            return Ok(known.normalized);
        }
        let schema = parse()?;
        version.numbering.remember(schema.as_deref());
        let normalized = schema.map(|schema| normal_hash(&*schema));
        remembered.get_or_init(|| Hashes { imports, normalized });
        Ok(normalized)
    }
}
