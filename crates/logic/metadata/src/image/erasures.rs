//! The requests of `klamm erase`, and the records that they cover.
//!
//! A request names keys, and for each partition the log's end at that time: a leader epoch and an offset. A record is
//! covered if it has one of the keys, and lies below that end. The epoch is compared first.
//!
//! - ERASE-1: no later record is covered. In the same leader epoch it has a higher offset. After a truncation it may have
//!   a lower offset, but then it has a higher epoch.
//! - ERASE-2: the metadata has no key, only a digest that is salted with the cluster id.
//! - ERASE-3: a request stays until the operator forgets it, because a disk or a restore point may bring its records back.

use std::collections::BTreeSet;
use std::sync::Arc;

use bytes::Bytes;
use imbl::{OrdMap, OrdSet};
use prost::Message as _;
use sha2::{Digest as _, Sha256};
use types::{LeaderEpoch, LogPosition, Offset, TopicId, TopicIdPartition};

use super::MetadataImage;
use crate::proto::{Erasure, ErasureChange, ErasureEnd, ErasureScope, MetadataRecord};
use crate::record::{ReplayError, uuid_bytes, uuid_from};

/// The most keys of one request. Its record then fits into a Raft entry.
pub const ERASED_KEYS_MAX: usize = 50_000;
/// The place of dead letters in the status of an erasure. It doesn't keep a request from being settled.
pub const LETTERS_PLACE: &str = "dead letters";
pub(crate) const DIGEST_BYTES: usize = 16;

/// Turns keys into the digests of one cluster.
#[derive(Debug, Clone)]
pub struct KeyHasher(Sha256);

impl KeyHasher {
    /// The digest of a key.
    #[must_use]
    pub fn digest(&self, key: &[u8]) -> u128 {
        let hash = self.0.clone().chain_update(key).finalize();
        u128::from_be_bytes(hash.first_chunk().copied().unwrap_or_default())
    }

    /// The digests of a request.
    #[must_use]
    pub fn digests(&self, keys: &[Bytes]) -> Bytes {
        keys.iter().flat_map(|key| self.digest(key).to_be_bytes()).collect()
    }
}

/// What all requests together cover in one partition.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct ErasureReach {
    /// The id of the topic's newest request.
    pub id: u64,
    /// No record from here on is covered.
    pub end: LogPosition,
}

/// All requests. A clone is cheap.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Erasures {
    /// The highest id that was ever used.
    pub(super) last_id: u64,
    requests: OrdMap<u64, Arc<Erasure>>,
    /// By topic and request.
    scopes: OrdMap<(TopicId, u64), Arc<ErasureScope>>,
    /// Each digest with its request, so that one search serves any number of requests.
    keys: OrdSet<(u128, u64)>,
    /// The union of each topic's scopes, with the newest id.
    reaches: OrdMap<TopicId, Arc<ErasureScope>>,
}

impl Eq for ErasureScope {}

impl From<ErasureEnd> for LogPosition {
    fn from(end: ErasureEnd) -> Self {
        Self {
            epoch: LeaderEpoch(end.epoch),
            offset: Offset(end.offset),
        }
    }
}

impl From<LogPosition> for ErasureEnd {
    fn from(position: LogPosition) -> Self {
        Self {
            epoch: position.epoch.0,
            offset: position.offset.0,
        }
    }
}

impl Erasure {
    /// The digest of each key.
    pub fn keys(&self) -> impl ExactSizeIterator<Item = u128> {
        let (digests, _) = self.digests.as_chunks::<DIGEST_BYTES>();
        digests.iter().map(|digest| u128::from_be_bytes(*digest))
    }
}

impl ErasureScope {
    /// `None` for a partition that was added after the request.
    pub(super) fn end(&self, index: usize) -> Option<LogPosition> {
        if self.is_whole {
            return Some(LogPosition::MAX);
        }
        self.ends.get(index).copied().map(LogPosition::from)
    }

    fn end_of(&self, id: TopicIdPartition) -> Option<LogPosition> {
        self.end(usize::try_from(id.partition.0).ok()?)
    }

    pub(super) fn widen(&mut self, other: &Self) {
        self.erasure_id = self.erasure_id.max(other.erasure_id);
        self.is_whole |= other.is_whole;
        for (index, end) in other.ends.iter().enumerate() {
            match self.ends.get_mut(index) {
                Some(own) => *own = LogPosition::from(*own).max((*end).into()).into(),
                None => self.ends.push(*end),
            }
        }
    }
}

impl MetadataImage {
    /// The requests of `klamm erase`.
    #[must_use]
    pub fn erasures(&self) -> &Erasures {
        &self.erasures
    }

    /// ERASE-2. A restore keeps the cluster id.
    #[must_use]
    pub fn key_hasher(&self) -> KeyHasher {
        let salt = self.cluster_id().map_or("", |id| id.0.as_str());
        KeyHasher(Sha256::new().chain_update(salt).chain_update([0]))
    }
}

impl Erasures {
    /// Whether there is no request.
    #[must_use]
    pub fn is_empty(&self) -> bool {
        self.requests.is_empty()
    }

    /// The requests, oldest first.
    pub fn requests(&self) -> impl DoubleEndedIterator<Item = &Erasure> {
        self.requests.values().map(|request| &**request)
    }

    /// The requests that were made for this name, oldest first.
    pub fn requests_for<'a>(&'a self, topic: &'a str) -> impl DoubleEndedIterator<Item = &'a Erasure> {
        self.requests().filter(move |request| request.topic == topic)
    }

    /// The topics in whose logs a request covers records.
    pub fn topics(&self) -> impl Iterator<Item = TopicId> {
        self.reaches.keys().copied()
    }

    /// Whether a request for this name covers records of the topic.
    #[must_use]
    pub fn applies(&self, name: &str, topic: TopicId) -> bool {
        self.scopes_of(topic)
            .any(|scope| self.requests.get(&scope.erasure_id).is_some_and(|it| it.topic == name))
    }

    /// The rescued topics that still need their own request for the keys of this name (ERASE-6).
    #[must_use]
    pub fn missed(&self, name: &str) -> BTreeSet<TopicId> {
        let is_named = |id: &u64| self.requests.get(id).is_some_and(|it| it.topic == name);
        let scopes = self.scopes.iter().filter(|((_, id), it)| it.is_missed && is_named(id));
        scopes.map(|((topic, _), _)| *topic).collect()
    }

    /// The missed scopes of a topic that a new request makes up for.
    pub(crate) fn made_up(&self, topic: TopicId, new: &Erasure) -> Vec<MetadataRecord> {
        let mut missed = Vec::from_iter(self.scopes_of(topic).filter(|it| it.is_missed).cloned());
        let new = BTreeSet::from_iter(new.keys().filter(|_| !missed.is_empty()));
        missed.retain(|scope| {
            let covers =
                |it: &Erasure| it.id > scope.erasure_id && self.scope(topic, it.id).is_some_and(|it| !it.is_missed);
            let mut keys = self
                .requests
                .get(&scope.erasure_id)
                .into_iter()
                .flat_map(|it| it.keys());
            keys.all(|digest| new.contains(&digest) || self.with_key(digest).any(covers))
        });
        let is_missed = false;
        Vec::from_iter(
            missed
                .into_iter()
                .map(|scope| ErasureScope { is_missed, ..scope }.into()),
        )
    }

    /// `None` if no request covers records of the partition.
    #[must_use]
    pub fn reach(&self, id: TopicIdPartition) -> Option<ErasureReach> {
        let all = self.reaches.get(&id.topic_id)?;
        Some(ErasureReach {
            id: all.erasure_id,
            end: all.end_of(id)?,
        })
    }

    /// The requests that have this digest, oldest first.
    pub fn with_key(&self, digest: u128) -> impl Iterator<Item = &Erasure> {
        let from = move |id: u64| self.keys.get_next(&(digest, id)).filter(|(found, _)| *found == digest);
        std::iter::successors(from(0), move |(_, id)| from(id.checked_add(1)?))
            .filter_map(|(_, id)| self.requests.get(id))
            .map(|request| &**request)
    }

    /// Whether the record at this place is to be erased (ERASE-1).
    #[must_use]
    pub fn covers(&self, id: TopicIdPartition, digest: u128, at: LogPosition, is_tombstone: bool) -> bool {
        self.with_key(digest).any(|request| {
            let scope = self.scopes.get(&(id.topic_id, request.id));
            !(is_tombstone && request.keeps_tombstones)
                && scope.and_then(|it| it.end_of(id)).is_some_and(|end| at < end)
        })
    }

    /// The size of all requests in a snapshot.
    pub(crate) fn size_bytes(&self) -> usize {
        let scopes = self.scopes.values().map(|scope| scope.encoded_len());
        self.requests().map(Erasure::encoded_len).chain(scopes).sum()
    }

    pub(crate) fn next_id(&self) -> u64 {
        self.last_id.saturating_add(1)
    }

    pub(crate) fn scope(&self, topic: TopicId, id: u64) -> Option<&ErasureScope> {
        self.scopes.get(&(topic, id)).map(|scope| &**scope)
    }

    pub(super) fn scopes_of(&self, topic: TopicId) -> impl Iterator<Item = &ErasureScope> {
        self.scopes.range((topic, 0)..=(topic, u64::MAX)).map(|(_, it)| &**it)
    }

    pub(super) fn add(&mut self, record: &Erasure) {
        self.last_id = self.last_id.max(record.id);
        self.keys.extend(record.keys().map(|digest| (digest, record.id)));
        // The record's bytes are slices of its whole batch, which would stay in memory.
        let request = Erasure {
            digests: Bytes::copy_from_slice(&record.digests),
            ..record.clone()
        };
        self.requests.insert(record.id, Arc::new(request));
    }

    pub(super) fn add_scope(&mut self, record: &ErasureScope) -> Result<(), ReplayError> {
        let topic = TopicId(uuid_from(&record.topic_id)?);
        let scope = ErasureScope {
            topic_id: uuid_bytes(topic.0),
            ..record.clone()
        };
        Arc::make_mut(self.reaches.entry(topic).or_default()).widen(&scope);
        self.scopes.insert((topic, record.erasure_id), Arc::new(scope));
        Ok(())
    }

    pub(super) fn change(&mut self, record: &ErasureChange) {
        self.last_id = self.last_id.max(record.through_id);
        let changed = self.requests_for(&record.topic).filter(|it| it.id <= record.through_id);
        for request in Vec::from_iter(changed.cloned()) {
            if record.forgets {
                for digest in request.keys() {
                    self.keys.remove(&(digest, request.id));
                }
                self.requests.remove(&request.id);
            } else if request.settled_ms == 0 {
                let settled_ms = record.settled_ms;
                self.requests
                    .insert(request.id, Arc::new(Erasure { settled_ms, ..request }));
            }
        }
        if record.forgets {
            self.reaches.clear();
            for ((topic, id), scope) in std::mem::take(&mut self.scopes) {
                if self.requests.contains_key(&id) {
                    Arc::make_mut(self.reaches.entry(topic).or_default()).widen(&scope);
                    self.scopes.insert((topic, id), scope);
                }
            }
        }
    }

    pub(super) fn to_records(&self) -> impl Iterator<Item = MetadataRecord> {
        let last_id = (self.last_id > 0).then(|| ErasureChange {
            through_id: self.last_id,
            ..ErasureChange::default()
        });
        let scopes = self.scopes.values().map(|scope| ErasureScope::clone(scope).into());
        let requests = self.requests().cloned().map(MetadataRecord::from);
        requests.chain(scopes).chain(last_id.map(MetadataRecord::from))
    }
}
