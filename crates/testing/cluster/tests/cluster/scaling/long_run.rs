//! Memory and open files stay level through 100,000 metadata changes and a million short connections.
//!
//! `KLAMM_LONG_RUN_CHANGES` sets another number of changes. The requests are written by hand, because a client library
//! would take more CPU than the nodes.

use std::fs;
use std::net::{Ipv4Addr, SocketAddr};
use std::ops::Range;
use std::time::Duration;

use anyhow::{Result, ensure};
use cluster::{ClusterBuilder, Node, TopicSpec, wait_until};
use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _};
use tokio::net::{TcpSocket, TcpStream};
use tokio::task::JoinSet;
use tokio::time::timeout;

const SECONDS: u64 = 60;
const CONNECTIONS_PER_CHANGE: u32 = 10;
/// After this many changes, a topic is created and deleted.
const CHANGES_PER_TOPIC: u32 = 100;
/// The index of the Raft log grows until the second snapshot, and the allocator keeps some pages. In a full run, this
/// is 45 bytes for a change, or 14 for a connection.
const GROWTH_KIB_MAX: u64 = 4_000;
const GROWTH_FILES_MAX: usize = 8;
const ONE: &[u8] = &[0, 0, 0, 1];
const TIMEOUT_MS: &[u8] = &30_000_i32.to_be_bytes();

#[derive(Debug, Clone, Copy)]
struct Usage {
    private_kib: u64,
    files: usize,
}

#[test]
#[ignore = "takes minutes"]
fn memory_and_open_files_stay_level() {
    let changes: u32 =
        std::env::var_os("KLAMM_LONG_RUN_CHANGES").map_or(100_000, |text| text.to_string_lossy().parse().unwrap());
    let cluster = ClusterBuilder::new(3)
        .property("log.segment.delete.delay.ms", "0")
        .start()
        .unwrap();
    for node in cluster.nodes() {
        cluster
            .create_topic(&TopicSpec::new(&format!("t{}", node.id()), 1, 3))
            .unwrap();
    }
    let runtime = tokio::runtime::Builder::new_current_thread()
        .enable_all()
        .build()
        .unwrap();
    let usages = || Vec::from_iter(cluster.nodes().iter().map(usage));
    let (mut first, share) = (None, changes.div_ceil(30));
    for tenth in 0..10 {
        let mut clients = JoinSet::new();
        for (turn, node) in (3 * tenth..).zip(cluster.nodes()) {
            let work = work(
                node.address().parse().unwrap(),
                format!("t{}", node.id()),
                turn * share..(turn + 1) * share,
            );
            clients.spawn_on(work, runtime.handle());
        }
        runtime
            .block_on(clients.join_all())
            .into_iter()
            .for_each(Result::unwrap);
        println!("{} changes: {:?}", 3 * share * (tenth + 1), usages());
        let first = first.get_or_insert_with(usages);
        // The nodes may not have seen the end of the last connections yet.
        wait_until("memory and open files to be level", 10, || {
            for (first, now) in first.iter().zip(usages()) {
                let is_level = now.private_kib <= first.private_kib + GROWTH_KIB_MAX
                    && now.files <= first.files + GROWTH_FILES_MAX;
                ensure!(is_level, "a node has grown from {first:?} to {now:?}");
            }
            Ok(Some(()))
        })
        .unwrap();
    }
    let committed = cluster.describe().unwrap()["metadataHighWatermark"].as_u64().unwrap();
    println!("{committed} entries in the metadata log");
    // The changes of the three clients may share an entry.
    assert!(committed >= u64::from(changes / 3));
}

fn usage(node: &Node) -> Usage {
    let process = format!("/proc/{}", node.pid().unwrap());
    let status = fs::read_to_string(format!("{process}/status")).unwrap();
    let private = status.lines().find_map(|line| line.strip_prefix("RssAnon:")).unwrap();
    Usage {
        private_kib: private.trim_end_matches("kB").trim().parse().unwrap(),
        files: fs::read_dir(format!("{process}/fd")).unwrap().count(),
    }
}

async fn work(broker: SocketAddr, topic: String, changes: Range<u32>) -> Result<()> {
    let mut admin = TcpStream::connect(broker).await?;
    for number in changes {
        // IncrementalAlterConfigs: the resource type 2 is a topic, and the operation 0 sets a key.
        let value = text(&format!("1{number:09}"));
        let body = [ONE, &[2], &text(&topic), ONE, &text("retention.ms"), &[0], &value, &[0]].concat();
        change(&mut admin, (44, 0), &body, 0).await?;
        if number.is_multiple_of(CHANGES_PER_TOPIC) {
            let name = text(&format!("short-{number}"));
            // CreateTopics with one partition and three replicas, then DeleteTopics.
            let body = [ONE, &name, ONE, &[0, 3], &[0; 8], TIMEOUT_MS, &[0]].concat();
            change(&mut admin, (19, 2), &body, name.len()).await?;
            change(&mut admin, (20, 1), &[ONE, &name, TIMEOUT_MS].concat(), name.len()).await?;
        }
        for connection in 0..CONNECTIONS_PER_CHANGE {
            visit(broker, number * CONNECTIONS_PER_CHANGE + connection).await?;
        }
    }
    Ok(())
}

/// Sends a change of one item. Its error code is at `code_at` in the item's result.
async fn change(stream: &mut TcpStream, api: (i16, i16), body: &[u8], code_at: usize) -> Result<()> {
    let response = call(stream, &frame(api, "admin", body)).await?;
    // The correlation id, the throttle time and the number of results come first.
    ensure!(
        response[12 + code_at..].starts_with(&[0, 0]),
        "{api:?}: {}",
        response.escape_ascii()
    );
    Ok(())
}

/// A connection with a loopback address and a client id of its own. Connections end in four ways.
async fn visit(broker: SocketAddr, number: u32) -> Result<()> {
    let socket = TcpSocket::new_v4()?;
    socket.bind((Ipv4Addr::from(0x7f01_0000 + number % (1 << 23)), 0).into())?;
    // A reset leaves no socket in TIME_WAIT. Thousands of these would slow down each bind.
    if !number.is_multiple_of(9) {
        socket.set_zero_linger()?;
    }
    let mut stream = socket.connect(broker).await?;
    let client = format!("client-{number}");
    let metadata = frame((3, 4), &client, &[ONE, &text(&client), &[0]].concat());
    match number % 4 {
        0 => {}
        1 => stream.write_all(&metadata[..20]).await?,
        2 => drop(call(&mut stream, &metadata).await?),
        _ => {
            call(&mut stream, &frame((18, 0), &client, &[])).await?;
            stream.write_all(&metadata).await?;
        }
    }
    Ok(())
}

async fn call(stream: &mut TcpStream, frame: &[u8]) -> Result<Vec<u8>> {
    stream.write_all(frame).await?;
    let size = timeout(Duration::from_secs(SECONDS), stream.read_u32()).await??;
    let mut response = vec![0; size as usize];
    stream.read_exact(&mut response).await?;
    Ok(response)
}

fn frame((key, version): (i16, i16), client: &str, body: &[u8]) -> Vec<u8> {
    let request = [&key.to_be_bytes(), &version.to_be_bytes(), ONE, &text(client), body].concat();
    [&u32::try_from(request.len()).unwrap().to_be_bytes(), &request[..]].concat()
}

fn text(text: &str) -> Vec<u8> {
    [&u16::try_from(text.len()).unwrap().to_be_bytes(), text.as_bytes()].concat()
}
