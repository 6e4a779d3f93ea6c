//! Compatibility with earlier releases.

mod released_data;
mod released_interface;
mod upgrade;
