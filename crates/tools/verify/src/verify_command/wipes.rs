//! Turns the options into a run of `--chaos wipe-all`.

use std::path::Path;

use admin::connection::OnRefusal;
use anyhow::Result;
use terminal::cluster_state::ClusterState;
use terminal::local_security::{ADMIN, APP};
use terminal::progress::Progress;
use terminal::stop_signal::StopSignal;

use super::VerifyArgs;
use crate::wipe_all::{Nodes, Rounds};

impl VerifyArgs {
    pub(super) fn run_wipes(&self, run: u64, out: &Path, stop: &StopSignal, progress: &mut Progress) -> Result<()> {
        let data = self.chaos.data.clone().unwrap_or_else(|| out.join("cluster"));
        let nodes = Nodes::start(&data, run, &self.chaos, stop, progress)?;
        let admin = nodes.own.connection(&self.connection, ADMIN)?;
        let clients = nodes.own.connection(&self.connection, APP)?;
        let plan = self.plan(run, clients.on_refusal(OnRefusal::Warn));
        nodes.own.allow_clients(&admin, &plan.topic)?;
        let rounds = Rounds {
            plan,
            nodes,
            state: ClusterState::new(admin)?,
            chaos: &self.chaos,
            enough: self.enough(),
            stop,
        };
        let verdict = rounds.run(self.replication_factor, out, progress)?;
        verdict.publish(Some(out), &self.output)
    }
}
