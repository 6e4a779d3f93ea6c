//! A schema as a `FileDescriptorProto` in base64, which the clients for Python, .NET and Node send and ask for.

use std::collections::BTreeSet;

use base64::prelude::{BASE64_STANDARD, Engine};
use prost::Message;
use prost_reflect::prost_types::FileDescriptorProto;
use prost_reflect::{DescriptorPool, DynamicMessage, ReflectMessage};

use super::layout::Layouts;
use super::source::{NESTING_MAX, NO_EDITIONS, limit};
use super::wire::Walk;
use super::{options, print};
use crate::InvalidSchema;
use crate::limits::SCHEMA_BYTES_MAX;

/// The fields of a descriptor's own encoding. Two bytes can decode to several hundred.
const FIELDS_MAX: usize = 200_000;

/// No text with a declaration is valid base64.
pub(super) fn from_base64(text: &str) -> Option<Vec<u8>> {
    BASE64_STANDARD.decode(text.trim()).ok()
}

/// Prints a descriptor, with the standard options and those that `pool` declares.
pub(super) fn to_text(bytes: &[u8], pool: &DescriptorPool) -> Result<String, InvalidSchema> {
    let invalid = |problem: String| {
        InvalidSchema(format!(
            "the schema is neither a .proto text nor a descriptor: {problem}"
        ))
    };
    if bytes.is_empty() {
        return Err(invalid("it is empty".to_owned()));
    }
    limit(bytes.len(), SCHEMA_BYTES_MAX, "bytes in a descriptor")?;
    let kind = FileDescriptorProto::default().descriptor();
    let layouts = Layouts::of(kind.parent_pool(), &BTreeSet::new());
    let mut walk = Walk::new(&layouts, NESTING_MAX);
    walk.message(layouts.named(kind.full_name()), &mut &*bytes, None, 0)
        .map_err(|misfit| invalid(misfit.problem))?;
    limit(walk.fields, FIELDS_MAX, "parts in a descriptor")?;
    let file = DynamicMessage::decode(kind, bytes).map_err(|error| invalid(error.to_string()))?;
    let file =
        options::spell_all(file, pool).ok_or_else(|| invalid("its options are damaged or too large".to_owned()))?;
    if file.syntax() == "editions" {
        return Err(InvalidSchema(NO_EDITIONS.to_owned()));
    }
    Ok(print::file(&file))
}

pub(super) fn to_base64(mut file: FileDescriptorProto, pool: &DescriptorPool) -> Option<String> {
    // A schema has no file name, but clients need one.
    file.name = Some("default".to_owned());
    Some(BASE64_STANDARD.encode(options::encode_all(&file, pool)?.encode_to_vec()))
}
