//! Tests of a whole controller, with one voter on an in-memory disk. The test plays the brokers.

mod fixture;
mod million;
mod sessions;
