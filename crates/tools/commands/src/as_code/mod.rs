//! `klamm export` and `klamm apply`.

mod apply;
mod difference;
mod export;

pub use apply::ApplyArgs;
pub use export::ExportArgs;
