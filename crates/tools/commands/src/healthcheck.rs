//! `klamm healthcheck`: one HTTP request to a node's health page, for containers without curl.
//!
//! The command uses one thread to stay cheap, because it runs every few seconds in every container. The health
//! page needs no login, even on a secured node.

use std::net::SocketAddr;
use std::path::PathBuf;
use std::time::Duration;

use admin::brokers::Brokers;
use admin::connection::Connection;
use anyhow::{Context as _, Result, anyhow, bail};
use clap::Args;
use http_client::{Request, Uri};
use terminal::program::runtime;
use terminal::size::parse_milliseconds;

/// The maximum number of bytes to read from a response. A health page has only a few lines.
const ANSWER_BYTES_MAX: usize = 64 * 1024;
/// The time limit for the readiness check of a local node.
const READY_ANSWER_WITHIN: Duration = Duration::from_secs(1);

/// `klamm healthcheck`.
#[derive(Debug, Args)]
pub struct HealthcheckArgs {
    /// The health page: the address in klamm.http.listener, with /readyz or /healthz
    #[arg(long, default_value = "http://127.0.0.1:9644/readyz")]
    url: String,
    /// How long to wait for a response: milliseconds, or with a unit as in 5s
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
        let url = parse_url(&self.url)?;
        let timeout = Duration::from_millis(u64::from(self.timeout.max(1)));
        let (status, body) = get(url, timeout).with_context(|| {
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

/// Whether `/readyz` at this address reports that the node is ready. It blocks, so don't call it in a runtime.
pub fn is_ready(http: SocketAddr) -> bool {
    let answer = parse_url(&format!("http://{http}/readyz")).and_then(|url| get(url, READY_ANSWER_WITHIN));
    matches!(answer, Ok((200, _)))
}

fn parse_url(text: &str) -> Result<Uri> {
    if !text.starts_with("http://") {
        bail!("{text} isn't an http:// address: give http://HOST:PORT/readyz");
    }
    Uri::try_from(text).map_err(|_| anyhow!("{text:?} isn't a valid address: give http://HOST:PORT/readyz"))
}

/// Status and body of an HTTP/1.1 GET.
fn get(url: Uri, timeout: Duration) -> Result<(u16, String)> {
    let request = Request::get(url).header("connection", "close").body(String::new())?;
    let exchange = http_client::send(request, None, ANSWER_BYTES_MAX);
    let answer = runtime()?.block_on(async { tokio::time::timeout(timeout, exchange).await });
    let answer = answer.map_err(|_| anyhow!("no response within {timeout:?}"))??;
    Ok((
        answer.status().as_u16(),
        String::from_utf8_lossy(answer.body()).into_owned(),
    ))
}

#[cfg(test)]
mod tests {
    use std::io::{Read as _, Write as _};

    use super::*;

    /// Runs `client` with the URL of a server that sends `answer` once.
    fn served<T>(answer: &'static str, client: impl FnOnce(String) -> T) -> T {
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
        let result = client(url);
        server.join().unwrap();
        result
    }

    #[test]
    fn only_http_addresses_with_a_host_are_accepted() {
        let url = parse_url("http://[::1]:9644/readyz").unwrap();
        assert_eq!(
            (url.authority().unwrap().as_str(), url.path()),
            ("[::1]:9644", "/readyz")
        );
        assert_eq!(parse_url("http://h").unwrap().path(), "/");
        for text in ["https://h/", "h:1", "http:///x", "http://h/ HTTP/1.1\r\nX: y"] {
            assert!(parse_url(text).is_err(), "{text}");
        }
    }

    #[test]
    fn the_status_is_read_from_the_first_line() {
        let parse_answer = |answer| served(answer, |url| get(parse_url(&url).unwrap(), Duration::from_hours(1)));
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
            let args = |url| HealthcheckArgs {
                url,
                timeout: 5_000,
                bootstrap_server: None,
                command_config: None,
            };
            assert_eq!(served(answer, |url| args(url).run()).is_ok(), is_ready);
        }
    }
}
