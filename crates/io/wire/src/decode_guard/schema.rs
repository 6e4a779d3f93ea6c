//! The building blocks of request schemas.
//!
//! A schema only has what the decode guard needs: the versions and the sizes of fields. The source is Kafka's message
//! definitions. Tests compare each schema with the codec in every supported version.

/// A version number above all real ones. It marks a request that is never flexible, or a field that is never nullable.
pub(super) const NEVER: i16 = i16::MAX;

/// The fields of one request.
#[derive(Debug)]
pub(super) struct Schema {
    /// The first flexible version (KIP-482). From it on, lengths are compact varints, and each structure ends with
    /// tagged fields.
    pub(super) flexible_since: i16,
    pub(super) fields: &'static [Field],
}

impl Schema {
    pub(super) const fn new(flexible_since: i16, fields: &'static [Field]) -> Self {
        Self { flexible_since, fields }
    }
}

/// One field of a structure.
#[derive(Debug)]
pub(super) struct Field {
    pub(super) name: &'static str,
    pub(super) kind: Kind,
    since: i16,
    until: i16,
    nullable_since: i16,
    /// The tag, if it is a tagged field. Tagged fields only exist in flexible versions.
    pub(super) tag: Option<u32>,
}

/// The encoding of a value.
#[derive(Debug, Clone, Copy)]
pub(super) enum Kind {
    /// A number, boolean or UUID with this many bytes.
    Fixed(usize),
    /// A UTF-8 string. Its length is an int16, or a varint in flexible versions.
    String,
    /// Bytes or records. Their length is an int32, or a varint in flexible versions.
    Bytes,
    /// An array of numbers with this many bytes each.
    FixedArray(usize),
    /// An array of strings. Its elements can't be null.
    StringArray,
    /// An array of structures.
    StructArray(&'static [Field]),
    /// A single structure. If it is nullable, a byte before it says whether it is null.
    Struct(&'static [Field]),
}

impl Field {
    const fn new(name: &'static str, kind: Kind) -> Self {
        Self {
            name,
            kind,
            since: 0,
            until: i16::MAX,
            nullable_since: NEVER,
            tag: None,
        }
    }

    /// Sets the first version that has the field.
    pub(super) const fn since(self, version: i16) -> Self {
        Self { since: version, ..self }
    }

    /// Sets the last version that has the field.
    pub(super) const fn until(self, version: i16) -> Self {
        Self { until: version, ..self }
    }

    /// The field can be null in every version.
    pub(super) const fn nullable(self) -> Self {
        self.nullable_since(0)
    }

    /// The field can be null from this version on.
    pub(super) const fn nullable_since(self, version: i16) -> Self {
        Self {
            nullable_since: version,
            ..self
        }
    }

    /// Makes the field a tagged field.
    pub(super) const fn tagged(self, tag: u32) -> Self {
        Self { tag: Some(tag), ..self }
    }

    pub(super) const fn exists_in(&self, version: i16) -> bool {
        self.since <= version && version <= self.until
    }

    pub(super) const fn is_nullable_in(&self, version: i16) -> bool {
        self.nullable_since != NEVER && self.nullable_since <= version
    }
}

pub(super) const fn boolean(name: &'static str) -> Field {
    Field::new(name, Kind::Fixed(1))
}

pub(super) const fn int8(name: &'static str) -> Field {
    Field::new(name, Kind::Fixed(1))
}

pub(super) const fn int16(name: &'static str) -> Field {
    Field::new(name, Kind::Fixed(2))
}

pub(super) const fn int32(name: &'static str) -> Field {
    Field::new(name, Kind::Fixed(4))
}

pub(super) const fn int64(name: &'static str) -> Field {
    Field::new(name, Kind::Fixed(8))
}

pub(super) const fn uuid(name: &'static str) -> Field {
    Field::new(name, Kind::Fixed(16))
}

pub(super) const fn string(name: &'static str) -> Field {
    Field::new(name, Kind::String)
}

pub(super) const fn bytes(name: &'static str) -> Field {
    Field::new(name, Kind::Bytes)
}

pub(super) const fn int8s(name: &'static str) -> Field {
    Field::new(name, Kind::FixedArray(1))
}

pub(super) const fn int16s(name: &'static str) -> Field {
    Field::new(name, Kind::FixedArray(2))
}

pub(super) const fn int32s(name: &'static str) -> Field {
    Field::new(name, Kind::FixedArray(4))
}

pub(super) const fn int64s(name: &'static str) -> Field {
    Field::new(name, Kind::FixedArray(8))
}

pub(super) const fn strings(name: &'static str) -> Field {
    Field::new(name, Kind::StringArray)
}

pub(super) const fn structs(name: &'static str, fields: &'static [Field]) -> Field {
    Field::new(name, Kind::StructArray(fields))
}

pub(super) const fn structure(name: &'static str, fields: &'static [Field]) -> Field {
    Field::new(name, Kind::Struct(fields))
}
