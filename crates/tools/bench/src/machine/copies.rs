//! The copies that a partition's bytes need, without a protocol, checks or acknowledgements.
//!
//! ```text
//! produce:  client → socket → leader → file
//!                                    → socket → follower → file     (for each follower)
//! consume:  the leader's file → socket → client
//! disk:     a writer → file, with syncs                             (for each replica)
//! ```
//!
//! Each party is a thread that owns its sockets. If it fails, they close, and the other threads end, too.

use std::fs::File;
use std::io::{self, Read as _, Write as _};
use std::net::{Ipv4Addr, TcpListener, TcpStream};
use std::path::Path;

use anyhow::{Context as _, Result, anyhow};

/// A plain writer syncs after so many bytes.
const SYNC_BYTES: u64 = 4 << 20;

/// The work of one thread.
pub(super) type Party<'a> = Box<dyn FnOnce() -> io::Result<()> + Send + 'a>;

/// The files of one partition. They have no names, so they vanish however the process ends.
pub(super) struct Replicas {
    leader: File,
    followers: Vec<File>,
}

impl Replicas {
    pub(super) fn create(directory: &Path, count: u32) -> Result<Self> {
        let create = || {
            tempfile::tempfile_in(directory).with_context(|| format!("can't create a file in {}", directory.display()))
        };
        Ok(Self {
            leader: create()?,
            followers: (1..count).map(|_| create()).collect::<Result<_>>()?,
        })
    }

    /// The parties that write `batch` to every file, `times` times. Receivers precede their senders, so that the first
    /// error is the cause of the others.
    pub(super) fn produce<'a>(&'a self, batch: &'a [u8], times: u64) -> Result<Vec<Party<'a>>> {
        let (mut parties, mut followers) = (Vec::new(), Vec::new());
        for file in &self.followers {
            let (sending, receiving) = loopback()?;
            followers.push(sending);
            parties.push(replica(receiving, file, Vec::new(), batch.len(), times));
        }
        let (mut client, leader) = loopback()?;
        parties.push(replica(leader, &self.leader, followers, batch.len(), times));
        parties.push(Box::new(move || (0..times).try_for_each(|_| client.write_all(batch))));
        Ok(parties)
    }

    /// One party for each file, which writes `batch` to it `times` times, and syncs as it goes.
    pub(super) fn write_synced<'a>(&'a self, batch: &'a [u8], times: u64) -> Vec<Party<'a>> {
        let per_sync = SYNC_BYTES.div_ceil(batch.len() as u64);
        let writer = |mut file: &'a File| -> Party<'a> {
            Box::new(move || {
                for number in 1..=times {
                    file.write_all(batch)?;
                    if number.is_multiple_of(per_sync) || number == times {
                        file.sync_data()?;
                    }
                }
                Ok(())
            })
        };
        std::iter::once(&self.leader)
            .chain(&self.followers)
            .map(writer)
            .collect()
    }

    /// The parties that read `times` batches from the leader's file.
    pub(super) fn consume(&self, batch_bytes: usize, times: u64) -> Result<Vec<Party<'_>>> {
        let (leader, mut client) = loopback()?;
        let mut buffer = vec![0; batch_bytes];
        let send: Party<'_> = Box::new(move || platform::send_file(&self.leader, leader));
        let discard: Party<'_> = Box::new(move || (0..times).try_for_each(|_| client.read_exact(&mut buffer)));
        Ok(vec![send, discard])
    }
}

/// Runs all parties at the same time, and returns the first one's error.
pub(super) fn run(parties: Vec<Party<'_>>) -> Result<()> {
    std::thread::scope(|scope| {
        let mut threads = Vec::new();
        for party in parties {
            threads.push(std::thread::Builder::new().spawn_scoped(scope, party)?);
        }
        for thread in threads {
            thread.join().map_err(|_| anyhow!("a thread panicked"))??;
        }
        Ok(())
    })
}

fn replica(
    mut source: TcpStream,
    mut file: &File,
    mut followers: Vec<TcpStream>,
    batch_bytes: usize,
    times: u64,
) -> Party<'_> {
    let mut buffer = vec![0; batch_bytes];
    Box::new(move || {
        for _ in 0..times {
            source.read_exact(&mut buffer)?;
            file.write_all(&buffer)?;
            for follower in &mut followers {
                follower.write_all(&buffer)?;
            }
        }
        Ok(())
    })
}

/// The sending and the receiving end of a new TCP connection.
fn loopback() -> Result<(TcpStream, TcpStream)> {
    let listener = TcpListener::bind((Ipv4Addr::LOCALHOST, 0)).context("can't listen on 127.0.0.1")?;
    let sending = TcpStream::connect(listener.local_addr()?)?;
    sending.set_nodelay(true)?;
    // The client of a program that had this port before may connect, too.
    loop {
        let (receiving, peer) = listener.accept()?;
        if peer == sending.local_addr()? {
            return Ok((sending, receiving));
        }
    }
}

#[cfg(test)]
mod tests {
    use std::io::Seek as _;

    use super::*;

    #[test]
    fn every_replica_gets_all_bytes_and_no_file_has_a_name() {
        let directory = tempfile::tempdir().unwrap();
        let replicas = Replicas::create(directory.path(), 3).unwrap();
        run(replicas.produce(b"batch", 100).unwrap()).unwrap();
        for mut file in [&replicas.leader, &replicas.followers[0], &replicas.followers[1]] {
            file.rewind().unwrap();
            assert_eq!(io::read_to_string(file).unwrap(), "batch".repeat(100));
        }
        run(replicas.consume(5, 100).unwrap()).unwrap();
        assert!(run(replicas.consume(5, 101).unwrap()).is_err());
        assert_eq!(directory.path().read_dir().unwrap().count(), 0);
    }

    #[test]
    fn a_failed_write_ends_all_threads_and_is_the_error() {
        let directory = tempfile::tempdir().unwrap();
        let mut replicas = Replicas::create(directory.path(), 2).unwrap();
        replicas.followers[0] = File::open("Cargo.toml").unwrap();
        let error = run(replicas.produce(&[0; 4_096], u64::MAX).unwrap()).unwrap_err();
        let errno = rustix::io::Errno::from_io_error(error.downcast_ref().unwrap());
        assert_eq!(errno, Some(rustix::io::Errno::BADF));
    }
}
