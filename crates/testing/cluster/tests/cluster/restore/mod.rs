//! Restores from a directory as the bucket. The simulation has the store's faults, and kills during a restore.

mod backup;
mod choices;
mod disaster;
mod drill;
mod erase;
mod one_topic;
mod points;
mod schemas;
mod secrets;
mod skipping;
