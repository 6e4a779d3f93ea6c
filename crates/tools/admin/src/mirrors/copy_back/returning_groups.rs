//! Sets the groups' offsets on the source, and compares their settings.
//!
//! A group that is further on the source was rewound here, or has gone on there. Only the operator knows which.

use std::collections::{BTreeMap, BTreeSet};

use anyhow::{Context as _, Result};
use types::ErrorCode;

use super::groups::{Commits, fetch, fetch_starts};
use crate::brokers::Brokers;
use crate::configs::{ConfigResource, ResourceType, describe_each};
use crate::error_advice::{Refusal, from_source};
use crate::groups::{ExpectedIds, SHARE, alter_share_offsets, commit_with_metadata, listed_groups};
use crate::mirrors::{Call, CheckMirror, Finding, MirrorClient, MirrorStatus, Severity, Sides, State};

/// What becomes of a group that is further on the source.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Further {
    /// It keeps the source's offsets
    Keep,
    /// It gets the lower offsets that it has here
    Rewind,
}

/// What `copy-back` knows about the groups before it sets their offsets.
#[derive(Debug)]
pub struct ReturningGroups {
    further: Option<Further>,
    share_groups: BTreeSet<String>,
    /// The topics that aren't stopped. A lower offset in them is usually a copy that lags.
    mirrored: BTreeSet<String>,
    /// The groups whose lower offset in such a topic is their own. `None` if the brokers can't tell.
    rewound: Option<BTreeSet<String>>,
}

impl ReturningGroups {
    /// Asks this cluster about its groups.
    pub async fn of(
        client: &mut MirrorClient,
        sides: &mut Sides,
        mirror: &MirrorStatus,
        further: Option<Further>,
    ) -> Result<Self> {
        let mirrored = mirror.topics.iter().filter(|topic| topic.state != State::Stopped);
        let mirrored: BTreeSet<String> = mirrored.map(|topic| topic.name.clone()).collect();
        let mut rewound = None;
        if !mirrored.is_empty()
            && let Ok(reply) = client.call(Call::Check(CheckMirror::default())).await
            && reply.findings.iter().all(|finding| !finding.is_unchecked)
        {
            rewound = Some(
                reply
                    .findings
                    .into_iter()
                    .map(|finding| finding.rewound_group)
                    .collect(),
            );
        }
        let groups = listed_groups(&mut sides.own.brokers).await?.into_iter();
        let share_groups = groups
            .filter(|group| group.kind == SHARE)
            .map(|group| group.group)
            .collect();
        Ok(Self {
            further,
            share_groups,
            mirrored,
            rewound,
        })
    }

    /// Gives the group these offsets on the source, and returns whether any has changed.
    pub(super) async fn set(
        &self,
        sides: &mut Sides,
        group: &str,
        commits: Commits,
        writes: bool,
        findings: &mut Vec<Finding>,
    ) -> Result<bool> {
        let is_share = self.share_groups.contains(group);
        findings.extend(differing_settings(sides, group, is_share).await);
        let error = match self
            .set_offsets(&mut sides.source.brokers, group, commits, writes, findings)
            .await
        {
            Ok(has_changed) => return Ok(has_changed),
            Err(error) => from_source(error),
        };
        let code = error
            .downcast_ref::<Refusal>()
            .map(|refusal| ErrorCode::from_code(refusal.code()));
        let (text, hint) = match code {
            Some(
                ErrorCode::UnknownMemberId
                | ErrorCode::RebalanceInProgress
                | ErrorCode::IllegalGeneration
                | ErrorCode::NonEmptyGroup,
            ) => (
                "it has members on the source, so its offsets can't be set".to_owned(),
                "stop them, and run the command again",
            ),
            None | Some(ErrorCode::UnsupportedVersion) if is_share => (
                format!("its start offsets aren't set on the source: {error:#}"),
                "if the source has no share groups, finish its records here, and add it to the mirror's groups.exclude",
            ),
            None => return Err(error).context("the source"),
            Some(code) => (
                format!("its offsets aren't set: the source answers {}", code.name()),
                "the user of --mirror-config needs Read on the group and its topics. Then run the command again",
            ),
        };
        findings.push(Finding::new(Severity::Blocking, format!("group {group}"), text, hint));
        Ok(false)
    }

    async fn set_offsets(
        &self,
        source: &mut Brokers,
        group: &str,
        commits: Commits,
        writes: bool,
        findings: &mut Vec<Finding>,
    ) -> Result<bool> {
        let is_share = self.share_groups.contains(group);
        let there = if is_share {
            fetch_starts(source, group, |_| true).await?
        } else {
            fetch(source, group, false, |_| true).await?
        };
        let (changes, finding) = self.changes(group, commits, &there);
        findings.extend(finding);
        if changes.is_empty() {
            return Ok(false);
        }
        if writes && is_share {
            let starts = changes
                .into_iter()
                .map(|(place, (offset, _))| (place, offset))
                .collect();
            alter_share_offsets(source, group, &starts).await?;
        } else if writes {
            commit_with_metadata(source, group, &changes, &ExpectedIds::default()).await?;
        }
        Ok(true)
    }

    /// The offsets to set, and a finding if the group stays further on the source.
    fn changes(&self, group: &str, mut commits: Commits, there: &Commits) -> (Commits, Option<Finding>) {
        let is_rewound = self.rewound.as_ref().is_none_or(|groups| groups.contains(group));
        let (mut undecided, mut is_kept) = (None, false);
        commits.retain(|place, (own, _)| {
            let Some((other, _)) = there.get(place) else {
                return true;
            };
            if *other <= *own {
                return *other < *own;
            }
            let is_own = is_rewound || !self.mirrored.contains(&place.0);
            match self.further {
                Some(Further::Rewind) if is_own => return true,
                None if is_own => undecided = Some(format!("at {other} in {}-{}, and at {own} here", place.0, place.1)),
                Some(_) | None => is_kept = true,
            }
            false
        });
        let subject = format!("group {group}");
        let finding = match undecided {
            Some(offsets) => Some(Finding::new(
                Severity::Blocking,
                subject,
                format!("it is further on the source: {offsets}"),
                "add `--further rewind` if it was rewound here, or `--further keep` if it has gone on there",
            )),
            None => is_kept.then(|| {
                Finding::new(
                    Severity::Note,
                    subject,
                    "it is further on the source, and keeps those offsets",
                    "",
                )
            }),
        };
        (commits, finding)
    }
}

/// Settings aren't written to the source. Those of a share group decide which records it gets, so they must be equal.
async fn differing_settings(sides: &mut Sides, group: &str, is_share: bool) -> Vec<Finding> {
    let subject = format!("group {group}");
    let both = async {
        let here = settings(&mut sides.own.brokers, group).await?;
        let matters = is_share || here.values().any(|(_, is_set)| *is_set);
        let there = if matters {
            settings(&mut sides.source.brokers, group).await?
        } else {
            BTreeMap::new()
        };
        anyhow::Ok((here, there))
    };
    let (here, there) = match both.await {
        Ok(both) => both,
        Err(error) => {
            let why = format!("its settings aren't compared: {error:#}");
            let hint = "that needs DescribeConfigs on the group in both clusters";
            return vec![if is_share {
                Finding::unchecked(subject, why, hint)
            } else {
                Finding::new(Severity::Note, subject, why, hint)
            }];
        }
    };
    let findings = here.iter().filter_map(|(key, (own, is_set))| match there.get(key) {
        Some((other, is_set_there)) if other != own && (*is_set || *is_set_there) => Some(Finding::new(
            if is_share { Severity::Blocking } else { Severity::Note },
            &subject,
            format!("{key} is '{own}' here, and '{other}' on the source"),
            "make them equal with `klamm config alter group -b SOURCE:PORT`",
        )),
        None if *is_set => Some(Finding::new(
            Severity::Note,
            &subject,
            format!("the source lacks its setting {key}"),
            "",
        )),
        Some(_) | None => None,
    });
    findings.collect()
}

/// Each key's value, and whether it is set for the group itself.
async fn settings(brokers: &mut Brokers, group: &str) -> Result<BTreeMap<String, (String, bool)>> {
    let resource = ConfigResource::new(ResourceType::Group, group);
    let own = resource.own_source();
    let entries = describe_each(brokers, &[resource]).await?.into_iter().flatten();
    Ok(entries
        .map(|entry| (entry.key, (entry.value.unwrap_or_default(), entry.source == own)))
        .collect())
}

#[cfg(test)]
mod tests {
    use wire::protocol::StrBytes;

    use super::*;

    #[test]
    fn only_the_operator_decides_about_a_group_whose_own_offset_is_lower() {
        let decide = |group, topic: &str, further| {
            let groups = ReturningGroups {
                further,
                share_groups: BTreeSet::new(),
                mirrored: ["mirrored".to_owned()].into(),
                rewound: Some(["rewound".to_owned()].into()),
            };
            let at = |offset| Commits::from([((topic.to_owned(), 0), (offset, StrBytes::default()))]);
            let (changes, finding) = groups.changes(group, at(3), &at(10));
            (changes.len(), finding.map(|finding| finding.severity))
        };
        for (group, topic) in [("any", "stopped"), ("rewound", "mirrored")] {
            assert_eq!(decide(group, topic, None), (0, Some(Severity::Blocking)));
            assert_eq!(decide(group, topic, Some(Further::Keep)), (0, Some(Severity::Note)));
            assert_eq!(decide(group, topic, Some(Further::Rewind)), (1, None));
        }
        assert_eq!(
            decide("any", "mirrored", Some(Further::Rewind)),
            (0, Some(Severity::Note))
        );
    }
}
