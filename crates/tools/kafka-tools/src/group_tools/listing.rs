//! The groups of one type, and those that the options select.

use admin::brokers::Brokers;
use admin::groups::{ListedGroup, SHARE, STREAMS, at_coordinator, listed_groups};
use admin::printable::printable;
use admin::words::or_dash;
use anyhow::Result;
use terminal::output::write_line;

use crate::toolkit::columns::{padded, width};
use crate::toolkit::options::{Options, UsageError};

/// The groups that a tool is for.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum GroupType {
    /// Consumer groups of both protocols.
    Consumer,
    Share,
    Streams,
}

impl GroupType {
    /// The type's name within a sentence.
    pub(crate) fn name(self) -> &'static str {
        match self {
            Self::Consumer => "consumer",
            Self::Share => SHARE,
            Self::Streams => STREAMS,
        }
    }

    /// The states that such a group can have (`GroupState.groupStatesForType`).
    fn states(self) -> &'static [&'static str] {
        match self {
            Self::Consumer => &[
                "PreparingRebalance",
                "Stable",
                "CompletingRebalance",
                "Dead",
                "Empty",
                "Assigning",
                "Reconciling",
            ],
            Self::Share => &["Stable", "Dead", "Empty"],
            Self::Streams => &["Stable", "Dead", "Empty", "Assigning", "Reconciling", "NotReady"],
        }
    }

    /// All groups of this type, sorted.
    pub(crate) async fn groups(self, brokers: &mut Brokers) -> Result<Vec<ListedGroup>> {
        let mut groups = listed_groups(brokers).await?;
        groups.retain(|group| match self {
            Self::Consumer => {
                matches!(group.kind.as_str(), "classic" | "consumer" | "")
                    && matches!(group.protocol.as_str(), "" | "consumer")
            }
            Self::Share | Self::Streams => group.kind == self.name(),
        });
        Ok(groups)
    }

    /// The groups of this type that are in one of the states of `--state`, or all without any.
    pub(crate) async fn groups_in_states(self, options: &Options, brokers: &mut Brokers) -> Result<Vec<ListedGroup>> {
        let states = parse_words(options.value("state")?, self.states(), "state list", "states")?;
        let mut groups = self.groups(brokers).await?;
        groups.retain(|group| states.is_empty() || states.contains(&group.state.as_str()));
        Ok(groups)
    }

    /// The groups of `--group` or `--all-groups`, sorted.
    pub(crate) async fn selected(self, options: &Options, brokers: &mut Brokers) -> Result<Vec<String>> {
        let mut names: Vec<String> = if options.has("all-groups") {
            self.groups(brokers)
                .await?
                .into_iter()
                .map(|group| group.group)
                .collect()
        } else {
            options.values("group").map(str::to_owned).collect()
        };
        names.sort_unstable();
        names.dedup();
        Ok(names)
    }
}

/// `--list` of share groups and streams groups.
pub(crate) async fn list(kind: GroupType, options: &Options, brokers: &mut Brokers) -> Result<()> {
    let groups = kind.groups_in_states(options, brokers).await?;
    if !options.has("state") {
        return groups.iter().try_for_each(|group| write_line(&printable(&group.group)));
    }
    let group_width = width(15, groups.iter().map(|group| group.group.as_str()));
    let line = |group: &str, state: &str| write_line(&padded([(group, group_width), (state, 0)]));
    line("GROUP", "STATE")?;
    groups.iter().try_for_each(|group| line(&group.group, &group.state))
}

/// The id and the address of a group's coordinator.
pub(crate) async fn coordinator_of(brokers: &mut Brokers, group: &str) -> Result<(i32, String)> {
    at_coordinator(brokers, group, async |brokers, id| {
        Ok((id, or_dash(brokers.address(id))))
    })
    .await
}

/// Parses a comma-separated option value. Each word must be in `known`, ignoring case.
pub(crate) fn parse_words(
    text: Option<&str>,
    known: &[&'static str],
    what: &str,
    valid: &str,
) -> Result<Vec<&'static str>> {
    let Some(text) = text.filter(|text| !text.is_empty()) else {
        return Ok(Vec::new());
    };
    let words = text.split(',').map(str::trim);
    let found: Option<Vec<&'static str>> = words
        .map(|word| known.iter().find(|known| known.eq_ignore_ascii_case(word)).copied())
        .collect();
    found.ok_or_else(|| {
        UsageError::of(format!(
            "Invalid {what} '{text}'. Valid {valid} are: {}",
            known.join(", ")
        ))
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn states_and_types_ignore_case() {
        let states = |text| parse_words(Some(text), GroupType::Consumer.states(), "state list", "states");
        assert_eq!(states("stable, EMPTY").unwrap(), ["Stable", "Empty"]);
        let error = states("stable,wrong").unwrap_err().to_string();
        assert!(
            error.starts_with("Invalid state list 'stable,wrong'. Valid states are: "),
            "{error}"
        );
        assert!(
            parse_words(None, &["Classic"], "types list", "types")
                .unwrap()
                .is_empty()
        );
        parse_words(Some("share"), &["Classic"], "types list", "types").unwrap_err();
    }
}
