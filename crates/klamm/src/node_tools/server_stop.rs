//! `kafka-server-stop`: sends a stop signal to the nodes on this machine. Like Kafka's script, it doesn't wait for the
//! processes to exit.

use std::ffi::OsString;
use std::fs;
use std::path::{Path, PathBuf};
use std::process::ExitCode;

use anyhow::{Context as _, Result, bail};
use clap::Parser;
use config::Properties;
use rustix::io::Errno;
use rustix::process::{Pid, Signal, kill_process};
use terminal::output::write_line;

use crate::server::ServerArguments;

/// Stops the nodes on this machine, except for those in other containers.
#[derive(Debug, Parser)]
struct Arguments {
    /// Stop only the node with this node.id. Takes precedence over --process-role
    #[arg(long)]
    node_id: Option<String>,
    /// Stop only the nodes with exactly these process.roles
    #[arg(long)]
    process_role: Option<String>,
    /// The signal: TERM, INT, HUP or KILL
    #[arg(long, env = "SIGNAL", default_value = "TERM", value_parser = parse_signal)]
    signal: Signal,
}

/// The command line of a running node, from the word `server` on.
#[derive(Debug, Parser)]
struct Running {
    #[command(flatten)]
    server: ServerArguments,
}

pub(super) fn run(words: &[OsString]) -> Result<ExitCode> {
    let arguments = Arguments::try_parse_from(words)?;
    let mut stopped = false;
    for (pid, node) in running_nodes()? {
        if arguments.selects(&node) {
            match kill_process(pid, arguments.signal) {
                Ok(()) | Err(Errno::SRCH) => stopped = true,
                Err(error) => bail!("can't signal process {}: {error}", pid.as_raw_nonzero()),
            }
        }
    }
    if !stopped {
        write_line("No kafka server to stop")?;
        return Ok(ExitCode::FAILURE);
    }
    Ok(ExitCode::SUCCESS)
}

/// The nodes on this machine outside other containers, each with its configuration, in the order of their process ids.
pub(crate) fn running_nodes() -> Result<Vec<(Pid, Properties)>> {
    platform::require_linux("finding the running nodes")?;
    let namespace = |process: &Path| fs::read_link(process.join("ns/pid")).ok();
    let own_namespace = namespace(Path::new("/proc/self"));
    let mut nodes = Vec::new();
    for entry in fs::read_dir("/proc").context("can't list the processes in /proc")? {
        let process: PathBuf = entry?.path();
        let pid = process
            .file_name()
            .and_then(|name| Pid::from_raw(name.to_str()?.parse().ok()?));
        if let Some(pid) = pid.filter(|_| namespace(&process) == own_namespace) {
            nodes.extend(node_properties(&process).map(|node| (pid, node)));
        }
    }
    nodes.sort_by_key(|(pid, _)| pid.as_raw_nonzero());
    Ok(nodes)
}

impl Arguments {
    fn selects(&self, node: &Properties) -> bool {
        let value = |key| node.get(key).map(str::trim);
        match (&self.node_id, &self.process_role) {
            (Some(id), _) => value("node.id").or_else(|| value("broker.id")) == Some(id),
            (None, Some(roles)) => value("process.roles") == Some(roles),
            (None, None) => true,
        }
    }
}

/// Reads the configuration of a running node. `process` is its directory in `/proc`. Returns `None` if the process
/// isn't a node, or has exited.
fn node_properties(process: &Path) -> Option<Properties> {
    let read = |name| Some(String::from_utf8_lossy(&fs::read(process.join(name)).ok()?).into_owned());
    let command_line = read("cmdline")?;
    let mut words = command_line.split_terminator('\0').peekable();
    if Path::new(words.next()?).file_name()? != "klamm" || words.peek() != Some(&"server") {
        return None;
    }
    let server = Running::try_parse_from(words)
        .ok()
        .filter(|it| !it.server.check)?
        .server;
    let environment = read("environ")?;
    let variables = environment.split('\0').filter_map(|entry| entry.split_once('='));
    let variables = variables.map(|(name, value)| (name.to_owned(), value.to_owned()));
    Some(
        server
            .settings(&process.join("cwd"), variables)
            .gathered
            .properties()
            .clone(),
    )
}

fn parse_signal(name: &str) -> Result<Signal> {
    Ok(match name.trim_start_matches("SIG") {
        "TERM" | "15" => Signal::TERM,
        "INT" | "2" => Signal::INT,
        "HUP" | "1" => Signal::HUP,
        "KILL" | "9" => Signal::KILL,
        _ => bail!("expected TERM, INT, HUP or KILL"),
    })
}
