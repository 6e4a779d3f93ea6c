//! Scripts and random runs over one share-partition.

mod acknowledging;
mod acquiring;
mod keyed_queue;
mod ordered_runs;
mod ordering;
mod queue;
mod random_runs;
mod storing;
