//! Why a call about a mirror, or a step of it, has failed.

use std::fmt::Display;

use client::ClientError;
use mirror::SettingsError;
use replicas::{ControllerError, KafkaError};
use thiserror::Error;
use types::ErrorCode;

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
