//! The registry's answers that this broker remembers, and the limit on its questions.
//!
//! A remembered answer may let a record pass. It refuses one only if the question is newer than the record's request,
//! because the schema may have been registered in between (SCH-2).

use std::collections::BTreeMap;
use std::sync::Arc;
use std::sync::atomic::Ordering::Relaxed;
use std::time::Duration;

use parking_lot::Mutex;
use registry::Registry;
use schema::framing::SchemaId;
use schema_check::{Answer, Registered};
use subjects::Found;
use tokio::sync::{Semaphore, oneshot};
use tokio::time::{Instant, sleep, timeout};
use types::TopicId;

use super::parsed::{Known, ParsedMemory};

/// After this time, the use of a schema asks again in the background. So a deleted version stops passing.
const RENEW_AFTER: Duration = Duration::from_secs(10);
/// After this time without a renewal, the next request waits for one.
const TRUSTED_FOR: Duration = Duration::from_secs(30);
/// The questions that may be under way at once.
const QUESTIONS_MAX: usize = 4;
/// A question about a wrong record keeps its place this much longer. So such records cause at most 200 in a second.
const PAUSE: Duration = Duration::from_millis(20);
/// A question that hasn't got a place in this time is dropped.
const QUEUE_WAIT: Duration = Duration::from_secs(3);
/// The most that the texts of the remembered schemas take. They get at most a quarter of the memory for schemas.
const BYTES_MAX: usize = 32 << 20;
/// What an answer counts without its texts.
const ENTRY_BYTES: usize = 1 << 10;

#[derive(Debug)]
struct Entry {
    known: Option<Arc<Known>>,
    /// When the question was sent.
    asked: Instant,
    /// When a question was last begun, also in vain.
    renewed: Instant,
}

impl Entry {
    fn registered(&self) -> Option<Arc<dyn Registered>> {
        self.known.clone().map(|known| known as Arc<dyn Registered>)
    }

    fn bytes(&self) -> usize {
        let texts = self.known.iter().flat_map(|known| {
            let imports = known.found.imports.iter().map(|(_, text)| text);
            imports.chain(&known.found.subjects).chain([&known.found.text])
        });
        ENTRY_BYTES + texts.map(String::len).sum::<usize>()
    }
}

#[derive(Debug, Default)]
struct Entries {
    /// The id of `_schemas`.
    topic: Option<TopicId>,
    by_id: BTreeMap<SchemaId, Entry>,
    bytes: usize,
    bytes_max: usize,
    /// It also counts the schemas that only a running check still holds.
    parsed: Arc<ParsedMemory>,
}

impl Entries {
    fn insert(&mut self, id: SchemaId, found: Option<Found>, asked: Instant) -> Option<Arc<dyn Registered>> {
        let before = self.by_id.get(&id);
        if let Some(newer) = before.filter(|before| before.asked > asked) {
            return newer.registered();
        }
        let known = found.map(|mut found| {
            found.subjects.sort_unstable();
            let same = before
                .and_then(|before| before.known.clone())
                .filter(|known| known.found == found);
            same.unwrap_or_else(|| Known::new(found, &self.parsed))
        });
        if self.bytes > self.bytes_max {
            self.shrink();
        }
        let entry = Entry {
            known,
            asked,
            renewed: asked,
        };
        let registered = entry.registered();
        self.bytes += entry.bytes();
        self.bytes -= self.by_id.insert(id, entry).map_or(0, |before| before.bytes());
        registered
    }

    /// After a refusal or a smaller limit, drops the parsed forms that were unused for longest. The texts stay.
    fn make_room_to_parse(&mut self, size_bytes: usize) {
        self.parsed.size_bytes.store(size_bytes, Relaxed);
        let wanted = self.parsed.wanted_bytes.swap(0, Relaxed);
        let mut needed = self.parsed.used_bytes.load(Relaxed) + wanted;
        if needed <= size_bytes {
            return;
        }
        let mut entries = Vec::from_iter(self.by_id.values_mut());
        entries.sort_unstable_by_key(|entry| entry.renewed);
        for known in entries.into_iter().filter_map(|entry| entry.known.as_mut()) {
            if needed > size_bytes / 4 * 3 && known.parsed_bytes() > 0 {
                needed = needed.saturating_sub(known.parsed_bytes());
                *known = Known::new(known.found.clone(), &self.parsed);
            }
        }
    }

    /// Forgets a quarter: first the unknown ids, then the schemas that were unused for longest.
    fn shrink(&mut self) {
        let mut order: Vec<_> = self
            .by_id
            .iter()
            .map(|(id, entry)| (entry.known.is_some(), entry.renewed, *id))
            .collect();
        order.sort_unstable();
        for (.., id) in order {
            if self.bytes > self.bytes_max / 4 * 3 {
                self.bytes -= self.by_id.remove(&id).map_or(0, |entry| entry.bytes());
            }
        }
    }
}

/// A question to the registry.
#[derive(Debug, Clone, Copy)]
pub(super) struct Question {
    pub(super) id: SchemaId,
    /// The answer to any question after this time will do.
    pub(super) since: Instant,
    /// Whether a record has failed by the remembered answer.
    pub(super) is_doubt: bool,
}

/// The schemas that this broker's producers use.
#[derive(Debug)]
pub(crate) struct KnownSchemas {
    entries: Mutex<Entries>,
    pub(super) places: Semaphore,
}

impl Default for KnownSchemas {
    fn default() -> Self {
        Self {
            entries: Mutex::new(Entries {
                bytes_max: BYTES_MAX,
                ..Entries::default()
            }),
            places: Semaphore::new(QUESTIONS_MAX),
        }
    }
}

impl KnownSchemas {
    /// Forgets all answers if `_schemas` was created anew, because it then gives their ids to other schemas.
    /// Adapts to the present size of the memory for schemas. Each check begins with this.
    pub(super) fn tidy(&self, topic: Option<TopicId>, share_bytes: usize) {
        let mut entries = self.entries.lock();
        if entries.topic != topic {
            entries.by_id.clear();
            (entries.topic, entries.bytes) = (topic, 0);
        }
        entries.bytes_max = BYTES_MAX.min(share_bytes / 4);
        entries.make_room_to_parse(share_bytes - share_bytes / 4);
    }

    /// A schema that may be used without a question.
    pub(super) fn trusted(
        self: &Arc<Self>,
        registry: &Arc<Registry>,
        id: SchemaId,
        now: Instant,
    ) -> Option<Arc<dyn Registered>> {
        let mut entries = self.entries.lock();
        let entry = entries
            .by_id
            .get_mut(&id)
            .filter(|entry| now < entry.renewed + TRUSTED_FOR)?;
        let registered = entry.registered()?;
        if now > entry.renewed + RENEW_AFTER {
            entry.renewed = now;
            drop(self.ask(
                registry,
                Question {
                    id,
                    since: now,
                    is_doubt: false,
                },
            ));
        }
        Some(registered)
    }

    /// Trusts a schema again, because the registry doesn't answer. So its producers go on.
    pub(super) fn prolong(&self, id: SchemaId) -> Option<Arc<dyn Registered>> {
        let mut entries = self.entries.lock();
        let entry = entries.by_id.get_mut(&id)?;
        entry.renewed = Instant::now();
        entry.registered()
    }

    /// The remembered answer, if it is new enough.
    pub(super) fn answered(&self, question: Question) -> Option<Answer> {
        let entries = self.entries.lock();
        let entry = entries.by_id.get(&question.id)?;
        (entry.asked > question.since).then(|| Ok(entry.registered()))
    }

    /// Remembers an answer.
    pub(super) fn learn(&self, id: SchemaId, found: Option<Found>, asked: Instant) -> Option<Arc<dyn Registered>> {
        self.entries.lock().insert(id, found, asked)
    }

    /// Asks in a task of its own. A connection doesn't poll its requests while it writes, and would block the place.
    pub(super) fn ask(self: &Arc<Self>, registry: &Arc<Registry>, question: Question) -> oneshot::Receiver<Answer> {
        let (this, registry, (reply, replied)) = (Arc::clone(self), Arc::clone(registry), oneshot::channel());
        tokio::spawn(async move {
            let Ok(_place) = timeout(QUEUE_WAIT, this.places.acquire()).await else {
                return;
            };
            if let Some(answer) = this.answered(question) {
                return drop(reply.send(answer));
            }
            let asked = Instant::now();
            let answer: Answer = match registry.find(question.id).await {
                Ok(found) => Ok(this.learn(question.id, found, asked)),
                Err(error) => Err(error.to_string()),
            };
            let pauses = question.is_doubt || !matches!(answer, Ok(Some(_)));
            drop(reply.send(answer));
            if pauses {
                sleep(PAUSE).await;
            }
        });
        replied
    }
}

#[cfg(test)]
mod tests {
    use schema::Format;
    use schema::framing::Payload;

    use super::*;

    const SHARE_BYTES: usize = 4 << 20;

    fn learn(known: &KnownSchemas, id: i32, text: String) -> Arc<dyn Registered> {
        let found = Found {
            id,
            format: Format::Json,
            text,
            imports: Vec::new(),
            subjects: Vec::new(),
        };
        known.tidy(None, SHARE_BYTES);
        known.learn(SchemaId::Number(id), Some(found), Instant::now()).unwrap()
    }

    #[test]
    fn texts_and_patterns_stay_within_the_share_and_each_schema_gets_its_turn() {
        let known = KnownSchemas::default();
        for id in 0..60 {
            let text = format!(r#"{{"pattern": "a{{5000}}", "title": "{}"}}"#, "x".repeat(30_000));
            let schema = learn(&known, id, text);
            let retried = (0..3).find(|_| {
                known.tidy(None, SHARE_BYTES);
                schema.schema().is_some()
            });
            let entries = known.entries.lock();
            assert!(retried.is_some() && entries.bytes < SHARE_BYTES / 4 + 40_000);
            assert!((100_000..=SHARE_BYTES / 4 * 3).contains(&entries.parsed.used_bytes.load(Relaxed)));
        }
        assert!(
            learn(&known, 60, r#"{"pattern": "a{200000}"}"#.to_owned())
                .schema()
                .is_none()
        );
    }

    #[test]
    fn a_record_whose_tree_can_never_fit_is_refused_with_the_limit() {
        let schema = learn(&KnownSchemas::default(), 1, "{}".to_owned());
        let check = |objects| {
            let record = format!("[{}0]", r#"{"a":1},"#.repeat(objects));
            schema.check(Payload::after_prefix(record.as_bytes())).unwrap()
        };
        check(1_000).unwrap();
        assert!(check(10_000).unwrap_err().problem.contains("klamm.memory.limit.bytes"));
    }
}
