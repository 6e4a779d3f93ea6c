//! Records are written, read, compacted, deleted and copied to new replicas.

mod compaction;
mod delete_records;
mod produce_consume;
mod throttles;
