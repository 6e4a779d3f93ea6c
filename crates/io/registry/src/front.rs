//! Takes a request on any broker, and repeats it until a leader of `_schemas` answers.

use std::time::Duration;

use bytes::Bytes;
use coordinators::retry;
use futures::future::BoxFuture;
use parking_lot::Mutex;
use rpc::proto::schema_call::Call;
use rpc::proto::{NoArguments, RegistryRequest, SchemaReply, UnservedSchema};
use schema::framing::SchemaId;
use subjects::{Found, TOPIC};
use tokio::time::{Instant, timeout};
use types::{ErrorCode, TopicId};

use crate::cache::is_lookup_by_id;
use crate::permissions::permissions;
use crate::service::{find_call, found_from_message};
use crate::shard::Snapshot;
use crate::topic::{PARTITION, partition_id};
use crate::{Answer, Registry, Unavailable};

/// How long a request waits for its answer. A silent leader is replaced sooner, and most clients wait longer.
pub(crate) const DEADLINE: Duration = Duration::from_secs(8);
/// How long a cached schema waits for the leader's position. Consumers must not stop with the leader.
const POSITION_WAIT: Duration = Duration::from_millis(200);

/// Why one attempt has failed.
enum Failure {
    Passing(ErrorCode),
    Final(Unavailable),
}

impl From<ErrorCode> for Failure {
    fn from(error: ErrorCode) -> Self {
        Self::Passing(error)
    }
}

impl Registry {
    /// Answers a request of the REST API for a client that may do everything. `target` is the path with the query.
    pub fn call(&self, method: &str, target: &str, body: Bytes) -> BoxFuture<'_, Answer> {
        Box::pin(self.respond(RegistryRequest {
            method: method.to_owned(),
            target: target.to_owned(),
            body,
            user: None,
            author: None,
        }))
    }

    /// Asks the leader for a schema and its subjects. The result has every registration that was answered before.
    pub fn find(&self, id: SchemaId) -> BoxFuture<'_, Result<Option<Found>, Unavailable>> {
        Box::pin(async move {
            let Some(found) = self.ask(&find_call(id)).await?.found else {
                return Ok(None);
            };
            let unknown = || Unavailable(format!("this broker doesn't know the format of schema {id}"));
            found_from_message(found).map(Some).ok_or_else(unknown)
        })
    }

    /// Asks the leader what another registry has stored, and this one can't serve.
    pub fn unserved(&self) -> BoxFuture<'_, Result<Vec<UnservedSchema>, Unavailable>> {
        Box::pin(async move { Ok(self.ask(&Call::Unserved(NoArguments {})).await?.unserved) })
    }

    pub(crate) async fn respond(&self, request: RegistryRequest) -> Answer {
        let topic = partition_id(&self.image()).map(|id| id.topic_id);
        let is_cached = is_lookup_by_id(&request);
        if is_cached
            && let Some(topic) = topic
            && let Some(answer) = self.cached(topic, &request).await
        {
            return answer;
        }
        let target = is_cached.then(|| request.target.clone());
        // The box keeps the future of a hit small.
        let reply = match Box::pin(self.ask(&Call::Request(request))).await {
            Ok(reply) => reply,
            Err(reason) => return reason.into(),
        };
        let status = u16::try_from(reply.status).unwrap_or(500);
        if let Some(topic) = topic {
            let mut cache = self.cache.lock();
            if cache.advance(topic, &reply)
                && let Some(target) = target
            {
                cache.insert(target, status, &reply, &self.memory());
            }
        }
        Answer {
            status,
            body: reply.body,
        }
    }

    async fn cached(&self, topic: TopicId, request: &RegistryRequest) -> Option<Answer> {
        let is_due = self.cache.lock().take_check(Instant::now());
        if is_due && let Some(leader) = self.calls.leadership(TOPIC, PARTITION) {
            let call = Call::Position(NoArguments {});
            if let Ok(Ok(reply)) = timeout(POSITION_WAIT, Box::pin(self.send(leader, &call))).await {
                self.cache.lock().move_to(topic, &reply);
            }
        }
        let image = self.image();
        let allows = permissions(image.acls(), request.user.as_ref());
        self.cache.lock().get(topic, &request.target, &allows)
    }

    async fn ask(&self, call: &Call) -> Result<SchemaReply, Unavailable> {
        let last_error = &Mutex::new(ErrorCode::RequestTimedOut);
        let attempt = || async move {
            match self.attempt(call).await {
                Ok(reply) => return Some(Ok(Ok(reply))),
                Err(Failure::Final(reason)) => return Some(Ok(Err(reason))),
                Err(Failure::Passing(error)) => *last_error.lock() = error,
            }
            None
        };
        let result = retry(&self.calls, DEADLINE, attempt).await;
        let result = result.unwrap_or_else(|_| Err(overdue(*last_error.lock())));
        if let Err(Unavailable(reason)) = &result
            && self.warnings.is_due(reason, Instant::now())
        {
            tracing::warn!(%reason, "the schema registry is unavailable");
        }
        result
    }

    async fn attempt(&self, call: &Call) -> Result<SchemaReply, Failure> {
        let leader = self.calls.leadership(TOPIC, PARTITION);
        self.check_usable().map_err(Failure::Final)?;
        let Some(leader) = leader else {
            return self.without_topic(call).await;
        };
        if !matches!(call, Call::Request(request) if request.method == "DELETE") {
            return Ok(self.send(leader, call).await?);
        }
        // A repeated deletion of `latest` would delete two versions. So it waits for a leader that answers, and isn't
        // repeated if it may have taken effect.
        self.send(leader, &Call::Position(NoArguments {})).await?;
        self.send(leader, call).await.map_err(|error| match error {
            ErrorCode::NetworkException | ErrorCode::RequestTimedOut => Failure::Final(Unavailable(format!(
                "the leader of {TOPIC} didn't confirm the deletion; check whether it took effect"
            ))),
            error => error.into(),
        })
    }

    /// Answers from the empty state. Only a request that has records creates the topic.
    async fn without_topic(&self, call: &Call) -> Result<SchemaReply, Failure> {
        let (began, mut reply) = (Instant::now(), SchemaReply::default());
        if let Call::Request(request) = call {
            let decided = self.decide(Snapshot::empty(), request, None).await?;
            if !decided.records.is_empty() {
                self.create_topic().await.map_err(Failure::Final)?;
                return Err(ErrorCode::UnknownTopicOrPartition.into());
            }
            reply = decided.reply;
        }
        // Another broker may have created the topic, and have answered a registration (SCH-2).
        if self.replicas.shared().confirmation.wait_for(began).await && self.image().topic(TOPIC).is_none() {
            return Ok(reply);
        }
        Err(ErrorCode::NotController.into())
    }
}

fn overdue(last_error: ErrorCode) -> Unavailable {
    let reason = match last_error {
        ErrorCode::NotEnoughReplicas => format!("{TOPIC} has too few in-sync replicas"),
        ErrorCode::KafkaStorageError => format!("the leader of {TOPIC} has a full disk"),
        ErrorCode::NotController => "the active controller didn't answer".to_owned(),
        ErrorCode::CoordinatorNotAvailable => "no group coordinator can say whether another registry runs".to_owned(),
        ErrorCode::InvalidConfig => format!("the controller refused to mark {TOPIC} as the registry's"),
        _ => format!("no leader of {TOPIC} answered within {DEADLINE:?}"),
    };
    Unavailable(format!("{reason}; see `klamm cluster describe`"))
}
