//! Tests the UPGRADE guarantee: nodes of two releases can run in one cluster, under load.
//!
//! A simulated old node runs this build's code, but reports the old release. `invariants::levels` checks that an old
//! node receives no record of a newer format.

use std::sync::{Arc, OnceLock};
use std::time::Duration;

use metadata::levels::{LEVEL_FEATURE, Level, Release};
use rand::RngExt;
use wire::messages::UpdateFeaturesRequest;
use wire::messages::update_features_request::FeatureUpdateKey;
use wire::protocol::StrBytes;

use crate::clients::Client;
use crate::fabric::NodeId;
use crate::faults::{Fault, FaultPlan};
use crate::invariants::Violation;
use crate::run::run_with;
use crate::tests::{assert_kept, calm, start_log};
use crate::view::{newest_image, voters};
use crate::world::{Scenario, World};

const PATIENCE_MS: u64 = 40_000;
/// Within this time, every node compares the digest (checksum) of its metadata image.
const DIGEST_MS: u64 = 11_000;

#[test]
fn nodes_change_between_two_releases_under_faults_until_the_upgrade_is_finished() {
    for seed in 1..=3 {
        from_previous_release(seed, |world| {
            world.inflict(Fault::Unreachable(1, 100, 1_500))?;
            world.inflict(Fault::DiskFull(2, 0, 1_500))?;
            world.run_for(2_000)?;
            for _ in 0..8 {
                let node = world.dice.random_range(1..=3);
                let is_old = world.hosts[&node].release == Release::previous();
                restart(
                    world,
                    node,
                    if is_old {
                        Release::current()
                    } else {
                        Release::previous()
                    },
                )?;
                let pause_ms = world.draw_fault()?;
                world.run_for(pause_ms)?;
            }
            world.end_chaos();
            roll(world, [Release::current(), Release::previous(), Release::current()])?;
            let refusal = finish(world)?;
            assert!(
                refusal.contains("controller 2 runs release 0.5.0, broker 2 is"),
                "{refusal}"
            );
            assert_eq!(level(world), Level::OLDEST);
            upgrade(world)?;
            world.run_for(DIGEST_MS)
        });
    }
}

#[test]
fn a_node_without_the_clusters_level_ends_and_names_the_release_that_it_needs() {
    from_previous_release(11, |world| {
        let between = "can't work at format level 5: first upgrade all nodes to release 0.6 and";
        assert_refused(world, &later(1), between)?;
        // After the rolling restart, all nodes have a level in common with the next release. That release must still be
        // refused, because the cluster is at level 5.
        roll(world, std::array::from_fn(|_| Release::current()))?;
        assert_refused(world, &later(1), between)?;
        assert_refused(world, &later(2), between)?;
        upgrade(world)?;
        let needed = format!("start this node with {}", Level::NEWEST.release());
        assert_refused(world, &Release::previous(), &needed)?;
        assert_refused(
            world,
            &later(2),
            &format!("can't work at format level {}", Level::NEWEST),
        )?;
        restart_as(world, 1, later(1), false)?;
        world.run_for(2_000)?;
        restart(world, 1, later(1))
    });
}

#[test]
fn a_controller_that_is_too_far_away_ends_no_other_node() {
    from_previous_release(21, |world| {
        // Node 1 restarts with a release that doesn't support the cluster's upgrade level. It can't detect this,
        // because no controller is active.
        world.kill(3, PATIENCE_MS)?;
        restart_as(world, 1, later(1), false)?;
        restart(world, 2, Release::previous())?;
        world.run_for(3_000)?;
        restart(world, 1, Release::previous())
    });
}

fn from_previous_release(seed: u64, middle: fn(&mut World) -> Result<(), Violation>) {
    start_log();
    let scenario = Scenario {
        starts_old: true,
        faults: FaultPlan::ALL,
        ..calm(seed)
    };
    assert_kept(seed, &run_with(scenario, 30, middle));
}

/// A made-up release, `steps` after this one. It introduces an upgrade level, and also supports the level before it.
fn later(steps: u32) -> Release {
    let level = Level::NEWEST.0 + steps;
    Release {
        name: format!("0.{level}.0"),
        oldest: Level(level - 1),
        newest: Level(level),
    }
}

fn level(world: &World) -> Level {
    newest_image(&world.views()).unwrap().level()
}

fn restart(world: &mut World, node: NodeId, release: Release) -> Result<(), Violation> {
    restart_as(world, node, release, true)
}

fn restart_as(world: &mut World, node: NodeId, release: Release, has_broker: bool) -> Result<(), Violation> {
    let host = world.hosts.get_mut(&node).unwrap();
    (host.release, host.has_broker) = (release, has_broker);
    world.kill(node, 200)
}

/// Restarts each node with its entry of `releases`, and waits until all nodes are registered, in sync and voters.
fn roll(world: &mut World, releases: [Release; 3]) -> Result<(), Violation> {
    for (node, release) in (1..).zip(releases) {
        restart(world, node, release)?;
        world.run_for(700)?;
    }
    let is_whole = |world: &World| {
        let views = world.views();
        let registered = views
            .iter()
            .filter(|view| view.broker_epoch.is_some_and(|epoch| epoch.0 >= 0));
        registered.count() == 3 && voters(&views).len() == 3 && world.all_in_sync()
    };
    assert!(world.run_until(PATIENCE_MS, is_whole)?, "the cluster recovers");
    Ok(())
}

fn upgrade(world: &mut World) -> Result<(), Violation> {
    roll(world, std::array::from_fn(|_| Release::current()))?;
    assert_eq!(level(world), Level::OLDEST);
    assert_eq!(finish(world)?, "");
    assert_eq!(level(world), Level::NEWEST);
    Ok(())
}

/// Requests the newest upgrade level, as `klamm cluster upgrade finish` does. Returns the response's error message, or
/// an empty string if there is none.
fn finish(world: &mut World) -> Result<String, Violation> {
    let update = FeatureUpdateKey::default()
        .with_feature(StrBytes::from_static_str(LEVEL_FEATURE))
        .with_max_version_level(Level::NEWEST.0.try_into().unwrap());
    let request = UpdateFeaturesRequest::default()
        .with_feature_updates(vec![update])
        .with_timeout_ms(5_000);
    let mut client = Client::new(world.clients.clone(), world.seed());
    let answer = Arc::new(OnceLock::new());
    let slot = Arc::clone(&answer);
    world.spawn(async move {
        if let Ok(response) = client.call(3, 2, &request, Duration::from_secs(10)).await {
            slot.get_or_init(|| response.error_message.as_deref().unwrap_or_default().to_owned());
        }
    });
    world.run_until(PATIENCE_MS, |_| answer.get().is_some())?;
    Ok(answer.get().expect("UpdateFeatures is answered").clone())
}

/// Starts node 1 with `release`, with and without the broker role. It must exit with an error that contains `sentence`.
fn assert_refused(world: &mut World, release: &Release, sentence: &str) -> Result<(), Violation> {
    for has_broker in [true, false] {
        restart_as(world, 1, release.clone(), has_broker)?;
        let why = world.run_for(PATIENCE_MS).expect_err("the node ends").why;
        assert!(
            why.starts_with("node 1 ended by itself") && why.contains(sentence),
            "{why}"
        );
    }
    Ok(())
}
