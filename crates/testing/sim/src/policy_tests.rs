//! Crosses a policy's limit on bytes with faults. The workloads' own checks prove that its refusals lose and duplicate
//! nothing, and break no transaction.

use std::sync::atomic::Ordering;

use admin::policies::{self, Policy};

use crate::clients::TOPIC;
use crate::invariants::Violation;
use crate::procedures::{Interruption, Procedure, procedure};
use crate::run::{chaos, run_with};
use crate::tests::{assert_kept, number, start_log};
use crate::transactions;
use crate::view::newest_image;
use crate::world::{Scenario, Workload, World};

/// Each limit lasts this long while the faults run, which is enough for a verdict.
const LIMIT_MS: u64 = 2_000;
/// Even logs without records have reached the first limit, and none reaches the second.
const LIMITS: [u64; 2] = [0, u64::MAX];

fn setting(world: &mut World, max_bytes: u64) -> Procedure<()> {
    let connection = world.connection();
    procedure(async move {
        let policy = Policy {
            max_bytes: Some(max_bytes),
            ..Policy::default()
        };
        policies::set(&mut connection.connect().await?, &policy, false)
            .await
            .map(drop)
    })
}

fn set_limit(world: &mut World, max_bytes: u64) -> Result<(), Violation> {
    for _ in 0..20 {
        let setting = setting(world, max_bytes);
        if let Some(Ok(())) = world.perform("klamm policy set", Interruption::NEVER.run(setting))? {
            return Ok(());
        }
        world.run_for(500)?;
    }
    Err(Violation::new("LIVE", "the policy can't be set".to_owned()))
}

fn is_full(world: &World) -> bool {
    newest_image(&world.views()).is_some_and(|image| image.full_policy_of(TOPIC, false).is_some())
}

fn acked(world: &World) -> u64 {
    let of_transactions = world.clients.ledger.lock().acked();
    world.history.acked() + of_transactions
}

fn faults(world: &mut World) -> Result<(), Violation> {
    match world.scenario.workload {
        Workload::Transactions => transactions::chaos(world)?,
        _ => chaos(world)?,
    }
    world.end_chaos();
    world.wait("the cluster did not recover", World::all_in_sync)
}

fn course(world: &mut World) -> Result<(), Violation> {
    world.clients.has_policy.store(true, Ordering::Relaxed);
    world.run_for(500)?;
    // The limit comes and goes between the faults.
    let settings = Vec::from_iter(LIMITS.repeat(2).into_iter().map(|limit| setting(world, limit)));
    let (done, mut is_done) = tokio::sync::oneshot::channel();
    world.spawn(async move {
        for setting in settings {
            let _ = Interruption::NEVER.run(setting).await;
            tokio::time::sleep(std::time::Duration::from_millis(LIMIT_MS)).await;
        }
        let _ = done.send(());
    });
    faults(world)?;
    world.wait("the operator did not end", |_| is_done.try_recv().is_ok())?;

    // The reported sizes reach the limit, and no fault lifts the verdict.
    set_limit(world, 1)?;
    world.wait("the policy is not full", is_full)?;
    world.run_for(3_000)?;
    let before = acked(world);
    faults(world)?;
    world.run_for(2_000)?;
    if !is_full(world) || acked(world) != before {
        let why = format!("{} records were acknowledged above the limit", acked(world) - before);
        return Err(Violation::new("POLICY-2", why));
    }
    set_limit(world, u64::MAX)
}

#[test]
fn a_limit_on_bytes_holds_under_faults_and_breaks_no_promise() {
    start_log();
    for seed in 1..=number("KLAMM_SIM_SEEDS").unwrap_or(3) {
        let ordinary = Scenario {
            chaos_ms: 6_000,
            ..Scenario::from_seed(seed)
        };
        for scenario in [ordinary, Scenario::with_transactions(seed)] {
            let report = run_with(scenario, 60, course);
            assert_kept(seed, &report);
            assert!(report.faults.contains_key("refusal by a policy"), "seed {seed}");
        }
    }
}
