//! Compares the commands that messages suggest with clap's definition of the command line.

use std::fs;
use std::path::Path;

use admin::command_line::{CommandLine, Target};
use clap::error::ErrorKind;
use clap::{Command, CommandFactory as _};

/// Stands for a value that `format!` fills in.
const VALUE: &str = "VALUE";

fn check_options(name: &str, command: &Command) {
    for inner in command.get_subcommands() {
        check_options(&format!("{name} {}", inner.get_name()), inner);
    }
    if command.has_subcommands() {
        return;
    }
    let target = Target {
        is_controller: true,
        profile: Some("p".to_owned()),
        ..Target::at("h:1")
    };
    let line = CommandLine::parse(&target, name).unwrap().to_string();
    for option in ["profile", "bootstrap-controller"] {
        let is_taken = command.get_arguments().any(|it| it.get_long() == Some(option));
        assert_eq!(line.contains(&format!("--{option}")), is_taken, "{line}");
    }
}

#[test]
fn each_command_gets_a_cluster_if_it_takes_one() {
    check_options("klamm", &crate::Arguments::command());
}

/// The commands between backticks in the product's code, without comments and tests.
fn suggested_in(path: &Path) -> Vec<String> {
    let name = path.file_name().unwrap().to_string_lossy();
    if name == "testing" || name.contains("tests") {
        return Vec::new();
    }
    if let Ok(entries) = fs::read_dir(path) {
        return entries.flat_map(|it| suggested_in(&it.unwrap().path())).collect();
    }
    if !name.ends_with(".rs") {
        return Vec::new();
    }
    let text = fs::read_to_string(path).unwrap();
    let lines = text.lines().map(str::trim).take_while(|line| *line != "mod tests {");
    let code = String::from_iter(
        lines
            .filter(|it| !it.starts_with("//"))
            .map(|it| it.trim_end_matches('\\')),
    );
    let commands = code.split('`').filter(|piece| piece.starts_with("klamm "));
    commands
        .map(|it| Vec::from_iter(it.split(['{', '}']).step_by(2)).join(VALUE))
        .collect()
}

/// Lets placeholders pass as values.
fn with_any_values(command: Command) -> Command {
    let command = command.mut_args(|it| match it.get_action().takes_values() {
        true => it.value_parser(clap::value_parser!(String)),
        false => it,
    });
    command.mut_subcommands(with_any_values)
}

#[test]
fn suggested_commands_have_known_names_and_options() {
    let mut program = with_any_values(crate::Arguments::command());
    let suggested = suggested_in(Path::new(env!("CARGO_MANIFEST_DIR")).parent().unwrap());
    assert!(suggested.len() > 100, "{suggested:?}");
    for text in suggested.iter().filter(|it| !it.starts_with("klamm kafka-")) {
        assert!(
            CommandLine::parse(&Target::default(), text).is_some(),
            "can't add a cluster to: {text}"
        );
        // A message may leave arguments to the reader.
        if let Err(error) = program.try_get_matches_from_mut(text.split(' ')) {
            let is_wrong = matches!(
                error.kind(),
                ErrorKind::UnknownArgument | ErrorKind::InvalidSubcommand | ErrorKind::ArgumentConflict
            );
            assert!(
                !is_wrong || error.to_string().contains(&format!("{VALUE}'")),
                "{text}: {error}"
            );
        }
    }
}
