//! `klamm completion`: prints a shell script that completes Klamm's commands and options.

use anyhow::Result;
use clap::Args;
use clap_complete::{Shell, generate};
use terminal::output::write_bytes;

/// `klamm completion`.
#[derive(Debug, Args)]
pub struct CompletionArgs {
    /// The shell
    #[arg(value_enum)]
    shell: Shell,
}

impl CompletionArgs {
    /// Prints the script. `whole` is the definition of the program with all its commands.
    pub fn run(self, mut whole: clap::Command) -> Result<()> {
        // The script is generated into memory first, because the generator panics if standard output is closed early.
        let mut script = Vec::new();
        generate(self.shell, &mut whole, "klamm", &mut script);
        write_bytes(script)
    }
}
