//! Tests of the controller's decisions, on a cluster whose invariants are checked after every record.

mod big;
mod brokers;
mod cluster;
mod configs;
mod coordinator_topics;
mod damaged_replicas;
mod directories;
mod elections;
mod every_setting;
mod features;
mod forwarded;
mod full_replicas;
mod isr;
mod keep;
mod levels;
mod mirrors;
mod quotas;
mod random_decisions;
mod reachability;
mod reassignments;
mod reports;
mod restore;
mod security;
mod tier_marks;
mod tiered_topics;
mod topics;
