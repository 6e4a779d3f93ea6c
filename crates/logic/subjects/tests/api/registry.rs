//! A registry with its log in memory.

use serde_json::{Value, json};
use subjects::{Context, Permission, Record, Request, State, decide};

pub(crate) struct Registry {
    pub(crate) state: State,
    pub(crate) log: Vec<Record>,
    pub(crate) context: Context<'static>,
}

impl Registry {
    pub(crate) fn new() -> Self {
        let context = Context {
            allows: &|_: Permission<'_>| true,
            read_only: None,
            is_overdue: &|| false,
            memory_bytes: usize::MAX,
            may_hold: &|_| true,
            cluster_id: "cluster",
        };
        Self {
            state: State::default(),
            log: Vec::new(),
            context,
        }
    }

    /// `line` is a method and a path with its query.
    pub(crate) fn send(&mut self, line: &str, body: &Value) -> Value {
        let (method, target) = line.split_once(' ').unwrap();
        let (path, query) = target.split_once('?').unwrap_or((target, ""));
        let body = body.to_string();
        let request = Request {
            method,
            path,
            query,
            body: body.as_bytes(),
        };
        let decision = decide(&self.state, request, self.context);
        assert!(decision.records.is_empty() || (request.may_write() && decision.status == 200));
        // Each route that has records describes them for the audit trail.
        let change = request.change(&decision);
        assert_eq!(change.is_some(), !decision.records.is_empty());
        assert!(
            change.is_none_or(|change| change.operation != "ChangeSchemas"),
            "{line}"
        );
        for record in decision.records {
            self.state.replay(&record.key, record.value.as_deref()).unwrap();
            self.log.push(record);
        }
        let answer: Value = serde_json::from_str(&decision.body).unwrap();
        assert!(code(&answer).to_string().starts_with(&decision.status.to_string()));
        answer
    }

    pub(crate) fn ask(&mut self, line: &str) -> Value {
        self.send(line, &Value::Null)
    }

    pub(crate) fn register(&mut self, subject: &str, body: &Value) -> Value {
        self.send(&format!("POST /subjects/{subject}/versions"), body)
    }

    pub(crate) fn put(&mut self, path: &str, body: Value) {
        assert_eq!(self.send(&format!("PUT {path}"), &body), body);
    }

    pub(crate) fn hard_delete(&mut self, path: &str) {
        assert_eq!(code(&self.ask(&format!("DELETE {path}"))), 200);
        assert_eq!(code(&self.ask(&format!("DELETE {path}?permanent=true"))), 200);
    }

    /// Appends another writer's record, and returns whether it was replayed without a complaint.
    pub(crate) fn append(&mut self, key: &str, value: Option<&str>) -> bool {
        self.log.push(Record {
            key: key.into(),
            value: value.map(Into::into),
        });
        self.state.replay(key.as_bytes(), value.map(str::as_bytes)).is_ok()
    }

    pub(crate) fn append_version(&mut self, subject: &str, version: i32, id: i32, body: Value) -> bool {
        let value = with(body, json!({"subject": subject, "version": version, "id": id}));
        self.append(&key(subject, version), Some(&value.to_string()))
    }

    /// Compacts the log, but for its last `dirty` records, and loads it again.
    pub(crate) fn compact(&mut self, dirty: usize) {
        let tail = self.log.split_off(self.log.len().saturating_sub(dirty));
        for record in std::mem::take(&mut self.log) {
            self.log.retain(|old| old.key != record.key);
            self.log.extend(record.value.is_some().then_some(record));
        }
        self.log.extend(tail);
        self.state = State::default();
        for record in &self.log {
            self.state.replay(&record.key, record.value.as_deref()).unwrap();
        }
    }
}

pub(crate) fn code(answer: &Value) -> u64 {
    answer["error_code"].as_u64().unwrap_or(200)
}

#[track_caller]
pub(crate) fn assert_refused(answer: Value, expected: u64, words: &str) {
    assert_eq!(code(&answer), expected, "{answer}");
    assert!(answer["message"].as_str().unwrap().contains(words), "{answer}");
}

pub(crate) fn key(subject: &str, version: i32) -> String {
    format!(r#"{{"keytype":"SCHEMA","subject":"{subject}","version":{version},"magic":1}}"#)
}

pub(crate) fn with(mut body: Value, more: Value) -> Value {
    body.as_object_mut().unwrap().extend(more.as_object().unwrap().clone());
    body
}

pub(crate) fn primitive(name: &str) -> Value {
    json!({"schema": format!("\"{name}\"")})
}

/// An Avro record with one field. Its members are sorted, as Karapace stores them.
pub(crate) fn record(name: &str, field: &str, kind: &str) -> Value {
    json!({"schema": json!({"type": "record", "name": name, "fields": [{"name": field, "type": kind}]}).to_string()})
}

/// An Avro record whose field has the type in the first version of `subject`.
pub(crate) fn referrer(name: &str, kind: &str, subject: &str) -> Value {
    with(
        record(name, "part", kind),
        json!({"references": [{"name": kind, "subject": subject, "version": 1}]}),
    )
}
