//! Finds a tool by its name and runs it. The tools are Klamm's versions of `kafka-server-start`, `kafka-server-stop`
//! and `kafka-storage`.

use std::ffi::OsString;
use std::path::Path;
use std::process::ExitCode;

use anyhow::Result;
use terminal::output::report_error;

use super::{server_start, server_stop, storage};

/// Runs a tool. The first argument is the tool's name.
type Run = fn(&[OsString]) -> Result<ExitCode>;

const TOOLS: [(&str, Run); 3] = [
    ("kafka-server-start", server_start::run),
    ("kafka-server-stop", server_stop::run),
    ("kafka-storage", storage::run),
];

pub(super) fn names() -> [&'static str; 3] {
    TOOLS.map(|(name, _)| name)
}

/// The text about these tools for `klamm --help`.
pub(crate) fn help() -> String {
    format!("The tools for a node are {}.", names().join(", "))
}

/// A tool with its arguments.
#[derive(Debug)]
pub(crate) struct Called {
    run: Run,
    arguments: Vec<OsString>,
}

/// Finds the tool whose name is the program's name or the program's first argument.
pub(crate) fn called(arguments: impl IntoIterator<Item = OsString>) -> Option<Called> {
    let mut arguments: Vec<OsString> = arguments.into_iter().collect();
    let (position, run) = arguments.iter().take(2).enumerate().find_map(|(position, word)| {
        let name = Path::new(word).file_name()?.to_str()?;
        let name = name.strip_suffix(".sh").unwrap_or(name);
        let (_, run) = TOOLS.into_iter().find(|(known, _)| *known == name)?;
        Some((position, run))
    })?;
    arguments.drain(..position);
    Some(Called { run, arguments })
}

impl Called {
    /// Runs the tool. As in Kafka, the exit code is 1 after every error, also after a wrong option.
    pub(crate) fn run(self) -> ExitCode {
        (self.run)(&self.arguments).unwrap_or_else(|error| match error.downcast_ref::<clap::Error>() {
            Some(usage) => ExitCode::from(u8::from(usage.print().is_err() || usage.use_stderr())),
            None => {
                report_error(&error);
                ExitCode::FAILURE
            }
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_tool_is_called_by_the_programs_name_or_by_the_first_argument() {
        let count = |line: &str| called(line.split(' ').map(OsString::from)).map(|called| called.arguments.len());
        assert_eq!(count("/opt/kafka/bin/kafka-storage.sh random-uuid"), Some(2));
        assert_eq!(count("klamm kafka-server-stop"), Some(1));
        assert_eq!(count("klamm consume kafka-storage"), None);
    }
}
