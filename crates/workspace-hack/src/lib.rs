//! Has no code. Its manifest names every outside crate with all the features that the workspace uses.
//!
//! Cargo unifies features only over the selected packages. The tests of every package depend on this crate, so
//! `cargo test -p CRATE` finds the libraries compiled. The released binary doesn't depend on it.
//! `cargo xtask layers` keeps the list complete.
