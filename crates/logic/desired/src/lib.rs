//! Topics as code: the rules of `klamm export` and `klamm apply`.
//!
//! * `state`: topics, ACLs, groups of users, quotas and policies, of a cluster or of files.
//! * `yaml`, `format`, `read`, `write`: a file's syntax, its keys with their JSON Schema, and both directions.
//! * `plan`, `access_plan`: the difference as ordered steps, with their risks.
//!
//! The requests are in `admin/as_code`.

mod access_plan;
mod format;
mod plan;
#[cfg(test)]
mod plan_tests;
mod read;
#[cfg(test)]
mod read_tests;
mod state;
mod write;
mod yaml;

pub use access_plan::Caller;
pub use format::json_schema;
pub use plan::{Change, Edit, Marked, Plan, Risk, Step, plan};
pub use read::{Files, Subject, Units};
pub use state::{Entity, Place, Problem, Section, State, Topic, Values, entity_text, is_internal, is_managed_setting};
pub use write::write;
