//! Sends the calls of `proto/mirror_calls.proto`, and repeats them after errors that pass.

use std::fmt;
use std::time::Duration;

use anyhow::{Context as _, Error, Result};
use metadata::proto::mirror_call::Call;
use metadata::proto::{ConfigureMirror, MirrorCall, MirrorReply, MirrorSetting, NoArguments};
use tokio::time::{Instant, sleep};
use types::ErrorCode;
use wire::OwnCall as _;
use wire::messages::{DescribeClusterRequest, DescribeClusterResponse};

use super::MirrorStatus;
use crate::connection::{Cluster, Connection};
use crate::groups::BACKOFF;
use crate::printable::printable;

/// The additional time for a call in which the broker waits for the source, and then for the other brokers.
const SOURCE_TIME: Duration = Duration::from_secs(60);

/// A broker's refusal of a call.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum MirrorError {
    /// The broker is Apache Kafka.
    Unsupported,
    /// Kafka's code, and the broker's message.
    Refused(ErrorCode, String),
}

impl fmt::Display for MirrorError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Unsupported => f.write_str(
                "this cluster can't mirror: it runs Apache Kafka\n\
                 name the Klamm cluster that gets the records with --bootstrap-server, and its source with --from",
            ),
            Self::Refused(ErrorCode::ClusterAuthorizationFailed, message) => write!(
                f,
                "CLUSTER_AUTHORIZATION_FAILED: {}\n\
                 list, describe and check need Describe on the cluster, and changes to a mirror need Alter",
                printable(message)
            ),
            Self::Refused(code, message) if message.is_empty() => f.write_str(&code.name()),
            Self::Refused(ErrorCode::NetworkException, message) => {
                write!(f, "a broker reports: {}", printable(message))
            }
            Self::Refused(_, message) => f.write_str(&printable(message)),
        }
    }
}

impl std::error::Error for MirrorError {}

/// Calls about one mirror. They go to the same broker for as long as it answers.
#[derive(Debug)]
pub struct MirrorClient {
    connection: Connection,
    name: String,
    topics: String,
    broker: Option<Cluster>,
    has_connected: bool,
}

impl MirrorClient {
    /// `topics` is a regular expression for whole names. An empty one selects all topics, and an empty `name` all
    /// mirrors.
    pub fn new(connection: &Connection, name: &str, topics: &str) -> Self {
        Self {
            connection: connection.clone(),
            name: name.to_owned(),
            topics: topics.to_owned(),
            broker: None,
            has_connected: false,
        }
    }

    /// Sends a call, and repeats it after passing errors until the command's timeout. A cluster that was never
    /// reached is an error at once.
    pub async fn call(&mut self, call: Call) -> Result<MirrorReply> {
        let deadline = Instant::now() + self.connection.timeout();
        let mut is_repeated = false;
        loop {
            let error = match self.call_once(&call).await {
                Ok(reply) => return Ok(reply),
                Err(error) => error,
            };
            // A new address that doesn't answer is most likely wrong.
            let is_wrong_address = matches!(call, Call::Create(_) | Call::Alter(_))
                && matches!(
                    error.downcast_ref(),
                    Some(MirrorError::Refused(ErrorCode::NetworkException, _))
                );
            if is_passing(&error) && self.has_connected && !is_wrong_address && Instant::now() < deadline {
                is_repeated = true;
                sleep(BACKOFF).await;
            } else if is_repeated && matches!(call, Call::Create(_) | Call::Delete(_)) {
                return Err(error.context("an earlier attempt may have succeeded (see `klamm mirror list`)"));
            } else {
                return Err(error);
            }
        }
    }

    /// Creates the mirror. The settings must not name files.
    pub async fn create(&mut self, settings: Vec<MirrorSetting>) -> Result<MirrorReply> {
        self.call(Call::Create(ConfigureMirror {
            settings,
            ..ConfigureMirror::default()
        }))
        .await
    }

    /// The selected mirrors, with their progress and problems.
    pub async fn describe(&mut self) -> Result<Vec<MirrorStatus>> {
        let reply = self.call(Call::Describe(NoArguments {})).await?;
        Ok(reply.mirrors.into_iter().map(MirrorStatus::from).collect())
    }

    /// The named mirror, with its progress and problems.
    pub async fn status(&mut self) -> Result<MirrorStatus> {
        self.describe().await?.pop().context("the reply describes no mirror")
    }

    pub(super) fn has_connected(&self) -> bool {
        self.has_connected
    }

    pub(super) async fn call_once(&mut self, call: &Call) -> Result<MirrorReply> {
        // A call that fails or is cancelled drops its connection.
        let mut broker = match self.broker.take() {
            Some(broker) => broker,
            None => self.connection.connect().await?,
        };
        self.has_connected = true;
        if broker.version_of::<DescribeClusterRequest>().is_none() {
            return Err(MirrorError::Unsupported.into());
        }
        let asks_source = matches!(call, Call::Create(_) | Call::Alter(_) | Call::Start(_) | Call::Check(_))
            || matches!(call, Call::Stop(stop) if !stop.force);
        let extra = if asks_source { SOURCE_TIME } else { Duration::ZERO };
        let request = request_for(&self.name, &self.topics, call.clone());
        let response = broker.call_slow(&request, extra).await?;
        self.broker = Some(broker);
        reply_in(&response)
    }
}

/// The request that carries a call.
pub fn request_for(name: &str, topics: &str, call: Call) -> DescribeClusterRequest {
    let call = MirrorCall {
        name: name.to_owned(),
        topics: topics.to_owned(),
        call: Some(call),
        ..MirrorCall::default()
    };
    call.request()
}

/// The reply that a response carries. A refusal is a [`MirrorError`].
pub fn reply_in(response: &DescribeClusterResponse) -> Result<MirrorReply> {
    let reply = MirrorCall::reply_in(response).context("the broker's reply is malformed")?;
    let reply = reply.ok_or(MirrorError::Unsupported)?;
    match ErrorCode::from_code(i16::try_from(reply.error_code).unwrap_or(-1)) {
        ErrorCode::None => Ok(reply),
        code => Err(MirrorError::Refused(code, reply.error_message).into()),
    }
}

/// Whether a call that failed with this error may succeed later. An error of the connection counts as such.
pub fn is_passing(error: &Error) -> bool {
    error.downcast_ref::<MirrorError>().is_none_or(|refusal| {
        matches!(
            refusal,
            MirrorError::Refused(
                ErrorCode::NetworkException
                    | ErrorCode::RequestTimedOut
                    | ErrorCode::NotController
                    | ErrorCode::BrokerNotAvailable
                    | ErrorCode::InvalidUpdateVersion,
                _
            )
        )
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_response_without_the_tag_is_from_a_cluster_without_mirrors() {
        let error = reply_in(&DescribeClusterResponse::default()).unwrap_err();
        assert!(error.to_string().contains("Apache Kafka") && !is_passing(&error));
    }

    #[test]
    fn only_some_refusals_pass_and_their_text_stays_on_one_line() {
        for (code, passes) in [(ErrorCode::NotController, true), (ErrorCode::InvalidConfig, false)] {
            let reply = MirrorReply {
                error_code: code.code().into(),
                error_message: "a\nb".into(),
                ..MirrorReply::default()
            };
            let response = MirrorCall::response(&reply);
            let error = reply_in(&response).unwrap_err();
            assert_eq!((is_passing(&error), error.to_string().as_str()), (passes, "a\\nb"));
        }
    }
}
