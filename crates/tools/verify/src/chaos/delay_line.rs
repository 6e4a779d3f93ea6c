//! Delays the packets that iptables sends to queue 0 of a network namespace.
//!
//! The kernel holds each packet until this thread accepts it (NFQUEUE). That works on kernels without netem, too. The
//! messages are those of `linux/netfilter/nfnetlink_queue.h`.

use std::collections::VecDeque;
use std::fs::File;
use std::io::{self, Read as _};
use std::sync::{Arc, Weak};
use std::time::{Duration, Instant};

use socket2::{Socket, Type};

/// The delay in each direction.
const DELAY: Duration = Duration::from_millis(200);
/// A packet is late by at most this time.
const TICK: Duration = Duration::from_millis(5);
/// The kernel drops packets beyond this number.
const PACKETS_MAX: u32 = 65_536;

const AF_NETLINK: i32 = 16;
const NETLINK_NETFILTER: i32 = 12;
const NLM_F_REQUEST: u16 = 1;
const NLM_F_ACK: u16 = 4;
const MSG_PACKET: u16 = 0x300;
const MSG_CONFIG: u16 = 0x302;
const MSG_VERDICT_BATCH: u16 = 0x303;
/// Attributes with their values: bind the queue, and report packets without their content.
const BIND: (u16, &[u8]) = (1, &[1, 0, 0, 0]);
const COPY_META: (u16, &[u8]) = (2, &[0, 0, 0, 0, 1, 0, 0, 0]);
const CFG_QUEUE_MAXLEN: u16 = 3;
const VERDICT_HDR: u16 = 2;
const NF_ACCEPT: [u8; 4] = [0, 0, 0, 1];

/// The thread ends when this value is dropped.
#[derive(Debug)]
pub(super) struct DelayLine {
    _socket: Arc<Socket>,
}

impl DelayLine {
    pub(super) fn start(namespace: &str) -> io::Result<Self> {
        let namespace = File::open(format!("/run/netns/{namespace}"))?;
        // A socket stays in the namespace of the thread that has opened it.
        let opened = std::thread::Builder::new()
            .spawn(move || platform::enter_network_namespace(&namespace).and_then(|()| open()))?;
        let socket = Arc::new(opened.join().map_err(|_| io::Error::other("a thread panicked"))??);
        let held = Arc::downgrade(&socket);
        std::thread::Builder::new()
            .name("delay".to_owned())
            .spawn(move || run(&held))?;
        Ok(Self { _socket: socket })
    }
}

fn open() -> io::Result<Socket> {
    let mut socket = Socket::new(AF_NETLINK.into(), Type::DGRAM, Some(NETLINK_NETFILTER.into()))?;
    socket.set_recv_buffer_size(8 << 20)?;
    socket.set_read_timeout(Some(TICK))?;
    socket.send(&message(
        MSG_CONFIG,
        NLM_F_ACK,
        &[BIND, COPY_META, (CFG_QUEUE_MAXLEN, &PACKETS_MAX.to_be_bytes())],
    ))?;
    // The kernel has answered during the send. The answer has a header, and then 0 or a negative error number.
    let mut answer = [0; 20];
    socket.read_exact(&mut answer)?;
    let [.., a, b, c, d] = answer;
    match i32::from_ne_bytes([a, b, c, d]) {
        0 => Ok(socket),
        error => Err(io::Error::from_raw_os_error(-error)),
    }
}

fn run(socket: &Weak<Socket>) {
    let mut held = VecDeque::new();
    while let Some(socket) = socket.upgrade() {
        // A report's first attribute begins with the packet's id, and the read discards the rest. An error is the
        // timeout, or an overflow in which the kernel has dropped packets.
        let mut report = [0; 28];
        if (&*socket).read_exact(&mut report).is_ok() && report[4..6] == MSG_PACKET.to_ne_bytes() {
            let [.., a, b, c, d] = report;
            held.push_back((Instant::now() + DELAY, [a, b, c, d]));
        }
        let now = Instant::now();
        let due = held.partition_point(|(at, _)| *at <= now);
        if let Some((_, id)) = held.drain(..due).next_back() {
            // A verdict covers all earlier packets, so the next one makes up for a failed one.
            let _ = socket.send(&message(
                MSG_VERDICT_BATCH,
                0,
                &[(VERDICT_HDR, [NF_ACCEPT, id].as_flattened())],
            ));
        }
    }
}

/// A request for queue 0. Each value's length must be a multiple of 4.
fn message(kind: u16, flags: u16, attributes: &[(u16, &[u8])]) -> Vec<u8> {
    let mut rest = [kind.to_ne_bytes(), (NLM_F_REQUEST | flags).to_ne_bytes()].concat();
    // The sequence number, the sender, the address family and the queue.
    rest.extend([0; 12]);
    for (attribute, value) in attributes {
        rest.extend((4 + value.len() as u16).to_ne_bytes());
        rest.extend(attribute.to_ne_bytes());
        rest.extend(*value);
    }
    [&(4 + rest.len() as u32).to_ne_bytes()[..], &rest].concat()
}
