//! Answers the calls of `proto/mirror_calls.proto`. `table` lists them.

mod asked;
mod check;
mod configure;
mod describe;
mod start;
mod stop;
mod table;

pub(super) use asked::{Asked, Selected};
pub(super) use describe::statuses;
pub use table::answer_call;
