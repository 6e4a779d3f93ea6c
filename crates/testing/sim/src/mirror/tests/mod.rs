//! Simulation tests with mirrors: seeds, deliberate bugs, and scripts for the cases that other mirrors got wrong.

mod compacted;
mod failures;
mod groups;
mod log_starts;
mod producers;
mod script;
mod seeds;
