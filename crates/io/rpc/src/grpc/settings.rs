//! The limits and timeouts of gRPC connections.
//!
//! Each setting follows from a measurement or a failure:
//! - The HTTP/2 windows are 8 MiB per stream and 16 MiB per connection. Bulk transfers are ten times slower with the
//!   default of 64 KiB.
//! - Frames are up to 1 MiB, and TCP_NODELAY is set.
//! - Keep-alive pings are also sent on idle connections. Without them, a call on a half-open connection would never
//!   end.
//! - A message can be as large as the largest record batch. tonic's default limit is 4 MiB.
//! - Control messages, replication at the log end, and followers that catch up use separate connections. h2 has one
//!   lock for each connection, and bulk transfers must not delay a Raft vote.

use std::time::Duration;

/// The flow-control window of one stream.
pub(super) const STREAM_WINDOW_BYTES: u32 = 8 << 20;
/// The flow-control window of one connection.
pub(super) const CONNECTION_WINDOW_BYTES: u32 = 16 << 20;
/// The largest HTTP/2 frame.
pub(super) const FRAME_BYTES: u32 = 1 << 20;
/// Maximum number of concurrent calls and streams on one connection. The calling node queues further calls. Any client
/// can connect to a PLAINTEXT listener, so its use of resources must be bounded. This limit does that, together with
/// `HEADER_LIST_BYTES`, `PENDING_RESETS` and `HANDSHAKE_DEADLINE`.
pub(super) const CONCURRENT_STREAMS: u32 = 128;
/// The size limit for the HTTP/2 headers of one call. Klamm's own headers take a few hundred bytes.
pub(super) const HEADER_LIST_BYTES: u32 = 16 << 10;
/// Maximum number of streams that a client can open and reset before the server handles them ("rapid reset"). With
/// more, the connection is closed.
pub(super) const PENDING_RESETS: usize = 20;
/// A client must send the HTTP/2 preface within this time.
pub(super) const HANDSHAKE_DEADLINE: Duration = Duration::from_secs(5);
/// Maximum number of connections from other nodes: five from each of a thousand nodes. Each connection can use memory
/// for streams and flow-control windows. `max.connections` doesn't bound that memory, because it is meant for clients
/// and is unlimited by default.
pub(super) const NODE_CONNECTIONS: usize = 5_120;
/// The size limit for a request. Only requests with metadata log entries are large. A leader sends partition records in
/// responses, not in requests.
pub(super) const REQUEST_BYTES: usize = 16 << 20;
/// The size limit for a probe, with its padding and its report.
pub(super) const PROBE_BYTES: usize = 32 << 10;
/// The size limit for a gRPC message. Replication messages with partition records have a higher limit, `PUSHES_BYTES`.
pub(super) const MESSAGE_BYTES: usize = 64 << 20;
/// The largest message in which a leader pushes records to a follower. A Produce request is at most 2 GiB, because its
/// size is an `i32`. So every accepted batch fits, together with the records of other partitions.
pub const PUSHES_BYTES: usize = (2 << 30) + (16 << 20);
/// How often a gRPC client pings its server. The interval is short, so that a node quickly detects a dead peer and can
/// try another peer.
pub(super) const KEEP_ALIVE_INTERVAL: Duration = Duration::from_secs(2);
/// How often a gRPC server pings its clients, to free the resources of dead ones. These pings don't decide whether a
/// node is alive: heartbeats and acknowledgements do.
pub(super) const SERVER_KEEP_ALIVE_INTERVAL: Duration = Duration::from_secs(10);
/// A connection is closed if a keep-alive ping isn't answered within this time.
pub(super) const KEEP_ALIVE_TIMEOUT: Duration = Duration::from_secs(4);
/// The timeout for opening a connection.
pub(super) const CONNECT_TIMEOUT: Duration = Duration::from_secs(1);
