//! A connection after its handshake.
//!
//! rustls 0.23 allocates once and copies twice for each TLS record, in each direction. So the stream takes the keys
//! from [`rustls::kernel`] and frames the records itself. rustls still derives all keys. Large reads and writes copy
//! the data at most once, and share one system call among 16 records.

mod aead;
mod buffer;
mod connection;
mod key_schedule;
mod reader;
mod record;
#[cfg(test)]
mod tests;
mod writer;

pub use connection::Stream;
pub(crate) use key_schedule::KeySchedule;
pub(crate) use record::whole_record;
