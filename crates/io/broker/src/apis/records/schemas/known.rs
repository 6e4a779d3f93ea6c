//! The registry's answers that this broker remembers, and the limit on its questions.
//!
//! A remembered answer may let a record pass. It refuses one only if the question is newer than the record's request,
//! because the schema may have been registered in between (SCH-2).

use std::collections::BTreeMap;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::sync::{Arc, OnceLock};
use std::time::Duration;

use parking_lot::Mutex;
use registry::Registry;
use schema::Schema;
use schema::framing::SchemaId;
use schema_check::{Answer, Registered};
use subjects::Found;
use tokio::sync::{Semaphore, oneshot};
use tokio::time::{Instant, sleep, timeout};
use types::TopicId;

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
/// The limit for the texts of the remembered schemas.
const BYTES_MAX: usize = 32 << 20;
/// The limit for what parsed schemas hold beyond the size of their texts, such as compiled patterns.
const EXTRA_BYTES_MAX: usize = 256 << 20;
/// What an answer counts without its texts.
const ENTRY_BYTES: usize = 1 << 10;

/// A schema, which is parsed at its first use on a check thread.
#[derive(Debug)]
struct Known {
    /// Its subjects are sorted.
    found: Found,
    parsed: OnceLock<Option<Arc<dyn Schema>>>,
    extra_total: Arc<AtomicUsize>,
}

impl Known {
    fn extra_bytes(&self) -> usize {
        self.parsed
            .get()
            .and_then(Option::as_ref)
            .map_or(0, |schema| schema.extra_bytes())
    }
}

impl Drop for Known {
    fn drop(&mut self) {
        self.extra_total.fetch_sub(self.extra_bytes(), Ordering::Relaxed);
    }
}

impl Registered for Known {
    fn is_version_of(&self, subject: &str) -> bool {
        self.found
            .subjects
            .binary_search_by(|own| own.as_str().cmp(subject))
            .is_ok()
    }

    fn schema(&self) -> Option<&dyn Schema> {
        if self.parsed.get().is_none() && self.extra_total.load(Ordering::Relaxed) > EXTRA_BYTES_MAX {
            return None;
        }
        let parse = || match self.found.parse() {
            Ok(schema) => {
                self.extra_total.fetch_add(schema.extra_bytes(), Ordering::Relaxed);
                Some(schema)
            }
            Err(error) => {
                tracing::warn!(id = self.found.id, ?error, "a stored schema can't be parsed");
                None
            }
        };
        self.parsed.get_or_init(parse).as_deref()
    }
}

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
    /// The extra bytes of all parsed schemas, also of those that only a running check still holds.
    extra_total: Arc<AtomicUsize>,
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
            same.unwrap_or_else(|| {
                Arc::new(Known {
                    found,
                    parsed: OnceLock::new(),
                    extra_total: Arc::clone(&self.extra_total),
                })
            })
        });
        if self.bytes > BYTES_MAX {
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

    /// Forgets a quarter: first the unknown ids, then the schemas that were unused for longest.
    fn shrink(&mut self) {
        let mut order: Vec<_> = self
            .by_id
            .iter()
            .map(|(id, entry)| (entry.known.is_some(), entry.renewed, *id))
            .collect();
        order.sort_unstable();
        for (.., id) in order {
            if self.bytes > BYTES_MAX / 4 * 3 {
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
            entries: Mutex::default(),
            places: Semaphore::new(QUESTIONS_MAX),
        }
    }
}

impl KnownSchemas {
    /// Forgets all answers if `_schemas` was created anew, because it then gives their ids to other schemas.
    /// Frees the parsed patterns if they are above their limit.
    pub(super) fn tidy(&self, topic: Option<TopicId>) {
        let mut entries = self.entries.lock();
        if entries.topic != topic {
            entries.by_id.clear();
            (entries.topic, entries.bytes) = (topic, 0);
        } else if entries.extra_total.load(Ordering::Relaxed) > EXTRA_BYTES_MAX {
            entries
                .by_id
                .retain(|_, entry| entry.known.as_ref().is_none_or(|known| known.extra_bytes() == 0));
            entries.bytes = entries.by_id.values().map(Entry::bytes).sum();
        }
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
