//! `kafka-consumer-groups --describe --members` and `--state`.

use admin::brokers::Brokers;
use admin::words::or_dash;
use anyhow::Result;
use terminal::output::write_line;

use super::described::{DescribedGroup, Member, Partitions, announce, described};
use crate::toolkit::columns::Width::{Fit, Fixed};
use crate::toolkit::columns::{MISSING, partitions_by_topic, table};

pub(super) async fn describe_members(groups: &[String], verbose: bool, brokers: &mut Brokers) -> Result<()> {
    let groups = all(groups, brokers).await?;
    for group in groups {
        announce(&group, group.members.len())?;
        write_line(&members_table(&group, verbose))?;
    }
    Ok(())
}

pub(super) async fn describe_states(groups: &[String], verbose: bool, brokers: &mut Brokers) -> Result<()> {
    let groups = all(groups, brokers).await?;
    for group in groups {
        if announce(&group, 1)? {
            let address = brokers.address(group.coordinator).unwrap_or_else(|| MISSING.to_owned());
            write_line(&state_table(&group, &address, verbose))?;
        }
    }
    Ok(())
}

/// Describes all groups before anything is printed, because a missing group fails the whole command.
async fn all(groups: &[String], brokers: &mut Brokers) -> Result<Vec<DescribedGroup>> {
    let mut found = Vec::new();
    for group in groups {
        found.push(described(brokers, group).await?);
    }
    Ok(found)
}

/// Formats the table of `--members`. The header is printed even for a group without members.
fn members_table(group: &DescribedGroup, verbose: bool) -> String {
    let members = &group.members;
    let has_instances = members
        .iter()
        .any(|member| member.instance.as_ref().is_some_and(|id| !id.is_empty()));
    let both = [true, false].map(|kind| members.iter().any(|member| member.upgraded == Some(kind)));
    let migrates = both == [true, true];
    let columns = [
        ("GROUP", Fit(15)),
        ("CONSUMER-ID", Fit(15)),
        ("GROUP-INSTANCE-ID", Fit(17).only_if(has_instances)),
        ("HOST", Fit(15)),
        ("CLIENT-ID", Fit(15)),
        ("#PARTITIONS", Fixed(15)),
        // Kafka's tool prints a space after the last column, too. The empty cell adds that space.
        ("", Fixed(0).only_if(!verbose)),
        ("CURRENT-EPOCH", Fixed(15).only_if(verbose)),
        ("CURRENT-ASSIGNMENT", Fit(20).only_if(verbose)),
        ("TARGET-EPOCH", Fixed(15).only_if(verbose)),
        ("TARGET-ASSIGNMENT", Fit(20).only_if(verbose)),
        ("UPGRADED", Fixed(0).only_if(verbose && migrates)),
    ];
    let row = |member: &Member| {
        [
            group.group.clone(),
            member.id.clone(),
            member.instance.clone().unwrap_or_default(),
            member.host.clone(),
            member.client.clone(),
            member.partition_count().to_string(),
            String::new(),
            or_dash(member.epoch),
            assignment(&member.assignment),
            or_dash(group.target_epoch),
            assignment(&member.target),
            or_dash(member.upgraded),
        ]
    };
    format!("\n{}", table(columns, members.iter().map(row)))
}

fn assignment(partitions: &Partitions) -> String {
    or_dash(Some(partitions_by_topic(partitions)).filter(|text| !text.is_empty()))
}

fn state_table(group: &DescribedGroup, address: &str, verbose: bool) -> String {
    let columns = [
        ("GROUP", Fit(15)),
        ("COORDINATOR (ID)", Fit(25)),
        ("ASSIGNMENT-STRATEGY", Fixed(20)),
        ("STATE", Fixed(20)),
        ("GROUP-EPOCH", Fixed(15).only_if(verbose)),
        ("TARGET-ASSIGNMENT-EPOCH", Fixed(25).only_if(verbose)),
        ("#MEMBERS", Fixed(0)),
    ];
    let strategy = Some(group.assignor.as_str()).filter(|name| !name.is_empty());
    let row = [
        group.group.clone(),
        format!("{address}  ({})", group.coordinator),
        strategy.unwrap_or(MISSING).to_owned(),
        group.state.clone(),
        or_dash(group.group_epoch),
        or_dash(group.target_epoch),
        group.members.len().to_string(),
    ];
    format!("\n{}", table(columns, [row]))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn group(members: Vec<Member>) -> DescribedGroup {
        DescribedGroup {
            group: "g".to_owned(),
            coordinator: 2,
            state: "Stable".to_owned(),
            assignor: "range".to_owned(),
            members,
            group_epoch: Some(5),
            target_epoch: Some(5),
        }
    }

    fn member(id: &str) -> Member {
        Member {
            id: id.to_owned(),
            client: "c".to_owned(),
            host: "/127.0.0.1".to_owned(),
            assignment: Partitions::from([("t".to_owned(), vec![1, 0]), ("a".to_owned(), vec![2])]),
            ..Member::default()
        }
    }

    #[test]
    fn the_instance_column_appears_only_with_static_members() {
        let text = members_table(&group(vec![member("m")]), false);
        let lines: Vec<&str> = text.split('\n').collect();
        assert_eq!(
            lines,
            [
                "",
                "GROUP           CONSUMER-ID     HOST            CLIENT-ID       #PARTITIONS     ",
                "g               m               /127.0.0.1      c               3               ",
            ]
        );
        let mut fixed = member("m");
        fixed.instance = Some("i".to_owned());
        assert!(members_table(&group(vec![fixed]), false).contains("GROUP-INSTANCE-ID"));
    }

    #[test]
    fn verbose_adds_epochs_and_assignments() {
        let text = members_table(&group(vec![member("m")]), true);
        assert!(
            text.contains("CURRENT-EPOCH   CURRENT-ASSIGNMENT   TARGET-EPOCH    TARGET-ASSIGNMENT"),
            "{text}"
        );
        assert!(
            text.ends_with("3               -               a:2;t:0,1            5               -                   "),
            "{text:?}"
        );
        assert!(!text.contains("UPGRADED"));
        let (mut old, mut new) = (member("old"), member("new"));
        (old.upgraded, new.upgraded) = (Some(false), Some(true));
        assert!(members_table(&group(vec![old, new]), true).contains("UPGRADED"));
    }

    #[test]
    fn the_state_is_one_line_with_the_address_of_the_coordinator() {
        let text = state_table(&group(Vec::new()), "127.0.0.1:9092", false);
        assert!(
            text.starts_with(
                "\nGROUP           COORDINATOR (ID)          ASSIGNMENT-STRATEGY  STATE                #MEMBERS\n"
            ),
            "{text}"
        );
        assert!(
            text.ends_with("g               127.0.0.1:9092  (2)       range                Stable               0"),
            "{text}"
        );
        assert!(
            state_table(&group(Vec::new()), "a:1", true).contains("GROUP-EPOCH     TARGET-ASSIGNMENT-EPOCH   #MEMBERS")
        );
    }
}
