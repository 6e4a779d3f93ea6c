//! The kinds of calls that brokers send each other over a stream.

use std::fmt::Debug;
use std::time::Duration;

use futures::future::BoxFuture;
use rpc::proto::{PeerHeader, SchemaCall, SchemaReply, ShareCall, ShareReply, TransactionCall, TransactionReply};
use rpc::{Link, Network, NetworkError, PeerAddress};

/// A kind of call. Its reply repeats the call's id, and has one of Kafka's error codes.
pub trait PeerCall: Debug + Send + Sized + 'static {
    /// The answer to a call.
    type Reply: Debug + Default + Send + 'static;

    /// What the calls are about, for the log.
    const SUBJECT: &'static str;

    /// Opens a stream for these calls.
    fn open<'a>(network: &'a dyn Network, to: &'a PeerAddress, deadline: Duration) -> Opening<'a, Self>;

    /// The call's id, and its header. Only the first call of a stream has a header.
    fn envelope(&mut self) -> (&mut u64, &mut Option<PeerHeader>);

    /// The id of the call that a reply answers, and the reply's error code.
    fn reply_envelope(reply: &mut Self::Reply) -> (&mut u64, &mut i32);
}

type Opening<'a, Call> = BoxFuture<'a, Result<Link<Call, <Call as PeerCall>::Reply>, NetworkError>>;

impl PeerCall for TransactionCall {
    type Reply = TransactionReply;
    const SUBJECT: &'static str = "transactions";

    fn open<'a>(network: &'a dyn Network, to: &'a PeerAddress, deadline: Duration) -> Opening<'a, Self> {
        network.transactions(to, deadline)
    }

    fn envelope(&mut self) -> (&mut u64, &mut Option<PeerHeader>) {
        (&mut self.call_id, &mut self.header)
    }

    fn reply_envelope(reply: &mut TransactionReply) -> (&mut u64, &mut i32) {
        (&mut reply.call_id, &mut reply.error_code)
    }
}

impl PeerCall for ShareCall {
    type Reply = ShareReply;
    const SUBJECT: &'static str = "share groups";

    fn open<'a>(network: &'a dyn Network, to: &'a PeerAddress, deadline: Duration) -> Opening<'a, Self> {
        network.shares(to, deadline)
    }

    fn envelope(&mut self) -> (&mut u64, &mut Option<PeerHeader>) {
        (&mut self.call_id, &mut self.header)
    }

    fn reply_envelope(reply: &mut ShareReply) -> (&mut u64, &mut i32) {
        (&mut reply.call_id, &mut reply.error_code)
    }
}

impl PeerCall for SchemaCall {
    type Reply = SchemaReply;
    const SUBJECT: &'static str = "schemas";

    fn open<'a>(network: &'a dyn Network, to: &'a PeerAddress, deadline: Duration) -> Opening<'a, Self> {
        network.schemas(to, deadline)
    }

    fn envelope(&mut self) -> (&mut u64, &mut Option<PeerHeader>) {
        (&mut self.call_id, &mut self.header)
    }

    fn reply_envelope(reply: &mut SchemaReply) -> (&mut u64, &mut i32) {
        (&mut reply.call_id, &mut reply.error_code)
    }
}
