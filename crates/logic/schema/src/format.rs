//! The formats, and the way from a text to a [`Schema`].

use std::sync::Arc;

use crate::limits::{IMPORT_BYTES_MAX, IMPORTS_MAX, SCHEMA_BYTES_MAX};
use crate::memory::{MayHold, parsed_bytes};
use crate::{InvalidSchema, Schema};

/// The language of a schema.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub enum Format {
    /// Apache Avro, which the registry assumes where no type is named.
    #[default]
    Avro,
    /// Protocol Buffers.
    Protobuf,
    /// JSON Schema.
    Json,
}

impl Format {
    /// All formats.
    pub const ALL: [Self; 3] = [Self::Json, Self::Protobuf, Self::Avro];

    /// The value of `schemaType` in the registry's API.
    pub fn name(self) -> &'static str {
        match self {
            Self::Avro => "AVRO",
            Self::Protobuf => "PROTOBUF",
            Self::Json => "JSON",
        }
    }

    /// The format with this [`Format::name`].
    pub fn named(name: &str) -> Option<Self> {
        Self::ALL.into_iter().find(|format| format.name() == name)
    }
}

/// A schema that another one refers to.
#[derive(Clone, Copy, Debug)]
pub struct Import<'a> {
    /// The reference's name: Avro's full name, Protobuf's import path, or the URI of a `$ref`.
    pub name: &'a str,
    /// The schema's text.
    pub text: &'a str,
}

/// Where a text comes from.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Origin {
    /// A client wants to register it. All rules of the format apply.
    New,
    /// Like a new one, but it follows a version with flaws that other registries accept.
    Successor {
        /// Whether names may have other characters, such as hyphens.
        any_names: bool,
        /// Whether Avro's defaults needn't fit their fields.
        any_defaults: bool,
    },
    /// A registry has accepted it, perhaps by looser rules. It needs only what reading its records needs.
    Stored,
}

impl Origin {
    /// All origins. Each comes before those that accept more.
    pub const ALL: [Self; 5] = [
        Self::New,
        Self::successor(true, false),
        Self::successor(false, true),
        Self::successor(true, true),
        Self::Stored,
    ];

    const fn successor(any_names: bool, any_defaults: bool) -> Self {
        Self::Successor {
            any_names,
            any_defaults,
        }
    }

    pub(crate) fn allows_any_names(self) -> bool {
        matches!(self, Self::Stored | Self::Successor { any_names: true, .. })
    }

    pub(crate) fn allows_any_defaults(self) -> bool {
        matches!(self, Self::Stored | Self::Successor { any_defaults: true, .. })
    }
}

/// Parses a schema. `imports` has all schemas that it refers to, also indirectly, each after those that it needs.
pub fn parse(
    format: Format,
    text: &str,
    imports: &[Import<'_>],
    origin: Origin,
) -> Result<Arc<dyn Schema>, InvalidSchema> {
    parse_within(format, text, imports, origin, &|_| true)
}

/// Like [`parse`], but fails when `may_hold` refuses. After a success, its last question was for what the schema holds.
pub fn parse_within(
    format: Format,
    text: &str,
    imports: &[Import<'_>],
    origin: Origin,
    may_hold: MayHold<'_>,
) -> Result<Arc<dyn Schema>, InvalidSchema> {
    let bytes_max = if origin != Origin::Stored {
        SCHEMA_BYTES_MAX
    } else {
        IMPORT_BYTES_MAX
    };
    let import_bytes = imports.iter().map(|import| import.text.len()).sum();
    for (count, limit, unit) in [
        (text.len(), bytes_max, "bytes"),
        (imports.len(), IMPORTS_MAX, "references"),
        (import_bytes, IMPORT_BYTES_MAX, "bytes in its references"),
    ] {
        if count > limit {
            return Err(InvalidSchema(format!(
                "the schema has {count} {unit}, and the limit is {limit}"
            )));
        }
    }
    let texts = imports.iter().map(|import| import.text).chain([text]);
    let for_texts: usize = texts.map(|text| parsed_bytes(format, text)).sum();
    let need = |extra_bytes: usize| match for_texts + extra_bytes {
        bytes if may_hold(bytes) => Ok(()),
        bytes => Err(InvalidSchema(format!(
            "parsing the schema needs {bytes} bytes of memory; raise the memory limit"
        ))),
    };
    need(0)?;
    match format {
        Format::Avro => Ok(Arc::new(crate::avro::Avro::parse(text, imports, origin)?)),

        Format::Protobuf => Ok(Arc::new(crate::protobuf::Protobuf::parse(text, imports, origin)?)),

        Format::Json => Ok(Arc::new(crate::json_schema::JsonSchema::parse_within(
            text, imports, origin, &need,
        )?)),
    }
}
