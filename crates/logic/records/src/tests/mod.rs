//! Tests with golden bytes, round trips of all codecs, and invalid bytes.

mod append_checks;
mod building;
mod codecs;
mod fixture;
mod frames;
mod golden_bytes;
mod invalid_bytes;
mod recompression;
mod streaming;
mod walking;
