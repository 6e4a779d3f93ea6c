//! Tests of a whole log on a disk in memory.

mod cleaning;
mod crash;
mod fixture;
mod full;
mod model;
mod operations;
mod relocation;
mod times;
mod transactions;
mod two_steps;
