//! `kafka-server-start`: runs `klamm server`, in this process or in the background.

use std::ffi::OsString;
use std::fs::{self, File};
use std::os::unix::process::CommandExt as _;
use std::path::{Path, PathBuf};
use std::process::{Command, ExitCode, Stdio};

use anyhow::{Context as _, Result};
use clap::Parser;
use terminal::output::note;

use crate::settings::{Settings, SettingsSource};

/// Starts a node. With -daemon as the first argument, the node runs in the background and logs to
/// $LOG_DIR/kafkaServer.out.
#[derive(Debug, Parser)]
struct Arguments {
    /// Kafka's server.properties
    properties: PathBuf,
    /// Set one property
    #[arg(long = "override", value_name = "KEY=VALUE")]
    overrides: Vec<String>,
}

pub(super) fn run(words: &[OsString]) -> Result<ExitCode> {
    let mut words = words.to_vec();
    let is_daemon = words.get(1).is_some_and(|word| word == "-daemon");
    if is_daemon {
        words.remove(1);
    }
    let arguments = Arguments::try_parse_from(&words)?;
    let mut server = server_command()?;
    server.arg("--ignore-kafka-variables").arg(&arguments.properties);
    for assignment in &arguments.overrides {
        server.arg("--override").arg(assignment);
    }
    if !is_daemon {
        return Err(server.exec()).context("can't start the node");
    }
    // Check the configuration before going to the background, because the caller may never read the log file.
    let source = SettingsSource {
        file: Some(&arguments.properties),
        overrides: &arguments.overrides,
        strict: false,
    };
    Settings::read(&source, std::env::vars().filter(|(name, _)| name.starts_with("KLAMM_"))).config?;
    let program = words.first().map(PathBuf::from).unwrap_or_default();
    let directory = std::env::var_os("LOG_DIR").map_or_else(|| default_log_directory(&program), PathBuf::from);
    let path = directory.join("kafkaServer.out");
    let log = fs::create_dir_all(&directory)
        .and_then(|()| File::options().create(true).append(true).open(&path))
        .with_context(|| format!("can't write {} (LOG_DIR sets the directory)", path.display()))?;
    // Start the node in its own process group, so that the terminal's Ctrl-C and hangup signals don't reach it.
    server
        .process_group(0)
        .stdin(Stdio::null())
        .stdout(log.try_clone()?)
        .stderr(log);
    let pid = server.spawn().context("can't start the node")?.id();
    note(&format!("Started process {pid}. Its log is {}.", path.display()));
    Ok(ExitCode::SUCCESS)
}

/// Builds the command that runs `klamm server`. `kafka-server-stop` recognizes a node's process by the words `klamm
/// server` in its command line.
pub(crate) fn server_command() -> Result<Command> {
    let mut command =
        Command::new(std::env::current_exe().context("can't determine the path of the klamm executable")?);
    command.arg0("klamm").arg("server");
    Ok(command)
}

/// The default of `LOG_DIR`: `../logs`, relative to the tool's directory, as in Kafka. A tool that was called without a
/// path uses `logs` in the working directory.
fn default_log_directory(program: &Path) -> PathBuf {
    match program.parent().filter(|bin| !bin.as_os_str().is_empty()) {
        Some(bin) => bin.join("../logs"),
        None => PathBuf::from("logs"),
    }
}
