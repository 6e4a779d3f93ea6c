//! A small client: one connection, with one typed call at a time.
//!
//! The operator's commands and mirrors use it with Klamm and with Apache Kafka.
//!
//! Three checks detect a wrong peer: the limit on the frame size, the connection's first bytes, and the correlation id.
//! The decode guard then checks the response, so that a broken server can't make the codec allocate without a bound.

use std::io;
use std::pin::Pin;
use std::sync::Arc;
use std::task::{Context, Waker};
use std::time::Duration;

use bytes::{Buf, Bytes, BytesMut};
use futures::future::BoxFuture;
use tls::HandshakeError;
use tokio::io::{AsyncWriteExt, ReadBuf};
use tokio::time::{Instant, timeout_at};
use types::ErrorCode;
use wire::messages::{ApiVersionsRequest, RequestHeader};
use wire::protocol::{Encodable, Request, StrBytes};
use wire::{ApiKey, CUT_OFF_TAG, FrameError, FrameReader, FrameStep, NotKafka, OWN_USER_TAG, skip_tagged_fields};

use crate::call::api_name;
use crate::{ApiRange, Call, ClientError, ConnectError, Connector, Opened, OwnUser, Pipe, Reply, ResponseMemory};

/// The largest accepted response. Kafka's own clients have no limit. A Metadata response for a hundred thousand
/// partitions takes 10 MB.
const RESPONSE_BYTES_MAX: usize = 256 * 1024 * 1024;

/// The timeout to use if the requested one is so long that the deadline would overflow.
const TIMEOUT_MAX: Duration = Duration::from_secs(24 * 60 * 60);

/// The client's software name in `ApiVersions`.
pub const SOFTWARE_NAME: &str = "klamm";

/// A connection to a broker.
#[derive(Debug)]
pub struct Client {
    address: Arc<str>,
    connection: Connection,
    reader: FrameReader,
    memory: Option<Arc<dyn ResponseMemory>>,
    client_id: StrBytes,
    correlation_id: i32,
    ranges: Vec<ApiRange>,
    is_cut_off: bool,
    /// Whether the connection is unusable. The flag is set during each call, and stays set if the call fails or is
    /// cancelled.
    broken: bool,
    opened_at: Instant,
}

/// A response with its part of a [`ResponseMemory`].
struct Reserved {
    frame: Bytes,
    _room: Box<dyn Send>,
}

impl AsRef<[u8]> for Reserved {
    fn as_ref(&self) -> &[u8] {
        &self.frame
    }
}

#[derive(Debug)]
enum Connection {
    Socket(Opened, Connector),
    Given(Box<dyn Pipe>),
}

impl Connection {
    fn stream(&mut self) -> &mut dyn Pipe {
        match self {
            Self::Socket(opened, _) => &mut opened.stream,
            Self::Given(pipe) => pipe,
        }
    }
}

impl Client {
    /// Connects to `address` (`host:port`) and requests the supported versions. `timeout` applies to both together.
    ///
    /// # Errors
    /// A [`ClientError`] if connecting or the `ApiVersions` exchange fails or times out.
    pub async fn connect(address: &str, client_id: &str, timeout: Duration) -> Result<Self, ClientError> {
        Self::connect_with(&Connector::default(), address, client_id, timeout).await
    }

    /// Like [`Client::connect`], with the connector's TLS and SASL. The client logs in again before its SASL session
    /// expires.
    ///
    /// # Errors
    /// A [`ClientError`] if connecting, logging in or the `ApiVersions` exchange fails or times out.
    pub fn connect_with<'a>(
        connector: &'a Connector,
        address: &'a str,
        client_id: &'a str,
        timeout: Duration,
    ) -> BoxFuture<'a, Result<Self, ClientError>> {
        Box::pin(async move {
            let deadline = Deadline::after(timeout);
            let connection = match timeout_at(deadline.at, connector.open(address, client_id)).await {
                Ok(Ok(connection)) => connection,
                Ok(Err(ConnectError::Io(source))) => {
                    return Err(ClientError::Connect {
                        address: address.to_owned(),
                        source,
                    });
                }
                Ok(Err(error)) => return Err(error.into()),
                Err(_) => return Err(deadline.missed(address, "connect")),
            };
            Self::greet(
                Connection::Socket(connection, connector.clone()),
                address,
                client_id,
                deadline,
            )
            .await
        })
    }

    /// The address that was dialled.
    #[must_use]
    pub fn address(&self) -> &str {
        &self.address
    }

    /// The time since the connection was opened.
    #[must_use]
    pub fn age(&self) -> Duration {
        self.opened_at.elapsed()
    }

    /// Like [`Client::connect`], on a connection that is open already.
    ///
    /// # Errors
    /// A [`ClientError`] if the `ApiVersions` exchange fails or times out.
    pub async fn over(
        pipe: Box<dyn Pipe>,
        address: &str,
        client_id: &str,
        timeout: Duration,
    ) -> Result<Self, ClientError> {
        Self::greet(Connection::Given(pipe), address, client_id, Deadline::after(timeout)).await
    }

    /// Refuses responses of more than `bytes_max` from now on.
    pub fn limit_responses(&mut self, bytes_max: usize) {
        self.reader = FrameReader::new(bytes_max);
    }

    /// Reserves `memory` for each large response before it is read.
    #[must_use]
    pub fn within(mut self, memory: Arc<dyn ResponseMemory>) -> Self {
        self.memory = Some(memory);
        self
    }

    fn greet<'a>(
        connection: Connection,
        address: &'a str,
        client_id: &'a str,
        deadline: Deadline,
    ) -> BoxFuture<'a, Result<Self, ClientError>> {
        Box::pin(async move {
            let mut client = Self {
                address: address.into(),
                connection,
                reader: FrameReader::new(RESPONSE_BYTES_MAX),
                memory: None,
                client_id: StrBytes::from_string(client_id.to_owned()),
                correlation_id: 0,
                ranges: Vec::new(),
                is_cut_off: false,
                broken: false,
                opened_at: Instant::now(),
            };
            client.ranges = client.api_versions(deadline).await?;
            Ok(client)
        })
    }

    /// Whether a call can succeed: no earlier one has failed or was cancelled, and the broker hasn't closed the
    /// connection since.
    pub fn is_usable(&mut self) -> bool {
        let (mut context, mut byte) = (Context::from_waker(Waker::noop()), [0]);
        let stream = Pin::new(self.connection.stream());
        // A broker sends nothing between calls.
        self.broken = self.broken || stream.poll_read(&mut context, &mut ReadBuf::new(&mut byte)).is_ready();
        !self.broken
    }

    /// Whether the broker had no active controller at the last `ApiVersions` exchange. Only Klamm reports this.
    #[must_use]
    pub fn is_cut_off(&self) -> bool {
        self.is_cut_off
    }

    /// Repeats the `ApiVersions` exchange.
    ///
    /// # Errors
    /// As [`Client::call`].
    pub fn greet_again(&mut self, timeout: Duration) -> BoxFuture<'_, Result<(), ClientError>> {
        Box::pin(async move {
            self.ranges = self.api_versions(Deadline::after(timeout)).await?;
            Ok(())
        })
    }

    /// The APIs that the broker supports, in the order of its `ApiVersions` response.
    #[must_use]
    pub fn ranges(&self) -> &[ApiRange] {
        &self.ranges
    }

    /// The newest version of request `R` that both this client and the broker support, up to `version_max`.
    #[must_use]
    pub fn version_of<R: Request>(&self, version_max: i16) -> Option<i16> {
        ApiRange::of::<R>(version_max).newest_in(&self.ranges)
    }

    /// Sends a request in the newest common version, and waits for the response.
    ///
    /// # Errors
    /// See [`ClientError`]. If a call fails while sending or receiving, or is cancelled, the connection can't be used
    /// any more. Further calls return [`ClientError::Broken`].
    pub async fn call<R: Request + Sync>(
        &mut self,
        request: &R,
        timeout: Duration,
    ) -> Result<R::Response, ClientError> {
        self.send(Call::new(request, i16::MAX), timeout).await?.decode::<R>()
    }

    /// Like [`Client::call`], in a version up to `version_max`. The newest versions of some requests need data that the
    /// caller may not have, such as topic ids.
    ///
    /// # Errors
    /// As [`Client::call`].
    pub async fn call_up_to<R: Request + Sync>(
        &mut self,
        request: &R,
        version_max: i16,
        timeout: Duration,
    ) -> Result<R::Response, ClientError> {
        self.send(Call::new(request, version_max), timeout).await?.decode::<R>()
    }

    /// Like [`Client::call`], without the request's type.
    ///
    /// # Errors
    /// As [`Client::call`].
    pub fn send<'a>(&'a mut self, call: Call<'a>, timeout: Duration) -> BoxFuture<'a, Result<Reply, ClientError>> {
        Box::pin(async move {
            let Some(version) = call.api.newest_in(&self.ranges) else {
                return Err(ClientError::Unsupported {
                    address: self.address.to_string(),
                    api: api_name(call.api.key),
                    min: call.api.min,
                    max: call.api.max,
                });
            };
            self.exchange(call, version, Deadline::after(timeout)).await?.guarded()
        })
    }

    async fn api_versions(&mut self, deadline: Deadline) -> Result<Vec<ApiRange>, ClientError> {
        let request = ApiVersionsRequest::default()
            .with_client_software_name(StrBytes::from_static_str(SOFTWARE_NAME))
            .with_client_software_version(StrBytes::from_static_str(env!("CARGO_PKG_VERSION")));
        let newest = ApiRange::of::<ApiVersionsRequest>(i16::MAX).max;
        let reply = self.exchange(Call::new(&request, newest), newest, deadline).await?;
        if !is_unsupported_version(&reply.body) {
            return self.ranges_of(reply);
        }
        // A broker that doesn't support the requested version responds in version 0. The response contains the newest
        // `ApiVersions` version that the broker supports (KIP-511). Brokers before Kafka 2.4 omit it, so the client
        // retries with version 0.
        let fallback = Reply { version: 0, ..reply }
            .guarded()?
            .decode::<ApiVersionsRequest>()?;
        let range = fallback
            .api_keys
            .iter()
            .find(|range| range.api_key == ApiKey::ApiVersions as i16);
        let version = range.map_or(0, |range| range.max_version).clamp(0, newest);
        let request = if version >= 3 {
            request
        } else {
            ApiVersionsRequest::default()
        };
        let reply = self.exchange(Call::new(&request, version), version, deadline).await?;
        if is_unsupported_version(&reply.body) {
            return Err(ClientError::Refused {
                address: self.address.to_string(),
                error: ErrorCode::UnsupportedVersion,
            });
        }
        self.ranges_of(reply)
    }

    fn ranges_of(&mut self, reply: Reply) -> Result<Vec<ApiRange>, ClientError> {
        let response = reply.guarded()?.decode::<ApiVersionsRequest>()?;
        self.is_cut_off = response.unknown_tagged_fields.contains_key(&CUT_OFF_TAG);
        if let Connection::Socket(_, connector) = &self.connection
            && let Some(user) = response.unknown_tagged_fields.get(&OWN_USER_TAG)
            && let Some(user) = OwnUser::decode(user)
        {
            connector.note_user(&user)?;
        }
        match ErrorCode::from_code(response.error_code) {
            ErrorCode::None => Ok(response
                .api_keys
                .iter()
                .map(|range| ApiRange {
                    key: range.api_key,
                    min: range.min_version,
                    max: range.max_version,
                })
                .collect()),
            error => Err(ClientError::Refused {
                address: self.address.to_string(),
                error,
            }),
        }
    }

    /// Sends a request, and returns the body of the response. The decode guard hasn't checked it yet.
    async fn exchange(&mut self, call: Call<'_>, version: i16, deadline: Deadline) -> Result<Reply, ClientError> {
        if self.broken {
            return Err(ClientError::Broken {
                address: self.address.to_string(),
            });
        }
        self.correlation_id = self.correlation_id.wrapping_add(1);
        let frame = self.encode_request(call, version)?;
        let mut reply = Reply {
            body: self.send_and_receive(&frame, call.admits, deadline).await?,
            address: Arc::clone(&self.address),
            key: call.api.key,
            version,
        };
        let stripped = self.strip_header((call.response_header)(version), &mut reply.body);
        stripped.map_err(|reason| reply.undecodable(&reason))?;
        self.broken = false;
        Ok(reply)
    }

    async fn send_and_receive(
        &mut self,
        frame: &[u8],
        admits: Option<crate::Admits<'_>>,
        deadline: Deadline,
    ) -> Result<Bytes, ClientError> {
        self.broken = true;
        if let Connection::Socket(opened, connector) = &mut self.connection
            && opened.reauthenticate_at.is_some_and(|at| at <= Instant::now())
        {
            let login = timeout_at(
                deadline.at,
                connector.reauthenticate(&mut opened.stream, &opened.host, &self.client_id),
            );
            opened.reauthenticate_at = login.await.map_err(|_| deadline.missed(&self.address, "log in"))??;
        }
        let stream = &mut self.connection.stream();
        let send = async {
            stream.write_all(frame).await?;
            stream.flush().await
        };
        match timeout_at(deadline.at, send).await {
            Ok(Ok(())) => {}
            Ok(Err(source)) => {
                return Err(ClientError::Write {
                    address: self.address.to_string(),
                    source,
                });
            }
            Err(_) => return Err(deadline.missed(&self.address, "send")),
        }
        let (reader, memory) = (&mut self.reader, self.memory.as_deref());
        let allowed = if admits.is_some() || memory.is_some() {
            0
        } else {
            usize::MAX
        };
        let refused = |reason| FrameError::Io(io::Error::new(io::ErrorKind::OutOfMemory, reason));
        let receive = async {
            let bytes = match reader.next_within(stream, allowed).await? {
                FrameStep::Whole(frame) => return Ok(Some(frame)),
                FrameStep::Closed => return Ok(None),
                FrameStep::Needs { frame_bytes, .. } => frame_bytes,
            };
            match (admits, memory) {
                (Some(admits), _) if !admits(bytes) => Err(refused("out of memory".to_owned())),
                (None, Some(memory)) => {
                    let _room = memory.reserve(bytes).await.map_err(refused)?;
                    let frame = reader.next(stream).await?;
                    Ok(frame.map(|frame| Bytes::from_owner(Reserved { frame, _room })))
                }
                _ => reader.next(stream).await,
            }
        };
        let read = timeout_at(deadline.at, receive).await;
        let read = read.map_err(|_| deadline.missed(&self.address, "receive"))?;
        let address = || self.address.to_string();
        match read {
            Ok(Some(frame)) => Ok(frame),
            Ok(None) | Err(FrameError::Cut { .. }) => Err(ClientError::Closed { address: address() }),
            Err(FrameError::NotKafka(NotKafka::Tls)) => Err(ClientError::NeedsTls { address: address() }),
            Err(FrameError::NotKafka(protocol)) => Err(ClientError::NotKafka {
                address: address(),
                protocol,
            }),
            Err(FrameError::Io(error)) if HandshakeError::inside(&error).is_some() => {
                Err(ClientError::Security(error.into()))
            }
            Err(source) => Err(ClientError::Read {
                address: address(),
                source,
            }),
        }
    }

    fn encode_request(&self, call: Call<'_>, version: i16) -> Result<Bytes, ClientError> {
        let refuse = |reason: String| ClientError::Encode {
            api: api_name(call.api.key),
            version,
            reason,
        };
        let header = RequestHeader::default()
            .with_request_api_key(call.api.key)
            .with_request_api_version(version)
            .with_correlation_id(self.correlation_id)
            .with_client_id(Some(self.client_id.clone()));
        let mut frame = BytesMut::from([0; 4].as_slice());
        header
            .encode(&mut frame, (call.request_header)(version))
            .map_err(|error| refuse(error.to_string()))?;
        call.body
            .append_to(&mut frame, version)
            .map_err(|error| refuse(error.to_string()))?;
        let size = i32::try_from(frame.len() - 4).map_err(|_| refuse("it is larger than 2 GiB".to_owned()))?;
        if let Some(prefix) = frame.first_chunk_mut::<4>() {
            *prefix = size.to_be_bytes();
        }
        Ok(frame.freeze())
    }

    fn strip_header(&self, header_version: i16, body: &mut Bytes) -> Result<(), String> {
        let correlation_id = body.try_get_i32().map_err(|_| "no header")?;
        if correlation_id != self.correlation_id {
            let expected = self.correlation_id;
            return Err(format!("correlation id {correlation_id}, expected {expected}"));
        }
        if header_version >= 1 {
            skip_tagged_fields(body).ok_or("truncated tagged fields in the header")?;
        }
        Ok(())
    }
}

/// The time by which a call must end, and the timeout from which that time was computed.
#[derive(Clone, Copy)]
struct Deadline {
    at: Instant,
    timeout: Duration,
}

impl Deadline {
    fn after(timeout: Duration) -> Self {
        let now = Instant::now();
        Self {
            at: now.checked_add(timeout).unwrap_or(now + TIMEOUT_MAX),
            timeout,
        }
    }

    fn missed(self, address: &str, step: &'static str) -> ClientError {
        ClientError::Timeout {
            address: address.to_owned(),
            step,
            timeout: self.timeout,
        }
    }
}

/// Whether an `ApiVersions` response has the error `UNSUPPORTED_VERSION`. The error code is the first field in every
/// version.
fn is_unsupported_version(body: &Bytes) -> bool {
    let mut start: &[u8] = body;
    start
        .try_get_i16()
        .is_ok_and(|code| code == ErrorCode::UnsupportedVersion.code())
}

#[cfg(test)]
#[path = "client_tests.rs"]
mod tests;
