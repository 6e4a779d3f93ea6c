//! `klamm console`, and a visitor who speaks plain HTTP. `tests/console` has the tests with a real browser.

use std::fmt::Write as _;
use std::io::{BufRead as _, BufReader, Read as _, Write as _};
use std::net::TcpStream;
use std::process::{Child, Command, Stdio};
use std::time::Duration;

use anyhow::{Context as _, Result};

use crate::klamm_binary;

/// How long a visitor waits for the next bytes of a response.
const READ_WAIT: Duration = Duration::from_secs(60);

/// A running `klamm console`. It is killed when this value is dropped.
#[derive(Debug)]
pub struct ConsoleProcess {
    process: Child,
    /// The link that it has printed.
    pub link: String,
}

/// One browser, with its cookie.
#[derive(Debug, Clone)]
pub struct Visitor {
    address: String,
    cookie: String,
}

/// A whole response.
#[derive(Debug)]
pub struct Reply {
    /// The HTTP status.
    pub status: u16,
    /// The lines before the body.
    pub head: String,
    /// The body.
    pub body: String,
}

impl ConsoleProcess {
    /// Starts the console for `bootstrap` on a free port, with further `options`.
    ///
    /// # Errors
    /// It has exited without printing a link.
    pub fn start(bootstrap: &str, options: &[&str]) -> Result<Self> {
        let mut command = Command::new(klamm_binary()?);
        command.args(["console", "-b", bootstrap, "--listen", "127.0.0.1:0"]);
        let mut console = Self {
            process: command.args(options).stdout(Stdio::piped()).spawn()?,
            link: String::new(),
        };
        let mut line = String::new();
        BufReader::new(console.process.stdout.take().context("no output")?).read_line(&mut line)?;
        let link = line.trim().strip_prefix("console: ");
        link.context("the console didn't start")?.clone_into(&mut console.link);
        Ok(console)
    }

    /// A new browser without a cookie.
    #[must_use]
    pub fn visitor(&self) -> Visitor {
        Visitor::of(self.link.split('/').nth(2).unwrap_or_default())
    }
}

impl Drop for ConsoleProcess {
    fn drop(&mut self) {
        // The process may have exited already.
        let _ = self.process.kill();
        let _ = self.process.wait();
    }
}

impl Visitor {
    /// A new browser for the console at `host:port`.
    #[must_use]
    pub fn of(address: &str) -> Self {
        Self {
            address: address.to_owned(),
            cookie: String::new(),
        }
    }

    /// Asks for a page. A redirect isn't followed.
    ///
    /// # Errors
    /// The console doesn't answer.
    pub fn get(&mut self, path: &str) -> Result<Reply> {
        self.send("GET", path, &[], "")
    }

    /// Submits a form from one of the console's pages.
    ///
    /// # Errors
    /// The console doesn't answer.
    pub fn post(&mut self, path: &str, fields: &[(&str, &str)]) -> Result<Reply> {
        let mut body = String::new();
        for (name, value) in fields {
            write!(body, "{name}=")?;
            value.bytes().try_for_each(|byte| write!(body, "%{byte:02X}"))?;
            body.push('&');
        }
        let origin = format!("http://{}", self.address);
        self.send("POST", path, &[("Origin", &origin)], &body)
    }

    /// Presses the button of the dialog at `path`, which has shown `preview`.
    ///
    /// # Errors
    /// The console doesn't answer.
    pub fn confirm(&mut self, path: &str, fields: &[(&str, &str)], preview: &Reply) -> Result<Reply> {
        let seen = preview.body.split(r#"name="seen" value=""#).nth(1);
        let seen = seen.and_then(|rest| rest.split('"').next()).unwrap_or_default();
        self.post(path, &[fields, &[("seen", seen), ("apply", "1")]].concat())
    }

    /// Previews a change, and confirms it.
    ///
    /// # Errors
    /// The console doesn't answer.
    pub fn change(&mut self, path: &str, fields: &[(&str, &str)]) -> Result<Reply> {
        let preview = self.post(path, fields)?;
        self.confirm(path, fields, &preview)
    }

    /// Sends any request, and keeps the cookie that the response sets.
    ///
    /// # Errors
    /// The console doesn't answer.
    pub fn send(&mut self, method: &str, path: &str, headers: &[(&str, &str)], body: &str) -> Result<Reply> {
        let mut bytes = Vec::new();
        self.open(method, path, headers, body)?.read_to_end(&mut bytes)?;
        let text = String::from_utf8_lossy(&bytes);
        let (head, body) = text.split_once("\r\n\r\n").context("not an HTTP response")?;
        let reply = Reply {
            status: head.split(' ').nth(1).context("no HTTP status")?.parse()?,
            head: head.to_owned(),
            body: body.to_owned(),
        };
        if let Some((cookie, _)) = reply.header("set-cookie").and_then(|line| line.split_once(';')) {
            cookie.clone_into(&mut self.cookie);
        }
        Ok(reply)
    }

    /// Sends a request, and returns the response as it arrives. With HTTP/1.0, the body has no chunks.
    ///
    /// # Errors
    /// The console can't be reached.
    pub fn open(&self, method: &str, path: &str, headers: &[(&str, &str)], body: &str) -> Result<BufReader<TcpStream>> {
        let length = body.len().to_string();
        let usual = [
            ("Host", self.address.as_str()),
            ("Cookie", &self.cookie),
            ("Content-Length", &length),
        ];
        let is_replaced = |name: &str| headers.iter().any(|(other, _)| *other == name);
        let mut request = format!("{method} {path} HTTP/1.0\r\n");
        for (name, value) in usual.iter().filter(|(name, _)| !is_replaced(name)).chain(headers) {
            write!(request, "{name}: {value}\r\n")?;
        }
        let mut stream = TcpStream::connect(&self.address)?;
        stream.set_read_timeout(Some(READ_WAIT))?;
        stream.write_all(format!("{request}\r\n{body}").as_bytes())?;
        Ok(BufReader::new(stream))
    }
}

impl Reply {
    /// The value of a header, whose name is in lower case.
    #[must_use]
    pub fn header(&self, name: &str) -> Option<&str> {
        let mut lines = self.head.lines();
        lines.find_map(|line| line.strip_prefix(name)?.strip_prefix(": "))
    }
}
