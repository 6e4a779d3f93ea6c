//! Reports the findings `logins` and `memory` while new clients wait.

use std::sync::Arc;
use std::time::Duration;

use login::NodeSecurity;
use metadata::proto::{Finding, FindingKind};
use replicas::{BrokerShared, StateKind};
use tokio::time::sleep;

const ROUND: Duration = Duration::from_secs(1);
/// A finding appears after this many rounds in which clients have waited.
const LASTING_ROUNDS: u32 = 3;
/// It ends after this many rounds in a row without any. Clients pause for up to a second between two attempts.
const QUIET_ROUNDS: u32 = 2;

/// The recent rounds of one resource.
#[derive(Debug, Default)]
struct Shortage {
    rounds: u32,
    quiet_rounds: u32,
}

impl Shortage {
    /// Notes a round, and returns whether the shortage is worth a finding.
    fn lasts(&mut self, have_waited: bool) -> bool {
        if have_waited {
            (self.rounds, self.quiet_rounds) = (self.rounds.saturating_add(1), 0);
        } else if self.quiet_rounds + 1 < QUIET_ROUNDS {
            self.quiet_rounds += 1;
        } else {
            self.rounds = 0;
        }
        self.rounds >= LASTING_ROUNDS
    }
}

/// Runs until the runtime ends.
pub(crate) async fn watch_newcomers(shared: Arc<BrokerShared>, security: Arc<NodeSecurity>) {
    let finding = |path: &str, reason| Finding {
        path: path.to_owned(),
        reason,
        ..Finding::default()
    };
    let (memory, mut logins) = (shared.client_memory(), Shortage::default());
    let mut kinds = StateKind::ALL.map(|kind| (kind, 0, Shortage::default()));
    loop {
        sleep(ROUND).await;
        let (mut findings, waiting) = (Vec::new(), security.waiting_logins());
        if logins.lasts(waiting > 0) && waiting > 0 {
            findings.push(finding("logins", format!("{waiting} logins wait for their turn")));
        }
        for (kind, refusals, shortage) in &mut kinds {
            let before = std::mem::replace(refusals, memory.refusals(*kind));
            if shortage.lasts(*refusals > before) {
                let (used, allowed) = (memory.used_bytes(*kind) >> 20, memory.allowed_bytes(*kind) >> 20);
                let reason = format!(
                    "new {} wait, because their state uses {used} of {allowed} MB",
                    kind.name()
                );
                findings.push(finding("memory", reason));
            }
        }
        shared
            .findings
            .set(FindingKind::ResourceScarce, "new clients", findings);
    }
}

#[cfg(test)]
mod tests {
    use replicas::SystemClock;
    use replicas::testing::lone_config;

    use super::*;

    #[tokio::test(start_paused = true)]
    async fn lasting_refusals_are_a_finding_until_they_end() {
        let (shared, _queues) = BrokerShared::new(&lone_config(&["/data"]), Arc::new(SystemClock));
        tokio::spawn(watch_newcomers(Arc::clone(&shared), Arc::default()));
        sleep(ROUND / 2).await;
        for _ in 0..LASTING_ROUNDS {
            assert!(shared.findings.all().is_empty());
            shared.client_memory().count_refusal(StateKind::Groups);
            sleep(ROUND).await;
        }
        let found = shared.findings.all();
        assert!(found[0].path == "memory" && found[0].reason.starts_with("new groups wait"));
        sleep(ROUND * QUIET_ROUNDS).await;
        assert!(shared.findings.all().is_empty());
    }
}
