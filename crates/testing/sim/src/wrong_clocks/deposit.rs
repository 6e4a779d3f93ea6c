//! What a client leaves in the cluster: records, a producer's state, an offset and an open transaction.

use std::sync::Arc;

use types::{ErrorCode, Offset};

use crate::invariants::Violation;
use crate::mirror::{Actor, Outcome, Producer, ensure};
use crate::transactions::Place;
use crate::world::World;

/// Far longer than a run, and shorter than the error of a wrong clock.
const TIMEOUT_MS: i32 = 900_000;

pub(super) struct Deposit {
    actor: Actor,
    /// The group's id, and the transactional id.
    name: &'static str,
    /// An idempotent producer before its only batch, and the offset of that batch.
    repeater: (Producer, Offset),
    transaction: Producer,
}

impl Deposit {
    pub(super) fn make(world: &mut World, name: &'static str) -> Result<Self, Violation> {
        let mut actor = Actor::new(world.clients.clone(), world.seed(), 0, Arc::default());
        let made = world.perform("a deposit", async move {
            let repeater = actor.init(None, TIMEOUT_MS).await?;
            let offset = actor.send(&mut repeater.clone(), Place::Input, 2).await?;
            actor.send(&mut repeater.clone(), Place::Table, 1).await?;
            actor.commit(name, Place::Input, offset).await;
            let mut transaction = actor.init(Some(name), TIMEOUT_MS).await?;
            actor.send(&mut transaction, Place::Output, 1).await?;
            Ok(Self {
                actor,
                name,
                repeater: (repeater, offset),
                transaction,
            })
        })?;
        world.counts.acked += 4;
        made.map_err(|code: ErrorCode| Violation::new("TIME", format!("a write of {name} got {code}")))
    }

    /// Repeats the batch, fetches the offset, and commits the transaction.
    pub(super) fn check(self, world: &mut World) -> Outcome {
        let Self {
            mut actor,
            name,
            repeater: (mut repeater, offset),
            mut transaction,
        } = self;
        let found = world.perform("the check of a deposit", async move {
            (
                actor.send(&mut repeater, Place::Input, 2).await,
                actor.committed(name, Place::Input).await,
                actor.end(&mut transaction, true).await,
            )
        })?;
        world.counts.commits += 1;
        ensure(found == (Ok(offset), Some(offset), Ok(())), "TIME", || {
            format!("{name} wrote at {offset}, but its repeated batch, its offset and its commit gave {found:?}")
        })
    }
}
