//! Files and directories in memory: the current content, the durable content, and the changes between the two.

use std::collections::BTreeMap;
use std::ops::Range;
use std::sync::Arc;

use parking_lot::Mutex;
use types::TimestampMs;

/// SplitMix64, a small seeded generator with the same numbers on every machine.
#[derive(Debug)]
pub(super) struct SeededRandom(pub(super) u64);

impl SeededRandom {
    fn next(&mut self) -> u64 {
        self.0 = self.0.wrapping_add(0x9e37_79b9_7f4a_7c15);
        let mut mixed = self.0;
        mixed = (mixed ^ (mixed >> 30)).wrapping_mul(0xbf58_476d_1ce4_e5b9);
        mixed = (mixed ^ (mixed >> 27)).wrapping_mul(0x94d0_49bb_1331_11eb);
        mixed ^ (mixed >> 31)
    }

    /// A number in `0..=most`.
    fn up_to(&mut self, most: usize) -> usize {
        (self.next() % (most as u64 + 1)) as usize
    }
}

/// The amount added to a file's creation time when the file is copied. Simulated creation times are small sequence
/// numbers, so a copy's time never equals an original's.
pub(super) const COPIED_LATER_NS: u64 = 1 << 40;

/// The unit that a disk writes as a whole.
const SECTOR_BYTES: usize = 512;

#[derive(Debug, Clone)]
pub(super) enum Node {
    File(Arc<Mutex<FileNode>>),
    Directory(Arc<Mutex<DirectoryNode>>),
}

#[derive(Debug)]
enum FileChange {
    Write { position: usize, bytes: Vec<u8> },
    SetLen(usize),
}

#[derive(Debug, Default)]
pub(super) struct FileNode {
    pub(super) current: Vec<u8>,
    /// The file's length including preallocated space. That space counts as used, but can't be read until it is
    /// written.
    pub(super) allocated: u64,
    /// The time of the last write, from the disk's clock.
    pub(super) changed: Option<TimestampMs>,
    /// A fake creation time that is unique for every file and every copy.
    pub(super) created_ns: u64,
    /// The number of writes.
    pub(super) writes: u64,
    /// The written bytes that no sync and no step of one has taken yet.
    pub(super) dirty_bytes: u64,
    synced: Vec<u8>,
    unsynced: Vec<FileChange>,
    /// The bytes that a failed sync has left in the page cache alone.
    cached_only: Vec<Range<usize>>,
    /// Those of them that had no block on the disk yet. They read as zeroes from there, whatever is written to them.
    unwritten: Vec<Range<usize>>,
}

impl FileNode {
    pub(super) fn made(created_ns: u64) -> Self {
        Self {
            created_ns,
            ..Self::default()
        }
    }

    pub(super) fn write(&mut self, position: usize, bytes: &[u8]) {
        write_into(&mut self.current, position, bytes);
        self.dirty_bytes += bytes.len() as u64;
        self.writes += 1;
        self.unsynced.push(FileChange::Write {
            position,
            bytes: bytes.to_vec(),
        });
    }

    pub(super) fn set_len(&mut self, length: usize) {
        self.allocated = self.allocated.min(length as u64);
        // Don't grow the content into preallocated space, so that this space takes no memory.
        if length < self.current.len() || self.allocated < length as u64 {
            self.current.resize(length, 0);
            self.forget_failure(&(length..usize::MAX));
            self.unsynced.push(FileChange::SetLen(length));
        }
    }

    pub(super) fn allocate(&mut self, length: u64) {
        self.allocated = self.len().max(length);
    }

    pub(super) fn len(&self) -> u64 {
        self.allocated.max(self.current.len() as u64)
    }

    pub(super) fn sync(&mut self) {
        for change in std::mem::take(&mut self.unsynced) {
            apply(&mut self.synced, &change);
        }
        self.zero_unwritten();
    }

    fn zero_unwritten(&mut self) {
        for range in &self.unwritten {
            let end = range.end.min(self.synced.len());
            self.synced[range.start.min(end)..end].fill(0);
        }
    }

    /// Replaces the bytes of a failed sync in `range` by what the disk has, or has got since.
    pub(super) fn drop_cached(&mut self, range: Range<usize>) {
        if self.cached_only.is_empty() {
            return;
        }
        let mut stored = self.synced.clone();
        self.unsynced.iter().for_each(|change| apply(&mut stored, change));
        stored.resize(self.current.len(), 0);
        let end = range.end.min(stored.len());
        let start = range.start.min(end);
        self.current[start..end].copy_from_slice(&stored[start..end]);
        self.forget_failure(&range);
    }

    fn forget_failure(&mut self, range: &Range<usize>) {
        for failed in [&mut self.cached_only, &mut self.unwritten] {
            let outside = |it: &Range<usize>| [it.start..it.end.min(range.start), it.start.max(range.end)..it.end];
            *failed = failed.iter().flat_map(outside).filter(|it| !it.is_empty()).collect();
        }
    }

    /// Simulates a failed sync. The unsynced bytes stay readable, but no later sync writes them (fsync(2), EIO).
    /// Changes of the file's length can still become durable, because a real file system journals them.
    ///
    /// As on ext4 of Linux 6.12, writing the bytes again doesn't help if they extended the file, while they are cached.
    pub(super) fn fail_sync(&mut self) {
        for change in &self.unsynced {
            if let FileChange::Write { position, bytes } = change {
                let end = position + bytes.len();
                self.cached_only.push(*position..end);
                self.unwritten.push(self.synced.len().max(*position).min(end)..end);
            }
        }
        self.unsynced.retain(|change| matches!(change, FileChange::SetLen(_)));
    }

    /// A copy whose bytes are all durable.
    fn copy(&self, later_ns: u64) -> Self {
        Self {
            current: self.current.clone(),
            allocated: self.allocated,
            changed: self.changed,
            created_ns: self.created_ns + later_ns,
            writes: self.writes,
            dirty_bytes: 0,
            synced: self.current.clone(),
            ..Self::default()
        }
    }

    /// Simulates a power cut. Keeps the synced content and a prefix of the unsynced changes. The first lost write may
    /// leave some bytes, followed by zeroes, as if the file's length had reached the disk before its content. Where it
    /// overwrites synced bytes, each byte is the old or the new one. The sectors of a long overwrite arrive in any order.
    pub(super) fn power_cut(&mut self, random: &mut SeededRandom) {
        let changes = std::mem::take(&mut self.unsynced);
        let kept = random.up_to(changes.len());
        for change in changes.iter().take(kept) {
            apply(&mut self.synced, change);
        }
        if let Some(FileChange::Write { position, bytes }) = changes.get(kept) {
            let overwritten = self.synced.len().saturating_sub(*position).min(bytes.len());
            if overwritten > SECTOR_BYTES {
                for (at, sector) in bytes[..overwritten].chunks(SECTOR_BYTES).enumerate() {
                    if random.up_to(1) == 0 {
                        write_into(&mut self.synced, position + at * SECTOR_BYTES, sector);
                    }
                }
            }
            let part = random.up_to(bytes.len()) * usize::from(overwritten <= SECTOR_BYTES || random.up_to(1) == 0);
            write_into(&mut self.synced, *position, &bytes[..part]);
            if random.up_to(3) == 0 {
                self.synced.resize(self.synced.len().max(position + bytes.len()), 0);
            }
        }
        self.zero_unwritten();
        self.forget_failure(&(0..usize::MAX));
        self.current = self.synced.clone();
    }
}

fn apply(content: &mut Vec<u8>, change: &FileChange) {
    match change {
        FileChange::Write { position, bytes } => write_into(content, *position, bytes),
        FileChange::SetLen(length) => content.resize(*length, 0),
    }
}

fn write_into(content: &mut Vec<u8>, position: usize, bytes: &[u8]) {
    if bytes.is_empty() {
        return;
    }
    let end = position + bytes.len();
    if content.len() < end {
        content.resize(end, 0);
    }
    content[position..end].copy_from_slice(bytes);
}

#[derive(Debug, Clone)]
enum NameChange {
    Link(String, Node),
    Unlink(String),
    Rename { from: String, to: String },
}

#[derive(Debug, Default)]
pub(super) struct DirectoryNode {
    pub(super) current: BTreeMap<String, Node>,
    synced: BTreeMap<String, Node>,
    unsynced: Vec<NameChange>,
}

impl DirectoryNode {
    pub(super) fn link(&mut self, name: &str, node: Node) {
        self.change(NameChange::Link(name.to_owned(), node));
    }

    pub(super) fn unlink(&mut self, name: &str) {
        self.change(NameChange::Unlink(name.to_owned()));
    }

    pub(super) fn rename(&mut self, from: &str, to: &str) {
        self.change(NameChange::Rename {
            from: from.to_owned(),
            to: to.to_owned(),
        });
    }

    fn change(&mut self, change: NameChange) {
        apply_name(&mut self.current, &change);
        self.unsynced.push(change);
    }

    pub(super) fn sync(&mut self) {
        for change in std::mem::take(&mut self.unsynced) {
            apply_name(&mut self.synced, &change);
        }
    }

    /// Simulates a power cut. Keeps the synced directory entries and a prefix of the unsynced changes, because a real
    /// file system journals these changes in order.
    pub(super) fn power_cut(&mut self, random: &mut SeededRandom) {
        let changes = std::mem::take(&mut self.unsynced);
        let kept = random.up_to(changes.len());
        for change in changes.iter().take(kept) {
            apply_name(&mut self.synced, change);
        }
        self.current = self.synced.clone();
        for node in self.current.values() {
            match node {
                Node::File(file) => file.lock().power_cut(random),
                Node::Directory(directory) => directory.lock().power_cut(random),
            }
        }
    }

    /// A copy whose files and directories are all durable.
    pub(super) fn copy(&self, later_ns: u64) -> Self {
        let copied = self.current.iter().map(|(name, node)| {
            let copy = match node {
                Node::File(file) => Node::File(Arc::new(Mutex::new(file.lock().copy(later_ns)))),
                Node::Directory(directory) => Node::Directory(Arc::new(Mutex::new(directory.lock().copy(later_ns)))),
            };
            (name.clone(), copy)
        });
        let current: BTreeMap<String, Node> = copied.collect();
        Self {
            synced: current.clone(),
            current,
            unsynced: Vec::new(),
        }
    }

    /// The total size of all files, including those in subdirectories.
    pub(super) fn size_bytes(&self) -> u64 {
        let sizes = self.current.values().map(|node| match node {
            Node::File(file) => file.lock().len(),
            Node::Directory(directory) => directory.lock().size_bytes(),
        });
        sizes.sum()
    }
}

fn apply_name(names: &mut BTreeMap<String, Node>, change: &NameChange) {
    match change {
        NameChange::Link(name, node) => {
            names.insert(name.clone(), node.clone());
        }
        NameChange::Unlink(name) => {
            names.remove(name);
        }
        NameChange::Rename { from, to } => {
            if let Some(node) = names.remove(from) {
                names.insert(to.clone(), node);
            }
        }
    }
}
