//! Why a call about a mirror, or a step of it, has failed.

use std::fmt::Display;

use client::ClientError;
use metadata::proto::{Message, MirrorReply};
use mirror::SettingsError;
use replicas::{ControllerError, KafkaError};
use thiserror::Error;
use types::ErrorCode;
use wire::MIRROR_TAG;
use wire::messages::DescribeClusterResponse;

/// Kafka's code, and a sentence for the operator.
#[derive(Debug, Clone, Error)]
#[error("{message}")]
pub struct Refusal {
    /// Kafka's code.
    pub code: ErrorCode,
    /// The sentence.
    pub message: String,
}

impl Refusal {
    pub(super) fn new(code: ErrorCode, message: impl Display) -> Self {
        let message = message.to_string();
        Self { code, message }
    }

    /// Converts the error fields of a node's reply.
    pub(super) fn check(code: i32, message: &str) -> Result<(), Self> {
        match ErrorCode::from_code(i16::try_from(code).unwrap_or(-1)) {
            ErrorCode::None => Ok(()),
            code => Err(Self::new(code, message)),
        }
    }

    /// Whether the same call may succeed later, without the operator.
    pub(super) fn is_passing(&self) -> bool {
        matches!(
            self.code,
            ErrorCode::NetworkException
                | ErrorCode::RequestTimedOut
                | ErrorCode::NotController
                | ErrorCode::InvalidUpdateVersion
        )
    }
}

impl From<ClientError> for Refusal {
    fn from(error: ClientError) -> Self {
        match &error {
            ClientError::NeedsTls { address } => Self::new(
                ErrorCode::InvalidConfig,
                format!("{address} is a TLS listener: set security.protocol to SSL or SASL_SSL with --mirror-config"),
            ),
            ClientError::Security(cause) if cause.is_refusal() => Self::new(ErrorCode::InvalidConfig, error),
            ClientError::Barred { code, message } => Self::new(*code, message),
            ClientError::NotKafka { .. } => Self::new(ErrorCode::InvalidConfig, error),
            ClientError::Unsupported { .. } => Self::new(ErrorCode::UnsupportedVersion, error),
            _ => Self::new(ErrorCode::NetworkException, error),
        }
    }
}

impl From<ControllerError> for Refusal {
    fn from(error: ControllerError) -> Self {
        Self::new(error.code(), error)
    }
}

impl From<SettingsError> for Refusal {
    fn from(error: SettingsError) -> Self {
        Self::new(ErrorCode::InvalidConfig, error)
    }
}

/// The reply in a response, if it has at most `bytes_max`. `None` from a cluster that has no mirrors, such as Kafka.
pub(super) fn carried(response: &DescribeClusterResponse, bytes_max: usize) -> Result<Option<MirrorReply>, Refusal> {
    let Some(bytes) = response.unknown_tagged_fields.get(&MIRROR_TAG) else {
        return Ok(None);
    };
    let reply = (bytes.len() <= bytes_max)
        .then(|| MirrorReply::decode(bytes.clone()).ok())
        .flatten();
    let reply =
        reply.ok_or_else(|| Refusal::new(ErrorCode::NetworkException, "the reply is malformed or too large"))?;
    Refusal::check(reply.error_code, &reply.error_message).map(|()| Some(reply))
}
