//! Tests that write, read, compact and delete records, and copy them to new replicas.

mod compaction;
mod delete_records;
mod produce_consume;
mod throttles;
mod undelete;
mod undeleted_transactions;
