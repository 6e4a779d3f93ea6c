//! The features, faults and settings of a seed.

use rand::rngs::StdRng;
use rand::{RngExt, SeedableRng};

use crate::fabric::NodeId;
use crate::faults::FaultPlan;
use crate::features::{Feature, Features};
use crate::world::{Scenario, Workload, World};
use crate::{mirror, queues};

/// A topic may validate its records only if a broker announces a registry. The simulation binds no port.
const REGISTRY: &str = "klamm.schema.registry.listener=127.0.0.1:8081\n";

impl Scenario {
    /// The scenario for this seed, with a random subset of the features and of the faults.
    #[must_use]
    pub fn combined(seed: u64) -> Self {
        let (mut dice, mut features) = (StdRng::seed_from_u64(seed.reverse_bits()), Features::default());
        for feature in Feature::ALL {
            let odds = match feature {
                // A second cluster doubles the cost of a run.
                Feature::Mirror => 0.35,
                Feature::Erase => continue,
                Feature::Order if !features.has(Feature::Queue) => 0.0,
                Feature::Transactions | Feature::Undo => 0.65,
                _ => 0.5,
            };
            features.set(feature, dice.random_bool(odds));
        }
        let mut draw = || dice.random_ratio(2, 3);
        let faults = FaultPlan {
            processes: draw(),
            network: draw(),
            power: draw(),
            disks: draw(),
            crashes: draw(),
            restores: draw(),
            addresses: draw(),
            ..FaultPlan::ALL
        };
        // It is drawn last, so that the recorded seeds keep their other features and faults.
        features.set(Feature::Erase, dice.random_bool(0.5));
        Self {
            workload: Workload::Combined(features),
            partitions: 2,
            chaos_ms: 800,
            churn: false,
            faults,
            ..Self::from_seed(seed)
        }
    }

    pub(super) fn with(mut self, feature: Feature, is_on: bool) -> Self {
        if let Workload::Combined(features) = &mut self.workload {
            features.set(feature, is_on);
        }
        self
    }
}

/// A node's properties: those of each feature's own workload.
pub(crate) fn settings(world: &World, node: NodeId) -> String {
    let parts = [
        (Feature::Queue, queues::settings()),
        (Feature::Schemas, REGISTRY.to_owned()),
        (Feature::Bucket, world.tiering.settings()),
        (Feature::Drain, world.balancing.settings(node)),
        (
            Feature::Undo,
            format!("klamm.accept.metadata.loss={}\n", world.keeping.has_lost_metadata),
        ),
    ];
    let used = parts.iter().filter(|(feature, _)| world.scenario.has(*feature));
    used.fold(mirror::SETTINGS.to_owned(), |all, (_, lines)| all + lines)
}
