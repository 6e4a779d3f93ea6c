//! A request with its circumstances, and the reading of its parameters.

use std::borrow::Cow;
use std::cell::Cell;
use std::fmt;
use std::sync::Arc;

use percent_encoding::percent_decode_str;
use schema::memory::{MayHold, json_tree_bytes};
use schema::{InvalidSchema, Origin, Schema};
use serde::de::DeserializeOwned;

use super::permissions::Permission;
use super::refusal::Refusal;
use crate::State;
use crate::limits::{BODY_BYTES_MAX, SUBJECT_BYTES_MAX};
use crate::store::definition::Definition;
use crate::store::versions::Version;

/// An HTTP request. Its headers count only through [`crate::Client`].
#[derive(Clone, Copy, Debug)]
pub struct Request<'a> {
    /// For example `GET`.
    pub method: &'a str,
    /// The path, still percent-encoded, because a subject can contain `/`.
    pub path: &'a str,
    /// The query as it was sent, without the `?`.
    pub query: &'a str,
    /// The body.
    pub body: &'a [u8],
}

/// Why the registry must not write to its topic.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub enum ReadOnly {
    /// A mirror writes to it.
    #[error(
        "The registry is read-only while _schemas is mirrored. \
         Use the source's registry, or finish the move with `klamm mirror stop`."
    )]
    Mirrored,
    /// A mirror has brought records without their schemas. A first write would keep it from bringing those.
    #[error(
        "The registry is read-only while a mirror copies topics without its source's _schemas, whose ids their records \
         may use. Start that topic too, or add it to the mirror's topics.exclude."
    )]
    AwaitsMirror,
    /// Another registry writes to it. Two writers would give one id to two schemas.
    #[error(
        "The registry is read-only while another registry has members in the group schema-registry. \
         Use that registry, or stop it."
    )]
    OtherRegistry,
}

/// What a decision needs to know about the caller and the cluster.
#[derive(Clone, Copy)]
pub struct Context<'a> {
    /// The caller's ACLs. A list asks for each of its subjects, so a denial isn't worth a log line.
    pub allows: &'a dyn Fn(Permission<'_>) -> bool,
    /// It refuses only the requests that would have records.
    pub read_only: Option<ReadOnly>,
    /// Whether the request has used up its time. It is asked before each stored schema is parsed and compared.
    pub is_overdue: &'a dyn Fn() -> bool,
    /// The memory that the leader can spare for all schemas and settings.
    pub memory_bytes: usize,
    /// Whether the decision may take this much memory in all. After a refusal, the caller decides again with more.
    pub may_hold: MayHold<'a>,
    /// The id of the Kafka cluster.
    pub cluster_id: &'a str,
}

impl fmt::Debug for Context<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Context")
            .field("read_only", &self.read_only)
            .finish_non_exhaustive()
    }
}

type Parsed = Result<Arc<dyn Schema>, InvalidSchema>;

/// A request that is being decided. Each file of the API adds its operations.
pub(super) struct Call<'a> {
    pub(super) state: &'a State,
    pub(super) context: Context<'a>,
    query: Vec<(Cow<'a, str>, Cow<'a, str>)>,
    body: &'a [u8],
    /// The parameter `deleted`: soft-deleted versions count too.
    pub(super) with_deleted: bool,
    /// The memory of the parsed body and of its schema, which stay until the end.
    kept_bytes: Cell<usize>,
    /// The memory of the schema that was parsed last.
    parsed_bytes: Cell<usize>,
}

impl<'a> Call<'a> {
    pub(super) fn new(state: &'a State, request: Request<'a>, context: Context<'a>) -> Self {
        let query = form_urlencoded::parse(request.query.as_bytes()).collect();
        let mut call = Self {
            state,
            context,
            query,
            body: request.body,
            with_deleted: false,
            kept_bytes: Cell::new(0),
            parsed_bytes: Cell::new(0),
        };
        call.with_deleted = call.flag("deleted") || call.flag("deletedOnly");
        call
    }

    pub(super) fn parameters(&self, name: &'static str) -> impl Iterator<Item = &str> {
        self.query
            .iter()
            .filter(move |(key, _)| key == name)
            .map(|(_, value)| value.as_ref())
    }

    pub(super) fn parameter(&self, name: &'static str) -> Option<&str> {
        self.parameters(name).find(|value| !value.is_empty())
    }

    /// Python's clients send `True` and `False`.
    pub(super) fn flag(&self, name: &'static str) -> bool {
        self.parameter(name)
            .is_some_and(|value| value.eq_ignore_ascii_case("true"))
    }

    /// Clients send a negative number for "not set".
    pub(super) fn count(&self, name: &'static str) -> Result<Option<usize>, Refusal> {
        match self.parameter(name).map_or(Ok(-1), str::parse::<i64>) {
            Ok(number) => Ok(usize::try_from(number).ok()),
            Err(_) => Err(Refusal::InvalidRequest(format!("{name} must be a number"))),
        }
    }

    pub(super) fn body<T: DeserializeOwned>(&self) -> Result<T, Refusal> {
        if self.body.len() > BODY_BYTES_MAX {
            return Err(Refusal::TooLarge {
                what: "The request",
                limit: BODY_BYTES_MAX,
                advice: "split the schema with references",
            });
        }
        // The text is copied into the candidate, its record and the answer.
        self.kept_bytes.set(3 * self.body.len() + json_tree_bytes(self.body));
        self.need_memory(0)?;
        serde_json::from_slice(self.body).map_err(|error| {
            if error.is_data() {
                Refusal::InvalidRequest(error.to_string())
            } else {
                Refusal::NotJson(error)
            }
        })
    }

    /// Asks for `bytes` beside what the call keeps.
    pub(super) fn need_memory(&self, bytes: usize) -> Result<(), Refusal> {
        let is_granted = (self.context.may_hold)(self.kept_bytes.get() + bytes);
        is_granted.then_some(()).ok_or(Refusal::NoMemory)
    }

    /// Parses a schema that is dropped before the next one is parsed. A lack of memory doesn't make it invalid.
    pub(super) fn parse(&self, definition: &Definition, origin: Origin) -> Result<Parsed, Refusal> {
        let is_granted = Cell::new(true);
        let parsed = self.state.parse(definition, origin, &|bytes| {
            self.parsed_bytes.set(bytes);
            is_granted.set(self.need_memory(bytes).is_ok());
            is_granted.get()
        });
        is_granted.get().then_some(parsed).ok_or(Refusal::NoMemory)
    }

    /// Notes that the schema which was parsed last stays.
    pub(super) fn keep_parsed(&self) {
        self.kept_bytes.update(|bytes| bytes + self.parsed_bytes.take());
    }

    /// A stored version, unless it is invalid.
    pub(super) fn parse_in_time(&self, version: &Version) -> Result<Option<Arc<dyn Schema>>, Refusal> {
        self.need_time()?;
        Ok(self.parse(&version.definition, Origin::Stored)?.ok())
    }

    pub(super) fn need_time(&self) -> Result<(), Refusal> {
        if (self.context.is_overdue)() {
            Err(Refusal::Overdue)
        } else {
            Ok(())
        }
    }
}

/// The subject in a segment of a path.
pub(super) fn subject_in(segment: &str) -> Result<String, Refusal> {
    let decoded = percent_decode_str(segment)
        .decode_utf8()
        .map_err(|_| Refusal::InvalidSubject)?;
    let name = without_context(&decoded)?;
    if name.is_empty() || name.len() > SUBJECT_BYTES_MAX || name.contains(char::is_control) {
        return Err(Refusal::InvalidSubject);
    }
    Ok(name.to_owned())
}

/// Removes the prefix for the default context or for all contexts, and refuses any other context.
pub(super) fn without_context(name: &str) -> Result<&str, Refusal> {
    let name = name.strip_prefix(":.:").or(name.strip_prefix(":*:")).unwrap_or(name);
    if name.starts_with(":.") || name.starts_with(":*:") {
        Err(Refusal::Unsupported("contexts"))
    } else {
        Ok(name)
    }
}

/// The version in a segment of a path. `None` is the latest.
pub(super) fn version_in(segment: &str) -> Result<Option<i32>, Refusal> {
    match segment.parse() {
        Ok(number @ 1..) => Ok(Some(number)),
        Ok(-1) => Ok(None),
        _ if segment.eq_ignore_ascii_case("latest") => Ok(None),
        _ => Err(Refusal::InvalidVersion(segment.to_owned())),
    }
}
