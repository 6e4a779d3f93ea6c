//! Injects faults into services of Docker Compose, version 1 or 2.

use std::path::PathBuf;
use std::process::Command;

use anyhow::{Context as _, Result, bail, ensure};
use processes::run_command;

use super::fault::{Action, FaultKind};
use super::nodes::Nodes;

/// Brokers that run as services of Docker Compose.
#[derive(Debug)]
pub(crate) struct ComposeNodes {
    /// Whether to run `docker compose` (version 2) instead of `docker-compose` (version 1).
    has_plugin: bool,
    file: Option<PathBuf>,
    services: Vec<(i32, String)>,
}

impl ComposeNodes {
    /// Uses the services of this file, or of the file that Compose finds by default.
    ///
    /// # Errors
    /// Fails if Compose isn't installed, can't list the file's services, or has no service for a broker.
    pub(crate) fn new(file: Option<PathBuf>, brokers: &[i32]) -> Result<Self> {
        let has_plugin = Command::new("docker")
            .args(["compose", "version"])
            .output()
            .is_ok_and(|output| output.status.success());
        let mut nodes = Self {
            has_plugin,
            file,
            services: Vec::new(),
        };
        let output = nodes
            .command(&["config", "--services"])
            .output()
            .context("neither `docker compose` nor `docker-compose` can be run")?;
        if !output.status.success() {
            bail!(
                "the services of the compose file can't be listed: {}",
                String::from_utf8_lossy(&output.stderr).trim()
            );
        }
        let text = String::from_utf8_lossy(&output.stdout);
        nodes.services = services_of(brokers, &text.lines().map(str::trim).collect::<Vec<_>>())?;
        Ok(nodes)
    }

    fn command(&self, arguments: &[&str]) -> Command {
        let mut command = Command::new(if self.has_plugin { "docker" } else { "docker-compose" });
        command.args(self.has_plugin.then_some("compose"));
        if let Some(file) = &self.file {
            command.arg("-f").arg(file);
        }
        command.args(arguments);
        command
    }
}

/// Matches brokers to Compose services by the number at the end of a service's name. For example, `n2`, `kafka-2` and
/// `broker2` belong to broker 2. If the numbers don't match the broker ids, the services are sorted by name and
/// assigned in that order.
fn services_of(brokers: &[i32], services: &[&str]) -> Result<Vec<(i32, String)>> {
    let number = |name: &str| {
        let digits = name.chars().rev().take_while(char::is_ascii_digit).count();
        name.get(name.len() - digits..)?.parse::<i32>().ok()
    };
    let by_number: Vec<(i32, String)> = services
        .iter()
        .filter_map(|name| Some((number(name)?, (*name).to_owned())))
        .filter(|(id, _)| brokers.contains(id))
        .collect();
    if by_number.len() == brokers.len() {
        return Ok(by_number);
    }
    if services.len() != brokers.len() {
        bail!(
            "the cluster has {} brokers, but the compose file has {} services",
            brokers.len(),
            services.len()
        );
    }
    let mut sorted = services.to_vec();
    sorted.sort_unstable();
    Ok(brokers
        .iter()
        .copied()
        .zip(sorted.into_iter().map(str::to_owned))
        .collect())
}

impl Nodes for ComposeNodes {
    fn ids(&self) -> Vec<i32> {
        self.services.iter().map(|(id, _)| *id).collect()
    }

    fn check(&self, kind: FaultKind) -> Result<()> {
        ensure!(
            kind.on_processes().is_some(),
            "the fault {} can't be injected through Docker Compose: use --nodes N to start a test cluster instead",
            kind.name()
        );
        Ok(())
    }

    fn act(&mut self, action: Action, node: i32) -> Result<()> {
        let (_, service) = self
            .services
            .iter()
            .find(|(id, _)| *id == node)
            .with_context(|| format!("the compose file has no service for node {node}"))?;
        let command = match action {
            Action::Kill => "kill",
            Action::Stop => "stop",
            Action::Start => "start",
            Action::Pause => "pause",
            Action::Resume => "unpause",
            _ => bail!("Docker Compose can't perform the action {action:?} on node {node}"),
        };
        run_command(&mut self.command(&[command, service]))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn services_are_found_by_their_numbers_or_their_order() {
        let pairs = services_of(&[1, 2, 3], &["n3", "ui", "n1", "n2"]).unwrap();
        assert_eq!(pairs, [(3, "n3".into()), (1, "n1".into()), (2, "n2".into())]);
        let pairs = services_of(&[1, 2], &["b", "a"]).unwrap();
        assert_eq!(pairs, [(1, "a".into()), (2, "b".into())]);
        services_of(&[1, 2], &["a"]).unwrap_err();
    }
}
