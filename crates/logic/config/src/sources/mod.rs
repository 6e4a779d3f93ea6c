//! The sources of a configuration: files, the environment, and providers of variables.

pub(crate) mod encoding;
pub(crate) mod environment;
pub(crate) mod gathered;
pub(crate) mod properties;
pub(crate) mod providers;
