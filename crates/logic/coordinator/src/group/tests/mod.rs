//! Tests of the group coordinator. They call `GroupShard` in the same way as the broker does.

mod activity;
mod added_partitions;
mod cluster;
mod consumer_groups;
mod downgrades;
mod full_groups;
mod group_life;
mod large_groups;
mod many_offsets;
mod member_epochs;
mod mirrored_offsets;
mod offsets;
mod random_consumers;
mod random_members;
mod saved_offsets;
mod share;
mod shell;
mod static_members;
mod streams;
mod subscriptions;
mod transactions;
