//! Runs the procedures of `admin` over the simulated network, and interrupts them.
//!
//! A procedure has all its state and connections in its future. So dropping the future at an await has the effect of
//! killing the command: a request that was sent may still be carried out, and nothing cleans up.
//!
//! Only the operators use `admin`. The producers, the consumers and the checks have their own code, so that a fault of the
//! product can't hide itself.

use std::future::poll_fn;
use std::pin::Pin;
use std::sync::Arc;
use std::task::{Context, Poll};
use std::thread::{self, ThreadId};
use std::time::Duration;

use admin::brokers::Brokers;
use admin::connection::Connection;
use admin::mirrors::{CopiedBack, Further, MirrorClient, ReturningGroups, Sides};
use admin::rescue::{RescueOptions, Rescued, Rescues};
use admin::topics::{Accepted, UndeleteOptions, Undeleted, Undeletion};
use anyhow::{Result, ensure};
use futures::future::{BoxFuture, LocalBoxFuture};
use rand::RngExt;
use types::TopicId;

use crate::dialer::{Location, SimDialer};
use crate::fabric::{BROKER_PORT, CLIENT_NODE};
use crate::world::World;

/// `--timeout`.
const TIMEOUT: Duration = Duration::from_secs(2);
/// The operator kills a command after this time. Some requests would wait for a minute, which is longer than a run.
const PATIENCE: Duration = Duration::from_secs(12);

/// One run of a command.
pub(crate) type Procedure<T> = BoxFuture<'static, Result<T>>;

/// Lets a client's task run `steps`.
pub(crate) fn procedure<T: 'static>(steps: impl Future<Output = Result<T>> + 'static) -> Procedure<T> {
    Box::pin(OnOneThread {
        thread: thread::current().id(),
        future: Box::pin(steps),
    })
}

/// Tasks must be `Send`, which the compiler can't prove for a procedure that passes borrowing closures around. A simulation
/// has only one thread, so this type checks at run time that the future stays there.
struct OnOneThread<T> {
    thread: ThreadId,
    future: LocalBoxFuture<'static, T>,
}

// SAFETY: only `poll` and the drop touch the future, and both abort the process on another thread.
#[expect(unsafe_code, reason = "tokio's handles spawn only futures that are Send")]
unsafe impl<T> Send for OnOneThread<T> {}

impl<T> OnOneThread<T> {
    fn check_thread(&self) {
        if thread::current().id() != self.thread {
            std::process::abort();
        }
    }
}

impl<T> Future for OnOneThread<T> {
    type Output = T;

    fn poll(mut self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<T> {
        self.check_thread();
        self.future.as_mut().poll(context)
    }
}

impl<T> Drop for OnOneThread<T> {
    fn drop(&mut self) {
        self.check_thread();
    }
}

impl World {
    /// The connection of a command to this cluster. Only this world's clients may use it.
    pub(crate) fn connection(&mut self) -> Connection {
        self.connection_to(&self.location.clone())
    }

    /// The same to any site.
    pub(crate) fn connection_to(&mut self, site: &Location) -> Connection {
        let nodes = self.clients.first_broker..=self.clients.nodes;
        let servers = Vec::from_iter(nodes.map(|node| format!("{}:{BROKER_PORT}", site.host_name(node))));
        let clock = self.client_scope.clock().clone();
        let dialer = SimDialer {
            node: CLIENT_NODE,
            location: self.location.clone(),
            clock: clock.clone(),
        };
        Connection::to(servers.join(","), TIMEOUT)
            .with_dialer(Arc::new(dialer))
            .with_clock_and_seed(Arc::new(clock), self.seed())
    }
}

/// The await at which a procedure is dropped.
#[derive(Debug, Clone, Copy)]
pub(crate) struct Interruption(u32);

impl Interruption {
    pub(crate) const NEVER: Self = Self(u32::MAX);

    /// Interrupts two of three runs of a procedure that waits about `awaits` times.
    pub(crate) fn draw(dice: &mut impl RngExt, awaits: u32) -> Self {
        if dice.random_ratio(2, 3) {
            Self(dice.random_range(1..=awaits))
        } else {
            Self::NEVER
        }
    }

    /// `None` if the procedure was dropped, at its await or because it took too long.
    pub(crate) async fn run<T>(self, mut procedure: Procedure<T>) -> Option<Result<T>> {
        let mut awaits = 0;
        let counted = poll_fn(|context| {
            let polled = procedure.as_mut().poll(context).map(Some);
            awaits += 1;
            if polled.is_pending() && awaits >= self.0 {
                Poll::Ready(None)
            } else {
                polled
            }
        });
        let ended = tokio::time::timeout(PATIENCE, counted).await.ok().flatten();
        let outcome = ended
            .as_ref()
            .map(|it| it.as_ref().map(|_| ()).map_err(|error| format!("{error:#}")));
        tracing::info!(
            result = std::any::type_name::<T>(),
            awaits,
            ?outcome,
            "a procedure has ended"
        );
        ended
    }
}

/// An undelete whose plan the operator reads.
#[derive(Debug)]
pub(crate) struct PlannedUndelete {
    pub(crate) undeletion: Undeletion,
    brokers: Brokers,
}

/// The first half of `klamm topic undelete`, which changes nothing.
pub(crate) fn plan_undelete(
    connection: Connection,
    id: TopicId,
    options: UndeleteOptions,
) -> Procedure<PlannedUndelete> {
    procedure(async move {
        let mut brokers = Brokers::reach(&connection).await?;
        let undeletion = Undeletion::plan(&mut brokers, id, &options).await?;
        Ok(PlannedUndelete { undeletion, brokers })
    })
}

impl PlannedUndelete {
    /// The second half.
    pub(crate) fn apply(mut self, accepted: Accepted) -> Procedure<Undeleted> {
        procedure(async move { self.undeletion.apply(&mut self.brokers, accepted).await })
    }
}

/// `klamm log rescue` for one topic.
pub(crate) fn rescue(connection: Connection, options: RescueOptions) -> Procedure<Vec<Rescued>> {
    procedure(async move {
        let rescues = Rescues::plan(&connection, &options).await?;
        ensure!(rescues.failures.is_empty(), rescues.failures.join("\n"));
        rescues.apply().await
    })
}

/// `klamm mirror copy-back --further rewind`.
pub(crate) fn copy_back(
    own: Connection,
    source: Connection,
    mirror: &'static str,
    topics: &'static str,
) -> Procedure<CopiedBack> {
    procedure(async move {
        let mut client = MirrorClient::new(&own, mirror, topics);
        let status = client.status().await?;
        let mut sides = Sides::connect(&own, &source, &status).await?;
        let groups = ReturningGroups::of(&mut client, &mut sides, &status, Some(Further::Rewind)).await?;
        admin::mirrors::copy_back(&mut sides, &status, topics, &groups, false, true, &mut ()).await
    })
}
