//! Resolves the host names of other nodes, so that a hanging lookup delays only connections to that host.
//!
//! A lookup blocks its thread and can't be cancelled. In a container network, the lookup of a stopped node can take
//! 20 s. Such lookups would fill the small pool of blocking threads in Raft's runtime, and stop the controller. So each
//! lookup has its own thread, and all connections to a host share its lookups.

use std::collections::HashMap;
use std::io;
use std::net::{IpAddr, SocketAddr, ToSocketAddrs as _};
use std::sync::Arc;
use std::task::{Context, Poll};
use std::time::Duration;

use hyper_util::client::legacy::connect::dns::Name;
use parking_lot::Mutex;
use tokio::sync::watch;
use tokio::time::{Instant, timeout};
use tonic::codegen::{BoxFuture, Service};

/// A lookup without an answer is repeated after this time, because the host may have got its name meanwhile. The
/// earlier lookups continue, so a slow name server still works.
const AGAIN: Duration = Duration::from_secs(1);
/// A connection waits this long for a lookup, and then tries the host's last addresses.
const LAST_KNOWN_AFTER: Duration = Duration::from_millis(500);
/// Maximum number of running lookups of one host. It covers lookups that hang for half a minute.
const THREADS_PER_HOST: usize = 32;
/// Maximum number of hosts with running lookups, and of those with known addresses. Peers can advertise any number of names.
const HOSTS_MAX: usize = 1_024;

type Answer = Result<Vec<IpAddr>, String>;

/// The running lookups of one host. The first answer goes to all connections that wait.
#[derive(Debug)]
struct Running {
    threads: usize,
    last_start: Instant,
    answers: watch::Sender<Answer>,
}

/// The lookups of a node. Each connection asks again, because a host's address may change.
#[derive(Debug, Clone)]
pub(super) struct NameLookups {
    by_host: Arc<Mutex<HashMap<String, Running>>>,
    last_known: Arc<Mutex<HashMap<String, Vec<IpAddr>>>>,
    ask: fn(&str) -> Answer,
}

impl Default for NameLookups {
    fn default() -> Self {
        Self {
            by_host: Arc::default(),
            last_known: Arc::default(),
            ask: ask_system,
        }
    }
}

fn ask_system(host: &str) -> Answer {
    let addresses = (host, 0).to_socket_addrs().map_err(|error| error.to_string())?;
    Ok(addresses.map(|address| address.ip()).collect())
}

impl NameLookups {
    /// The socket addresses of a host name or an IP address.
    pub(super) async fn resolve(&self, host: &str, port: u16) -> io::Result<Vec<SocketAddr>> {
        if let Ok(address) = host.parse() {
            return Ok(vec![SocketAddr::new(address, port)]);
        }
        let mut answers = self.start(host)?;
        while timeout(AGAIN, answers.changed()).await.is_err() {
            self.start(host)?;
        }
        let addresses = answers.borrow().clone().map_err(io::Error::other)?;
        Ok(addresses.into_iter().map(|ip| SocketAddr::new(ip, port)).collect())
    }

    /// As `resolve`, so that nodes still connect while their name server is silent. The result may be outdated: a call
    /// notices the wrong node (NAME-1), but a refused port proves nothing.
    async fn resolve_or_last_known(&self, host: &str, port: u16) -> io::Result<Vec<SocketAddr>> {
        let mut lookup = std::pin::pin!(self.resolve(host, port));
        if let Ok(answer) = timeout(LAST_KNOWN_AFTER, &mut lookup).await {
            return answer;
        }
        let known = self.last_known.lock().get(host).cloned();
        match known {
            Some(addresses) => Ok(addresses.into_iter().map(|ip| SocketAddr::new(ip, port)).collect()),
            None => lookup.await,
        }
    }

    /// Starts a lookup, unless one has started recently. The receiver gets the host's next answer.
    fn start(&self, host: &str) -> io::Result<watch::Receiver<Answer>> {
        let mut by_host = self.by_host.lock();
        match by_host.get(host) {
            Some(running) if running.threads >= THREADS_PER_HOST || running.last_start.elapsed() < AGAIN => {
                return Ok(running.answers.subscribe());
            }
            None if by_host.len() >= HOSTS_MAX => return Err(io::Error::other("too many name lookups hang")),
            Some(_) | None => {}
        }
        let (lookups, name) = (self.clone(), host.to_owned());
        std::thread::Builder::new()
            .name("lookup".to_owned())
            .spawn(move || lookups.finish(&name, (lookups.ask)(&name)))?;
        let running = by_host.entry(host.to_owned()).or_insert_with(|| Running {
            threads: 0,
            last_start: Instant::now(),
            answers: watch::Sender::new(Ok(Vec::new())),
        });
        running.threads += 1;
        running.last_start = Instant::now();
        Ok(running.answers.subscribe())
    }

    fn finish(&self, host: &str, answer: Answer) {
        if let Ok(addresses) = &answer {
            let mut last_known = self.last_known.lock();
            if last_known.len() >= HOSTS_MAX {
                last_known.clear();
            }
            last_known.insert(host.to_owned(), addresses.clone());
        }
        let mut by_host = self.by_host.lock();
        let Some(running) = by_host.get_mut(host) else { return };
        running.answers.send_modify(|last| *last = answer);
        running.threads -= 1;
        if running.threads == 0 {
            by_host.remove(host);
        }
    }
}

impl Service<Name> for NameLookups {
    type Response = std::vec::IntoIter<SocketAddr>;
    type Error = io::Error;
    type Future = BoxFuture<Self::Response, io::Error>;

    fn poll_ready(&mut self, _: &mut Context<'_>) -> Poll<io::Result<()>> {
        Poll::Ready(Ok(()))
    }

    fn call(&mut self, name: Name) -> Self::Future {
        let lookups = self.clone();
        // The connector replaces port 0 by the port of its address.
        Box::pin(async move { Ok(lookups.resolve_or_last_known(name.as_str(), 0).await?.into_iter()) })
    }
}

#[cfg(test)]
mod tests {
    use std::net::Ipv4Addr;
    use std::sync::atomic::{AtomicBool, Ordering};

    use futures::FutureExt as _;

    use super::*;

    /// A name server that never answers for `gone`, and doesn't answer the first question about `late`.
    fn lookups() -> NameLookups {
        static WAS_ASKED: AtomicBool = AtomicBool::new(false);
        NameLookups {
            by_host: Arc::default(),
            last_known: Arc::default(),
            ask: |host| {
                if host == "gone" || host == "late" && !WAS_ASKED.swap(true, Ordering::SeqCst) {
                    loop {
                        std::thread::park();
                    }
                }
                match host {
                    "unknown" => Err("no such name".to_owned()),
                    _ => Ok(vec![Ipv4Addr::LOCALHOST.into()]),
                }
            },
        }
    }

    #[test]
    fn hanging_lookups_delay_neither_other_hosts_nor_blocking_work() {
        let mut builder = tokio::runtime::Builder::new_current_thread();
        let runtime = builder.enable_time().max_blocking_threads(1).build().unwrap();
        let lookups = lookups();
        runtime.block_on(async {
            for _ in 0..100 {
                assert!(lookups.resolve("gone", 1).now_or_never().is_none());
            }
            assert!(lookups.by_host.lock()["gone"].threads <= THREADS_PER_HOST);
            assert_eq!(lookups.resolve("here", 7).await.unwrap()[0].to_string(), "127.0.0.1:7");
            let error = lookups.resolve("unknown", 7).await.unwrap_err();
            assert_eq!(error.to_string(), "no such name");
            tokio::task::spawn_blocking(|| ()).await.unwrap();
        });
        assert_eq!(lookups.by_host.lock().len(), 1);
    }

    #[tokio::test(start_paused = true)]
    async fn only_connections_use_the_last_answer_while_the_name_server_is_silent() {
        let mut lookups = lookups();
        for ip in [[127, 0, 0, 2], [127, 0, 0, 3]].map(IpAddr::from) {
            lookups.finish("gone", Ok(vec![ip]));
            let found = timeout(AGAIN, lookups.call("gone".parse().unwrap())).await;
            assert_eq!(found.unwrap().unwrap().next().unwrap().ip(), ip);
        }
        assert!(timeout(AGAIN, lookups.resolve("gone", 7)).await.is_err());
    }

    #[tokio::test]
    async fn a_host_that_gets_its_name_is_found_while_the_first_lookup_hangs() {
        assert_eq!(lookups().resolve("late", 7).await.unwrap().len(), 1);
    }
}
