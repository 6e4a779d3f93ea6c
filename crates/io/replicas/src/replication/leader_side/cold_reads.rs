//! The leader's disk reads for followers that are catching up.
//!
//! - COLD-1: the replication stream keeps sending other partitions during a read. It reads one partition at a time from
//!   each log directory. A hanging disk delays only the partitions that must be read from it.
//! - COLD-2: the records of one read are sent before the next read from that directory begins. So a stream holds the
//!   records of one read per directory in memory.

use std::collections::HashMap;

use parking_lot::Mutex;
use storage::FileRead;
use types::{FollowId, Offset};

use super::ready_queue::ReadyQueue;
use crate::partition::ColdRead;
use crate::replication::throttle::Sending;

/// A read of a partition's next records for the follower, which must come from the disk because they aren't cached.
#[derive(Debug)]
pub(super) struct ColdFollow {
    pub(super) follow: FollowId,
    /// The replication throttle's decision about these records, made before the read.
    pub(super) sending: Sending,
    pub(super) from: Offset,
    pub(super) read: FileRead,
}

/// For each data directory, the disk read that is under way for this stream's follower.
#[derive(Debug, Default)]
pub(super) struct ColdReads(Mutex<HashMap<usize, Reading>>);

#[derive(Debug)]
struct Reading {
    follow: FollowId,
    /// The throttle's decision and the result of the disk read. `None` until the read is done.
    read: Option<(Sending, ColdRead)>,
    /// The partitions that wait for their turn to read from this directory.
    waiting: ReadyQueue,
}

impl ColdReads {
    /// Returns whether the partition identified by `follow` may be read from the directory now. If another read from
    /// that directory is under way, queues the partition and returns false.
    pub(super) fn begin(&self, directory: usize, follow: FollowId) -> bool {
        let mut reads = self.0.lock();
        if let Some(reading) = reads.get_mut(&directory) {
            reading.waiting.push(follow);
            return false;
        }
        let reading = Reading {
            follow,
            read: None,
            waiting: ReadyQueue::default(),
        };
        reads.insert(directory, reading);
        true
    }

    /// Stores the result of a disk read until the stream sends it.
    pub(super) fn keep(&self, directory: usize, sending: Sending, read: ColdRead) {
        if let Some(reading) = self.0.lock().get_mut(&directory) {
            reading.read = Some((sending, read));
        }
    }

    /// Cancels the current read from a directory that went offline. Returns the partitions that were waiting to read
    /// from that directory.
    pub(super) fn end(&self, directory: usize) -> ReadyQueue {
        let ended = self.0.lock().remove(&directory);
        ended.map(|reading| reading.waiting).unwrap_or_default()
    }

    /// Takes a partition's finished disk read, and the partitions that waited to read from the same directory.
    pub(super) fn take(&self, follow: FollowId) -> Option<(Sending, ColdRead, ReadyQueue)> {
        let mut reads = self.0.lock();
        let is_read = |reading: &Reading| reading.follow == follow && reading.read.is_some();
        let directory = reads.iter().find(|(_, reading)| is_read(reading)).map(|(at, _)| *at)?;
        let Reading { read, waiting, .. } = reads.remove(&directory)?;
        read.map(|(sending, read)| (sending, read, waiting))
    }
}
