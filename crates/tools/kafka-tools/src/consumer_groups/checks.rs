//! Checks which options of `kafka-consumer-groups` can be combined.

use anyhow::Result;
use terminal::output::note;

use crate::group_tools::checks::{
    check_reset_conflicts, check_views, refuse_dry_deletion, refuse_if, require_reset_target, takes_one_of,
};
use crate::toolkit::options::Options;

const ACTIONS: [&str; 6] = [
    "list",
    "describe",
    "delete",
    "reset-offsets",
    "delete-offsets",
    "validate-regex",
];
/// Refuses the same combinations as Kafka's tool, with its messages.
pub(super) fn check(options: &Options) -> Result<()> {
    check_views(options)?;
    refuse_dry_deletion(options)?;
    options.only_with(&["type"], &["list"])?;
    if !options.has("validate-regex") {
        options.require(&["bootstrap-server"])?;
    }
    for action in ["describe", "delete", "reset-offsets"] {
        takes_one_of(options, action, &["group", "all-groups"])?;
    }
    refuse_if(
        options.has("delete") && options.has("topic"),
        "The consumer does not support topic-specific offset deletion from a consumer group.",
    )?;
    refuse_if(
        options.has("delete-offsets") && !(options.has("group") && options.has("topic")),
        "Option [delete-offsets] takes the following options: [group], [topic]",
    )?;
    if options.has("reset-offsets") {
        check_reset(options)?;
    }
    options.forbid("group", &["all-groups", "list"])?;
    options.forbid("topic", &["list", "describe"])?;
    options.one_action(&ACTIONS)?;
    Ok(())
}

fn check_reset(options: &Options) -> Result<()> {
    check_reset_conflicts(options)?;
    if !options.has("dry-run") && !options.has("execute") {
        note(
            "WARN: No action will be performed as the --execute option is missing. In version 5.0, this command will require either \
             --dry-run or --execute to be specified. You should add the --dry-run option explicitly if you are scripting this \
             command and want to keep the current default behavior without prompting.",
        );
    }
    require_reset_target(options, &["all-topics", "topic"])
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::consumer_groups::OPTIONS;

    fn refused(line: &str) -> String {
        crate::group_tools::checks::refusal(OPTIONS, check, line)
    }

    #[test]
    fn valid_combinations_are_accepted() {
        for line in [
            "--list",
            "--list --state",
            "--list --state stable,empty --type classic",
            "--describe --group g",
            "--describe --all-groups --members --verbose",
            "--delete --group a --group b",
            "--reset-offsets --group g --topic t:0 --to-earliest --execute",
            "--reset-offsets --all-groups --all-topics --shift-by -5 --dry-run --export",
            "--reset-offsets --group g --from-file f --dry-run",
            "--delete-offsets --group g --topic t",
        ] {
            assert_eq!(refused(line), "", "{line}");
        }
    }

    #[test]
    fn invalid_combinations_are_refused() {
        for (line, part) in [
            ("--group g", "Command must include exactly one action: --list"),
            ("--list --describe --group g", "can't be used"),
            ("--describe", "takes one of these options: [group], [all-groups]"),
            ("--describe --group g --members --state", "at most one"),
            ("--describe --group g --state stable", "does not take a value"),
            (
                "--describe --group g --all-groups",
                "\"[group]\" can't be used with option \"[all-groups]\"",
            ),
            ("--delete --group g --dry-run", "can't be used"),
            ("--delete-offsets --group g --topic t --dry-run", "can't be used"),
            ("--list --verbose", "unavailable"),
            ("--delete --group g --topic t", "topic-specific"),
            ("--delete-offsets --group g", "takes the following options"),
            (
                "--reset-offsets --group g --topic t --dry-run",
                "requires one of the following scenarios",
            ),
            (
                "--reset-offsets --group g --to-latest --dry-run",
                "One of the reset scopes",
            ),
            (
                "--reset-offsets --group g --topic t --to-latest --to-earliest --dry-run",
                "can't be used",
            ),
            (
                "--reset-offsets --group g --topic t --to-latest --execute --dry-run",
                "only accepts one of",
            ),
        ] {
            assert!(refused(line).contains(part), "{line}: {}", refused(line));
        }
    }
}
