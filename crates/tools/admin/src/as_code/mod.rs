//! The requests of `klamm export` and `klamm apply`. Crate `desired` has the files and the difference.

mod batches;
mod observe;
mod policy_check;
mod prepare;
mod run;

pub use observe::export;
pub use prepare::{Prepared, prepare};
