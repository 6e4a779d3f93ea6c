//! Runs commands of the operating system.

use std::process::Command;

use anyhow::{Context as _, Result, bail};

/// Runs a command and waits for its end. If it fails, the error contains its output.
pub fn run_command(command: &mut Command) -> Result<()> {
    let output = command
        .output()
        .with_context(|| format!("{} can't be run", command.get_program().to_string_lossy()))?;
    if output.status.success() {
        return Ok(());
    }
    let arguments: Vec<_> = command.get_args().map(|argument| argument.to_string_lossy()).collect();
    bail!(
        "{} {} ended with {}: {}",
        command.get_program().to_string_lossy(),
        arguments.join(" "),
        output.status,
        String::from_utf8_lossy(&output.stderr).trim()
    )
}

/// Runs a system tool by name. The search includes `/usr/sbin` and `/sbin`, which a user's `PATH` may lack.
pub(crate) fn run_tool(name: &str, arguments: &[&str]) -> Result<()> {
    let program = ["/usr/sbin", "/sbin", "/usr/bin", "/bin"]
        .iter()
        .map(|folder| std::path::Path::new(folder).join(name))
        .find(|path| path.is_file());
    let mut command = program.map_or_else(|| Command::new(name), Command::new);
    run_command(command.args(arguments))
}
