//! Brings bytes to the disk that a failed sync may have left in the page cache alone.
//!
//! Writing them again isn't enough. ext4 of Linux 6.12 then reports a successful sync, but leaves their extent marked as
//! unwritten, so that the disk returns zeroes. It allocates the blocks anew only for pages that have left the cache. So each
//! chunk is read, dropped from the cache, and written. A crash in between loses only bytes that were never durable.

use std::io;
use std::ops::Range;

use crate::file_system::File;

/// The kernel drops only whole folios, which have up to 2 MiB.
const CHUNK_BYTES: u64 = 4 << 20;

/// Writes `bytes` of the file again and syncs them. Reads of them then come from the disk, so that the caller's checksums
/// prove them durable.
///
/// # Errors
/// The disk's error.
pub fn rewrite(file: &dyn File, bytes: Range<u64>) -> io::Result<()> {
    if bytes.is_empty() {
        return Ok(());
    }
    // Pages that wait for their first write-back can't be dropped.
    file.sync_data()?;
    let mut start = bytes.start;
    while start < bytes.end {
        let chunk = whole_chunks(&(start..start + 1));
        let mut cached = vec![0; usize::try_from(chunk.end.min(bytes.end) - start).unwrap_or_default()];
        let read = file.read_at(&mut cached, start)?;
        cached.truncate(read);
        file.drop_cached(chunk.clone())?;
        file.write_all_at(&cached, start)?;
        start = chunk.end;
    }
    file.sync_data()?;
    file.drop_cached(whole_chunks(&bytes))
}

/// Drops a file of at most 4 MiB from the page cache, so that the next write of it can reach the disk.
///
/// # Errors
/// The disk's error.
pub fn drop_small_file(file: &dyn File) -> io::Result<()> {
    file.drop_cached(0..CHUNK_BYTES)
}

fn whole_chunks(bytes: &Range<u64>) -> Range<u64> {
    bytes.start - bytes.start % CHUNK_BYTES..bytes.end.next_multiple_of(CHUNK_BYTES)
}
