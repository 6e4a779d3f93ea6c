//! Free ports for nodes that are restarted with the same ports.
//!
//! The ports are below the ephemeral range, which starts at 32768. The kernel could give a port in that range to a
//! client while the node is down. The node then couldn't start again.

use std::net::{Ipv4Addr, TcpListener};
use std::sync::atomic::{AtomicU32, Ordering};

use anyhow::bail;

const FIRST: u32 = 15_000;
const COUNT: u32 = 17_000;
static NEXT: AtomicU32 = AtomicU32::new(0);

/// Finds `count` free ports on 127.0.0.1. The ports are all different, because each stays bound until the last one is
/// found. Another process may bind one of them before the node does.
///
/// # Errors
/// Fewer than `count` ports are free.
pub fn free_ports(count: usize) -> anyhow::Result<Vec<u16>> {
    // Parallel processes start their search at different ports.
    let own = std::process::id().wrapping_mul(7919);
    let mut held = Vec::new();
    for _ in 0..COUNT {
        if held.len() == count {
            break;
        }
        let place = own.wrapping_add(NEXT.fetch_add(1, Ordering::Relaxed)) % COUNT;
        let port = u16::try_from(FIRST + place)?;
        if let Ok(listener) = TcpListener::bind((Ipv4Addr::LOCALHOST, port)) {
            held.push((port, listener));
        }
    }
    if held.len() < count {
        bail!("fewer than {count} ports are free");
    }
    Ok(held.into_iter().map(|(port, _)| port).collect())
}
