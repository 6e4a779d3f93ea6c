//! The table of paths, with the permission that each one needs.

use schema::Format;
use schema::framing::SchemaId;
use schema::memory::json_tree_bytes;
use serde::Deserialize;
use serde_json::json;
use uuid::Uuid;

use super::answer::{Answer, Decision, Outcome};
use super::permissions::Permission;
use super::refusal::Refusal;
use super::request::{Call, Context, Request, subject_in, version_in};
use crate::limits::{ADDED_BYTES_MAX, BATCH_BYTES_MAX, STORED_BYTES_MAX};
use crate::store::record::Change;
use crate::{OTHER_REGISTRY_GROUP, Record, State};

/// More than the longest path has.
const SEGMENTS_MAX: usize = 10;

impl Request<'_> {
    /// Whether the decision can have records. Such requests are decided one at a time, each on the newest state.
    pub fn may_write(&self) -> bool {
        matches!(
            (self.method, &self.segments()[..]),
            ("PUT" | "DELETE", _) | ("POST", ["subjects", _, "versions"])
        )
    }

    /// Whether the decision parses no schema and makes no long list.
    pub fn is_quick(&self) -> bool {
        let is_single = matches!(
            self.segments()[..],
            [""] | ["config" | "mode" | "associations", ..] | ["schemas", _, _] | ["subjects", _, "versions", _]
        );
        let mut query = form_urlencoded::parse(self.query.as_bytes());
        self.method == "GET" && is_single && !query.any(|(name, value)| name == "format" && !value.is_empty())
    }

    /// The id that the decision gives to the client, if this is a registration.
    pub fn registered_id(&self, decision: &Decision) -> Option<i32> {
        #[derive(Deserialize)]
        struct Registered {
            id: i32,
        }
        let body = (self.method == "POST" && self.may_write()).then_some(&decision.body)?;
        serde_json::from_str(body).ok().map(|Registered { id }| id)
    }

    /// Whether the request begins an import, or brings its own id. The registry then chooses none.
    pub fn is_import(&self) -> bool {
        #[derive(Deserialize)]
        struct Body {
            id: Option<i32>,
            mode: Option<String>,
        }
        let Ok(Body { id, mode }) = serde_json::from_slice(self.body) else {
            return false;
        };
        match self.method {
            "PUT" => mode.is_some_and(|mode| mode.eq_ignore_ascii_case("IMPORT")),
            _ => id.is_some_and(|id| id > 0),
        }
    }

    pub(super) fn segments(&self) -> Vec<&str> {
        let path = self.path.trim_matches('/');
        path.strip_prefix("contexts/./")
            .unwrap_or(path)
            .splitn(SEGMENTS_MAX, '/')
            .collect()
    }
}

/// Decides a request. It changes nothing: the caller appends the records, and replays them.
pub fn decide(state: &State, request: Request<'_>, context: Context<'_>) -> Decision {
    let call = Call::new(state, request, context);
    let method = if request.method == "HEAD" {
        "GET"
    } else {
        request.method
    };
    let decision = route(&call, method, &request.segments()).and_then(|answer| {
        Ok(Decision {
            records: records(&call, method, answer.changes)?,
            status: 200,
            body: answer.body,
        })
    });
    decision.unwrap_or_else(|refusal| Decision::error(refusal.code(), &refusal.to_string()))
}

fn route(call: &Call<'_>, method: &str, path: &[&str]) -> Outcome {
    let version = |subject, version| call.version(&call.readable(subject)?, version_in(version)?);
    match (method, path) {
        ("GET" | "POST", [""]) => Ok(Answer::json(&json!({}))),
        ("GET", ["contexts"]) => call.page(["."]),
        ("GET", ["v1", "metadata", "id"]) => {
            let clusters =
                json!({"kafka-cluster": call.context.cluster_id, "schema-registry-cluster": OTHER_REGISTRY_GROUP});
            Ok(Answer::json(&json!({"scope": {"path": [], "clusters": clusters}})))
        }
        ("GET", ["v1", "metadata", "version"]) => Ok(Answer::json(
            &json!({"version": env!("CARGO_PKG_VERSION"), "commitId": ""}),
        )),
        ("GET", ["v1", "metadata", "deployment"]) => Ok(Answer::json(&json!({"attributes": []}))),

        ("GET", ["schemas"]) => call.list_schemas(),
        ("GET", ["schemas", "types"]) => call.page(Format::ALL.map(Format::name)),
        ("GET", ["schemas", "ids", id]) => call.schema(number_in(id)?),
        ("GET", ["schemas", "ids", id, "schema"]) => call.text(call.holder(number_in(id)?)?),
        ("GET", ["schemas", "ids", id, "subjects"]) => call.subjects_of(number_in(id)?),
        ("GET", ["schemas", "ids", id, "versions"]) => call.versions_of(number_in(id)?),
        ("GET", ["schemas", "guids", guid]) => call.schema(guid_in(guid)?),
        ("GET", ["schemas", "guids", guid, "ids"]) => call.ids_of(guid_in(guid)?),

        ("GET", ["subjects"]) => call.list_subjects(),
        ("POST", ["subjects", subject]) => call.look_up(&call.readable(subject)?),
        ("DELETE", ["subjects", subject]) => call.delete_subject(&call.alterable(subject)?),
        ("GET", ["subjects", subject, "metadata"]) => call.latest_with_metadata(&call.readable(subject)?),
        ("GET", ["subjects", subject, "versions"]) => call.list_versions(&call.readable(subject)?),
        ("POST", ["subjects", subject, "versions"]) => call.register(&subject_in(subject)?),
        ("GET", ["subjects", subject, "versions", number]) => call.show(version(subject, number)?),
        ("GET", ["subjects", subject, "versions", number, "schema"]) => call.text(version(subject, number)?),
        ("GET", ["subjects", subject, "versions", number, "referencedby"]) => call.referrers(version(subject, number)?),
        ("DELETE", ["subjects", subject, "versions", number]) => {
            call.delete_version(&call.alterable(subject)?, version_in(number)?)
        }

        ("POST", ["compatibility", "subjects", subject, "versions"]) => call.test_subject(&call.readable(subject)?),
        ("POST", ["compatibility", "subjects", subject, "versions", number]) => {
            call.test_version(&call.readable(subject)?, version_in(number)?)
        }

        (_, [kind @ ("config" | "mode")]) => route_setting(call, method, kind, None),
        (_, [kind @ ("config" | "mode"), subject]) => route_setting(call, method, kind, Some(subject)),

        (_, ["contexts", ..]) => Err(Refusal::Unsupported("contexts")),
        (_, ["exporters", ..]) => Err(Refusal::Unsupported("exporters")),
        (_, ["dek-registry", ..]) => Err(Refusal::Unsupported("field encryption")),
        (_, ["subjects" | "schemas"] | ["subjects", _] | ["schemas", "ids" | "guids", _])
        | (_, ["subjects", _, "versions"] | ["subjects", _, "versions", _])
        | (_, ["compatibility", "subjects", _, "versions", ..]) => Err(Refusal::WrongMethod),
        _ => Err(Refusal::UnknownPath),
    }
}

fn route_setting(call: &Call<'_>, method: &str, kind: &str, segment: Option<&str>) -> Outcome {
    let subject = match (method, segment) {
        ("GET", None) => None,
        ("GET", Some(segment)) => Some(call.readable(segment)?),
        (_, None) => call.need(Permission::AlterClusterConfigs).map(|()| None)?,
        (_, Some(segment)) => Some(call.alterable(segment)?),
    };
    let subject = subject.as_deref();
    match (method, kind) {
        ("GET", "config") => call.get_config(subject),
        ("PUT", "config") => call.put_config(subject),
        ("DELETE", "config") => call.delete_config(subject),
        ("GET", "mode") => call.get_mode(subject),
        ("PUT", "mode") => call.put_mode(subject),
        ("DELETE", "mode") => call.delete_mode(subject),
        _ => Err(Refusal::WrongMethod),
    }
}

fn number_in(segment: &str) -> Result<SchemaId, Refusal> {
    segment.parse().map(SchemaId::Number).map_err(|_| Refusal::UnknownPath)
}

fn guid_in(segment: &str) -> Result<SchemaId, Refusal> {
    let guid = Uuid::try_parse(segment).map_err(|_| Refusal::UnknownSchema)?;
    Ok(SchemaId::Guid(guid.into_bytes()))
}

/// The records for the changes, if the registry may write them.
fn records(call: &Call<'_>, method: &str, changes: Vec<Change>) -> Result<Vec<Record>, Refusal> {
    if changes.is_empty() {
        return Ok(Vec::new());
    }
    if let Some(reason) = call.context.read_only {
        return Err(Refusal::NotPermitted(reason.to_string()));
    }
    let added: usize = changes
        .iter()
        .flat_map(|(_, value)| value)
        .map(|value| json_tree_bytes(value.as_bytes()))
        .sum();
    let batch = call.state.batch(changes)?;
    let is_delete = method == "DELETE";
    if batch.bytes > BATCH_BYTES_MAX {
        return Err(Refusal::TooLarge {
            what: "The request's records",
            limit: BATCH_BYTES_MAX,
            advice: if is_delete {
                "delete the versions one by one"
            } else {
                "split the schema with references"
            },
        });
    }
    if !is_delete && added > ADDED_BYTES_MAX {
        return Err(Refusal::TooLarge {
            what: "The memory for the metadata and rules",
            limit: ADDED_BYTES_MAX,
            advice: "use fewer of them",
        });
    }
    let limit = STORED_BYTES_MAX.min(call.context.memory_bytes);
    if !is_delete && call.state.kept_bytes + added > limit {
        return Err(Refusal::TooLarge {
            what: "The registry",
            limit,
            advice: "delete unused subjects permanently, or raise klamm.memory.limit.bytes",
        });
    }
    Ok(batch.records)
}
