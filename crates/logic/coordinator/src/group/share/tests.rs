//! Tests of the assignor `simple` on one pool.

use std::collections::BTreeSet;

use proptest::prelude::*;
use proptest::test_runner::{Config, RngSeed};

use super::assignor::assign;

fn moves(before: &[BTreeSet<usize>], after: &[BTreeSet<usize>]) -> usize {
    let lost = before.iter().zip(after).map(|(old, new)| old.difference(new).count());
    lost.sum()
}

#[test]
fn a_joining_member_takes_no_more_from_the_others_than_it_needs() {
    let mut held = assign(12, &vec![BTreeSet::new(); 3]);
    held.push(BTreeSet::new());
    assert_eq!(moves(&held, &assign(12, &held)), 3);
}

#[test]
fn nobody_loses_a_partition_when_a_member_leaves() {
    let mut held = assign(10, &vec![BTreeSet::new(); 4]);
    held.remove(1);
    assert_eq!(moves(&held, &assign(10, &held)), 0);
}

#[test]
fn all_members_share_a_single_partition() {
    assert_eq!(assign(1, &vec![BTreeSet::new(); 50]), vec![BTreeSet::from([0]); 50]);
}

proptest! {
    #![proptest_config(Config { cases: 2_000, rng_seed: RngSeed::Fixed(932), ..Config::default() })]

    #[test]
    fn any_history_gives_a_balanced_assignment_that_stays(
        partitions in 1..8_usize,
        held in prop::collection::vec(prop::collection::btree_set(0..8_usize, 0..4), 1..14),
    ) {
        let held = held.iter().map(|own| own.iter().map(|at| at % partitions).collect());
        let held: Vec<BTreeSet<usize>> = held.collect();
        let assigned = assign(partitions, &held);
        for partition in 0..partitions {
            let members = assigned.iter().filter(|own| own.contains(&partition)).count();
            prop_assert_eq!(members, held.len().div_ceil(partitions));
        }
        let fewest = assigned.iter().map(BTreeSet::len).min().unwrap();
        prop_assert!(fewest > 0 && assigned.iter().all(|own| own.len() <= fewest + 1));
        prop_assert_eq!(assign(partitions, &assigned), assigned);
    }
}
