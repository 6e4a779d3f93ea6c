//! The types of a schema. They are kept in one list and refer to each other by position, because they can form cycles.

use std::collections::BTreeMap;
use std::fmt;
use std::sync::Arc;

use super::logical::Logical;
use crate::json_tree::Json;

/// A position in the list of types.
pub(super) type Id = usize;

/// Each list of types begins with these, so a primitive type without properties takes no memory of its own.
pub(super) const PRIMITIVES: [Kind; 8] = [
    Kind::Null,
    Kind::Boolean,
    Kind::Int,
    Kind::Long,
    Kind::Float,
    Kind::Double,
    Kind::Bytes,
    Kind::String,
];

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(super) enum Kind {
    #[default]
    Null,
    Boolean,
    Int,
    Long,
    Float,
    Double,
    Bytes,
    String,
    /// With its size in bytes.
    Fixed(usize),
    Enum,
    Array(Id),
    Map(Id),
    Union,
    Record,
}

impl Kind {
    pub(super) fn word(self) -> &'static str {
        match self {
            Self::Null => "null",
            Self::Boolean => "boolean",
            Self::Int => "int",
            Self::Long => "long",
            Self::Float => "float",
            Self::Double => "double",
            Self::Bytes => "bytes",
            Self::String => "string",
            Self::Fixed(_) => "fixed",
            Self::Enum => "enum",
            Self::Array(_) => "array",
            Self::Map(_) => "map",
            Self::Union => "union",
            Self::Record => "record",
        }
    }
}

/// The id of the primitive type with this name.
pub(super) fn primitive(word: &str) -> Option<Id> {
    PRIMITIVES.iter().position(|kind| kind.word() == word)
}

/// A type. The members that its kind doesn't have are empty.
#[derive(Debug, Default)]
pub(super) struct Type {
    pub kind: Kind,
    pub logical: Option<Logical>,
    pub name: Option<Name>,
    pub aliases: Vec<Name>,
    pub doc: Option<String>,
    pub properties: Vec<(String, Json)>,
    pub fields: Vec<Field>,
    /// Whether a record is written with the type `error`.
    pub is_error: bool,
    pub symbols: Vec<String>,
    pub default_symbol: Option<String>,
    /// The position of each field or symbol.
    pub positions: BTreeMap<String, usize>,
    pub branches: Vec<Id>,
    /// Whether a union has two records with the same field names. Plain JSON can't tell them apart.
    pub has_twins: bool,
}

impl Type {
    pub(super) fn of(kind: Kind) -> Self {
        Self {
            kind,
            ..Self::default()
        }
    }

    pub(super) fn field(&self, name: &str) -> Option<&Field> {
        self.fields.get(*self.positions.get(name)?)
    }
}

/// The full name, or else the kind.
impl fmt::Display for Type {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match &self.name {
            Some(name) => name.fmt(f),
            None => f.write_str(self.kind.word()),
        }
    }
}

#[derive(Debug)]
pub(super) struct Field {
    pub name: String,
    pub of: Id,
    pub default: Option<Json>,
    pub aliases: Vec<String>,
    pub doc: Option<String>,
    /// The sort order, unless it is `ascending`.
    pub order: Option<String>,
    pub properties: Vec<(String, Json)>,
}

/// The name of a record, enum or fixed.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct Name {
    pub space: Arc<str>,
    pub simple: String,
}

impl Name {
    /// The meaning of `written` inside the namespace `outer`.
    pub(super) fn new(written: &str, outer: &Arc<str>) -> Self {
        let (space, simple) = match written.rsplit_once('.') {
            Some((space, simple)) => (space.into(), simple),
            None => (outer.clone(), written),
        };
        Self {
            space,
            simple: simple.to_owned(),
        }
    }
}

impl fmt::Display for Name {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let dot = if self.space.is_empty() { "" } else { "." };
        write!(f, "{}{dot}{}", self.space, self.simple)
    }
}
