//! The compression codecs that a command offers for the records that it produces.

/// The values of librdkafka's `compression.codec`.
pub const CODECS: [&str; 5] = ["none", "gzip", "snappy", "lz4", "zstd"];
