//! The page of one group. `answer` gathers it, and `summary`, `partitions`, `members` and `queue` draw its cards.

mod answer;
mod members;
mod page;
mod partitions;
mod queue;
mod summary;
#[cfg(test)]
mod tests;

pub(crate) use page::page;
