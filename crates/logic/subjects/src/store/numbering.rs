//! Remembers the numbers of each Protobuf version's fields and enum values, so that a registration can compare them
//! without parsing the version again (SCH-4).
//!
//! A comparison with the latest version can't see that two numbers are swapped in several steps. Nor can it see that a
//! new name takes the number of a removed one, and would get that one's values from old records.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::{Arc, OnceLock};

use schema::{Numbered, Schema};

use super::definition::hash;
use super::state::State;
use super::versions::Version;

/// Filled on first use, because the replay parses no schema. It takes no part in the comparison of two states.
#[derive(Debug, Default)]
pub(super) struct Numbering(OnceLock<Box<[Slot]>>);

/// The hashes of a name and of its number, each with its message or enum. They take less memory than the text.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct Slot {
    name: u64,
    number: u64,
}

/// The fields and enum values of a new schema that its predecessor lacks, or has under another number.
#[derive(Debug)]
pub(crate) struct Arrivals {
    by_number: BTreeMap<u64, (Slot, Numbered)>,
    /// All names of the new schema.
    names: BTreeSet<u64>,
    /// The arrivals' numbers that are unused in the predecessor, and in each version that was compared since.
    unused: BTreeSet<u64>,
}

impl PartialEq for Numbering {
    fn eq(&self, _: &Self) -> bool {
        true
    }
}

impl Eq for Numbering {}

impl Numbering {
    /// `schema` is `None` if the version is invalid.
    pub(super) fn remember(&self, schema: Option<&dyn Schema>) -> &[Slot] {
        self.0.get_or_init(|| {
            let mut slots = Vec::from_iter(schema.map(Schema::numbers).iter().flatten().map(Slot::of));
            slots.sort_unstable();
            slots.into()
        })
    }
}

impl Slot {
    fn of(numbered: &Numbered) -> Self {
        let in_scope = |text: String| hash(&numbered.scope, text).as_u64_pair().0;
        Self {
            name: in_scope(format!(".{}", numbered.name)),
            number: in_scope(format!("={}", numbered.number)),
        }
    }
}

impl Arrivals {
    pub(crate) fn new(numbers: Vec<Numbered>, predecessor: &[Slot]) -> Self {
        let (mut by_number, mut names) = (BTreeMap::new(), BTreeSet::new());
        for numbered in numbers {
            let slot = Slot::of(&numbered);
            names.insert(slot.name);
            if predecessor.binary_search(&slot).is_err() {
                by_number.insert(slot.number, (slot, numbered));
            }
        }
        let mut unused = BTreeSet::from_iter(by_number.keys().copied());
        for slot in predecessor {
            unused.remove(&slot.number);
        }
        Self {
            by_number,
            names,
            unused,
        }
    }

    pub(crate) fn is_empty(&self) -> bool {
        self.by_number.is_empty()
    }

    /// An arrival whose number another name has in `old`. It is a rename unless one of the two names is in both, or `old`
    /// is the last version before the number was removed. Versions must come newest first.
    pub(crate) fn mixed_up_with(&mut self, old: &[Slot]) -> Option<&Numbered> {
        old.iter().find_map(|other| {
            let (slot, numbered) = self.by_number.get(&other.number)?;
            let was_removed = self.unused.remove(&other.number);
            let has_moved =
                self.names.contains(&other.name) || old.binary_search_by_key(&slot.name, |it| it.name).is_ok();
            ((was_removed || has_moved) && old.binary_search(slot).is_err()).then_some(numbered)
        })
    }
}

impl State {
    /// The version's numbers, sorted. `parse` is called only if they aren't known.
    pub(crate) fn numbers_of<'a, E>(
        &self,
        version: &'a Version,
        parse: impl FnOnce() -> Result<Option<Arc<dyn Schema>>, E>,
    ) -> Result<&'a [Slot], E> {
        if let Some(known) = version.numbering.0.get() {
            return Ok(known);
        }
        let schema = parse()?;
        Ok(version.numbering.remember(schema.as_deref()))
    }
}
