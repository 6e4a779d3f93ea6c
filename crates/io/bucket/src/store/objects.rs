//! [`Bucket`] for a real store.

use std::ops::Range;
use std::sync::Arc;
use std::{fmt, io};

use async_trait::async_trait;
use bytes::Bytes;
use config::BucketConfig;
use futures::stream::{self, BoxStream};
use futures::{StreamExt as _, TryStreamExt as _};
use object_store::path::Path;
use object_store::{GetOptions, ObjectMeta, ObjectStoreExt as _};
use types::TimestampMs;

use super::backends::{Backend, Store, is_plain};
use super::errors::{failure, is_missing, may_be_out_of_range, read_failure};
use super::threads::{Call, Threads};
use super::transport::Transport;
use super::upload::{PART_BYTES, PARTS_IN_FLIGHT, PartedUpload};
use super::window::Window;
use crate::{Bucket, BucketError, Object, Upload};

/// The most names that S3 lists or deletes with one request.
const PAGE: usize = 1000;

/// The bucket that `config` names. This sends no request: wrong keys show at the first call.
///
/// `variables` is the process's environment. It is used only with `klamm.bucket.credentials=cloud`.
///
/// # Errors
/// The bucket's threads can't be started.
pub fn open(config: &BucketConfig, variables: Vec<(String, String)>) -> io::Result<Arc<dyn Bucket>> {
    let needs_tls = config.has_cloud_credentials || !is_plain(config);
    let backend = Backend::new(config, variables, Arc::new(Transport { needs_tls }));
    Ok(Arc::new(Objects::new(backend)?))
}

#[derive(Clone)]
pub(super) struct Objects {
    pub(super) backend: Arc<Backend>,
    pub(super) threads: Arc<Threads>,
    pub(super) uploads: Arc<Window>,
    downloads: Arc<Window>,
}

impl fmt::Debug for Objects {
    /// Leaves the store out, which holds keys.
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Objects").finish_non_exhaustive()
    }
}

impl Objects {
    pub(super) fn new(backend: Backend) -> io::Result<Self> {
        Ok(Self {
            threads: Arc::new(Threads::start(backend.file_of("").is_some())?),
            backend: Arc::new(backend),
            uploads: Arc::new(Window::new()),
            downloads: Arc::new(Window::new()),
        })
    }

    /// Runs one request on the store's threads.
    pub(super) fn call<T, F>(&self, request: impl FnOnce(Store) -> F + Send + 'static) -> Call<T>
    where
        T: Send + 'static,
        F: Future<Output = Result<T, BucketError>> + Send + 'static,
    {
        let backend = Arc::clone(&self.backend);
        self.threads.run(async move {
            let store = backend.store().await?;
            request(store).await
        })
    }

    /// Reads the first `PART_BYTES` of a range.
    fn read_part(&self, name: &str, range: Range<u64>) -> Call<Part> {
        let (name, end) = (
            name.to_owned(),
            range.end.min(range.start.saturating_add(PART_BYTES as u64)),
        );
        // An object that is read without a range is metadata, and mostly small.
        let bytes = if range.end == u64::MAX { 0 } else { end - range.start };
        let backend = Arc::clone(&self.backend);
        self.threads.transfer(&self.downloads, bytes as usize, async move {
            let store = backend.store().await?;
            let part = read(&store, &name.as_str().into(), range.start..end).await;
            part.map_err(|error| read_failure(&name, error))
        })
    }
}

/// The bytes of a range, as far as the object has them.
struct Part {
    bytes: Bytes,
    object_size: u64,
}

async fn read(store: &Store, path: &Path, range: Range<u64>) -> object_store::Result<Part> {
    let options = GetOptions {
        range: Some(range.clone().into()),
        ..GetOptions::default()
    };
    let (object_size, bytes) = match store.get_opts(path, options).await {
        Ok(found) => (found.meta.size, found.bytes().await?),
        Err(error) if may_be_out_of_range(&error) => match store.head(path).await {
            Ok(object) if object.size <= range.start => (object.size, Bytes::new()),
            Ok(_) | Err(_) => return Err(error),
        },
        Err(error) => return Err(error),
    };
    Ok(Part { bytes, object_size })
}

#[async_trait]
impl Bucket for Objects {
    async fn put(&self, name: &str, content: Bytes) -> Result<(), BucketError> {
        let mut upload = self.begin(name).await?;
        upload.write(content).await?;
        upload.finish().await
    }

    async fn begin(&self, name: &str) -> Result<Box<dyn Upload>, BucketError> {
        Ok(Box::new(PartedUpload::new(self.clone(), name)))
    }

    async fn get(&self, name: &str, range: Option<Range<u64>>) -> Result<Bytes, BucketError> {
        if range.as_ref().is_some_and(Range::is_empty) {
            return Ok(Bytes::new());
        }
        let first = self.read_part(name, range.clone().unwrap_or(0..u64::MAX)).await?;
        let Range { start, end } = range.unwrap_or(0..first.object_size);
        if first.object_size < end {
            let reason = format!("it has {} bytes instead of at least {end}", first.object_size);
            return Err(BucketError::Damaged {
                name: name.to_owned(),
                reason,
            });
        }
        let mut content = first.bytes;
        if end - start > PART_BYTES as u64 {
            let starts = stream::iter((start..end).step_by(PART_BYTES).skip(1));
            let mut parts = starts
                .map(|start| self.read_part(name, start..end))
                .buffered(PARTS_IN_FLIGHT);
            let mut joined = Vec::from(content);
            while let Some(part) = parts.try_next().await? {
                joined.extend_from_slice(&part.bytes);
            }
            content = joined.into();
        }
        if content.len() as u64 != end - start {
            return Err(BucketError::Unavailable(format!("the download of {name} was cut")));
        }
        Ok(content)
    }

    fn list(&self, folder: &str) -> BoxStream<'static, Result<Object, BucketError>> {
        let (objects, folder) = (self.clone(), Path::from(folder));
        let pages = stream::try_unfold(None, move |listing| {
            let folder = folder.clone();
            objects.call(move |store| next_page(store, folder, listing))
        });
        pages
            .map_ok(|page| stream::iter(page).map(|found| Ok(object(&found))))
            .try_flatten()
            .boxed()
    }

    async fn folders(&self) -> Result<Vec<String>, BucketError> {
        let top = self.call(|store| async move { store.list_with_delimiter(None).await.map_err(failure) });
        Ok(top.await?.common_prefixes.iter().map(Path::to_string).collect())
    }

    async fn keeps_version(&self, name: &str) -> Option<Result<bool, BucketError>> {
        let path = Path::from(name);
        let written = self.backend.first_write.get().filter(|written| written.path == path)?;
        if written.version.is_none() {
            return Some(Ok(false));
        }
        // A version id proves nothing: Cloudflare R2 sends one, and keeps no versions.
        let options = GetOptions {
            version: written.version.clone(),
            ..GetOptions::default()
        };
        let read = self.call(move |store| async move {
            match store.get_opts(&path, options).await {
                Ok(_) => Ok(true),
                Err(object_store::Error::NotFound { .. }) => Ok(false),
                Err(error) => Err(failure(error)),
            }
        });
        Some(read.await)
    }

    async fn delete(&self, names: Vec<String>) -> Result<(), BucketError> {
        for page in names.chunks(PAGE) {
            let paths = page.iter().map(|name| Path::from(name.as_str())).collect();
            self.call(move |store| delete(store, paths)).await?;
        }
        Ok(())
    }
}

type Listing = BoxStream<'static, object_store::Result<ObjectMeta>>;

/// Reads a page of a listing, which begins if it is `None`.
async fn next_page(
    store: Store,
    folder: Path,
    listing: Option<Listing>,
) -> Result<Option<(Vec<ObjectMeta>, Option<Listing>)>, BucketError> {
    let mut listing = listing.unwrap_or_else(|| store.list(Some(&folder)).fuse().boxed());
    let mut page = Vec::new();
    while page.len() < PAGE
        && let Some(found) = listing.next().await
    {
        page.push(found.map_err(failure)?);
    }
    Ok((!page.is_empty()).then_some((page, Some(listing))))
}

async fn delete(store: Store, paths: Vec<Path>) -> Result<(), BucketError> {
    let mut results = store.delete_stream(stream::iter(paths).map(Ok).boxed());
    while let Some(result) = results.next().await {
        if let Some(error) = result.err().filter(|error| !is_missing(error)) {
            return Err(failure(error));
        }
    }
    Ok(())
}

fn object(found: &ObjectMeta) -> Object {
    Object {
        name: found.location.to_string(),
        size: found.size,
        modified: TimestampMs(found.last_modified.timestamp_millis()),
    }
}
