//! The `keys!` macro, which defines a table of configuration keys, and the lookup of a key in such tables.

use crate::key::ConfigKey;

/// Builds a slice of `ConfigKey` from rows of the form
/// `"name": Type = default, validator; update mode, support; "doc"`.
macro_rules! keys {
    ($($name:literal: $kind:ident = $default:tt, $validator:expr; $update:ident $support:ident; $doc:literal;)*) => {
        &[$($crate::key::ConfigKey {
            name: $name,
            kind: $crate::key::ConfigType::$kind,
            default: $crate::table::default_value!($default),
            validator: $validator,
            update: $crate::key::UpdateMode::$update,
            support: $crate::key::Support::$support,
            doc: $doc,
        }),*]
    };
}

macro_rules! default_value {
    (null) => {
        $crate::key::DefaultValue::Null
    };
    (required) => {
        $crate::key::DefaultValue::Required
    };
    ($text:literal) => {
        $crate::key::DefaultValue::Value($text)
    };
}

pub(crate) use {default_value, keys};

/// Finds the definition of a key in the given tables.
pub(crate) fn find<'a>(tables: impl IntoIterator<Item = &'a [ConfigKey]>, name: &str) -> Option<&'a ConfigKey> {
    tables.into_iter().flatten().find(|key| key.name == name)
}
