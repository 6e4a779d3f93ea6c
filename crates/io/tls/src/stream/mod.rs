//! A connection after its handshake.
//!
//! rustls 0.23 allocates once and copies twice for each record, in each direction. So the stream takes the keys from
//! [`rustls::kernel`] and frames the records itself. rustls still derives all keys, and aws-lc encrypts.
//! A write encrypts straight from the caller's bytes. A read decrypts in place and copies once.

mod buffer;
mod connection;
mod key_schedule;
mod reader;
mod record;
mod writer;

pub use connection::Stream;
pub(crate) use key_schedule::KeySchedule;
pub(crate) use record::whole_record;
