//! Follows a job until it is done. Only the controller has its state, so any node may die meanwhile.

use std::time::{Duration, Instant};

use admin::balance::{BalanceClient, BalanceStatus, BrokerBalance, Job, describe_request, is_passing, status_in};
use admin::cluster::{LeftBehind, StopCheck};
use admin::connection::{Cluster, Connection};
use admin::mirrors::counted;
use admin::quorum::describe_quorum;
use admin::topics::{describe_topics, min_isr_of};
use anyhow::{Result, bail};
use terminal::duration::deadline_in;
use terminal::output::note;
use terminal::progress::Progress;
use types::Backoff;

use super::run::replicas;
use super::text;
use crate::cluster::safe_to_stop;

/// The pause between two polls doubles from the first to the longest, so that a short job ends quickly.
const BACKOFF: Backoff = Backoff::new(Duration::from_millis(125), Duration::from_secs(1));
/// New causes of a wait are shown at most this often, because they come and go under load.
const ON_CHANGE: Duration = Duration::from_secs(5);

#[derive(Debug, PartialEq, Eq)]
enum State {
    Done,
    /// The job goes on. The lines say what holds it up.
    Open(Vec<String>),
    /// Another client has ended the job.
    Withdrawn,
}

/// Keeps `status` and a drain's `left` current, and returns whether the job was done in time.
pub(super) async fn wait_for(
    client: &mut BalanceClient,
    job: Job,
    status: &mut BalanceStatus,
    left: &mut Option<LeftBehind>,
    within: Option<Duration>,
) -> Result<bool> {
    let deadline = within.and_then(deadline_in);
    let mut display = Display::begin(status);
    let connection = client.connection().clone();
    let mut backoff = BACKOFF;
    note("The controller has the job. Ctrl-C stops only the waiting.");
    loop {
        let state = match client
            .ask_once(async |broker| poll(&connection, broker, job).await)
            .await
        {
            Ok((state, newest, found)) => {
                *left = found.or(left.take());
                *status = newest;
                state
            }
            Err(error) if is_passing(&error) => {
                let cause = error.to_string();
                State::Open(vec![format!(
                    "waits for a response: {}",
                    cause.lines().next().unwrap_or_default()
                )])
            }
            Err(error) => bail!("{error:#}\n{}", text::goes_on(job)),
        };
        match state {
            State::Done => return Ok(true),
            State::Withdrawn => bail!("another client has changed the broker's mode; see `klamm cluster describe`"),
            State::Open(causes) => display.show(status, causes),
        }
        if deadline.is_some_and(|deadline| Instant::now() >= deadline) {
            return Ok(false);
        }
        tokio::time::sleep(backoff.next_pause()).await;
    }
}

async fn poll(
    connection: &Connection,
    cluster: &mut Cluster,
    job: Job,
) -> Result<(State, BalanceStatus, Option<LeftBehind>)> {
    let status = status_in(&cluster.call(&describe_request()).await?)?;
    let state = match (job, state_of(job, &status)) {
        (Job::Maintenance(id), State::Done) => readiness_to_stop(connection, cluster, id, &status).await?,
        // The result lists the partitions from this broker's metadata, which lags behind the controller's.
        (Job::Drain { broker, .. }, State::Done) if is_listed(cluster, broker).await? => State::Open(Vec::new()),
        (Job::Drain { broker, remove, .. }, State::Done) => {
            let left = LeftBehind::ask(connection, cluster, broker).await?;
            let awaited = left.awaited(remove && status.broker(broker).is_some());
            let state = awaited.map_or(State::Done, |cause| State::Open(vec![cause]));
            return Ok((state, status, Some(left)));
        }
        (_, state) => state,
    };
    Ok((state, status, None))
}

async fn is_listed(cluster: &mut Cluster, broker: i32) -> Result<bool> {
    Ok(replicas(cluster).await?.values().any(|ids| ids.contains(&broker)))
}

/// The state as far as the controller's status shows it.
fn state_of(job: Job, status: &BalanceStatus) -> State {
    let open = || State::Open(text::causes(status));
    match (job, job.broker().and_then(|id| status.broker(id))) {
        (Job::Maintenance(_), broker) if !broker.is_some_and(BrokerBalance::is_in_maintenance) => State::Withdrawn,
        (Job::Drain { .. }, Some(broker)) if !broker.is_draining() => State::Withdrawn,
        (Job::Drain { remove, .. }, Some(broker)) if broker.replicas > 0 || (remove && !broker.is_alive) => open(),
        (Job::Balance, _) if status.is_requested => open(),
        _ => State::Done,
    }
}

/// A broker in maintenance is ready when it is safe to stop, and leads nothing that another broker could lead.
async fn readiness_to_stop(
    connection: &Connection,
    cluster: &mut Cluster,
    id: i32,
    status: &BalanceStatus,
) -> Result<State> {
    let quorum = describe_quorum(cluster).await?;
    if quorum.view.hides_topics {
        // No wait ends this.
        quorum.view.of_all_topics().into_result()?;
    }
    let topics = describe_topics(cluster, &[]).await?;
    let min_isr = min_isr_of(cluster, &topics).await?;
    let check = StopCheck::new(&topics, &min_isr, &quorum.replicas, quorum.view);
    let verdict = check.ask_nodes(connection, cluster).await?.verdict(id);
    if !verdict.safe {
        return Ok(State::Open(vec![format!(
            "waits, because {}",
            safe_to_stop::render(&verdict)
        )]));
    }
    let may_lead = |other: &i32| {
        status
            .broker(*other)
            .is_some_and(|it| !it.is_in_maintenance() && !it.is_draining())
    };
    let partitions = topics.iter().flat_map(|topic| &topic.partitions);
    let led = partitions.filter(|it| it.leader == Some(id) && it.isr.iter().any(may_lead));
    Ok(match led.count() {
        0 => State::Done,
        some => State::Open(vec![format!("waits for {} to move", counted(some, "leader"))]),
    })
}

/// The progress on standard error.
struct Display {
    progress: Progress,
    /// The most moves and bytes that were left at any time. Plans grow when topics do.
    moves: u64,
    bytes: u64,
    shown: Option<(Instant, Vec<String>)>,
}

impl Display {
    fn begin(status: &BalanceStatus) -> Self {
        Self {
            progress: Progress::begin(),
            moves: status.moves_total(),
            bytes: status.bytes_left,
            shown: None,
        }
    }

    fn show(&mut self, status: &BalanceStatus, causes: Vec<String>) {
        let is_due = |(at, shown): &(Instant, Vec<String>)| *shown != causes && at.elapsed() >= ON_CHANGE;
        if !causes.is_empty() && self.shown.as_ref().is_none_or(is_due) {
            self.progress.say(&causes.join("\n"));
            self.shown = Some((Instant::now(), causes));
        }
        if status.moves_total() == 0 {
            return;
        }
        self.moves = self.moves.max(status.moves_total());
        self.bytes = self.bytes.max(status.bytes_left);
        let (left, all) = match status.bytes_left {
            0 => (status.moves_total(), self.moves),
            bytes => (bytes, self.bytes),
        };
        self.progress.show(1.0 - left as f64 / all as f64, 0, |_| {
            format!("left: {}", text::work(status))
        });
    }
}

impl Drop for Display {
    fn drop(&mut self) {
        self.progress.clear();
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_drain_is_done_when_the_broker_is_empty_and_a_dead_one_is_removed() {
        let drain = |remove| Job::Drain {
            broker: 0,
            replacement: None,
            remove,
        };
        let open = || State::Open(Vec::new());
        for (mode, replicas, is_alive, remove, state) in [
            ("drain", 1, true, false, open()),
            ("drain", 0, true, true, State::Done),
            ("drain", 0, false, false, State::Done),
            ("drain", 0, false, true, open()),
            ("normal", 1, true, false, State::Withdrawn),
        ] {
            let broker = BrokerBalance {
                mode: mode.to_owned(),
                replicas,
                is_alive,
                ..BrokerBalance::default()
            };
            let status = BalanceStatus {
                brokers: vec![broker],
                ..BalanceStatus::default()
            };
            assert_eq!(state_of(drain(remove), &status), state, "{status:?}");
        }
        assert_eq!(state_of(drain(true), &BalanceStatus::default()), State::Done);
        assert_eq!(
            state_of(Job::Maintenance(0), &BalanceStatus::default()),
            State::Withdrawn
        );
    }
}
