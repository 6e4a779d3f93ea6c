//! The page of one group. `answer` gathers it, and the other files draw its cards.

mod answer;
mod causes;
mod members;
mod page;
mod partitions;
mod queue;
mod summary;
#[cfg(test)]
mod tests;

pub(crate) use page::page;
