//! Makes the steps of a plan in their order. A later step may rely on an earlier one, so the first failure ends the run.

use std::collections::BTreeSet;

use access::{Acl, AclFilter, PatternFilter};
use anyhow::{Context as _, Result, ensure};
use desired::{Change, Step};

use super::batches::{batches, send};
use super::prepare::Prepared;
use crate::acls::{change_groups, create_acls, delete_acls};
use crate::connection::Connection;
use crate::notices::Gauge;
use crate::partitions::{Moves, carry_out};
use crate::policies;

/// The partitions that get or lose a replica at the same time. More would take the clients' bandwidth.
const MOVES_AT_ONCE: usize = 50;

impl Prepared {
    /// Changes the cluster. The plan must have no problems.
    pub async fn run(mut self, connection: &Connection, progress: &mut dyn Gauge) -> Result<()> {
        let (steps, mut done) = (std::mem::take(&mut self.plan.steps), 0);
        for batch in batches(&steps) {
            self.make(connection, batch, progress).await.with_context(|| {
                let all = steps.len();
                format!("stopped after at least {done} of {all} changes; the same command makes the rest")
            })?;
            done += batch.len();
        }
        Ok(())
    }

    async fn make(&mut self, connection: &Connection, batch: &[Step], progress: &mut dyn Gauge) -> Result<()> {
        let (cluster, timeout_ms) = (&mut self.observed.cluster, connection.timeout_ms());
        if let Some(refused) = send(cluster, batch, timeout_ms, false).await?.into_iter().next() {
            return Err(refused.error);
        }
        let (mut added, mut removed, mut replicated) = (Vec::new(), Vec::new(), BTreeSet::new());
        for step in batch {
            match &step.change {
                Change::SetPolicy { policy, .. } => policies::set(cluster, policy, false).await.map(drop)?,
                Change::DeletePolicy { prefix } => policies::delete(cluster, prefix, false).await.map(drop)?,
                Change::SetGroups { user, join, leave } => change_groups(cluster, user, join, leave).await.map(drop)?,
                Change::DeleteTopic { name } => {
                    if let Some(deletion) = self.deletions.get(name).filter(|it| it.exists) {
                        deletion.apply(cluster, timeout_ms).await?;
                    }
                }
                Change::AddAcl(acl) => added.push(acl.clone()),
                Change::RemoveAcl(acl) => removed.push(only(acl)),
                Change::Replicate { name, .. } => {
                    replicated.insert(name);
                }
                Change::CreateTopic { .. }
                | Change::Configure { .. }
                | Change::AddPartitions { .. }
                | Change::SetQuotas { .. } => {}
            }
        }
        if !added.is_empty() {
            create_acls(cluster, &added).await?;
        }
        if !removed.is_empty() {
            delete_acls(cluster, &removed).await?;
        }
        if !replicated.is_empty() {
            let mut targets = self.targets.clone();
            targets.retain(|(topic, _), _| replicated.contains(topic));
            let moves = Moves {
                targets: &targets,
                begun: BTreeSet::new(),
                at_once: MOVES_AT_ONCE,
                factor_may_change: true,
                deadline: None,
            };
            let moved = carry_out(connection, &mut self.observed.brokers, moves, progress).await?;
            let errors = Vec::from_iter(
                moved
                    .refused
                    .values()
                    .chain(moved.missed.values())
                    .map(ToString::to_string),
            );
            ensure!(errors.is_empty(), errors.join("\n"));
            // A broker closes a connection that was idle during a long copy.
            *cluster = connection.connect().await?;
        }
        Ok(())
    }
}

/// The filter that matches no other ACL.
fn only(acl: &Acl) -> AclFilter {
    AclFilter {
        resource_type: Some(acl.resource_type),
        resource_name: Some(acl.resource_name.clone()),
        pattern: PatternFilter::Only(acl.pattern_type),
        principal: Some(acl.principal.clone()),
        host: Some(acl.host.clone()),
        operation: Some(acl.operation),
        permission: Some(acl.permission),
    }
}
