//! Accepts the options of a connection before the command's name, as in `klamm -b HOST:PORT topic list`.
//!
//! They aren't global options of clap, because some commands connect to nothing, and others have a `-b` of their own.

use std::ffi::OsString;

use clap::Command;

/// The options that may come first. Each has a value.
const OPTIONS: [&str; 5] = [
    "--bootstrap-server",
    "--bootstrap-controller",
    "--timeout",
    "--command-config",
    "--profile",
];

/// Moves such options behind the name of the command. `program` is clap's definition of the command line.
pub(crate) fn move_behind_command(words: Vec<OsString>, program: &Command) -> Vec<OsString> {
    let mut command = program;
    let mut words = words.into_iter().peekable();
    let mut names: Vec<OsString> = words.next().into_iter().collect();
    let mut options = Vec::new();
    while command.has_subcommands() {
        let word = words
            .peek()
            .map(|word| word.to_string_lossy().into_owned())
            .unwrap_or_default();
        let name = word.split('=').next().unwrap_or_default();
        if word == "-b" || OPTIONS.contains(&word.as_str()) {
            options.extend(words.by_ref().take(2));
        } else if word.starts_with("-b") || OPTIONS.contains(&name) {
            options.extend(words.next());
        } else if let Some(inner) = command.find_subcommand(&word) {
            command = inner;
            names.extend(words.next());
        } else {
            // No command follows. Without the options, clap prints the help or names the unknown command.
            options.clear();
            break;
        }
    }
    names.into_iter().chain(options).chain(words).collect()
}

#[cfg(test)]
mod tests {
    use clap::CommandFactory as _;

    use super::*;

    #[test]
    fn options_of_the_connection_may_come_before_the_command() {
        for (given, moved) in [
            ("-b a:1 topic list", "topic list -b a:1"),
            (
                "--profile topic topic -ba:1 describe t",
                "topic describe --profile topic -ba:1 t",
            ),
            ("--timeout=1s produce t -- -b", "produce --timeout=1s t -- -b"),
            ("consume t -b a:1", "consume t -b a:1"),
            ("-b a:1 topc list", "topc list"),
            ("--version", "--version"),
        ] {
            let words = |line| {
                format!("klamm {line}")
                    .split(' ')
                    .map(OsString::from)
                    .collect::<Vec<_>>()
            };
            assert_eq!(
                move_behind_command(words(given), &crate::Arguments::command()),
                words(moved)
            );
        }
    }
}
