//! Injects faults by running shell commands that the user provides. This works with any cluster.

use std::process::Command;

use anyhow::{Context as _, Result, bail, ensure};
use processes::run_command;

use super::fault::{Action, FaultKind};
use super::nodes::Nodes;

/// The placeholder in the user's commands that is replaced by the broker's id.
const PLACEHOLDER: &str = "{node}";

/// Shell commands from the command line that kill, stop, start, pause or resume a broker during a chaos test. `{node}`
/// in a command is replaced by the broker's id.
#[derive(Debug, Clone, Default, clap::Args)]
pub(crate) struct Commands {
    /// Command that kills a broker at once, like SIGKILL; {node} is the broker's id
    #[arg(long, value_name = "COMMAND")]
    kill_command: Option<String>,
    /// Command that shuts a broker down in a controlled way, like SIGTERM, and waits until the broker has exited
    #[arg(long, value_name = "COMMAND")]
    stop_command: Option<String>,
    /// Command that starts a killed or stopped broker
    #[arg(long, value_name = "COMMAND")]
    start_command: Option<String>,
    /// Command that freezes a broker, like SIGSTOP
    #[arg(long, value_name = "COMMAND")]
    pause_command: Option<String>,
    /// Command that resumes a frozen broker, like SIGCONT
    #[arg(long, value_name = "COMMAND")]
    resume_command: Option<String>,
}

impl Commands {
    /// Whether any command was given.
    pub(crate) fn any(&self) -> bool {
        let all = [Action::Kill, Action::Stop, Action::Start, Action::Pause, Action::Resume];
        all.into_iter().any(|action| self.of(action).is_some())
    }

    /// The command for an action, if the user has given one.
    fn of(&self, action: Action) -> Option<&str> {
        match action {
            Action::Kill => self.kill_command.as_deref(),
            Action::Stop => self.stop_command.as_deref(),
            Action::Start => self.start_command.as_deref(),
            Action::Pause => self.pause_command.as_deref(),
            Action::Resume => self.resume_command.as_deref(),
            _ => None,
        }
    }
}

/// Brokers that are killed, stopped, paused and started through the user's shell commands.
#[derive(Debug)]
pub(crate) struct CommandNodes {
    commands: Commands,
    ids: Vec<i32>,
}

impl CommandNodes {
    /// Controls the brokers with these ids through the user's shell commands.
    pub(crate) fn new(commands: Commands, ids: Vec<i32>) -> Self {
        Self { commands, ids }
    }
}

impl Nodes for CommandNodes {
    fn ids(&self) -> Vec<i32> {
        self.ids.clone()
    }

    fn check(&self, kind: FaultKind) -> Result<()> {
        let Some(actions) = kind.on_processes() else {
            bail!(
                "the fault {} can't be injected with options such as --kill-command: use --nodes N to start a test \
                 cluster instead",
                kind.name()
            );
        };
        // Each option is named after its action.
        let [begins, ends] = actions.map(|action| format!("--{action:?}-command").to_lowercase());
        ensure!(
            actions.iter().all(|action| self.commands.of(*action).is_some()),
            "a fault named in --chaos needs both {begins} and {ends}"
        );
        Ok(())
    }

    fn act(&mut self, action: Action, node: i32) -> Result<()> {
        let command = self
            .commands
            .of(action)
            .with_context(|| format!("there is no command for the action {action:?}"))?;
        run_command(Command::new("sh").args(["-c", &command.replace(PLACEHOLDER, &node.to_string())]))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_command_gets_the_brokers_id_and_its_failure_is_reported() {
        let commands = Commands {
            kill_command: Some("test {node} = 2".to_owned()),
            start_command: Some("true".to_owned()),
            ..Commands::default()
        };
        let mut nodes = CommandNodes::new(commands, vec![1, 2]);
        nodes.act(Action::Kill, 2).unwrap();
        nodes.act(Action::Start, 2).unwrap();
        assert!(
            nodes
                .act(Action::Kill, 1)
                .unwrap_err()
                .to_string()
                .contains("test 1 = 2")
        );
        nodes.act(Action::Pause, 1).unwrap_err();
        nodes.check(FaultKind::Kill).unwrap();
        assert!(
            nodes
                .check(FaultKind::Pause)
                .unwrap_err()
                .to_string()
                .contains("--resume-command")
        );
        nodes.check(FaultKind::Partition).unwrap_err();
    }
}
