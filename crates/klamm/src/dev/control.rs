//! `klamm dev --control`: the lines that a test suite exchanges with its cluster. `docs/reference/dev-control.md` defines
//! them.

use std::io::{self, BufRead as _, IsTerminal as _, Write};
use std::sync::mpsc::{Receiver, sync_channel};

use admin::explain::explain;
use admin::text_files::{read_properties, read_text};
use anyhow::{Context as _, Result, bail};
use terminal::local_security::{ADMIN, LocalSecurity, MECHANISM};
use terminal::stop_signal::StopSignal;

use super::operations::Operations;

/// With more unanswered commands, the input isn't read until one is answered.
const WAITING_MAX: usize = 64;
const COMMANDS: &str = "create TOPIC PARTITIONS [KEY=VALUE...], leader TOPIC PARTITION, kill NODE, restart NODE, pause NODE and resume NODE";

/// Reads the commands in a thread, so that the end of the input also interrupts a command that waits.
pub(super) fn listen(stop: StopSignal) -> io::Result<Receiver<String>> {
    // A CI service kills the test's whole process group. Outside that group, this process can still delete the data.
    // The call fails if this process already leads a group.
    if !io::stdin().is_terminal() {
        let _ = rustix::process::setsid();
    }
    let (sender, commands) = sync_channel(WAITING_MAX);
    std::thread::Builder::new().name("stdin".to_owned()).spawn(move || {
        let mut lines = io::stdin().lock().split(b'\n').map_while(Result::ok);
        let _ = lines.try_for_each(|line| sender.send(String::from_utf8_lossy(&line).into_owned()));
        stop.hang_up();
    })?;
    Ok(commands)
}

/// Completes the greeting with the settings for both families of clients, and for those of the schema registry.
pub(super) fn greet(out: &mut impl Write, bootstrap: &str, security: Option<&LocalSecurity>) -> Result<()> {
    writeln!(out, "librdkafka.bootstrap.servers={bootstrap}")?;
    if let Some(security) = security {
        let password = read_text(&security.password_file(ADMIN))?;
        writeln!(out, "librdkafka.security.protocol=SASL_SSL")?;
        writeln!(out, "librdkafka.ssl.ca.location={}", security.authority().display())?;
        writeln!(out, "librdkafka.sasl.mechanism={MECHANISM}")?;
        writeln!(out, "librdkafka.sasl.username={ADMIN}")?;
        writeln!(out, "librdkafka.sasl.password={}", password.trim())?;
        writeln!(out, "registry.basic.auth.user.info={ADMIN}:{}", password.trim())?;
        writeln!(out, "registry.ssl.ca.location={}", security.authority().display())?;
        for (key, value) in read_properties(&security.client_properties(ADMIN))?.iter() {
            writeln!(out, "java.{key}={value}")?;
        }
    } else {
        writeln!(out, "java.bootstrap.servers={bootstrap}")?;
    }
    Ok(writeln!(out)?)
}

/// Runs a command, and writes its answer.
pub(super) fn answer(command: &str, operations: &mut Operations<'_>) {
    let lines = run(command, operations).unwrap_or_else(|error| {
        let message = explain(&error);
        message.lines().flat_map(|line| ["error=", line, "\n"]).collect()
    });
    // If the test has ended, its closed input stops the cluster.
    let _ = writeln!(io::stdout(), "{lines}");
}

fn run(command: &str, operations: &mut Operations<'_>) -> Result<String> {
    let number = |word: &str| word.parse::<i32>().with_context(|| format!("{word:?} isn't a number"));
    match command.split_whitespace().collect::<Vec<_>>()[..] {
        ["create", topic, partitions, ref settings @ ..] => {
            let configs = settings.iter().map(|word| {
                word.split_once('=')
                    .with_context(|| format!("{word:?} isn't KEY=VALUE. A topic's name and settings can't have blanks"))
            });
            operations.create(topic, number(partitions)?, &configs.collect::<Result<Vec<_>>>()?)?;
        }
        ["leader", topic, partition] => {
            return Ok(format!("leader={}\n", operations.leader(topic, number(partition)?)?));
        }
        ["kill", node] => operations.kill(number(node)?)?,
        ["restart", node] => operations.restart(number(node)?)?,
        ["pause", node] => operations.pause(number(node)?)?,
        ["resume", node] => operations.resume(number(node)?)?,
        _ => bail!("{command:?} isn't a command. The commands are {COMMANDS}"),
    }
    Ok(String::new())
}
