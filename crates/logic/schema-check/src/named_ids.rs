//! The ids that the records of one batch name.

use std::collections::BTreeSet;

use config::topic_schema::{SchemaSettings, SideCheck, SubjectStrategy};
use records::RecordView;
use schema::framing::{KEY_HEADER, Payload, SchemaId, VALUE_HEADER, split};

/// The most schemas in one batch. Each may need a call to the registry.
pub(crate) const IDS_MAX: usize = 1000;

#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Side {
    Key,
    Value,
}

impl Side {
    pub(crate) const BOTH: [Self; 2] = [Self::Key, Self::Value];

    pub(crate) fn name(self) -> &'static str {
        match self {
            Self::Key => "key",
            Self::Value => "value",
        }
    }

    pub(crate) fn subject(self, topic: &str) -> String {
        [topic, "-", self.name()].concat()
    }

    /// The check of this side, and its id if it has one. `None` if the side is null or isn't checked.
    #[inline(always)]
    pub(crate) fn read<'a>(self, settings: SchemaSettings, record: &RecordView<'a>) -> Option<(SideCheck, Framed<'a>)> {
        let (check, bytes, header) = match self {
            Self::Key => (settings.key?, record.key?, KEY_HEADER),
            Self::Value => (settings.value?, record.value?, VALUE_HEADER),
        };
        Some((check, split(bytes, record.last_header(header))))
    }
}

pub(crate) type Framed<'a> = Option<(SchemaId, Payload<'a>)>;

/// The ids of a batch. Showing it a record twice changes nothing.
#[derive(Debug)]
pub struct NamedIds {
    /// What the topic checks.
    pub settings: SchemaSettings,
    ids: BTreeSet<(SchemaId, Side)>,
    /// The previous id of each side. Nearly every record repeats it.
    last: [Option<SchemaId>; 2],
    /// Whether a record has no id, or one beyond [`IDS_MAX`].
    has_others: bool,
}

impl NamedIds {
    /// The ids before the first record.
    #[must_use]
    pub fn new(settings: SchemaSettings) -> Self {
        Self {
            settings,
            ids: BTreeSet::new(),
            last: [None; 2],
            has_others: false,
        }
    }

    /// Notes the ids of a record.
    #[inline]
    pub fn add(&mut self, record: &RecordView<'_>) {
        self.add_side(Side::Key, record);
        self.add_side(Side::Value, record);
    }

    #[inline(always)]
    fn add_side(&mut self, side: Side, record: &RecordView<'_>) {
        match side.read(self.settings, record) {
            Some((_, Some((id, _)))) if self.last[side as usize] != Some(id) => self.insert(side, id),
            Some((_, None)) => self.has_others = true,
            _ => {}
        }
    }

    #[cold]
    fn insert(&mut self, side: Side, id: SchemaId) {
        self.last[side as usize] = Some(id);
        if self.ids.len() < IDS_MAX {
            self.ids.insert((id, side));
        } else {
            self.has_others |= !self.ids.contains(&(id, side));
        }
    }

    /// The ids to look up.
    #[must_use]
    pub fn ids(&self) -> BTreeSet<SchemaId> {
        self.ids.iter().map(|(id, _)| *id).collect()
    }

    /// Whether the ids alone show that the batch passes. `is_version` says whether an id is a version of a subject.
    pub fn pass(&self, topic: &str, is_version: impl Fn(SchemaId, &str) -> bool) -> bool {
        let mut checks = self.settings.key.iter().chain(&self.settings.value);
        !self.has_others
            && checks.all(|check| !check.reads_content && check.strategy == SubjectStrategy::Topic)
            && self.ids.iter().all(|(id, side)| is_version(*id, &side.subject(topic)))
    }
}
