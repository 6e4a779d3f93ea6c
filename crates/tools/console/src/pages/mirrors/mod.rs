//! The mirrors of other clusters, from the same description as `klamm mirror describe`.

mod page;
mod problems;
mod summary;
#[cfg(test)]
mod tests;
mod topics;
mod verdict;

pub(crate) use page::page;
