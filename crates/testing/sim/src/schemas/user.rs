//! A user of one broker's registry. It runs inside the broker's process, in place of the HTTP server. So it goes on
//! asking a leader that is cut off from all other nodes.

use std::sync::Arc;
use std::time::Duration;

use broker::BrokerContext;
use bytes::Bytes;
use rand::RngExt;
use rand::rngs::StdRng;
use schema::framing::SchemaId;
use serde_json::{Value, json};
use tokio::time::sleep;

use super::ledger::{Phase, Registration, SharedLedger};
use crate::clients::TOPIC;
use crate::fabric::NodeId;
use crate::transactions::TABLE;

/// The number of the topics' schema. No run registers so many others.
const OF_TOPICS: u64 = 1_000_000;

/// The ways to find a registration.
#[derive(Debug, Clone, Copy)]
enum Way {
    ById,
    BySubject,
    BySchema,
    AsRecordCheck,
}

const WAYS: [Way; 4] = [Way::ById, Way::BySubject, Way::BySchema, Way::AsRecordCheck];

/// Its steps return `None` when the registry is unavailable. A change may then still take effect.
pub(super) struct User {
    pub(super) node: NodeId,
    pub(super) broker: Arc<BrokerContext>,
    pub(super) ledger: SharedLedger,
    pub(super) dice: StdRng,
}

impl User {
    /// A user that only reads isn't held up by a write that can't be committed.
    pub(super) async fn run(mut self, writes: bool) {
        loop {
            sleep(Duration::from_millis(self.dice.random_range(1..200))).await;
            let phase = self.ledger.lock().phase;
            let _ = match (phase, writes, self.dice.random_range(0..10)) {
                (Phase::Idle, ..) => None,
                (Phase::Topics, true, _) => self.register_for_topics().await,
                (Phase::Everything, true, 0..6) => self.register().await,
                (Phase::Everything, true, 6..9) => self.delete_recent().await,
                (Phase::Everything, true, _) => self.import_used_id().await,
                (Phase::Forgetting, true, _) => self.forget_highest().await,
                (Phase::Audit, true, _) => self.audit().await,
                (_, false, 0..3) => self.look_up_any_id().await,
                (_, false, _) => self.look_up_recent().await,
            };
        }
    }

    /// Some schemas go to several subjects, also through two brokers at once and after their deletion.
    async fn register(&mut self) -> Option<()> {
        let subject = self.ledger.lock().new_number();
        let schema = if self.dice.random_ratio(1, 4) {
            subject.saturating_sub(self.dice.random_range(1..4)).max(1)
        } else {
            subject
        };
        let body = json!({ "schema": text(schema) });
        let answer = self
            .call("POST", format!("/subjects/s{subject}/versions"), body, &[])
            .await?;
        let registration = Registration {
            id: id_in(&answer)?,
            subject,
            schema,
        };
        self.ledger.lock().on_registered(self.node, registration);
        self.look_up(registration).await
    }

    async fn register_for_topics(&self) -> Option<()> {
        let mut id = None;
        for topic in [TOPIC, TABLE] {
            let (target, body) = (
                format!("/subjects/{topic}-value/versions"),
                json!({ "schema": text(OF_TOPICS) }),
            );
            id = id_in(&self.call("POST", target, body, &[]).await?);
        }
        let mut ledger = self.ledger.lock();
        ledger.on_named(self.node, id?, OF_TOPICS);
        ledger.id_of_topics = id;
        Some(())
    }

    fn recent(&mut self) -> Option<Registration> {
        let age = if self.dice.random_bool(0.6) {
            0
        } else {
            self.dice.random_range(0..20)
        };
        self.ledger.lock().kept.iter().nth_back(age).copied()
    }

    async fn delete_recent(&mut self) -> Option<()> {
        let registration = self.recent()?;
        self.delete(registration).await
    }

    async fn delete(&mut self, registration: Registration) -> Option<()> {
        self.ledger.lock().kept.retain(|kept| *kept != registration);
        let part = if self.dice.random_bool(0.5) { "/versions/1" } else { "" };
        let target = format!("/subjects/s{}{part}", registration.subject);
        self.call("DELETE", target.clone(), Value::Null, &[404]).await?;
        let answer = self
            .call("DELETE", format!("{target}?permanent=true"), Value::Null, &[404])
            .await?;
        let mut ledger = self.ledger.lock();
        ledger.undeleted.remove(&registration);
        if answer.get("error_code").is_none() {
            ledger.count("hard delete");
        }
        Some(())
    }

    /// After the deletion, other records make the segment roll, so that compaction reaches it.
    async fn forget_highest(&mut self) -> Option<()> {
        let highest = self.ledger.lock().highest();
        if let Some(registration) = highest {
            return self.delete(registration).await;
        }
        let level = if self.dice.random_bool(0.5) { "FULL" } else { "NONE" };
        let body = json!({ "compatibility": level });
        self.call("PUT", "/config".to_owned(), body, &[]).await.map(drop)
    }

    /// Ids are given in order, so each one up to the highest has named a schema, unless it was skipped.
    async fn import_used_id(&mut self) -> Option<()> {
        let id = self.dice.random_range(1..=self.ledger.lock().highest()?.id);
        if self.ledger.lock().is_skipped(id) {
            return None;
        }
        let schema = self.ledger.lock().new_number();
        let (mode, body) = (json!({ "mode": "IMPORT" }), json!({ "schema": text(schema), "id": id }));
        self.call("PUT", "/mode/imported?force=true".to_owned(), mode, &[])
            .await?;
        let answer = self
            .call("POST", "/subjects/imported/versions".to_owned(), body, &[422])
            .await?;
        let mut ledger = self.ledger.lock();
        match id_in(&answer) {
            Some(id) => ledger.fail("SCH-1", format!("an import has overwritten id {id}")),
            None => ledger.count("refused import"),
        }
        Some(())
    }

    /// Also asks for deleted ids, and for those that the next registrations will get.
    async fn look_up_any_id(&mut self) -> Option<()> {
        let id = self.ledger.lock().highest_id() + self.dice.random_range(-3..=3_i32);
        self.has_id(id.max(1)).await.map(drop)
    }

    async fn look_up_recent(&mut self) -> Option<()> {
        let registration = self.recent()?;
        self.look_up(registration).await
    }

    async fn audit(&mut self) -> Option<()> {
        let kept = self.ledger.lock().kept.clone();
        for registration in kept {
            self.look_up(registration).await?;
        }
        self.ledger.lock().audited.insert(self.node);
        Some(())
    }

    async fn look_up(&mut self, registration: Registration) -> Option<()> {
        let (id, subject) = (registration.id, format!("s{}", registration.subject));
        let way = WAYS[self.dice.random_range(0..WAYS.len())];
        let is_it = |answer: Value| (id_in(&answer), schema_in(&answer)) == (Some(id), Some(registration.schema));
        let is_found = match way {
            Way::ById => self.has_id(id).await?,
            Way::BySubject => {
                let target = format!("/subjects/{subject}/versions/latest");
                is_it(self.call("GET", target, Value::Null, &[404]).await?)
            }
            Way::BySchema => {
                let body = json!({ "schema": text(registration.schema) });
                is_it(self.call("POST", format!("/subjects/{subject}"), body, &[404]).await?)
            }
            Way::AsRecordCheck => {
                let found = self.broker.registry.find(SchemaId::Number(id)).await.ok()?;
                found.is_some_and(|it| {
                    number_of(&it.text) == Some(registration.schema) && it.subjects.contains(&subject)
                })
            }
        };
        self.ledger.lock().on_lookup(self.node, registration, is_found, way);
        Some(())
    }

    async fn has_id(&self, id: i32) -> Option<bool> {
        let answer = self
            .call("GET", format!("/schemas/ids/{id}"), Value::Null, &[404])
            .await?;
        let schema = schema_in(&answer);
        if let Some(schema) = schema {
            self.ledger.lock().on_named(self.node, id, schema);
        }
        Some(schema.is_some())
    }

    /// The body of a success, or of one of the `refusals`.
    async fn call(&self, method: &str, target: String, body: Value, refusals: &[u16]) -> Option<Value> {
        let body = if body.is_null() {
            Bytes::new()
        } else {
            Bytes::from(body.to_string())
        };
        let answer = self.broker.registry.call(method, &target, body).await;
        tracing::debug!(node = self.node, method, path = %target, ?answer, "the registry has answered");
        let is_expected = answer.status == 200 || refusals.contains(&answer.status);
        let body = serde_json::from_slice::<Value>(&answer.body)
            .ok()
            .filter(|_| is_expected);
        if body.is_none() && answer.status != 503 {
            self.ledger
                .lock()
                .fail("FAULT", format!("{method} {target} got {answer:?}"));
        }
        body
    }
}

/// The schema with this number.
fn text(number: u64) -> String {
    format!(r#"{{"type":"fixed","name":"F","size":{number}}}"#)
}

fn number_of(text: &str) -> Option<u64> {
    serde_json::from_str::<Value>(text).ok()?["size"].as_u64()
}

fn schema_in(answer: &Value) -> Option<u64> {
    number_of(answer["schema"].as_str()?)
}

fn id_in(answer: &Value) -> Option<i32> {
    i32::try_from(answer["id"].as_i64()?).ok()
}
