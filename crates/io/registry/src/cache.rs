//! A broker's cache of the responses to `GET /schemas/ids/N`, which every starting consumer sends.
//!
//! All entries belong to one position in `_schemas`, and any later record drops them. Each reply of the leader has its
//! position. So a deletion shows at once on the broker that took it, and after [`CHECK_INTERVAL`] on the others.

use std::collections::BTreeMap;
use std::time::Duration;

use bytes::Bytes;
use http_server::{HttpMemory, Purpose, Room};
use rpc::proto::{RegistryRequest, SchemaReply};
use subjects::Permission;
use tokio::time::Instant;
use types::TopicId;

use crate::Answer;

/// Among the topics of a reply, this stands for [`Permission::ReadAnyTopic`]. No topic has this name.
pub(crate) const ANY_TOPIC: &str = "";
/// Enough for 10,000 schemas of 3 kB. A small node keeps less. A full cache is cleared.
const BYTES_MAX: usize = 32 << 20;
/// What an entry or a name costs beside its text.
const OVERHEAD_BYTES: usize = 100;
/// How often a hit asks the leader for its position.
const CHECK_INTERVAL: Duration = Duration::from_secs(1);

#[derive(Debug, Default)]
pub(crate) struct Cache {
    topic: Option<TopicId>,
    /// The leader epoch and the offset.
    position: (i32, i64),
    checked_at: Option<Instant>,
    /// By path and query.
    entries: BTreeMap<String, Entry>,
    room: Option<Room>,
}

#[derive(Debug)]
struct Entry {
    answer: Answer,
    /// A client gets the answer only if it may describe all these topics. For other clients the leader decides.
    topics: Vec<String>,
}

pub(crate) fn is_lookup_by_id(request: &RegistryRequest) -> bool {
    let (path, query) = request.target.split_once('?').unwrap_or((request.target.as_str(), ""));
    let id = path
        .strip_prefix("/schemas/ids/")
        .or_else(|| path.strip_prefix("/schemas/guids/"));
    let wants_highest_id = query.split('&').any(|it| it.eq_ignore_ascii_case("fetchMaxId=true"));
    request.method == "GET" && id.is_some_and(|id| !id.is_empty() && !id.contains('/')) && !wants_highest_id
}

impl Cache {
    pub(crate) fn get(&self, topic: TopicId, target: &str, allows: &dyn Fn(Permission<'_>) -> bool) -> Option<Answer> {
        let entry = self.entries.get(target).filter(|_| self.topic == Some(topic))?;
        let is_allowed = entry.topics.iter().all(|name| match name.as_str() {
            ANY_TOPIC => allows(Permission::ReadAnyTopic),
            name => allows(Permission::Describe(name)),
        });
        is_allowed.then(|| entry.answer.clone())
    }

    /// Whether the caller must ask the leader for its position.
    pub(crate) fn take_check(&mut self, now: Instant) -> bool {
        let is_due = !self.entries.is_empty() && self.checked_at.is_none_or(|at| now >= at + CHECK_INTERVAL);
        if is_due {
            self.checked_at = Some(now);
        }
        is_due
    }

    /// Takes the position of a reply. Returns false for a reply that a later one has overtaken.
    pub(crate) fn advance(&mut self, topic: TopicId, reply: &SchemaReply) -> bool {
        let is_current = self.topic != Some(topic) || (reply.leader_epoch, reply.offset) >= self.position;
        if is_current {
            self.move_to(topic, reply);
        }
        is_current
    }

    /// Takes any position, because a mirror may truncate the log.
    pub(crate) fn move_to(&mut self, topic: TopicId, reply: &SchemaReply) {
        let next = (Some(topic), (reply.leader_epoch, reply.offset));
        if (self.topic, self.position) != next {
            (self.topic, self.position) = next;
            self.clear();
        }
    }

    pub(crate) fn insert(&mut self, target: String, status: u16, reply: &SchemaReply, memory: &HttpMemory) {
        let is_kept = status == 200;
        let is_kept = is_kept || bugs::is_planted(bugs::Bug::SchemaMissIsCached);
        if !is_kept || self.entries.contains_key(&target) {
            return;
        }
        let topics = reply.described_topics.clone();
        let names: usize = topics.iter().chain([&target]).map(|it| it.len() + OVERHEAD_BYTES).sum();
        let (bytes, bytes_max) = (
            names + reply.body.len(),
            BYTES_MAX.min(memory.bytes_max(Purpose::Kept) / 2),
        );
        if bytes > bytes_max {
            return;
        }
        if self.room.as_ref().map_or(0, Room::bytes) + bytes > bytes_max {
            self.clear();
        }
        let room = self.room.get_or_insert_with(|| memory.room(Purpose::Kept));
        room.set(room.bytes() + bytes);
        // The reply's body would keep the whole buffer of its connection.
        let body = Bytes::copy_from_slice(&reply.body);
        let answer = Answer { status, body };
        self.entries.insert(target, Entry { answer, topics });
    }

    fn clear(&mut self) {
        if bugs::is_planted(bugs::Bug::SchemaMissIsCached) {
            self.entries.retain(|_, entry| entry.answer.status != 200);
            return;
        }
        self.entries.clear();
        self.room = None;
    }
}

#[cfg(test)]
mod tests {
    use types::Uuid;

    use super::*;

    fn topic(number: u128) -> TopicId {
        TopicId(Uuid::from_u128(number))
    }

    fn reply(offset: i64) -> SchemaReply {
        SchemaReply {
            offset,
            body: vec![0; 1 << 20].into(),
            described_topics: vec!["orders".to_owned()],
            ..SchemaReply::default()
        }
    }

    #[test]
    fn an_entry_needs_its_permissions_and_ends_with_the_next_record() {
        let mut cache = Cache::default();
        assert!(cache.advance(topic(1), &reply(5)));
        cache.insert("hit".to_owned(), 200, &reply(5), &HttpMemory::fixed(1 << 30));
        cache.insert("miss".to_owned(), 404, &reply(5), &HttpMemory::fixed(1 << 30));
        assert!(
            cache
                .get(topic(1), "hit", &|it| it == Permission::Describe("orders"))
                .is_some()
        );
        assert!(cache.get(topic(1), "hit", &|_| false).is_none());
        assert!(cache.get(topic(2), "hit", &|_| true).is_none());
        assert!(cache.get(topic(1), "miss", &|_| true).is_none());
        let now = Instant::now();
        assert_eq!(
            [now, now, now + CHECK_INTERVAL].map(|at| cache.take_check(at)),
            [true, false, true]
        );
        assert!(cache.advance(topic(1), &reply(6)) && cache.entries.is_empty());
        assert!(
            !cache.advance(topic(1), &reply(5)),
            "a late reply must not bring a deleted schema back"
        );
    }

    #[test]
    fn the_entries_stay_within_the_budget() {
        for (memory_bytes, entries) in [(1 << 30, 1..32), (64 << 20, 1..4), (8 << 20, 0..1)] {
            let (mut cache, memory) = (Cache::default(), HttpMemory::fixed(memory_bytes));
            for query in 0..40 {
                cache.insert(query.to_string(), 200, &reply(0), &memory);
                assert!(entries.contains(&cache.entries.len()));
                assert_eq!(memory.used_bytes(Purpose::Kept) >> 20, cache.entries.len());
            }
        }
    }
}
