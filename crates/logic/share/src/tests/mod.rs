//! Scripts and random runs over one share-partition.

mod acknowledging;
mod acquiring;
mod queue;
mod random_runs;
mod storing;
