//! The requests of `klamm mirror create`, `start`, `check` and `stop`.

use std::future::pending;
use std::time::Duration;

use admin::connection::Connection;
use admin::mirrors::{
    Call, CheckMirror, Finding, MirrorClient, MirrorSetting, StartMirror, StopMirror, StopTimes, findings_of, fold,
    planned_stop, portable_security,
};
use anyhow::{Context as _, Result, ensure};
use terminal::program::runtime;
use tokio::runtime::Runtime;

use crate::probe::until;

const NAME: &str = "verify";
/// Shorter than the default, so that offsets are copied during most faults.
const REFRESH_MS: &str = "1000";
/// The stop's quiet time. It can be short, because all clients have left the source when it applies.
const QUIET_FOR: Duration = Duration::from_millis(500);

/// A connection to the new cluster.
pub(super) struct Calls {
    client: MirrorClient,
    runtime: Runtime,
    within: Duration,
}

impl Calls {
    pub(super) fn new(admin: &Connection, within: Duration) -> Result<Self> {
        Ok(Self {
            client: MirrorClient::new(admin, NAME, ""),
            runtime: runtime()?,
            within,
        })
    }

    /// Creates the mirror, and starts all topics.
    pub(super) fn start(&mut self, source: &Connection, replication_factor: Option<i16>) -> Result<()> {
        let setting = |key: &str, value: String| MirrorSetting {
            key: key.to_owned(),
            value,
        };
        let mut settings = portable_security(&source.security())?;
        settings.push(setting("bootstrap.servers", source.bootstrap()));
        settings.push(setting("mirror.metadata.refresh.interval.ms", REFRESH_MS.to_owned()));
        settings.extend(replication_factor.map(|factor| setting("replication.factor", factor.to_string())));
        self.runtime
            .block_on(self.client.create(settings))
            .context("mirror create")?;
        self.until_done(&Call::Start(StartMirror::default()))
            .context("mirror start")
    }

    /// Waits until these groups can move. Without groups, waits until nothing is missing.
    pub(super) fn check(&mut self, groups: &[String]) -> Result<()> {
        let groups = groups.to_vec();
        self.until_done(&Call::Check(CheckMirror { groups }))
            .context("mirror check")
    }

    /// Sets the topics to STOPPING. The quiet time has no end, because a busy machine can silence the source's producers.
    pub(super) fn begin_stop(&mut self) -> Result<()> {
        let call = Call::Stop(StopMirror {
            is_first: true,
            quiet_ms: u32::MAX,
            force: false,
        });
        let reply = self.runtime.block_on(self.client.call(call)).context("mirror stop")?;
        ensure!(!reply.is_done, "mirror stop hasn't waited for the source's producers");
        Ok(())
    }

    /// Waits until the topics take writes.
    pub(super) fn finish_stop(&mut self) -> Result<()> {
        let times = StopTimes {
            quiet_for: QUIET_FOR,
            within: self.within,
        };
        let stop = planned_stop(&mut self.client, times, pending(), |_| {});
        let outcome = self.runtime.block_on(stop).context("mirror stop")?;
        ensure!(outcome.is_done, "mirror stop gave up: {}", text_of(&outcome.findings));
        Ok(())
    }

    fn until_done(&mut self, call: &Call) -> Result<()> {
        let attempt = || {
            let reply = self.runtime.block_on(self.client.call(call.clone()))?;
            ensure!(reply.is_done, "{}", text_of(&findings_of(reply.findings)));
            Ok(())
        };
        until(self.within, || false, attempt)
    }
}

fn text_of(findings: &[Finding]) -> String {
    let texts = fold(findings)
        .into_iter()
        .map(|found| format!("{}: {}", found.subject, found.text));
    texts.collect::<Vec<_>>().join("; ")
}
