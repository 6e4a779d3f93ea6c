//! Decodes keys and values with the schemas that they name.
//!
//! REGISTRY-2: failed look-ups take at most a fifth of the time, after a first burst. So neither a dead registry nor
//! binary records that only look as if they had ids stall reading.

use std::collections::HashMap;
use std::sync::Arc;
use std::time::Duration;

use anyhow::Result;
use parking_lot::Mutex;
use schema::framing::{Payload, SchemaId, split};
use schema::limits::DECODED_BYTES_MAX;
use schema::{InvalidSchema, Origin, Schema};
use tokio::sync::oneshot;
use tokio::time::Instant;

use super::registry::{Registry, RegistryError};
use super::route::NoRegistry;
use crate::connection::Connection;
use crate::explain::causes;

/// The most schemas in the cache, and the most memory that they take.
const SCHEMAS_MAX: usize = 2000;
const CACHE_BYTES_MAX: usize = 256 << 20;
/// How long the failure for an id is repeated without a request.
const FAILURE_KEPT: Duration = Duration::from_secs(5);
/// A failed look-up adds this many times its duration to a debt, and at least [`COST_MIN`]. Time pays the debt.
const COST_FACTOR: u32 = 10;
const COST_MIN: Duration = Duration::from_millis(250);
/// With a larger debt, look-ups pause.
const DEBT_MAX: Duration = Duration::from_secs(10);

/// A key or value that names a schema.
#[derive(Debug, Clone, Copy)]
pub struct Framed<'a> {
    id: SchemaId,
    payload: Payload<'a>,
    /// Whether other binary data often looks the same: a 64-bit number, a GUID as the prefix, or an id above 16 million.
    is_doubtful: bool,
}

/// A key or value as JSON.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Decoded {
    /// The schema that it names.
    pub id: SchemaId,
    /// The JSON, or why there is none.
    pub json: Result<String, Arc<str>>,
    /// Whether the registry couldn't be asked, so that a later attempt may succeed.
    pub is_unanswered: bool,
}

impl<'a> Framed<'a> {
    /// `header` is the value of the record's header with the id of this key or value.
    pub fn of(bytes: &'a [u8], header: Option<&'a [u8]>) -> Option<Self> {
        let (id, payload) = split(bytes, header)?;
        let is_doubtful = match id {
            SchemaId::Number(..=0) => return None,
            SchemaId::Number(number) => number >= 1 << 24 || bytes.len() == size_of::<i64>(),
            SchemaId::Guid(_) => true,
        };
        Some(Self {
            id,
            payload,
            is_doubtful: is_doubtful && header.is_none(),
        })
    }

    /// `None` if the bytes turn out to have no schema.
    fn decoded(self, loaded: Loaded, memory_bytes: usize) -> Option<Decoded> {
        let is_unanswered = loaded.as_ref().is_err_and(|it| it.cause == Cause::Unanswered);
        let json = match loaded {
            Ok(schema) => schema
                .decode_within(self.payload, DECODED_BYTES_MAX.min(memory_bytes / 2))
                .map_err(|misfit| Arc::from(misfit.to_string())),
            Err(failure) if self.is_doubtful && matches!(failure.cause, Cause::NoRegistry | Cause::UnknownId) => {
                return None;
            }
            Err(failure) => Err(failure.reason),
        };
        Some(Decoded {
            id: self.id,
            json,
            is_unanswered,
        })
    }
}

type Loaded = Result<Arc<dyn Schema>, Failure>;

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Cause {
    NoRegistry,
    UnknownId,
    /// The user may not read the schema, or it doesn't parse.
    Unusable,
    Unanswered,
}

#[derive(Debug, Clone)]
struct Failure {
    cause: Cause,
    reason: Arc<str>,
    /// When the failure is forgotten. For a debt, when it is paid.
    until: Instant,
}

#[derive(Debug, Default)]
struct Cache {
    /// Each schema with its memory.
    schemas: HashMap<SchemaId, (Arc<dyn Schema>, usize)>,
    failures: HashMap<SchemaId, Failure>,
    /// Doubtful ids have their own debt, the second, so that they don't pause the look-ups of the others.
    debts: [Option<Failure>; 2],
}

impl Cache {
    /// `None` if the registry is to be asked.
    fn get(&self, id: SchemaId, is_doubtful: bool) -> Option<Loaded> {
        if let Some((schema, _)) = self.schemas.get(&id) {
            return Some(Ok(Arc::clone(schema)));
        }
        let now = Instant::now();
        let own = self.failures.get(&id).filter(|it| it.until > now);
        let debt = self.debts[usize::from(is_doubtful)].as_ref();
        own.or(debt.filter(|it| it.until > now + DEBT_MAX)).cloned().map(Err)
    }

    fn add(&mut self, id: SchemaId, schema: &Arc<dyn Schema>, bytes: usize, bytes_max: usize) {
        let (mut count, mut total) = (1, bytes);
        // The map's order is random, and so is the choice of the schemas that give way.
        self.schemas.retain(|_, (_, size)| {
            (count, total) = (count + 1, total + *size);
            count <= SCHEMAS_MAX && total <= bytes_max
        });
        self.schemas.insert(id, (Arc::clone(schema), bytes));
    }

    fn fail(&mut self, id: SchemaId, is_doubtful: bool, error: &anyhow::Error, took: Duration) -> Failure {
        let now = Instant::now();
        let cause = match RegistryError::status_of(error) {
            _ if error.is::<NoRegistry>() => Cause::NoRegistry,
            _ if RegistryError::is_missing(error) => Cause::UnknownId,
            Some(400 | 403 | 422) => Cause::Unusable,
            _ if error.is::<InvalidSchema>() => Cause::Unusable,
            _ => Cause::Unanswered,
        };
        let failure = Failure {
            cause,
            reason: causes(error).into(),
            until: now + FAILURE_KEPT,
        };
        self.failures.retain(|_, it| it.until > now);
        self.failures.insert(id, failure.clone());
        let debt = &mut self.debts[usize::from(is_doubtful)];
        *debt = Some(Failure {
            cause,
            reason: format!(
                "look-ups pause after failures, the last for schema {id}: {}",
                failure.reason
            )
            .into(),
            until: debt.as_ref().map_or(now, |it| it.until.max(now)) + (took * COST_FACTOR).max(COST_MIN),
        });
        failure
    }
}

/// Decodes the records of one user. It sends no request until a record names a schema.
#[derive(Debug)]
pub struct Decoder {
    registry: Registry,
    cache: Mutex<Cache>,
    /// Held during a look-up, so that readers which need the same schema share one.
    loading: tokio::sync::Mutex<()>,
}

impl Decoder {
    /// A decoder with the connection's registry. A request gets half of the connection's timeout.
    pub fn new(connection: &Connection) -> Self {
        Self {
            registry: Registry::with_timeout(connection, connection.timeout() / 2),
            cache: Mutex::default(),
            loading: tokio::sync::Mutex::default(),
        }
    }

    /// Keeps its schemas within `memory_bytes`, and the JSON of a key or value within half as much.
    #[must_use]
    pub fn within(mut self, memory_bytes: usize) -> Self {
        self.registry.memory_bytes = memory_bytes;
        self
    }

    /// Fails if there is no registry, or if its settings are wrong.
    pub async fn find_registry(&self) -> Result<()> {
        self.registry.route().await.map(drop)
    }

    /// Whether a recent look-up has found that there is no registry.
    pub fn lacks_registry(&self) -> bool {
        let is_absent = |it: &Failure| it.cause == Cause::NoRegistry && it.until > Instant::now();
        self.cache.lock().failures.values().any(is_absent)
    }

    /// Decodes a key or value. `None` if it turns out to have no schema.
    pub async fn decode(&self, framed: Framed<'_>) -> Option<Decoded> {
        let loaded = match self.cached(framed.id, framed.is_doubtful) {
            Some(loaded) => loaded,
            None => Box::pin(self.load(framed.id, framed.is_doubtful)).await,
        };
        framed.decoded(loaded, self.registry.memory_bytes)
    }

    /// Like [`Self::decode`], on a blocking thread of a runtime.
    pub fn decode_blocking(self: &Arc<Self>, framed: Framed<'_>) -> Option<Decoded> {
        let Framed { id, is_doubtful, .. } = framed;
        let loaded = self.cached(id, is_doubtful).or_else(|| {
            // `block_on` would panic if the runtime stopped meanwhile. A task is only dropped.
            let (decoder, (answer, answered)) = (Arc::clone(self), oneshot::channel());
            tokio::spawn(async move { drop(answer.send(decoder.load(id, is_doubtful).await)) });
            answered.blocking_recv().ok()
        });
        framed.decoded(loaded?, self.registry.memory_bytes)
    }

    fn cached(&self, id: SchemaId, is_doubtful: bool) -> Option<Loaded> {
        self.cache.lock().get(id, is_doubtful)
    }

    async fn load(&self, id: SchemaId, is_doubtful: bool) -> Loaded {
        let _turn = self.loading.lock().await;
        if let Some(loaded) = self.cached(id, is_doubtful) {
            return loaded;
        }
        let started = Instant::now();
        let parsed = match self.registry.definition(id).await {
            Ok(definition) => self.registry.parse(&definition, Origin::Stored).await,
            Err(error) => Err(error),
        };
        let mut cache = self.cache.lock();
        let (schema, bytes) = parsed.map_err(|error| cache.fail(id, is_doubtful, &error, started.elapsed()))?;
        cache.add(id, &schema, bytes, CACHE_BYTES_MAX.min(self.registry.memory_bytes));
        Ok(schema)
    }
}

#[cfg(test)]
mod tests {
    use anyhow::anyhow;
    use schema::Format;

    use super::*;

    /// Reads records with ever new ids, one in 10 ms for 100 s. Returns the number of look-ups.
    async fn failed_lookups(cache: &mut Cache, took: Duration) -> u32 {
        let mut lookups = 0;
        for id in (1..=10_000).map(SchemaId::Number) {
            if cache.get(id, true).is_none() {
                lookups += 1;
                cache.fail(id, true, &anyhow!("no answer"), took);
            }
            tokio::time::advance(Duration::from_millis(10)).await;
        }
        lookups
    }

    #[tokio::test(start_paused = true)]
    async fn a_silent_registry_and_random_ids_cause_few_lookups() {
        assert_eq!(failed_lookups(&mut Cache::default(), Duration::from_secs(5)).await, 3);
        let mut cache = Cache::default();
        assert!((400..=441).contains(&failed_lookups(&mut cache, Duration::ZERO).await));
        assert!(cache.failures.len() <= 21);
        assert!(
            cache.get(SchemaId::Number(1), false).is_none(),
            "a likely id is still looked up"
        );
    }

    #[test]
    fn the_cache_is_bounded_and_keeps_the_newest_schema() {
        let schema = schema::parse(Format::Avro, "\"int\"", &[], Origin::Stored).unwrap();
        let mut cache = Cache::default();
        for id in (1..=9).map(SchemaId::Number) {
            cache.add(id, &schema, CACHE_BYTES_MAX / 4, CACHE_BYTES_MAX);
            assert!(cache.schemas.contains_key(&id));
        }
        assert_eq!(cache.schemas.len(), 4);
    }
}
