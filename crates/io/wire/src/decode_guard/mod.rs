//! The decode guard checks the bytes of a request against its schema, before the codec decodes them.
//!
//! The codec (`kafka-protocol`) only compares an array's count with the remaining bytes, and then allocates that many
//! structures. So a request could take a hundred times its size, and a failed allocation would abort the process. If
//! [`check_body`] accepts a body, the body has enough bytes for every declared count, and at most
//! [`DECODED_ELEMENTS_MAX`] elements.
//!
//! - DECODE-1: every valid body within the limits is accepted. Guard and codec then read the same number of bytes.
//! - DECODE-2: for an accepted body, the codec allocates at most a constant times the body's length.
//! - DECODE-3: a handler may copy or hash a name once for each array element nested under it. An example is a topic's
//!   name for each partition. For an accepted body, these repeated names add up to at most [`REPEATED_BYTES_MAX`]
//!   bytes.
//!
//! In the broker, only the module `request` calls the guard. `schemas/` has one file for each family of APIs.
//!
//! A client checks responses in the same way, with `response_schemas/`. The console's client runs inside a node, which
//! a broken server must not be able to abort.

mod check;
mod response_schemas;
mod schema;
mod schemas;
#[cfg(test)]
mod tests;
mod walk;

pub(crate) use check::check_header;
pub use check::{
    DECODED_ELEMENTS_MAX, GuardError, REPEATED_BYTES_MAX, Violation, check_body, check_response, decoded_bytes,
};
use check::{RESPONSE_ELEMENTS_MAX, UNKNOWN_TAGGED_FIELDS_MAX};
