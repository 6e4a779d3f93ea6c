//! The text of `docs/reference/commands.md`, from the help of the commands. `manual` writes and checks the page.

use std::fmt::Write as _;

use clap::{Arg, ArgAction, Args as _, Command, CommandFactory as _};
use terminal::connection_options::BrokerOrController;
use terminal::output::Output;

const INTRODUCTION: &str = "\
# Commands

Klamm's own commands, as `--help` describes them. [Kafka's tools](tools.md) are in the same program.

This page is generated. `cargo xtask docs` writes it.
";

const HEAD: &str = "| argument | meaning |\n| --- | --- |\n";

pub(crate) fn page() -> String {
    let mut program = crate::Arguments::command();
    program.build();
    let mut shared = Output::augment_args(BrokerOrController::augment_args(Command::new("shared")));
    shared.build();
    let rows: Vec<String> = arguments(&shared).map(row).collect();
    let mut page = format!("{INTRODUCTION}\n| command | purpose |\n| --- | --- |\n");
    for command in subcommands(&program) {
        let _ = writeln!(
            page,
            "| [`{0}`](#klamm-{0}) | {1} |",
            command.get_name(),
            about(command)
        );
    }
    let _ = write!(
        page,
        "\n## Shared options\n\nAll but `--output` may also come before the command's name.\n\n{HEAD}{}",
        rows.concat()
    );
    let link = "[Shared options](#shared-options)".to_owned();
    let shared = [Shared { link, rows }];
    for command in subcommands(&program) {
        section(&mut page, "##", "klamm", command, &shared);
    }
    page
}

/// Options that several commands have, and that the page describes once.
#[derive(Clone)]
struct Shared {
    /// The link to their table.
    link: String,
    rows: Vec<String>,
}

fn section(page: &mut String, level: &str, parent: &str, command: &Command, shared: &[Shared]) {
    let name = format!("{parent} {}", command.get_name());
    let _ = writeln!(page, "\n{level} {name}\n\n{}", about(command));
    let is_new = |row: &String| !shared.iter().any(|it| it.rows.contains(row));
    let own: String = arguments(command).map(row).filter(is_new).collect();
    if !own.is_empty() {
        let _ = write!(page, "\n{HEAD}{own}");
    }
    for Shared { link, rows } in shared {
        let common = arguments(command).filter(|it| rows.contains(&row(it)));
        let names: Vec<&str> = common.filter_map(Arg::get_long).collect();
        if !names.is_empty() {
            let _ = writeln!(page, "\n{link}: `--{}`.", names.join("`, `--"));
        }
    }
    if let Some(text) = command.get_after_long_help().or(command.get_after_help()) {
        let _ = writeln!(page, "\n{}", sentence(&text.to_string()));
    }
    if !command.has_subcommands() {
        let examples = Vec::from_iter(crate::examples::of(&name, command).iter().map(|it| it.text));
        let _ = writeln!(page, "\n```sh\n{}\n```", examples.join("\n"));
    }
    let rows = Vec::from_iter(common_rows(command).into_iter().filter(is_new));
    if !rows.is_empty() {
        let _ = write!(
            page,
            "\nSeveral subcommands have these options:\n\n{HEAD}{}",
            rows.concat()
        );
    }
    let link = format!("[Common `{}` options](#{})", command.get_name(), name.replace(' ', "-"));
    let mut shared = shared.to_vec();
    shared.insert(0, Shared { link, rows });
    for inner in subcommands(command) {
        section(page, "###", &name, inner, &shared);
    }
}

/// The options of at least three subcommands. They must also be the majority, so that no name appears twice.
fn common_rows(command: &Command) -> Vec<String> {
    let options = subcommands(command)
        .flat_map(arguments)
        .filter(|it| !it.is_positional());
    let all: Vec<String> = options.map(row).collect();
    let needed = (subcommands(command).count() / 2 + 1).max(3);
    let mut common = Vec::new();
    for row in &all {
        if !common.contains(row) && all.iter().filter(|it| *it == row).count() >= needed {
            common.push(row.clone());
        }
    }
    common
}

fn subcommands(command: &Command) -> impl Iterator<Item = &Command> {
    command
        .get_subcommands()
        .filter(|it| !it.is_hide_set() && it.get_name() != "help")
}

fn arguments(command: &Command) -> impl Iterator<Item = &Arg> {
    let is_shown = |it: &&Arg| !it.is_hide_set() && !matches!(it.get_action(), ArgAction::Help | ArgAction::Version);
    command.get_arguments().filter(is_shown)
}

fn about(command: &Command) -> String {
    let text = command.get_long_about().or(command.get_about());
    sentence(&text.map(ToString::to_string).unwrap_or_default())
}

fn row(argument: &Arg) -> String {
    let short = argument.get_short().map(|it| format!("-{it}, ")).unwrap_or_default();
    let help = argument.get_long_help().or(argument.get_help());
    let mut parts = vec![sentence(&help.map(ToString::to_string).unwrap_or_default())];
    let mut add = |title: &str, values: Vec<String>| {
        if !values.is_empty() {
            parts.push(format!("{title}: `{}`.", values.join("`, `")));
        }
    };
    if argument.get_action().takes_values() {
        let values = argument.get_possible_values();
        let values = values.iter().filter(|it| !it.is_hide_set());
        add("Values", values.map(|it| it.get_name().to_owned()).collect());
        let defaults = argument.get_default_values().iter();
        add(
            "Default",
            defaults.map(|it| it.to_string_lossy().into_owned()).collect(),
        );
    }
    add(
        "Variable",
        argument
            .get_env()
            .iter()
            .map(|it| it.to_string_lossy().into_owned())
            .collect(),
    );
    let aliases = argument.get_visible_aliases().unwrap_or_default();
    add("Also", aliases.iter().map(|it| format!("--{it}")).collect());
    let name = format!("{short}{argument}").replace('|', "\\|");
    format!("| `{name}` | {} |\n", parts.join(" "))
}

/// A help text as one line of Markdown that ends with a full stop.
fn sentence(help: &str) -> String {
    let mut text = String::new();
    let mut is_code = false;
    for letter in help.split_whitespace().collect::<Vec<_>>().join(" ").chars() {
        is_code ^= letter == '`';
        if letter == '|' || (!is_code && "\\<*$".contains(letter)) {
            text.push('\\');
        }
        text.push(letter);
    }
    format!("{}.", text.trim_end_matches('.'))
}
