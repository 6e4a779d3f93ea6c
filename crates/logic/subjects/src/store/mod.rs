//! The records of `_schemas`, and the state that they replay into.

pub(crate) mod batch;
mod confluent_guid;
pub(crate) mod definition;
pub(crate) mod gaps;
pub(crate) mod imports;
pub(crate) mod normal_form;
pub(crate) mod numbering;
pub(crate) mod record;
pub(crate) mod state;
pub(crate) mod versions;
