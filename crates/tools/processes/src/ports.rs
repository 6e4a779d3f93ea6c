//! Free ports for nodes that are restarted with the same ports.
//!
//! The ports are below the ephemeral range, which starts at 32768. The kernel could give a port in that range to a
//! client while the node is down. The node then couldn't start again.
//!
//! For the same reason, a process takes its ports from blocks that it has claimed until its end. The claim is a UDP
//! socket on the block's first port. So two clusters on one machine never get the same port.

use std::net::{Ipv4Addr, UdpSocket};
use std::ops::Range;
use std::sync::{Mutex, PoisonError};

use anyhow::Context as _;

const FIRST: u16 = 15_000;
const BLOCKS: u16 = 340;
const BLOCK_PORTS: u16 = 50;

static CLAIMS: Mutex<Claims> = Mutex::new(Claims::NONE);

/// Finds `count` free ports on 127.0.0.1. No other call returns them while this process runs, not even in another
/// process. A program that doesn't use this function may still bind one of them before the node does.
///
/// # Errors
/// Fewer than `count` ports are free.
pub fn free_ports(count: usize) -> anyhow::Result<Vec<u16>> {
    let mut claims = CLAIMS.lock().unwrap_or_else(PoisonError::into_inner);
    let ports: Option<Vec<u16>> = (0..count).map(|_| claims.free_port()).collect();
    ports.with_context(|| format!("fewer than {count} ports are free"))
}

/// Claims the ports that start at a usual port, such as 9092, until this process ends. Returns false if they are claimed.
pub(crate) fn claim(first: u16) -> bool {
    let mut claims = CLAIMS.lock().unwrap_or_else(PoisonError::into_inner);
    let socket = UdpSocket::bind((Ipv4Addr::LOCALHOST, first));
    socket.map(|socket| claims.sockets.push(socket)).is_ok()
}

/// The blocks of one process.
struct Claims {
    sockets: Vec<UdpSocket>,
    /// The rest of the newest block.
    unused: Range<u16>,
}

impl Claims {
    const NONE: Self = Self {
        sockets: Vec::new(),
        unused: 0..0,
    };

    fn free_port(&mut self) -> Option<u16> {
        let is_free = |port: &u16| platform::bind_loopback(*port).is_ok();
        loop {
            if let Some(port) = self.unused.find(is_free) {
                return Some(port);
            }
            self.claim_block()?;
        }
    }

    fn claim_block(&mut self) -> Option<()> {
        // Processes start at different blocks. Otherwise clients of a cluster that has just ended would reach the next.
        let own = u16::try_from(std::process::id() % u32::from(BLOCKS)).ok()?;
        let mut firsts = (0..BLOCKS).map(|block| FIRST + (own + block) % BLOCKS * BLOCK_PORTS);
        let (first, socket) =
            firsts.find_map(|first| Some((first, UdpSocket::bind((Ipv4Addr::LOCALHOST, first)).ok()?)))?;
        self.sockets.push(socket);
        self.unused = first..first + BLOCK_PORTS;
        Some(())
    }
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeSet;

    use super::*;

    #[test]
    fn two_processes_get_different_ports_although_no_node_has_bound_them() {
        let (mut one, mut other) = (Claims::NONE, Claims::NONE);
        let pairs = (0..2 * BLOCK_PORTS).flat_map(|_| [one.free_port().unwrap(), other.free_port().unwrap()]);
        assert_eq!(pairs.collect::<BTreeSet<u16>>().len(), usize::from(4 * BLOCK_PORTS));
    }
}
