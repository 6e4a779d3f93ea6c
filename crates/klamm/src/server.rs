//! `klamm server`: reads the configuration, runs a node, and shuts it down cleanly.

use std::path::{Path, PathBuf};
use std::process::ExitCode;
use std::time::Duration;

use admin::explain::explain;
use anyhow::{anyhow, bail};
use broker::REACTOR_WRITES;
use clap::Args;
use config::{GatheredProperties, ServerConfig};
use terminal::file_limit::raise_file_limit;
use terminal::output::write_line;
use terminal::stop_signal::Hangup;
use tokio::time::timeout;

use crate::container::without_image_mark;
use crate::data_threads;
use crate::error_text::SettingError;
use crate::logging::{self, LogFormat};
use crate::node;
use crate::settings::{Settings, SettingsSource};
use crate::strimzi::{self, AgentPorts};
use crate::systemd::report_start;

/// The maximum number of threads in tokio's blocking pool. Each kind of disk work has a much lower limit for each log
/// directory, so a node comes near this one only with dozens of busy disks.
const THREADS_MAX: usize = 4_096;

/// Several shutdown signals within this time count as a single signal. The `timeout` command signals its child twice:
/// directly, and through the process group.
const ONE_SIGNAL: Duration = Duration::from_secs(1);

/// What a node and `klamm dev` say in a debug build.
pub(crate) const DEBUG_BUILD: &str =
    "this debug build is slow: for measurements and production, use `cargo build --release`";

/// The arguments of `klamm server`.
#[derive(Debug, Args)]
pub(crate) struct ServerArguments {
    /// Kafka's server.properties. Without it, only the KAFKA_* environment variables are read.
    properties: Option<PathBuf>,
    /// Set one property: --override key=value.
    #[arg(long = "override", value_name = "KEY=VALUE")]
    overrides: Vec<String>,
    /// Refuse to start if the configuration contains an unknown setting.
    #[arg(long)]
    strict: bool,
    /// Only check the settings, and exit with 1 if a start would refuse them. Opens no port and writes nothing.
    #[arg(long)]
    pub(crate) check: bool,
    /// Format of the log lines.
    #[arg(long, value_enum, default_value_t)]
    log_format: LogFormat,
    /// Filter for log messages, in the syntax of RUST_LOG. A library logs its debug lines only if the filter names it.
    #[arg(long, env = "RUST_LOG", default_value = "info")]
    log: String,
    /// For kafka-server-start: as in Kafka, don't read configuration from KAFKA_* variables or CLUSTER_ID.
    #[arg(long, hide = true)]
    ignore_kafka_variables: bool,
    /// For the container image: the broker's first listener also accepts clients on port 9092.
    #[arg(long, hide = true)]
    keep_default_port: bool,
    /// For the container image: Strimzi's Cluster Operator runs this node.
    #[arg(long, hide = true)]
    strimzi: bool,
    /// For `klamm dev --ephemeral`, which gives its process id: end with it, and make no syncs in its directory.
    #[arg(long, hide = true, value_name = "PID")]
    ephemeral_of: Option<u32>,
    #[command(flatten)]
    agent: AgentPorts,
}

impl ServerArguments {
    /// Reads the settings of a node that runs with these arguments, the working directory `directory` and the
    /// environment `variables`.
    pub(crate) fn settings(&self, directory: &Path, variables: impl Iterator<Item = (String, String)>) -> Settings {
        let file = self.properties.as_ref().map(|file| directory.join(file));
        let source = SettingsSource {
            file: file.as_deref(),
            overrides: &self.overrides,
            strict: self.strict,
        };
        let variables = variables.filter(|(name, _)| !self.ignore_kafka_variables || name.starts_with("KLAMM_"));
        Settings::read(&source, variables.map(without_image_mark))
    }
}

pub(crate) fn run(arguments: &ServerArguments) -> ExitCode {
    logging::start(arguments.log_format, &arguments.log);
    // A panic in any task aborts the process. Otherwise the node would keep running without that task, for example
    // without its Raft task. Only a panic in a login is spared, because a stranger's bytes may have caused it.
    // So is one in the console, which shares no state with the node.
    let report = std::panic::take_hook();
    login::set_panic_hook(move |panic| {
        if std::thread::current().name() == Some(console::THREAD_NAME) {
            // The panic's message is left out, because it may quote a record.
            let location = panic.location().map(ToString::to_string);
            tracing::error!(location, effect = "its request fails", "the console panicked");
            return;
        }
        tracing::error!(%panic, effect = "the process aborts", "a task panicked");
        report(panic);
        std::process::abort();
    });
    match serve(arguments) {
        Ok(()) => ExitCode::SUCCESS,
        Err(error) => {
            tracing::error!("{}", explain(&error));
            ExitCode::FAILURE
        }
    }
}

fn serve(arguments: &ServerArguments) -> anyhow::Result<()> {
    let settings = arguments.settings(Path::new(""), std::env::vars());
    for warning in &settings.warnings {
        tracing::warn!("{warning}");
    }
    let mut config = settings.config?;
    if arguments.strimzi {
        strimzi::check(&config)?;
    }
    if arguments.check {
        return check(&config).map_err(|error| located(error, &settings.gathered));
    }
    if cfg!(debug_assertions) {
        tracing::warn!("{DEBUG_BUILD}");
    }
    if arguments.keep_default_port
        && let Some(mut listener) = config.listeners.broker.first().cloned()
    {
        listener.endpoint.port = 9092;
        config.listeners.broker.push(listener);
    }
    if arguments.strimzi {
        strimzi::prepare(&config)?;
    }
    let agent = arguments.strimzi.then_some(&arguments.agent);
    config.memory.detected_bytes = platform::memory_limit();
    let memory = crate::memory_watch::MemoryWatch::new(config.memory);
    crate::allocator::set_up(config.memory.limit_bytes());
    raise_file_limit();
    if let (Some(dev), Some(properties)) = (arguments.ephemeral_of, &arguments.properties) {
        crate::dev::join_ephemeral(dev, &config, properties)?;
    }
    // Start one worker thread per core, plus spare ones. A write to a stalled disk blocks its thread, and the spare
    // threads keep the node running meanwhile (promise DISK in `docs/reference/promises.md`).
    let threads = std::thread::available_parallelism().map_or(1, usize::from) + *REACTOR_WRITES;
    let runtime = data_threads::builder(threads)
        .max_blocking_threads(THREADS_MAX)
        .build()?;
    if config.suspend_idle_threads {
        data_threads::watch(runtime.handle())?;
    }
    crate::allocator::watch_memory(memory.clone())?;
    let outcome = runtime.block_on(async {
        let mut stop = StopSignals::new()?;
        let node = tokio::select! {
            node = report_start(node::start(config, memory, agent)) => node.map_err(|error| located(error, &settings.gathered))?,
            () = stop.received() => return Ok(()),
        };
        tokio::select! {
            fault = node.fault() => bail!(fault),
            () = stop.received() => {}
        }
        tracing::info!("received a stop signal, shutting down");
        tokio::select! {
            stopped = node.stop() => Ok(stopped?),
            () = stop.repeated() => bail!("a second Ctrl-C interrupted the clean shutdown"),
        }
    });
    runtime.shutdown_background();
    outcome
}

fn check(config: &ServerConfig) -> anyhow::Result<()> {
    let runtime = tokio::runtime::Builder::new_multi_thread()
        .enable_all()
        .worker_threads(1)
        .build()?;
    runtime.block_on(node::check(config))?;
    write_line(&format!(
        "the settings of node {} are valid. Not checked: ports, access to the logs and the bucket, and other nodes",
        config.node_id
    ))
}

/// If the error concerns one configuration key, adds the file and line where that key is set.
fn located(error: anyhow::Error, gathered: &GatheredProperties) -> anyhow::Error {
    let Some(setting) = error.downcast_ref::<SettingError>() else {
        return error;
    };
    let is_older_name = setting.key == "log.dirs" && gathered.place_of("log.dirs").is_none();
    let key = if is_older_name { "log.dir" } else { setting.key };
    anyhow!(gathered.locate(key, format!("{key}: {}", setting.what)))
}

struct StopSignals {
    terminate: tokio::signal::unix::Signal,
    interrupt: tokio::signal::unix::Signal,
    hangup: Hangup,
}

impl StopSignals {
    fn new() -> std::io::Result<Self> {
        use tokio::signal::unix::{SignalKind, signal};
        Ok(Self {
            terminate: signal(SignalKind::terminate())?,
            interrupt: signal(SignalKind::interrupt())?,
            hangup: Hangup::listen()?,
        })
    }

    async fn received(&mut self) {
        tokio::select! {
            _ = self.terminate.recv() => {}
            _ = self.interrupt.recv() => {}
            () = self.hangup.received() => {}
        }
    }

    /// Waits for a second Ctrl-C, which aborts the clean shutdown. As in Kafka, other signals don't shorten the
    /// shutdown.
    async fn repeated(&mut self) {
        let ignore_repeats = async {
            loop {
                self.interrupt.recv().await;
            }
        };
        let _ = timeout(ONE_SIGNAL, ignore_repeats).await;
        self.interrupt.recv().await;
    }
}

#[cfg(test)]
mod tests {
    use rustix::process::{Signal, getpid, kill_process};
    use tokio::signal::unix::{SignalKind, signal};

    use super::*;

    #[tokio::test]
    async fn only_ctrl_c_shortens_a_stop() {
        let mut stop = StopSignals::new().unwrap();
        let send = |signal| kill_process(getpid(), signal).unwrap();
        for signal in [Signal::TERM, Signal::INT] {
            send(signal);
            stop.received().await;
        }
        let mut terminated = signal(SignalKind::terminate()).unwrap();
        let mut repeated = std::pin::pin!(stop.repeated());
        send(Signal::TERM);
        tokio::select! {
            biased;
            () = &mut repeated => panic!("a second SIGTERM ended the stop"),
            _ = terminated.recv() => {}
        }
        let insist = async {
            let mut again = tokio::time::interval(ONE_SIGNAL / 4);
            loop {
                again.tick().await;
                send(Signal::INT);
            }
        };
        tokio::select! {
            () = repeated => {}
            () = insist => {}
        }
    }
}

#[cfg(test)]
#[path = "wrong_configurations_tests.rs"]
mod wrong_configurations;
