//! Defines the options of `klamm dev`, starts its cluster, and prints the startup message.

use std::fs;
use std::io::{self, BufWriter, Write};
use std::path::{Path, PathBuf};
use std::process::ExitCode;
use std::time::{Duration, Instant};

use admin::connection::Connection;
use anyhow::{Context, bail, ensure};
use clap::Args;
use console::Console;
use processes::{Layout, LocalCluster, NodeOptions, PortChoice};
use terminal::local_security::{self, ADMIN, LocalSecurity};
use terminal::output::{note, report_error};
use terminal::stop_signal::StopSignal;

use super::dev_registry::{DevRegistry, RegistryArguments};
use super::operations::{Operations, PausedNodes};
use super::supervisor::{ANSWER_WITHIN, Supervisor};
use super::{control, dev_bucket, dev_console, ephemeral, relay, secure_clients};
use crate::server::DEBUG_BUILD;
use crate::settings::{Settings, SettingsSource};

/// The first client port, unless the user chooses another one or it is in use.
const DEFAULT_PORT: u16 = 9092;
/// The pause between two checks of whether the nodes are running. It limits the precision of the reported failover
/// time.
const CHECK_INTERVAL: Duration = Duration::from_millis(10);

const FAILOVER_HELP: &str = "\
Try a failover: kill a node with `kill -9 PID` while a producer runs. The process ids are printed at startup. \
The other nodes take over, and `klamm dev` prints how long writes stalled. Then it restarts the node.";

/// The options of `klamm dev`.
#[derive(Debug, Args)]
#[command(after_help = FAILOVER_HELP)]
pub(crate) struct DevArguments {
    /// Directory for the data; it is created if missing.
    #[arg(long, value_name = "DIR", default_value = "klamm-data")]
    data: PathBuf,
    /// Keep the data in a temporary directory, never sync it, and delete it when the cluster stops.
    #[arg(long)]
    ephemeral: bool,
    /// Use TLS, SCRAM and ACLs on all listeners. Certificates and passwords are generated in DIR/security.
    #[arg(long)]
    secure: bool,
    /// Use this directory as the bucket, for tiered storage and a backup of all topics. A cluster without data is
    /// restored from it.
    #[arg(long, value_name = "DIR")]
    bucket: Option<PathBuf>,
    /// Number of nodes.
    #[arg(long, default_value_t = 3, value_parser = clap::value_parser!(u16).range(1..=9))]
    nodes: u16,
    /// The first node's client port. The other nodes use the next ports [default: 9092, or any free ports if 9092 is in
    /// use].
    #[arg(long)]
    port: Option<u16>,
    /// Use any free ports.
    #[arg(long, conflicts_with = "port")]
    free_ports: bool,
    /// The port of the console in the browser, or 0 for any free one [default: 9680 if it is free; with --quiet, no
    /// console].
    #[arg(long, value_name = "PORT")]
    console_port: Option<u16>,
    #[command(flatten)]
    registry: RegistryArguments,
    /// Set a property on every node: --override key=value.
    #[arg(long = "override", value_name = "KEY=VALUE")]
    overrides: Vec<String>,
    /// Print only the cluster's addresses, as `key=value` lines that a program can parse.
    #[arg(long)]
    quiet: bool,
    /// Stop when standard input closes, so that a killed test suite leaves no nodes running.
    #[arg(long)]
    stop_with_stdin: bool,
    /// Read commands such as `kill 2` from standard input, for a test suite. Implies --quiet and --stop-with-stdin.
    #[arg(long)]
    control: bool,
}

pub(crate) fn run(mut arguments: DevArguments) -> ExitCode {
    arguments.quiet |= arguments.control;
    arguments.stop_with_stdin |= arguments.control;
    match start(&arguments) {
        Ok(()) => ExitCode::SUCCESS,
        Err(error) => {
            report_error(&error);
            ExitCode::FAILURE
        }
    }
}

fn start(arguments: &DevArguments) -> anyhow::Result<()> {
    let began = Instant::now();
    let data = if arguments.ephemeral {
        ephemeral::new_directory()
    } else {
        arguments.data.clone()
    };
    fs::create_dir_all(&data).with_context(|| format!("can't create {}", data.display()))?;
    let mut overrides = match &arguments.bucket {
        Some(directory) => dev_bucket::properties(directory, &data, arguments.nodes)?,
        None => Vec::new(),
    };
    overrides.extend(memory_limit(arguments.nodes));
    overrides.extend(arguments.ephemeral.then(|| ephemeral::UNSYNCED.to_owned()));
    overrides.extend_from_slice(&arguments.overrides);
    let choice = match arguments.port {
        _ if arguments.free_ports => PortChoice::Free,
        Some(port) => PortChoice::From(port),
        None => PortChoice::Preferred(DEFAULT_PORT),
    };
    let layout = Layout::of(&data, arguments.nodes, choice)?;
    let has_run = data.join("node1.properties").exists();
    let is_blank = (1..=arguments.nodes).all(|id| !data.join(format!("node{id}")).exists());
    let security = security(arguments, &layout, &data, has_run)?;
    if !arguments.ephemeral {
        sync_settings(&data).with_context(|| format!("can't sync the files in {}", data.display()))?;
    }
    let registry = DevRegistry::plan(&arguments.registry, &overrides, &layout, arguments.secure)?;
    let mut connection = Connection::to(layout.servers().join(","), ANSWER_WITHIN);
    if let Some(security) = &security {
        connection = security.secure(connection, ADMIN)?;
    }
    admin::advice::refer_to(&connection);
    // The signal handler must exist before the nodes start. Otherwise an early Ctrl-C could leave nodes running.
    let stop = StopSignal::listen()?;
    let input = arguments.control.then(|| control::listen(stop.clone())).transpose()?;
    if arguments.stop_with_stdin && input.is_none() {
        stop.watch_standard_input()?;
    }
    let has_other_port = note_other_port(arguments, &layout, &data);
    let as_ephemeral = format!("--ephemeral-of={}", std::process::id());
    let mut cluster = LocalCluster::start(
        &data,
        arguments.ephemeral,
        layout,
        &overrides,
        NodeOptions {
            security: security.as_ref().map(LocalSecurity::node_properties),
            own_overrides: registry.iter().flat_map(DevRegistry::overrides).collect(),
            arguments: Vec::from_iter(arguments.ephemeral.then_some(as_ephemeral)),
            ..NodeOptions::default()
        },
    )?;
    let ready = cluster.wait_until_ready(commands::is_ready, || stop.requested());
    if ready.is_err() && arguments.stop_with_stdin && stop.is_hangup() {
        bail!(
            "standard input was closed during the start: with --stop-with-stdin or --control, give a pipe that stays open"
        );
    }
    ready?;
    for node in &cluster.layout().nodes {
        relay::add_ipv6((node.host, node.client).into())?;
    }
    overrides.extend(registry.iter().flat_map(DevRegistry::overrides).take(1));
    let settings = first_settings(&data, &overrides);
    for warning in &settings.warnings {
        note(&format!("warning: {warning}"));
    }
    if is_blank {
        dev_bucket::note_restore(&cluster);
    }
    // These ports are bound last, so that a free one can't be a port that a node is about to bind.
    let has_console = !arguments.quiet || arguments.console_port.is_some();
    let console = has_console.then(|| dev_console::start(arguments.console_port, &connection));
    let console = console.transpose()?;
    let link = console.as_ref().map(Console::link);
    // Scripts may start their own registry on the usual port next.
    // If another cluster has the brokers' usual port, its clients must not find this cluster's registry.
    let wants_usual_port = !(arguments.quiet || arguments.free_ports || has_other_port);
    let paused = PausedNodes::default();
    let registry = registry
        .map(|it| it.start(wants_usual_port, paused.clone()))
        .transpose()?;
    announce(
        arguments,
        &cluster,
        security.as_ref(),
        link,
        registry.as_deref(),
        &data,
        began.elapsed(),
    )?;
    let mut operations = Operations {
        cluster: &mut cluster,
        supervisor: Supervisor::new(connection.clone())?,
        connection,
        paused,
        stop: &stop,
    };
    while !stop.requested() {
        operations.supervisor.check(operations.cluster)?;
        match input.as_ref().map(|input| input.recv_timeout(CHECK_INTERVAL)) {
            Some(Ok(command)) => control::answer(&command, &mut operations),
            Some(Err(_)) => {}
            None => stop.wait(CHECK_INTERVAL),
        }
    }
    if !arguments.quiet {
        note("stopping …");
    }
    // Without a clean stop, dropping the cluster kills its nodes.
    let is_disposable = arguments.ephemeral && settings.config.is_ok_and(|it| ephemeral::keeps_nothing(&it, &data));
    if is_disposable { Ok(()) } else { cluster.stop() }
}

/// The property that divides the memory among the nodes. `None` if a variable sets their limit.
fn memory_limit(nodes: u16) -> Option<String> {
    let is_set = std::env::vars().any(|(name, _)| name.ends_with("KLAMM_MEMORY_LIMIT_BYTES"));
    let bytes = (platform::memory_limit()? / u64::from(nodes)).max(config::MemoryConfig::LEAST_BYTES);
    (!is_set).then(|| format!("klamm.memory.limit.bytes={bytes}"))
}

/// Prepares the certificates and passwords for `--secure`. An existing cluster can't switch that option on or off,
/// because the initial SCRAM users are created only together with the cluster.
fn security(
    arguments: &DevArguments,
    layout: &Layout,
    data: &Path,
    has_run: bool,
) -> anyhow::Result<Option<LocalSecurity>> {
    let is_secured = data.join(local_security::FOLDER).exists();
    let is_new = !is_secured && !has_run;
    let with = if is_secured { "with" } else { "without" };
    ensure!(
        is_new || is_secured == arguments.secure,
        "the cluster in {} was created {with} --secure: start it {with} --secure, or choose another --data",
        data.display()
    );
    arguments
        .secure
        .then(|| LocalSecurity::prepare(data, &layout.servers()))
        .transpose()
}

/// Syncs the ports, certificates and passwords, which the nodes' data will depend on.
fn sync_settings(data: &Path) -> io::Result<()> {
    let security = data.join(local_security::FOLDER);
    let mut paths = vec![data.join(processes::PORTS_FILE), data.to_owned()];
    if security.exists() {
        for entry in fs::read_dir(&security)? {
            paths.push(entry?.path());
        }
        paths.push(security);
    }
    paths.iter().try_for_each(|path| fs::File::open(path)?.sync_all())
}

/// The settings of the first node. The other nodes differ only in ids, ports and directories.
fn first_settings(data: &Path, overrides: &[String]) -> Settings {
    let file = data.join("node1.properties");
    let source = SettingsSource {
        file: Some(&file),
        overrides,
        strict: false,
    };
    // The nodes don't inherit a bucket.
    let variables = std::env::vars().filter(|(name, _)| !name.contains("KLAMM_BUCKET_"));
    Settings::read(&source, variables)
}

/// Prints a note if the first broker's port isn't the requested or default one. Clients that are configured with that
/// port wouldn't reach this cluster. Returns whether the port differs.
fn note_other_port(arguments: &DevArguments, layout: &Layout, data: &Path) -> bool {
    let expected = arguments.port.unwrap_or(DEFAULT_PORT);
    let first = layout.nodes.first().map_or(expected, |node| node.client);
    if !arguments.free_ports && first != expected {
        note(&format!(
            "note: the first port is {first}, not {expected}. The usual ports were in use, \
             or the cluster in {} was created with other ports.",
            data.display()
        ));
    }
    first != expected
}

fn announce(
    arguments: &DevArguments,
    cluster: &LocalCluster,
    security: Option<&LocalSecurity>,
    console: Option<&str>,
    registry: Option<&str>,
    data: &Path,
    took: Duration,
) -> anyhow::Result<()> {
    let layout = cluster.layout();
    let pids: Vec<String> = cluster
        .nodes()
        .iter()
        .filter_map(|node| Some(node.pid()?.to_string()))
        .collect();
    let servers = layout.servers();
    let bootstrap = servers.join(",");
    let metrics = layout.nodes.first().map_or(0, |node| node.http);
    // All lines are written at once, because a program may close the pipe after the last line that it knows.
    let mut out = BufWriter::new(io::stdout().lock());
    if arguments.quiet {
        writeln!(out, "bootstrap.servers={bootstrap}")?;
        if let Some(link) = console {
            writeln!(out, "console={link}")?;
        }
        writeln!(out, "metrics=http://127.0.0.1:{metrics}/metrics")?;
        if let Some(security) = security {
            writeln!(out, "command.config={}", security.client_properties(ADMIN).display())?;
        }
        if let Some(url) = registry {
            writeln!(out, "schema.registry.url={url}")?;
        }
        if arguments.control {
            control::greet(&mut out, &bootstrap, security)?;
        }
        return Ok(out.flush()?);
    }
    let kept = if arguments.ephemeral { "not kept" } else { "kept" };
    let first = &servers[0];
    writeln!(
        out,
        "{} nodes ready after {:.1} s; data in {} ({kept})",
        layout.nodes.len(),
        took.as_secs_f64(),
        data.display()
    )?;
    writeln!(out)?;
    writeln!(out, "  bootstrap servers  {bootstrap}")?;
    if let Some(link) = console {
        writeln!(out, "  console            {link}")?;
    }
    if let Some(url) = registry {
        writeln!(out, "  schema registry    {url}")?;
    }
    if let Some(security) = security {
        let file = security.password_file(ADMIN);
        writeln!(
            out,
            "  sign in as         {ADMIN}, with the password in {}",
            file.display()
        )?;
    }
    writeln!(out, "  metrics            http://127.0.0.1:{metrics}/metrics")?;
    writeln!(out, "  process ids        {}", pids.join(" "))?;
    writeln!(out)?;
    if let Some(security) = security {
        writeln!(out, "{}", secure_clients::settings(security, first))?;
        if let Some(url) = registry {
            writeln!(out, "{}", secure_clients::registry(security, url))?;
        }
        writeln!(out, "Try:\n{}", secure_clients::commands(security, first))?;
    } else {
        writeln!(out, "Try:")?;
        writeln!(out, "  klamm topic create orders --partitions 3 -b {first}")?;
        writeln!(out, "  echo hello | klamm produce orders -b {first}")?;
        writeln!(out, "  klamm consume orders --from-beginning -b {first}")?;
    }
    if let [_, _, .., last] = pids.as_slice() {
        writeln!(out, "  kill -9 {last}    # a failover; the node is started again")?;
    }
    if let Some(directory) = &arguments.bucket {
        writeln!(out, "{}", dev_bucket::hints(directory, data, arguments.ephemeral))?;
    }
    writeln!(out)?;
    if cfg!(debug_assertions) {
        writeln!(out, "Note: {DEBUG_BUILD}.")?;
    }
    writeln!(out, "Ctrl-C stops the cluster.")?;
    Ok(out.flush()?)
}
