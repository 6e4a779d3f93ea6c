//! The sources of a configuration: files, the environment, and the `config.providers` that replace `${...}` in values.

pub(crate) mod environment;
pub(crate) mod gathered;
pub(crate) mod properties;
pub(crate) mod providers;
pub(crate) mod text;
