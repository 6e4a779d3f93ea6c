//! Compatibility with earlier releases.

mod released_data;
mod upgrade;
