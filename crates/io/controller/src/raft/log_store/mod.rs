//! The storage for openraft's log and vote.
//!
//! The log consists of segments with a checksum for each entry. The vote, the purged log id and the committed log id
//! are stored in small files that hold two copies each (`SlotFile`).
//!
//! A single writer executes all writes in order. So a vote never becomes durable before earlier writes. Recent entries
//! are read from memory. Older ones are read from their segment, and their checksum is checked again.

mod disk;
mod frame;
mod index;
mod load;
mod store;
mod times;
mod writer;

pub(super) use store::LogStore;
