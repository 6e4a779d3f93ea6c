//! Signs in through the browser of this machine, which the provider sends back to a loopback port (RFC 8252).

use std::process::Stdio;
use std::time::Duration;

use anyhow::{Context as _, Result};
use oauth::openid::{Attempt, Provider, Tokens};
use terminal::output::note;
use tokio::io::{AsyncBufReadExt as _, AsyncReadExt as _, AsyncWriteExt as _, BufReader};
use tokio::net::{TcpListener, TcpStream};
use tokio::task::JoinSet;
use tokio::time::timeout;

const PATH: &str = "/signed-in";
/// How long the person has to sign in.
const SIGN_IN_WAIT: Duration = Duration::from_mins(10);
/// How long a connection may take to send its request. Browsers open some that they never use.
const REQUEST_WAIT: Duration = Duration::from_secs(10);
/// The largest head of a request. Browsers also send the cookies of other programs on this host.
const HEAD_BYTES_MAX: u64 = 64 << 10;
const CONNECTIONS_MAX: usize = 32;

/// A browser that waits for its response.
struct Visit {
    stream: TcpStream,
    /// Empty for another path.
    query: String,
}

/// `port` 0 takes any free port.
pub(super) async fn sign_in(provider: &Provider, port: u16, opens_browser: bool) -> Result<Tokens> {
    let listener = TcpListener::bind(("127.0.0.1", port)).await;
    let listener = listener.with_context(|| format!("can't listen on 127.0.0.1:{port}: choose another with --port"))?;
    let (attempt, redirect_uri) = (Attempt::random(), format!("http://{}{PATH}", listener.local_addr()?));
    let url = provider.authorization_url(&attempt, &redirect_uri).await?;
    note(&format!(
        "Sign in with a browser on this machine. If it has none, stop this command and add --device.\n\n  {url}\n"
    ));
    if opens_browser {
        open(&url);
    }
    let visit = timeout(SIGN_IN_WAIT, returned(&listener, &attempt)).await;
    let visit = visit.context("the browser didn't return from the identity provider in time")??;
    let tokens = provider.redeem(&attempt, &redirect_uri, &visit.query).await;
    match tokens {
        Ok(_) => {
            visit
                .answer("200 OK", "You can close this tab, and return to the terminal.")
                .await
        }
        Err(_) => {
            visit
                .answer("403 Forbidden", "The sign-in has failed. The terminal has the reason.")
                .await
        }
    }
    Ok(tokens?)
}

/// A failure doesn't matter, because the URL is printed.
fn open(url: &str) {
    let usual = if cfg!(target_os = "macos") { "open" } else { "xdg-open" };
    let program = std::env::var_os("BROWSER").unwrap_or_else(|| usual.into());
    let mut command = tokio::process::Command::new(program);
    command.stdin(Stdio::null()).stdout(Stdio::null()).stderr(Stdio::null());
    drop(command.arg(url).spawn());
}

/// Waits for the response to this attempt. Any program or web page can reach the port, so others don't end the wait.
async fn returned(listener: &TcpListener, attempt: &Attempt) -> Result<Visit> {
    let mut reading = JoinSet::new();
    loop {
        tokio::select! {
            accepted = listener.accept(), if reading.len() < CONNECTIONS_MAX => {
                reading.spawn(timeout(REQUEST_WAIT, Visit::read(accepted?.0)));
            }
            Some(read) = reading.join_next() => match read {
                Ok(Ok(Some(visit))) if attempt.is_answered_by(&visit.query) => return Ok(visit),
                Ok(Ok(Some(visit))) => visit.answer("400 Bad Request", "This request belongs to another sign-in.").await,
                _ => {}
            },
        }
    }
}

impl Visit {
    async fn read(mut stream: TcpStream) -> Option<Self> {
        let mut lines = BufReader::new((&mut stream).take(HEAD_BYTES_MAX)).lines();
        let first = lines.next_line().await.ok()??;
        // Closing a connection with unread input would discard the response.
        while lines
            .next_line()
            .await
            .is_ok_and(|line| line.is_some_and(|it| !it.is_empty()))
        {}
        let target = first.strip_prefix("GET ")?.split(' ').next()?;
        let query = target.strip_prefix(PATH).and_then(|rest| rest.strip_prefix('?'));
        let query = query.unwrap_or_default().to_owned();
        Some(Self { stream, query })
    }

    async fn answer(mut self, status: &str, text: &str) {
        let response = format!(
            "HTTP/1.1 {status}\r\ncontent-type: text/plain\r\ncache-control: no-store\r\nconnection: close\r\n\
             content-length: {}\r\n\r\n{text}",
            text.len()
        );
        // The sign-in doesn't depend on the browser any more.
        let _ = self.stream.write_all(response.as_bytes()).await;
    }
}
