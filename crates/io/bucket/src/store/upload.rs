//! Writes an object: with one request if it is small, otherwise in parts.

use std::collections::VecDeque;
use std::sync::Arc;

use async_trait::async_trait;
use bytes::Bytes;
use futures::TryFutureExt as _;
use object_store::path::Path;
use object_store::{MultipartUpload, ObjectStoreExt as _, PutPayload};
use tokio::sync::Mutex;
use tokio::task::spawn_blocking;

use super::errors::failure;
use super::objects::Objects;
use super::threads::{Call, LONG_LIMIT};
use crate::{BucketError, Upload};

/// The most bytes of one request. Some stores need parts of equal size.
pub const PART_BYTES: usize = 8 << 20;
/// The requests that one upload or one read has in flight.
pub(super) const PARTS_IN_FLIGHT: usize = 4;

type Multipart = Arc<Mutex<Box<dyn MultipartUpload>>>;

pub(super) struct PartedUpload {
    objects: Objects,
    path: Path,
    /// The content of the next part.
    chunks: Vec<Bytes>,
    buffered: usize,
    /// The multipart upload, from its first part until it is complete.
    multipart: Option<Multipart>,
    in_flight: VecDeque<Call<()>>,
    /// Whether a write has failed or was cancelled. The object would have a gap.
    is_broken: bool,
    /// All parts have a checksum, or none.
    has_checksums: bool,
}

impl PartedUpload {
    pub(super) fn new(objects: Objects, name: &str) -> Self {
        Self {
            has_checksums: objects.backend.sends_checksums(),
            objects,
            path: name.into(),
            chunks: Vec::new(),
            buffered: 0,
            multipart: None,
            in_flight: VecDeque::new(),
            is_broken: false,
        }
    }

    fn take_payload(&mut self) -> PutPayload {
        self.buffered = 0;
        self.chunks.drain(..).collect()
    }

    /// The caller's next upload has the form that the store wants.
    fn on_error(&self) -> impl FnOnce(object_store::Error) -> BucketError + use<> {
        let (backend, had_checksum) = (Arc::clone(&self.objects.backend), self.has_checksums);
        move |error| {
            backend.on_write_error(had_checksum, &error);
            failure(error)
        }
    }

    async fn multipart(&mut self) -> Result<Multipart, BucketError> {
        if let Some(multipart) = &self.multipart {
            return Ok(Arc::clone(multipart));
        }
        let path = self.path.clone();
        let (backend, on_error) = (Arc::clone(&self.objects.backend), self.on_error());
        let checksums = self.has_checksums;
        let begin = self.objects.threads.run(async move {
            let store = backend.store_with(checksums).await?;
            store.put_multipart(&path).await.map_err(on_error)
        });
        let multipart = Arc::new(Mutex::new(begin.await?));
        Ok(Arc::clone(self.multipart.insert(multipart)))
    }

    async fn send_part(&mut self) -> Result<(), BucketError> {
        let multipart = self.multipart().await?;
        self.wait_for_parts(PARTS_IN_FLIGHT - 1).await?;
        let bytes = self.buffered;
        let part = multipart.lock().await.put_part(self.take_payload());
        let part = part.map_err(self.on_error());
        self.in_flight
            .push_back(self.objects.threads.transfer(&self.objects.uploads, bytes, part));
        Ok(())
    }

    async fn wait_for_parts(&mut self, remaining: usize) -> Result<(), BucketError> {
        while self.in_flight.len() > remaining
            && let Some(oldest) = self.in_flight.pop_front()
        {
            oldest.await?;
        }
        Ok(())
    }

    fn check_whole(&self) -> Result<(), BucketError> {
        if self.is_broken {
            return Err(BucketError::Unavailable(format!(
                "a part of {} wasn't written",
                self.path
            )));
        }
        Ok(())
    }
}

#[async_trait]
impl Upload for PartedUpload {
    async fn write(&mut self, mut bytes: Bytes) -> Result<(), BucketError> {
        self.check_whole()?;
        self.is_broken = true;
        while !bytes.is_empty() {
            if self.buffered == PART_BYTES {
                self.send_part().await?;
            }
            let chunk = bytes.split_to(bytes.len().min(PART_BYTES - self.buffered));
            self.buffered += chunk.len();
            self.chunks.push(chunk);
        }
        self.is_broken = false;
        Ok(())
    }

    async fn finish(mut self: Box<Self>) -> Result<(), BucketError> {
        self.check_whole()?;
        let Some(multipart) = self.multipart.clone() else {
            let (bytes, path, payload) = (self.buffered, self.path.clone(), self.take_payload());
            let backend = Arc::clone(&self.objects.backend);
            let put = async move { backend.put(&path, payload).await };
            return self.objects.threads.transfer(&self.objects.uploads, bytes, put).await;
        };
        self.send_part().await?;
        self.wait_for_parts(0).await?;
        let complete = async move { multipart.lock().await.complete().await.map_err(failure) };
        // A network file system may send the whole object only now.
        self.objects.threads.run_within(LONG_LIMIT, complete).await?;
        self.multipart = None;
        if let Some(file) = self.objects.backend.file_of(self.path.as_ref()) {
            // Large objects are rarely read, and would push the logs out of the page cache.
            let release = move || platform::release_page_cache(&file);
            self.objects
                .threads
                .detach(async move { drop(spawn_blocking(release)) });
        }
        Ok(())
    }
}

impl Drop for PartedUpload {
    /// S3 and GCS bill the parts of an upload until it is aborted.
    fn drop(&mut self) {
        self.in_flight.clear();
        if let Some(multipart) = self.multipart.take() {
            self.objects.threads.detach(async move {
                if let Err(error) = multipart.lock().await.abort().await.map_err(failure) {
                    tracing::debug!(%error, "can't abort an upload");
                }
            });
        }
    }
}
