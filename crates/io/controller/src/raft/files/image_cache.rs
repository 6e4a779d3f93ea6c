//! Caches the metadata image in a sled database, so that a startup needn't replay the whole log (RAFT-5).
//!
//! The cache is written at a clean shutdown, and a "clean" key, written last, declares it valid. At startup, that key
//! is removed before the image is used. The cache is discarded if the key is missing, sled panics, or the node's log
//! lacks the cached log id. The image is then rebuilt from the snapshot and the log. sled is open only during startup
//! and shutdown.

use std::io;
use std::panic::AssertUnwindSafe;
use std::path::{Path, PathBuf};

use metadata::MetadataImage;
use prost::Message;
use types::MetadataOffset;

use crate::raft::applied::decode_image;
use crate::raft::codec::{snapshot_meta_from, snapshot_meta_to};
use crate::raft::proto;
use crate::raft::type_config::SnapshotMeta;

const META: &[u8] = b"meta";
const CLEAN: &[u8] = b"clean";
/// Approximate size of a stored chunk of records.
const CHUNK_BYTES: usize = 256 << 10;

/// The directory in which the metadata image is cached between a clean shutdown and the next startup.
#[derive(Debug, Clone)]
pub(crate) struct ImageCache(pub(crate) PathBuf);

impl ImageCache {
    /// Returns the image of the last clean shutdown, if it is intact, and deletes the cache.
    pub(crate) fn take(&self) -> Option<(SnapshotMeta, MetadataImage)> {
        if !self.0.exists() {
            return None;
        }
        let read = std::panic::catch_unwind(AssertUnwindSafe(|| read(&self.0)));
        self.delete();
        match read {
            Ok(Ok(cached)) => cached,
            Ok(Err(error)) => {
                tracing::info!(
                    %error,
                    effect = "the metadata is rebuilt from snapshot and log",
                    "discarded the on-disk metadata cache"
                );
                None
            }
            Err(_) => {
                tracing::info!(
                    error = "its database (sled) panicked",
                    effect = "the metadata is rebuilt from snapshot and log",
                    "discarded the on-disk metadata cache"
                );
                None
            }
        }
    }

    /// Stores the image and marks the cache as clean.
    pub(crate) fn store(&self, meta: &SnapshotMeta, image: &MetadataImage) {
        self.delete();
        let written = std::panic::catch_unwind(AssertUnwindSafe(|| write(&self.0, meta, image)));
        if let Err(error) = written.unwrap_or_else(|_| Err(io::Error::other("sled panicked"))) {
            tracing::info!(%error, effect = "the next startup replays the log", "failed to write the metadata cache");
            self.delete();
        }
    }

    fn delete(&self) {
        if let Err(error) = std::fs::remove_dir_all(&self.0)
            && error.kind() != io::ErrorKind::NotFound
        {
            tracing::warn!(%error, directory = %self.0.display(), "failed to delete the metadata cache");
        }
    }
}

fn write(path: &Path, meta: &SnapshotMeta, image: &MetadataImage) -> io::Result<()> {
    let database = open(path)?;
    let mut crc = 0;
    let mut chunk = Vec::with_capacity(CHUNK_BYTES);
    let mut number = 0_u64;
    let mut put = |chunk: &mut Vec<u8>| -> io::Result<()> {
        crc = types::crc32c_append(crc, chunk);
        database.insert(number.to_be_bytes(), std::mem::take(chunk))?;
        number += 1;
        Ok(())
    };
    for record in image.to_records() {
        chunk.extend_from_slice(&record.encode_length_delimited_to_vec());
        if chunk.len() >= CHUNK_BYTES {
            put(&mut chunk)?;
        }
    }
    put(&mut chunk)?;
    let encoded = snapshot_meta_to(meta, image.offset()).encode_to_vec();
    let crc = types::crc32c_append(crc, &encoded);
    database.insert(META, encoded)?;
    database.flush()?;
    // The `CLEAN` key declares the cache valid, so it must not reach the disk before the image does.
    database.insert(CLEAN, &crc.to_be_bytes())?;
    database.flush()?;
    Ok(())
}

fn read(path: &Path) -> io::Result<Option<(SnapshotMeta, MetadataImage)>> {
    let database = open(path)?;
    let Some(mark) = database.remove(CLEAN)? else {
        return Ok(None);
    };
    // Sync the removal of the `CLEAN` key, so that the cache isn't reused after a crash.
    database.flush()?;
    let mut crc = 0;
    let mut bytes = Vec::new();
    for chunk in database.range(0_u64.to_be_bytes()..=u64::MAX.to_be_bytes()) {
        let (key, value) = chunk?;
        if key.len() == 8 {
            crc = types::crc32c_append(crc, &value);
            bytes.extend_from_slice(&value);
        }
    }
    let encoded = database
        .get(META)?
        .ok_or_else(|| io::Error::other("the image cache has no snapshot header"))?;
    let crc = types::crc32c_append(crc, &encoded);
    if mark.as_ref() != crc.to_be_bytes() {
        return Err(io::Error::other("image cache: checksum mismatch"));
    }
    let meta = proto::SnapshotMeta::decode(encoded.as_ref()).map_err(io::Error::other)?;
    let image = decode_image(MetadataOffset(meta.offset), bytes.into()).map_err(io::Error::other)?;
    Ok(Some((snapshot_meta_from(meta)?, image)))
}

fn open(path: &Path) -> io::Result<sled::Db> {
    // sled needs little memory and no background flushes, because the image is read once and flushed explicitly.
    Ok(sled::Config::new()
        .path(path)
        .flush_every_ms(None)
        .cache_capacity(1 << 20)
        .open()?)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_image_is_taken_once_and_only_when_it_was_closed_cleanly() {
        let directory = tempfile::tempdir().unwrap();
        let cache = ImageCache(directory.path().join("cache"));
        assert!(cache.take().is_none());
        let meta = SnapshotMeta {
            last_log_id: Some(crate::raft::type_config::log_id(3, 9)),
            ..SnapshotMeta::default()
        };
        cache.store(&meta, &MetadataImage::new());
        let (taken, image) = cache.take().unwrap();
        assert_eq!((taken, image), (meta, MetadataImage::new()));
        assert!(cache.take().is_none());
    }

    #[test]
    fn a_damaged_cache_is_dropped() {
        let directory = tempfile::tempdir().unwrap();
        let cache = ImageCache(directory.path().join("cache"));
        cache.store(&SnapshotMeta::default(), &MetadataImage::new());
        {
            let database = open(&cache.0).unwrap();
            database.insert(META, b"nonsense").unwrap();
            database.flush().unwrap();
        }
        assert!(cache.take().is_none());
        assert!(!cache.0.exists());
    }
}
