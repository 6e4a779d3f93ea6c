//! The options of `klamm verify` that exclude each other.

use anyhow::{Result, ensure};

use super::VerifyArgs;
use crate::chaos::FaultKind;
use crate::test_cluster::OWN_NODES;

impl VerifyArgs {
    /// Refuses the faults of a host if the cluster can't take writes without one of its nodes.
    pub(super) fn check_host_faults(&self) -> Result<()> {
        let Some(kind) = self.chaos.chaos.iter().find(|kind| kind.is_of_host()) else {
            return Ok(());
        };
        ensure!(
            self.chaos.nodes.unwrap_or(OWN_NODES) >= 3 && self.replication_factor.is_none_or(|factor| factor >= 3),
            "--chaos {} needs three nodes and three replicas, because writes must go on without one",
            kind.name()
        );
        Ok(())
    }

    /// Refuses the options that can't work with `--mirror`.
    pub(super) fn check_mirror(&self) -> Result<()> {
        let refuse = |is_given: bool, text: &str| {
            ensure!(!is_given, "--mirror can't be combined with {text}");
            Ok(())
        };
        let kinds = &self.chaos.chaos;
        refuse(
            self.names_cluster(),
            "a cluster that you name, also in KLAMM_BOOTSTRAP: it starts two of its own",
        )?;
        refuse(
            self.share_members > 0,
            "--share-members: a mirror doesn't copy the state of share groups",
        )?;
        refuse(
            self.administer,
            "--administer: a mirror keeps a topic that is deleted on its source",
        )?;
        refuse(
            kinds.contains(&FaultKind::Swap),
            "--chaos swap: a mirror needs a finished upgrade",
        )?;
        refuse(
            kinds.iter().any(|kind| kind.needs_network()),
            "--chaos partition or another network fault: the clusters' private networks aren't connected",
        )?;
        refuse(
            kinds.is_empty() && self.chaos.faults.is_some(),
            "--faults without --chaos: the cutover would wait for a fault",
        )
    }

    /// Refuses the options that can't work with `--chaos wipe-all`.
    pub(super) fn check_wipe_all(&self) -> Result<()> {
        let has_others = self.chaos.chaos.iter().any(|kind| *kind != FaultKind::WipeAll);
        let conflicts = [
            (
                self.names_cluster(),
                "a cluster that you name, also in KLAMM_BOOTSTRAP: it wipes only nodes that it has started",
            ),
            (has_others || self.chaos.overlap, "other faults"),
            (self.chaos.mirror, "--mirror"),
            (self.records.is_some(), "--records: give --faults or --duration"),
            (
                self.share_members > 0 || self.administer || self.churn.is_some() || self.no_transactions,
                "--share-members, --administer, --churn or --no-transactions: it has clients of its own",
            ),
        ];
        for (is_given, text) in conflicts {
            ensure!(!is_given, "--chaos wipe-all can't be combined with {text}");
        }
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use clap::{Args as _, Command, FromArgMatches as _};

    use super::*;

    fn parse(options: &str) -> VerifyArgs {
        let words = ["verify"].into_iter().chain(options.split(' '));
        let matches = VerifyArgs::augment_args(Command::new("verify")).try_get_matches_from(words);
        VerifyArgs::from_arg_matches(&matches.unwrap()).unwrap()
    }

    #[test]
    fn wipe_all_runs_alone_and_only_on_its_own_nodes() {
        parse("--chaos wipe-all --secure --faults 2").check_wipe_all().unwrap();
        for (options, named) in [
            ("-b 127.0.0.1:1", "a cluster that you name"),
            ("--compose", "a cluster that you name"),
            ("--chaos kill", "other faults"),
            ("--mirror", "--mirror"),
            ("--records 5", "--records"),
            ("--share-members 1", "--share-members"),
        ] {
            let refusal = parse(&format!("--chaos wipe-all {options}"))
                .check_wipe_all()
                .unwrap_err()
                .to_string();
            assert!(refusal.contains(named), "{options}: {refusal}");
        }
    }

    #[test]
    fn options_that_cannot_work_with_a_mirror_are_refused_by_name() {
        for (options, named) in [
            ("-b 127.0.0.1:1", "a cluster that you name"),
            ("--compose", "a cluster that you name"),
            ("--share-members 1", "--share-members"),
            ("--administer", "--administer"),
            ("--chaos kill,swap", "--chaos swap"),
            ("--chaos partition", "--chaos partition"),
            ("--faults 3", "--faults without --chaos"),
        ] {
            let arguments = parse(&format!("--mirror {options}"));
            let refusal = arguments.check_mirror().unwrap_err().to_string();
            assert!(refusal.contains(named), "{options}: {refusal}");
        }
    }
}
