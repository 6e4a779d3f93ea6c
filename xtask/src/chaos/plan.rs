//! Plans the `klamm verify` runs of a chaos campaign. Kinds of faults that this machine doesn't support are left out.

/// A power cut of all nodes has runs of its own.
const POWER_ALL: &str = "power-all";
/// The faults that let replicas fall behind, and lose no data.
const LAGGING: [&str; 4] = ["kill", "pause", "stop", "partition"];
/// The name of the long campaign's run in which the power of all nodes fails during those faults.
const OVERLAPPING_POWER: &str = "overlapping-power";
/// The name of the short campaign's run that combines most kinds of faults. Its nodes use TLS, SCRAM and ACLs.
const EACH: &str = "each";
/// The name of the long campaign's run whose nodes use TLS, SCRAM and ACLs.
const SECURED: &str = "secured";
/// The faults that damage files. The short campaign has a run of their own for them.
const DAMAGE: [&str; 2] = ["corrupt", "remove-files"];
/// The faults during which writes must resume. Each takes over 10 s, so the short campaign has a run of their own.
const HOSTS: [&str; 5] = ["closed-port", "no-outgoing", "large-packets", "slow", "swap-addresses"];
/// The name of the short campaign's run in which an administrator works while nodes are away.
const ADMINISTERED: &str = "administered";
/// The name of the long campaign's run that kills the leaders and coordinators of a share group, and its number of
/// kills.
const QUEUE: &str = "queue";
const QUEUE_KILLS: u32 = 100;
/// The same for a share group that keeps the order of each key.
const ORDERED: &str = "ordered";
const ORDERED_KILLS: u32 = 50;
/// The name of the run with two clusters and a cutover, and its number of kills in the long campaign.
const MIRROR: &str = "mirror";
const MIRROR_KILLS: u32 = 60;
/// The number of faults of each kind in the long campaign, except for the kinds `kill` and `corrupt`.
const FULL: u32 = 20;
const FULL_KILLS: u32 = 200;
const FULL_CORRUPT: u32 = 50;
/// The seed of the first run. Each later run uses the previous run's seed plus one.
const FIRST_SEED: u64 = 1;

/// A run of `klamm verify`.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) struct PlannedRun {
    pub(super) name: String,
    pub(super) kinds: Vec<String>,
    pub(super) faults: u32,
    pub(super) overlap: bool,
    /// Whether the nodes use TLS, SCRAM and ACLs.
    pub(super) secure: bool,
    /// Whether the workload has an administrator.
    pub(super) administer: bool,
    /// Whether the workload has a share group.
    pub(super) share_group: bool,
    /// Whether that group keeps the order of each key.
    pub(super) share_order: bool,
    /// Whether the clients move to a second cluster that mirrors the first.
    pub(super) mirror: bool,
    pub(super) seed: u64,
}

impl PlannedRun {
    /// Keeps this share of the faults, but at least one for each kind, and one for each stage of a cutover.
    pub(super) fn shorten(&mut self, percent: u32) {
        let least = if self.mirror { 3 } else { self.kinds.len() as u32 };
        self.faults = (self.faults * percent).div_ceil(100).max(least).min(self.faults);
    }
}

/// The short campaign, of about eight minutes. It contains each kind of fault at least once.
pub(super) fn short(can: &[String]) -> Vec<PlannedRun> {
    let long = ["kill-again", "pause-long"];
    let apart = |kind: &&String| {
        kind.as_str() != POWER_ALL
            && !long.contains(&kind.as_str())
            && !DAMAGE.contains(&kind.as_str())
            && !HOSTS.contains(&kind.as_str())
    };
    let together: Vec<&str> = can.iter().filter(apart).map(String::as_str).collect();
    let once = u32::try_from(together.len()).unwrap_or(u32::MAX);
    let processes: Vec<&str> = LAGGING
        .into_iter()
        .filter(|kind| can.iter().any(|own| own == kind))
        .collect();
    let hosts = can.iter().map(String::as_str).filter(|kind| HOSTS.contains(kind));
    let runs = [
        (EACH, together, once, false),
        (POWER_ALL, vec![POWER_ALL], 1, false),
        (long[0], vec![long[0]], 1, false),
        (long[1], vec![long[1]], 1, false),
        ("overlapping", processes, 3, true),
        ("damage", DAMAGE.to_vec(), 6, false),
        (ADMINISTERED, vec!["kill", "pause", "stop", "wipe", "restore"], 5, false),
        (MIRROR, vec!["kill"], 3, false),
        ("hosts", hosts.collect(), 10, false),
    ];
    numbered(runs, can)
}

/// The long campaign, of several hours.
pub(super) fn full(can: &[String]) -> Vec<PlannedRun> {
    let all: Vec<&str> = can.iter().map(String::as_str).collect();
    let times = |kind: &str| match kind {
        "kill" => FULL_KILLS,
        "corrupt" => FULL_CORRUPT,
        _ => FULL,
    };
    let each = all.iter().map(|kind| (*kind, vec![*kind], times(kind), false));
    let together: Vec<&str> = all.iter().copied().filter(|kind| *kind != POWER_ALL).collect();
    let with_power = all.iter().copied().filter(|kind| LAGGING.contains(kind));
    let mixed = [
        ("overlapping", together.clone(), 3 * FULL, true),
        (SECURED, together, 3 * FULL, false),
        (QUEUE, vec!["kill"], QUEUE_KILLS, false),
        (MIRROR, vec!["kill"], MIRROR_KILLS, false),
        (ORDERED, vec!["kill"], ORDERED_KILLS, false),
        (
            OVERLAPPING_POWER,
            with_power.chain([POWER_ALL]).collect(),
            6 * FULL,
            true,
        ),
    ];
    numbered(each.chain(mixed), can)
}

fn numbered<'a>(runs: impl IntoIterator<Item = (&'a str, Vec<&'a str>, u32, bool)>, can: &[String]) -> Vec<PlannedRun> {
    let possible = |kinds: &Vec<&str>| !kinds.is_empty() && kinds.iter().all(|kind| can.iter().any(|own| own == kind));
    (FIRST_SEED..)
        .zip(runs)
        .filter(|(_, (_, kinds, _, _))| possible(kinds))
        .map(|(seed, (name, kinds, faults, overlap))| PlannedRun {
            name: name.to_owned(),
            administer: [ADMINISTERED, OVERLAPPING_POWER].contains(&name)
                || kinds.iter().any(|kind| DAMAGE.contains(kind)),
            kinds: kinds.into_iter().map(str::to_owned).collect(),
            faults,
            overlap,
            secure: [EACH, SECURED].contains(&name),
            share_group: [EACH, SECURED, QUEUE, ORDERED].contains(&name),
            share_order: name == ORDERED,
            mirror: name == MIRROR,
            seed,
        })
        .collect()
}

#[cfg(test)]
mod tests {
    use std::collections::{BTreeMap, BTreeSet};

    use super::*;

    fn kinds() -> Vec<String> {
        let kinds = [
            "kill",
            "kill-again",
            "pause",
            "pause-long",
            "stop",
            "partition",
            "power",
            "power-all",
            "disk-full",
            "fsync-error",
            "clock",
            "wipe",
            "restore",
            "corrupt",
            "remove-files",
        ];
        kinds.into_iter().chain(HOSTS).map(str::to_owned).collect()
    }

    #[test]
    fn the_short_campaign_has_every_kind_and_the_full_one_has_the_documented_number() {
        let in_short: BTreeSet<String> = short(&kinds()).into_iter().flat_map(|run| run.kinds).collect();
        assert_eq!(in_short, kinds().into_iter().collect());
        let alone: BTreeMap<Vec<String>, u32> = full(&kinds())
            .into_iter()
            .filter(|run| !run.overlap && !run.mirror && !run.share_group)
            .map(|run| (run.kinds, run.faults))
            .collect();
        for kind in kinds() {
            let promised = match kind.as_str() {
                "kill" => 200,
                "corrupt" => 50,
                _ => 20,
            };
            assert_eq!(alone.get(&vec![kind.clone()]), Some(&promised), "{kind}");
        }
    }

    #[test]
    fn unsupported_faults_are_left_out_and_the_other_runs_keep_their_seeds() {
        let can: Vec<String> = ["kill", "kill-again"].map(str::to_owned).to_vec();
        for run in short(&can).into_iter().chain(full(&can)) {
            assert!(run.kinds.iter().all(|kind| can.contains(kind)), "{run:?}");
            assert!(!run.kinds.is_empty() && run.faults > 0, "{run:?}");
        }
        let seed = |runs: Vec<PlannedRun>| {
            runs.into_iter()
                .find(|run| run.name == "kill-again")
                .map(|run| run.seed)
        };
        assert_eq!(seed(short(&can)), seed(short(&kinds())));
    }

    #[test]
    fn a_shortened_run_keeps_every_kind() {
        let faults = |name: &str, percent| {
            let mut run = full(&kinds()).into_iter().find(|run| run.name == name).unwrap();
            run.shorten(percent);
            run.faults
        };
        assert_eq!([100, 40].map(|percent| faults("kill", percent)), [200, 80]);
        assert_eq!(["stop", SECURED, MIRROR].map(|name| faults(name, 1)), [1, 19, 3]);
    }

    #[test]
    fn power_cuts_of_all_nodes_overlap_other_faults_in_a_run_of_their_own() {
        assert!(
            full(&kinds())
                .iter()
                .any(|it| it.name == OVERLAPPING_POWER && it.overlap)
        );
        for run in short(&kinds()).into_iter().chain(full(&kinds())) {
            let has = run.kinds.iter().any(|kind| kind == POWER_ALL);
            assert!(!has || run.kinds.len() == 1 || run.name == OVERLAPPING_POWER, "{run:?}");
        }
    }
}
