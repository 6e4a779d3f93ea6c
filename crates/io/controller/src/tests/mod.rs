//! Tests of a whole controller, with one voter on an in-memory disk. The test plays the brokers.

mod fixture;
mod log_ends;
mod million;
mod sessions;
