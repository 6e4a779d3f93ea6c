//! A bucket in memory, with the faults of an object store, on the simulated clock.

use std::collections::BTreeMap;
use std::ops::Range;
use std::sync::Arc;
use std::time::Duration;

use async_trait::async_trait;
use bucket::{Bucket, BucketError, Object, Upload};
use bytes::Bytes;
use futures::stream::{self, BoxStream, StreamExt};
use parking_lot::Mutex;
use rand::rngs::StdRng;
use rand::seq::SliceRandom;
use rand::{RngExt, SeedableRng};
use tokio::time::sleep;
use types::TimestampMs;

use crate::fabric::NodeId;

/// A request without an answer fails after this time. The real one is longer than a run.
const TIMEOUT_MS: u64 = 2_500;

/// How the store answers.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Trouble {
    /// Every request gets 503.
    Busy,
    /// Every third request fails, and may have taken effect.
    Flaky,
    /// A request takes up to 2 s.
    Slow,
    /// Requests time out. A write may take effect, also after that.
    Silent,
    /// Every request gets 403.
    Denied,
    /// Half of the downloads and listings end early.
    CutBodies,
    /// Half of the downloads have a flipped bit.
    FlippedBits,
    /// Half of the downloads get 404, as if the object were lost.
    Missing,
}

impl Trouble {
    /// Each with its name in the run's statistics.
    pub(super) const ALL: [(Self, &'static str); 8] = [
        (Self::Busy, "bucket with 503"),
        (Self::Flaky, "flaky bucket"),
        (Self::Slow, "slow bucket"),
        (Self::Silent, "silent bucket"),
        (Self::Denied, "bucket with 403"),
        (Self::CutBodies, "cut bodies"),
        (Self::FlippedBits, "flipped bits"),
        (Self::Missing, "bucket with 404"),
    ];
}

/// What a request does to an object.
#[derive(Debug, Clone)]
pub(crate) enum Change {
    Put(String, Bytes),
    Delete(String),
}

#[derive(Debug)]
pub(crate) struct Store {
    pub(crate) objects: BTreeMap<String, (Bytes, TimestampMs)>,
    /// The changes since the last check.
    pub(crate) changes: Vec<Change>,
    /// How each node is answered, and until when.
    pub(crate) troubles: BTreeMap<NodeId, (Trouble, u64)>,
    /// The changes that are on their way, with their arrival times. They outlive their senders.
    pub(crate) in_flight: Vec<(u64, Change)>,
    now_ms: u64,
    dice: StdRng,
}

impl Store {
    pub(super) fn new(seed: u64) -> Self {
        Self {
            objects: BTreeMap::new(),
            changes: Vec::new(),
            troubles: BTreeMap::new(),
            in_flight: Vec::new(),
            now_ms: 0,
            dice: StdRng::seed_from_u64(seed),
        }
    }

    /// Sets the store's clocks, and applies the changes that have arrived.
    pub(super) fn advance(&mut self, now_ms: u64, wall: TimestampMs) {
        self.now_ms = now_ms;
        self.troubles.retain(|_, (_, until)| *until > now_ms);
        for (_, change) in self.in_flight.extract_if(.., |(at, _)| *at <= now_ms) {
            match &change {
                Change::Put(name, content) => self.objects.insert(name.clone(), (content.clone(), wall)),
                Change::Delete(name) => self.objects.remove(name),
            };
            self.changes.push(change);
        }
    }

    pub(crate) fn content(&self, name: &str) -> Option<Bytes> {
        self.objects.get(name).map(|(content, _)| content.clone())
    }

    /// Decides how long a request takes, how it ends, and whether its changes take effect.
    fn receive(&mut self, node: NodeId, changes: Vec<Change>) -> (u64, Result<(), BucketError>) {
        let unavailable = |reason: &str| Err(BucketError::Unavailable(reason.to_owned()));
        let usual = self.dice.random_range(6..30);
        let (ms, outcome) = match self.troubles.get(&node).map(|(trouble, _)| *trouble) {
            Some(Trouble::Busy) => return (usual, unavailable("503 Slow Down")),
            Some(Trouble::Denied) => return (usual, Err(BucketError::Denied("403 Forbidden".to_owned()))),
            Some(Trouble::Flaky) if self.dice.random_ratio(1, 3) => (usual, unavailable("connection reset")),
            Some(Trouble::Silent) => (TIMEOUT_MS, unavailable("timed out")),
            Some(Trouble::Slow) => (self.dice.random_range(100..2_000), Ok(())),
            _ => (usual, Ok(())),
        };
        for change in changes {
            if outcome.is_ok() {
                self.in_flight.push((self.now_ms + ms / 2, change));
            } else if self.dice.random_bool(0.5) {
                let at = self.now_ms + self.dice.random_range(0..2 * ms);
                self.in_flight.push((at, change));
            }
        }
        (ms, outcome)
    }

    fn strikes(&mut self, node: NodeId, trouble: Trouble) -> bool {
        self.troubles.get(&node).is_some_and(|(it, _)| *it == trouble) && self.dice.random_bool(0.5)
    }

    fn download(&mut self, node: NodeId, name: &str, range: Option<Range<u64>>) -> Result<Bytes, BucketError> {
        let content = self.content(name).filter(|_| !self.strikes(node, Trouble::Missing));
        let content = content.ok_or_else(|| BucketError::Missing(name.to_owned()))?;
        let range = range.map_or(0..content.len(), |range| range.start as usize..range.end as usize);
        let mut body = content
            .get(range)
            .map(<[u8]>::to_vec)
            .ok_or_else(|| BucketError::Damaged {
                name: name.to_owned(),
                reason: "it ends before the range".to_owned(),
            })?;
        let at = self.dice.random_range(0..body.len().max(1));
        if self.strikes(node, Trouble::CutBodies) {
            body.truncate(at);
        } else if self.strikes(node, Trouble::FlippedBits) && !body.is_empty() {
            body[at] ^= 1 << self.dice.random_range(0..8);
        }
        Ok(body.into())
    }

    fn listing(&mut self, node: NodeId, folder: &str) -> Vec<Result<Object, BucketError>> {
        let prefix = format!("{}/", folder.trim_end_matches('/'));
        let inside = self
            .objects
            .iter()
            .filter(|(name, _)| folder.is_empty() || name.starts_with(&prefix));
        let objects = inside.map(|(name, (content, modified))| Object {
            name: name.clone(),
            size: content.len() as u64,
            modified: *modified,
        });
        let mut listing: Vec<_> = objects.map(Ok).collect();
        listing.shuffle(&mut self.dice);
        if self.strikes(node, Trouble::CutBodies) {
            listing.truncate(listing.len() / 2);
            listing.push(Err(BucketError::Unavailable("connection reset".to_owned())));
        }
        listing
    }
}

/// One node's way to the store.
#[derive(Debug, Clone)]
pub(super) struct MemoryBucket {
    pub(super) node: NodeId,
    pub(super) store: Arc<Mutex<Store>>,
}

impl MemoryBucket {
    async fn request(&self, changes: Vec<Change>) -> Result<(), BucketError> {
        let (ms, outcome) = self.store.lock().receive(self.node, changes);
        sleep(Duration::from_millis(ms)).await;
        outcome
    }
}

#[async_trait]
impl Bucket for MemoryBucket {
    async fn put(&self, name: &str, content: Bytes) -> Result<(), BucketError> {
        self.request(vec![Change::Put(name.to_owned(), content)]).await
    }

    async fn begin(&self, name: &str) -> Result<Box<dyn Upload>, BucketError> {
        Ok(Box::new(MemoryUpload {
            bucket: self.clone(),
            name: name.to_owned(),
            content: Vec::new(),
        }))
    }

    async fn get(&self, name: &str, range: Option<Range<u64>>) -> Result<Bytes, BucketError> {
        self.request(Vec::new()).await?;
        self.store.lock().download(self.node, name, range)
    }

    fn list(&self, folder: &str) -> BoxStream<'static, Result<Object, BucketError>> {
        let (bucket, folder) = (self.clone(), folder.to_owned());
        let listing = async move {
            // The listing is old when it arrives.
            let listing = bucket.store.lock().listing(bucket.node, &folder);
            let answer = bucket.request(Vec::new()).await;
            answer.map_or_else(|error| vec![Err(error)], |()| listing)
        };
        stream::once(listing).flat_map(stream::iter).boxed()
    }

    async fn folders(&self) -> Result<Vec<String>, BucketError> {
        self.request(Vec::new()).await?;
        let store = self.store.lock();
        let names = store.objects.keys().filter_map(|name| name.split_once('/'));
        let mut folders: Vec<String> = names.map(|(folder, _)| folder.to_owned()).collect();
        folders.dedup();
        Ok(folders)
    }

    async fn delete(&self, names: Vec<String>) -> Result<(), BucketError> {
        self.request(names.into_iter().map(Change::Delete).collect()).await
    }
}

struct MemoryUpload {
    bucket: MemoryBucket,
    name: String,
    content: Vec<u8>,
}

#[async_trait]
impl Upload for MemoryUpload {
    async fn write(&mut self, bytes: Bytes) -> Result<(), BucketError> {
        self.content.extend_from_slice(&bytes);
        self.bucket.request(Vec::new()).await
    }

    async fn finish(self: Box<Self>) -> Result<(), BucketError> {
        self.bucket.put(&self.name, self.content.into()).await
    }
}
