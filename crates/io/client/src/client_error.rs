//! The errors of [`crate::Client`].

use std::time::Duration;

use thiserror::Error;
use types::ErrorCode;
use wire::{FrameError, NotKafka};

use crate::ConnectError;

/// Why a call failed, and what to do about it. The caller has to check the error codes inside a response.
#[derive(Debug, Error)]
pub enum ClientError {
    /// The connection couldn't be opened.
    #[error("cannot connect to {address}: {source}. Check the address and that a broker is running there")]
    Connect {
        /// The broker address, as the caller gave it.
        address: String,
        /// The socket's error.
        source: std::io::Error,
    },
    /// The TLS handshake or the login failed.
    #[error(transparent)]
    Security(#[from] ConnectError),
    /// There was no response in time. The connection can't be used any more.
    #[error(
        "{address} did not answer within {timeout:?} ({step}). The broker may be overloaded or paused. Try again, or \
         raise the timeout"
    )]
    Timeout {
        /// The broker address that the client used.
        address: String,
        /// The step that took too long.
        step: &'static str,
        /// The time limit that was exceeded.
        timeout: Duration,
    },
    /// The broker closed the connection without a response.
    #[error(
        "{address} closed the connection. The broker may have stopped, or the listener may require TLS or SASL. Check \
         the port and security.protocol"
    )]
    Closed {
        /// The broker address that the client used.
        address: String,
    },
    /// The listener answered with a TLS alert.
    #[error("{address} is a TLS listener; set security.protocol to SSL or SASL_SSL in the file of --command-config")]
    NeedsTls {
        /// The broker address that the client used.
        address: String,
    },
    /// The peer speaks another protocol.
    #[error("{address} isn't a Kafka listener ({protocol:?}); check the port")]
    NotKafka {
        /// The broker address that the client used.
        address: String,
        /// The protocol that the peer speaks instead of Kafka's.
        protocol: NotKafka,
    },
    /// The response couldn't be read.
    #[error("cannot read a response from {address}: {source}")]
    Read {
        /// The broker address that the client used.
        address: String,
        /// Why the response frame couldn't be read.
        source: FrameError,
    },
    /// The request couldn't be sent.
    #[error("cannot send to {address}: {source}. The connection is lost, so try again")]
    Write {
        /// The broker address that the client used.
        address: String,
        /// The socket's error.
        source: std::io::Error,
    },
    /// The broker doesn't support the API, or has no version of it in common with this client.
    #[error(
        "{address} does not support {api} in versions {min} to {max}. The node may be older or newer than this \
         command, or have other process.roles than the request needs"
    )]
    Unsupported {
        /// The broker address that the client used.
        address: String,
        /// Kafka's name of the API.
        api: String,
        /// The oldest version of the API that the client could send.
        min: i16,
        /// The newest version of the API that the client could send.
        max: i16,
    },
    /// The request can't be encoded in the newest version that both sides support, usually because the broker is too
    /// old for one of its fields.
    #[error(
        "the request cannot be encoded in {api} version {version}, the newest that both sides support ({reason}). The \
         broker is probably too old for this request"
    )]
    Encode {
        /// Kafka's name of the API.
        api: String,
        /// The API version that the client and the broker both support.
        version: i16,
        /// The codec's error.
        reason: String,
    },
    /// The response is invalid.
    #[error("{address} answered {api} version {version} with bytes that cannot be decoded: {reason}")]
    Decode {
        /// The broker address that the client used.
        address: String,
        /// Kafka's name of the API.
        api: String,
        /// The API version of the request.
        version: i16,
        /// Why the response couldn't be decoded.
        reason: String,
    },
    /// The broker refused `ApiVersions`.
    #[error("{address} refused ApiVersions with {}", .error.name())]
    Refused {
        /// The broker address that the client used.
        address: String,
        /// The error code in the `ApiVersions` response.
        error: ErrorCode,
    },
    /// The rules for a mirror's source forbid the connection or the request.
    #[error("{message}")]
    Barred {
        /// Kafka's code for the reason.
        code: ErrorCode,
        /// The reason, for the operator.
        message: String,
    },
    /// An earlier call failed or was cancelled. The connection is unusable, because the next response may belong to
    /// that call.
    #[error("the connection to {address} is unusable after an earlier failure; connect again")]
    Broken {
        /// The broker address that the client used.
        address: String,
    },
}
