//! `klamm acl`: which user may perform which operation on which resource.

mod acl_command;
mod add;
mod check;
mod names;
mod rows;
mod select;

pub use acl_command::AclCommand;
