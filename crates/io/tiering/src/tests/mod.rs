//! One replica and its bucket. No task runs: each test takes the tasks' steps itself.

mod gaps;
mod keeping;
mod losses;
mod reads;
mod replacing;
mod replica;
mod rewriting;
