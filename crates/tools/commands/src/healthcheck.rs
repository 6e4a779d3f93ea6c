//! `klamm healthcheck`: one HTTP request to a node's health page, for containers without curl.
//!
//! The command uses blocking sockets to stay cheap, because it runs every few seconds in every container. The health
//! page needs no login, even on a secured node.

use std::io::{Read as _, Write as _};
use std::net::{TcpStream, ToSocketAddrs as _};
use std::path::PathBuf;
use std::time::Duration;

use admin::brokers::Brokers;
use admin::connection::Connection;
use admin::program::runtime;
use admin::size::parse_milliseconds;
use anyhow::{Context as _, Result, anyhow, bail};
use clap::Args;

/// The maximum number of bytes to read from a response. A health page has only a few lines.
const ANSWER_BYTES_MAX: u64 = 64 * 1024;

/// `klamm healthcheck`.
#[derive(Debug, Args)]
pub struct HealthcheckArgs {
    /// The health page: the address in klamm.http.listener, with /readyz or /healthz
    #[arg(long, default_value = "http://127.0.0.1:9644/readyz")]
    url: String,
    /// How long to wait for an answer: milliseconds, or with a unit as in 5s
    #[arg(long, value_name = "TIME", default_value = "3000", value_parser = parse_milliseconds)]
    timeout: u32,
    /// Also connect to this listener as a client, with its TLS and SASL
    #[arg(short = 'b', long, value_name = "HOST:PORT")]
    bootstrap_server: Option<String>,
    /// Client properties for --bootstrap-server [default: $KLAMM_COMMAND_CONFIG]
    #[arg(long, value_name = "FILE", requires = "bootstrap_server")]
    command_config: Option<PathBuf>,
}

impl HealthcheckArgs {
    /// Sends the request. An error says why the node isn't ready.
    pub fn run(self) -> Result<()> {
        let url = Url::parse(&self.url)?;
        let timeout = Duration::from_millis(u64::from(self.timeout.max(1)));
        let (status, body) = url.get(timeout).with_context(|| {
            format!(
                "{} doesn't answer: check that the node runs and that klamm.http.listener has this address, \
                 or give --url. `klamm dev` prints its address at the start",
                self.url
            )
        })?;
        if status != 200 {
            bail!("the node is not ready (HTTP status {status}): {}", body.trim());
        }
        if let Some(server) = self.bootstrap_server {
            let connection = Connection::to(server, timeout).with_command_config(self.command_config.as_deref())?;
            runtime()?.block_on(Brokers::reach(&connection.pinned()))?;
        }
        Ok(())
    }
}

#[derive(Debug, PartialEq, Eq)]
struct Url<'a> {
    authority: &'a str,
    path: String,
}

impl<'a> Url<'a> {
    fn parse(text: &'a str) -> Result<Self> {
        let rest = text
            .strip_prefix("http://")
            .ok_or_else(|| anyhow!("{text} isn't an http:// address: give http://HOST:PORT/readyz"))?;
        let (authority, path) = rest.split_at(rest.find('/').unwrap_or(rest.len()));
        if authority.is_empty() || text.contains(|letter: char| letter.is_control() || letter == ' ') {
            bail!("{text:?} isn't a valid address: give http://HOST:PORT/readyz");
        }
        let path = if path.is_empty() {
            "/".to_owned()
        } else {
            path.to_owned()
        };
        Ok(Self { authority, path })
    }

    /// Status and body of an HTTP/1.1 GET.
    fn get(&self, timeout: Duration) -> Result<(u16, String)> {
        let host_and_port = if has_port(self.authority) {
            self.authority.to_owned()
        } else {
            format!("{}:80", self.authority)
        };
        let mut last = anyhow!("{host_and_port} has no IP address");
        let mut stream = None;
        for address in host_and_port.to_socket_addrs()? {
            match TcpStream::connect_timeout(&address, timeout) {
                Ok(connected) => {
                    stream = Some(connected);
                    break;
                }
                Err(error) => last = anyhow!(error).context(format!("connecting to {address}")),
            }
        }
        let Some(mut stream) = stream else { return Err(last) };
        stream.set_read_timeout(Some(timeout))?;
        stream.set_write_timeout(Some(timeout))?;
        // Send the request with a single write, because a server may read only the first packet.
        let request = format!(
            "GET {} HTTP/1.1\r\nHost: {}\r\nConnection: close\r\n\r\n",
            self.path, self.authority
        );
        stream.write_all(request.as_bytes())?;
        let mut answer = Vec::new();
        stream.take(ANSWER_BYTES_MAX).read_to_end(&mut answer)?;
        parse_answer(&String::from_utf8_lossy(&answer))
    }
}

fn has_port(authority: &str) -> bool {
    authority
        .rsplit_once(':')
        .is_some_and(|(_, port)| port.parse::<u16>().is_ok())
}

fn parse_answer(answer: &str) -> Result<(u16, String)> {
    let (head, body) = answer.split_once("\r\n\r\n").unwrap_or((answer, ""));
    let status = head
        .strip_prefix("HTTP/1.")
        .and_then(|rest| rest.split(' ').nth(1))
        .and_then(|status| status.trim().parse::<u16>().ok())
        .ok_or_else(|| anyhow!("the response has no valid HTTP status line"))?;
    Ok((status, body.to_owned()))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_http_addresses_with_a_host_are_accepted() {
        let url = Url::parse("http://[::1]:9644/readyz").unwrap();
        assert_eq!((url.authority, url.path.as_str()), ("[::1]:9644", "/readyz"));
        assert_eq!(Url::parse("http://h").unwrap().path, "/");
        for text in ["https://h/", "h:1", "http:///x", "http://h/ HTTP/1.1\r\nX: y"] {
            assert!(Url::parse(text).is_err(), "{text}");
        }
    }

    #[test]
    fn the_status_is_read_from_the_first_line() {
        assert_eq!(
            parse_answer("HTTP/1.1 200 OK\r\nA: b\r\n\r\nready").unwrap(),
            (200, "ready".to_owned())
        );
        assert_eq!(parse_answer("HTTP/1.0 503 No\r\n\r\nfenced").unwrap().0, 503);
        assert!(parse_answer("SSH-2.0").is_err());
    }

    #[test]
    fn only_a_node_that_answers_200_is_ready() {
        for (answer, is_ready) in [
            ("HTTP/1.1 200 OK\r\n\r\nok", true),
            ("HTTP/1.1 503 X\r\n\r\nfenced", false),
        ] {
            let listener = std::net::TcpListener::bind("127.0.0.1:0").unwrap();
            let url = format!("http://{}/readyz", listener.local_addr().unwrap());
            let server = std::thread::spawn(move || {
                let (mut stream, _) = listener.accept().unwrap();
                let mut request = Vec::new();
                let mut byte = [0_u8];
                while !request.ends_with(b"\r\n\r\n") {
                    stream.read_exact(&mut byte).unwrap();
                    request.push(byte[0]);
                }
                assert!(request.starts_with(b"GET /readyz HTTP/1.1\r\n"));
                stream.write_all(answer.as_bytes()).unwrap();
            });
            let args = HealthcheckArgs {
                url,
                timeout: 5_000,
                bootstrap_server: None,
                command_config: None,
            };
            assert_eq!(args.run().is_ok(), is_ready);
            server.join().unwrap();
        }
    }
}
