//! The message exchange of a SASL login, as in Kafka's `SaslServerAuthenticator` (LOGIN-1).
//!
//! A client may send ApiVersions, and then sends SaslHandshake. After a handshake of version 1, each message of the
//! mechanism is a SaslAuthenticate request. After a handshake of version 0, the messages are frames without a Kafka
//! header, and a failed login gets no response.

use std::time::Duration;

use bytes::Bytes;
use futures::future::BoxFuture;
use sasl::SaslError;
use tokio::io::{AsyncRead, AsyncReadExt as _, AsyncWrite};
use types::ErrorCode;
use wire::messages::{SaslAuthenticateRequest, SaslAuthenticateResponse, SaslHandshakeRequest, SaslHandshakeResponse};
use wire::protocol::{Encodable, Message, StrBytes};
use wire::{
    ApiKey, FrameReader, RequestHeader, ResponseFrame, decode_body, decode_header, encode_response, served_api,
    write_bare_frame, write_frame,
};

use crate::failure::Failure;

/// A callback that builds the response to an ApiVersions request. If it returns `None`, the connection is closed.
pub type ApiVersions<'a> = &'a (dyn Fn(RequestHeader, Bytes) -> BoxFuture<'static, Option<ResponseFrame>> + Sync);

pub(crate) trait Duplex: AsyncRead + AsyncWrite + Unpin + Send {}
impl<T: AsyncRead + AsyncWrite + Unpin + Send> Duplex for T {}

/// The server's side of one SASL login in progress.
pub(crate) struct Exchange<'a> {
    stream: &'a mut dyn Duplex,
    reader: &'a mut FrameReader,
    /// The header of the client's last request, until the response is sent.
    request: Option<RequestHeader>,
    /// Whether SaslHandshake had version 0. SASL messages are then sent as frames without a Kafka header.
    is_bare: bool,
    /// Whether the mechanism has no final message of the server. Only a SaslAuthenticate request is then still answered.
    has_ended: bool,
}

impl<'a> Exchange<'a> {
    pub(crate) fn new(stream: &'a mut dyn Duplex, reader: &'a mut FrameReader) -> Self {
        Self {
            stream,
            reader,
            request: None,
            is_bare: false,
            has_ended: false,
        }
    }

    /// Answers ApiVersions, and returns the next frame. A client may repeat ApiVersions only after UNSUPPORTED_VERSION.
    pub(crate) async fn after_api_versions(&mut self, api_versions: ApiVersions<'_>) -> Result<Bytes, Failure> {
        let mut is_answered = false;
        loop {
            let frame = self.reader.next_exact(self.stream).await?;
            let mut body = frame.clone();
            let header = decode_header(&mut body)?;
            let key = header.api_key;
            if is_answered || key != ApiKey::ApiVersions as i16 {
                return Ok(frame);
            }
            is_answered = served_api(key).is_some_and(|api| api.serves(header.api_version));
            let response = api_versions(header, body).await.ok_or(Failure::UnexpectedApi(key))?;
            write_frame(&mut self.stream, response).await?;
        }
    }

    /// Decodes a SaslHandshake request, and returns the name of the requested mechanism.
    pub(crate) fn read_handshake(&mut self, mut frame: Bytes) -> Result<StrBytes, Failure> {
        let header = decode_header(&mut frame)?;
        if header.api_key != ApiKey::SaslHandshake as i16 {
            return Err(Failure::UnexpectedApi(header.api_key));
        }
        let request: SaslHandshakeRequest = decode_body(header.api_version, frame)?;
        self.is_bare = header.api_version == 0;
        self.request = Some(header);
        Ok(request.mechanism)
    }

    pub(crate) async fn answer_handshake(
        &mut self,
        error: ErrorCode,
        mechanisms: Vec<StrBytes>,
    ) -> Result<(), Failure> {
        self.respond(
            &SaslHandshakeResponse::default()
                .with_error_code(error.code())
                .with_mechanisms(mechanisms),
        )
        .await
    }

    /// Reads the client's next SASL message.
    pub(crate) async fn receive(&mut self) -> Result<Bytes, Failure> {
        let mut frame = self.reader.next_exact(self.stream).await?;
        if self.is_bare {
            return Ok(frame);
        }
        let header = self.request.insert(decode_header(&mut frame)?);
        if header.api_key != ApiKey::SaslAuthenticate as i16 {
            return Err(Failure::UnexpectedApi(header.api_key));
        }
        Ok(decode_body::<SaslAuthenticateRequest>(header.api_version, frame)?.auth_bytes)
    }

    /// Reads a SASL message that must be empty. A [`FrameReader`] would refuse such a frame.
    pub(crate) async fn receive_empty(&mut self) -> Result<(), Failure> {
        let is_empty = match self.is_bare {
            true => self.stream.read_u32().await? == 0,
            false => self.receive().await?.is_empty(),
        };
        let malformed = SaslError::Malformed("the acknowledgement isn't empty");
        is_empty.then_some(()).ok_or(malformed.into())
    }

    pub(crate) fn end_bare_messages(&mut self) {
        self.has_ended = true;
    }

    /// Sends a SASL message to the client. Only the last message of a login carries the session's `lifetime`.
    pub(crate) async fn send(
        &mut self,
        message: &(impl AsRef<[u8]> + Sync + ?Sized),
        lifetime: Option<Duration>,
    ) -> Result<(), Failure> {
        if self.is_bare {
            if !self.has_ended {
                write_bare_frame(self.stream, message.as_ref()).await?;
            }
            return Ok(());
        }
        // A lifetime is sent as at least 1 ms, because 0 tells the client that its session never ends.
        let lifetime_ms = lifetime.map_or(0, |lifetime| lifetime.as_millis().max(1).try_into().unwrap_or(i64::MAX));
        let response = SaslAuthenticateResponse::default()
            .with_auth_bytes(Bytes::copy_from_slice(message.as_ref()))
            .with_session_lifetime_ms(lifetime_ms);
        self.respond(&response).await
    }

    /// Sends an error response to the client's last request. That request is a SaslAuthenticate, or an illegal second
    /// SaslHandshake.
    pub(crate) async fn refuse(&mut self, message: String) -> Result<(), Failure> {
        match self.request.as_ref().map(|request| ApiKey::try_from(request.api_key)) {
            Some(Ok(ApiKey::SaslHandshake)) => self.answer_handshake(ErrorCode::IllegalSaslState, Vec::new()).await,
            Some(Ok(ApiKey::SaslAuthenticate)) => {
                let response = SaslAuthenticateResponse::default()
                    .with_error_code(ErrorCode::SaslAuthenticationFailed.code())
                    .with_error_message(Some(StrBytes::from_string(message)));
                self.respond(&response).await
            }
            _ => Ok(()),
        }
    }

    async fn respond<T: Encodable + Message>(&mut self, response: &T) -> Result<(), Failure> {
        if let Some(request) = self.request.take() {
            let frame = encode_response(request.api_key, request.api_version, request.correlation_id, response)?;
            write_frame(&mut self.stream, frame).await?;
        }
        Ok(())
    }
}
