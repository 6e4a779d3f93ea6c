//! The rules for combining options that several of the group tools have, with the messages of Kafka's tools.

use anyhow::Result;

use crate::toolkit::options::{Options, UsageError};

/// The options that say where `--reset-offsets` moves the offsets.
pub(crate) const SCENARIOS: [&str; 8] = [
    "to-offset",
    "to-datetime",
    "by-duration",
    "to-earliest",
    "to-latest",
    "to-current",
    "shift-by",
    "from-file",
];

/// Fails with the message if the rule is broken.
pub(crate) fn refuse_if(is_broken: bool, message: impl Into<String>) -> Result<()> {
    if is_broken {
        Err(UsageError::of(message))
    } else {
        Ok(())
    }
}

/// Fails if `action` is given without any option in `names`.
pub(crate) fn takes_one_of(options: &Options, action: &str, names: &[&str]) -> Result<()> {
    refuse_if(
        options.has(action) && !options.has_any(names),
        format!("Option [{action}] takes one of these options: [{}]", names.join("], [")),
    )
}

/// Checks the options that choose what `--describe` and `--list` show.
pub(crate) fn check_views(options: &Options) -> Result<()> {
    options.only_with(&["members", "verbose", "offsets"], &["describe"])?;
    options.only_with(&["state"], &["describe", "list"])?;
    if !options.has("describe") {
        return Ok(());
    }
    refuse_if(
        options.given(&["members", "offsets", "state"]).count() > 1,
        "Option [describe] takes at most one of these options: [members], [offsets], [state]",
    )?;
    refuse_if(
        options.value("state")?.is_some(),
        "Option [describe] does not take a value for [state]",
    )
}

/// Refuses `--dry-run` with `--execute`, and more than one scenario.
pub(crate) fn check_reset_conflicts(options: &Options) -> Result<()> {
    refuse_if(
        options.has("dry-run") && options.has("execute"),
        "Option [reset-offsets] only accepts one of [execute] and [dry-run]",
    )?;
    for scenario in SCENARIOS {
        let others: Vec<&str> = SCENARIOS.into_iter().filter(|other| *other != scenario).collect();
        options.forbid(scenario, &others)?;
    }
    Ok(())
}

/// Refuses `--dry-run` with a deletion. Kafka's tools for consumer groups and share groups ignore it, and delete.
pub(crate) fn refuse_dry_deletion(options: &Options) -> Result<()> {
    options.forbid("dry-run", &["delete", "delete-offsets"])
}

/// Requires `--dry-run` or `--execute`.
pub(crate) fn require_reset_mode(options: &Options) -> Result<()> {
    refuse_if(
        !options.has_any(&["dry-run", "execute"]),
        "Option [reset-offsets] takes the option: [execute] or [dry-run]",
    )
}

/// Requires one of the [`SCENARIOS`], and one of the options in `scopes` or a file.
pub(crate) fn require_reset_target(options: &Options, scopes: &[&str]) -> Result<()> {
    refuse_if(
        !options.has_any(&SCENARIOS),
        format!(
            "Option '[reset-offsets]' requires one of the following scenarios: [[{}]]",
            SCENARIOS.join("], [")
        ),
    )?;
    refuse_if(
        !options.has_any(scopes) && !options.has("from-file"),
        format!("One of the reset scopes should be defined: --{}.", scopes.join(", --")),
    )
}

/// The error of a tool's `check` for this command line, or an empty text.
#[cfg(test)]
pub(crate) fn refusal(
    specs: &'static [crate::toolkit::options::OptionSpec],
    check: fn(&Options) -> Result<()>,
    line: &str,
) -> String {
    let line = format!("--bootstrap-server a:1 {line}");
    let options = Options::parse(specs, line.split_whitespace().map(str::to_owned).collect()).unwrap();
    check(&options).err().map(|error| error.to_string()).unwrap_or_default()
}
