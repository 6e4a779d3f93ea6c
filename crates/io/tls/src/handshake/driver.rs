//! Drives a TLS handshake. Socket I/O runs in the caller's task, and the cryptography on a handshake thread (`Lane`).

use rustls::client::{ClientConnectionData, UnbufferedClientConnection};
use rustls::pki_types::CertificateDer;
use rustls::server::{ServerConnectionData, UnbufferedServerConnection};
use rustls::unbuffered::{ConnectionState, EncodeError, EncodeTlsData, UnbufferedStatus};
use rustls::{AlertDescription, CommonState, Error, ExtractedSecrets};
use tokio::io::AsyncWriteExt as _;
use tokio::net::TcpStream;

use super::Lane;
use super::socket::{receive, refuse};
use crate::stream::{KeySchedule, whole_record};
use crate::{HandshakeError, Stream};

/// The methods that the client and the server of rustls have in common.
pub(crate) trait Side: Send + 'static {
    type Data;
    fn state(&self) -> &CommonState;
    fn process<'c, 'i>(&'c mut self, records: &'i mut [u8]) -> UnbufferedStatus<'c, 'i, Self::Data>;
    fn into_keys(self) -> Result<(ExtractedSecrets, KeySchedule), Error>;
}

impl Side for UnbufferedServerConnection {
    type Data = ServerConnectionData;

    fn state(&self) -> &CommonState {
        self
    }

    fn process<'c, 'i>(&'c mut self, records: &'i mut [u8]) -> UnbufferedStatus<'c, 'i, Self::Data> {
        self.process_tls_records(records)
    }

    fn into_keys(self) -> Result<(ExtractedSecrets, KeySchedule), Error> {
        self.dangerous_into_kernel_connection()
            .map(|(secrets, rest)| (secrets, KeySchedule::Server(rest)))
    }
}

impl Side for UnbufferedClientConnection {
    type Data = ClientConnectionData;

    fn state(&self) -> &CommonState {
        self
    }

    fn process<'c, 'i>(&'c mut self, records: &'i mut [u8]) -> UnbufferedStatus<'c, 'i, Self::Data> {
        self.process_tls_records(records)
    }

    fn into_keys(self) -> Result<(ExtractedSecrets, KeySchedule), Error> {
        self.dangerous_into_kernel_connection()
            .map(|(secrets, rest)| (secrets, KeySchedule::Client(rest)))
    }
}

/// A running TLS handshake. rustls gets one TLS record at a time, so that it doesn't consume the application data that
/// follows the handshake.
pub(crate) struct Handshake<S> {
    side: S,
    received: Vec<u8>,
    /// The number of bytes at the start of `received` that rustls has consumed.
    discarded: usize,
    /// The number of bytes at the start of `received` that were passed to rustls.
    offered: usize,
    to_send: Vec<u8>,
    failure: Option<Error>,
}

impl<S: Side> Handshake<S> {
    /// Runs a TLS handshake over `tcp` to its end. `begin` creates the rustls client or server connection.
    pub(crate) async fn run(
        tcp: &mut TcpStream,
        lane: Lane,
        received: Vec<u8>,
        begin: impl FnOnce() -> Result<S, Error> + Send + 'static,
    ) -> Result<Box<Self>, HandshakeError> {
        // Set TCP_NODELAY. Otherwise Nagle's algorithm would delay the first request until the peer has acknowledged
        // the last message of the handshake.
        tcp.set_nodelay(true).map_err(HandshakeError::interrupted)?;
        let first_step = move || {
            let side = begin().map_err(HandshakeError::from_rustls)?;
            Ok(Box::new(Self {
                side,
                received,
                discarded: 0,
                offered: 0,
                to_send: Vec::new(),
                failure: None,
            })
            .step())
        };
        let mut this = lane.run(first_step).await.flatten()?;
        loop {
            let to_send = std::mem::take(&mut this.to_send);
            if let Some(error) = this.failure.take() {
                refuse(tcp, &to_send).await;
                return Err(HandshakeError::from_rustls(error));
            }
            tcp.write_all(&to_send).await.map_err(HandshakeError::interrupted)?;
            if !this.side.state().is_handshaking() {
                return Ok(this);
            }
            while whole_record(&this.received[this.offered..]) == Ok(None) {
                receive(tcp, &mut this.received).await?;
            }
            this = lane.run(move || this.step()).await?;
        }
    }

    pub(crate) fn peer_certificates(&self) -> Option<Vec<CertificateDer<'static>>> {
        self.side
            .state()
            .peer_certificates()
            .filter(|chain| !chain.is_empty())
            .map(<[_]>::to_vec)
    }

    pub(crate) fn into_stream(self, tcp: TcpStream) -> Result<Stream, HandshakeError> {
        let (secrets, schedule) = self.side.into_keys().map_err(HandshakeError::from_rustls)?;
        Stream::encrypted(tcp, secrets, schedule, &self.received[self.offered..]).map_err(HandshakeError::interrupted)
    }

    fn step(mut self: Box<Self>) -> Box<Self> {
        self.failure = self.process_records().err();
        // Collect the bytes that rustls still has to send. After a failure, they are the TLS alert for the peer.
        while self.side.state().wants_write() && self.process_once() == Ok(true) {}
        self
    }

    fn process_records(&mut self) -> Result<(), Error> {
        loop {
            while self.process_once()? {}
            if !self.side.state().is_handshaking() {
                return Ok(());
            }
            match whole_record(&self.received[self.offered..])? {
                Some(length) => self.offered += length,
                None => return Ok(()),
            }
        }
    }

    /// Lets rustls take one step on the records that it was given. Returns whether it has more to do.
    fn process_once(&mut self) -> Result<bool, Error> {
        let status = self.side.process(&mut self.received[self.discarded..self.offered]);
        self.discarded += status.discard;
        match status.state? {
            ConnectionState::EncodeTlsData(mut data) => append(&mut data, &mut self.to_send)?,
            ConnectionState::TransmitTlsData(data) => data.done(),
            ConnectionState::BlockedHandshake | ConnectionState::WriteTraffic(_) => return Ok(false),
            ConnectionState::PeerClosed | ConnectionState::Closed => {
                return Err(Error::AlertReceived(AlertDescription::CloseNotify));
            }
            _ => return Err(Error::HandshakeNotComplete),
        }
        Ok(true)
    }
}

fn append<Data>(data: &mut EncodeTlsData<'_, Data>, bytes: &mut Vec<u8>) -> Result<(), Error> {
    let start = bytes.len();
    if let Err(EncodeError::InsufficientSize(size)) = data.encode(&mut []) {
        bytes.resize(start + size.required_size, 0);
    }
    data.encode(&mut bytes[start..])
        .map(drop)
        .map_err(|error| Error::General(error.to_string()))
}
