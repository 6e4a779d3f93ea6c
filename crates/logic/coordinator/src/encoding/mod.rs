//! Encodes and decodes Kafka's primitive types, for the keys and values of the coordinators' records.

mod reader;
mod writer;

pub(crate) use reader::Reader;
pub use reader::RecordError;
pub(crate) use writer::{MAX_STRING_BYTES, Writer};
