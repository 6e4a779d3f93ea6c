//! `Broker` starts all parts of a broker and connects them. The binary and the simulator use the same code.
//!
//! Startup opens the logs, creates the replicas and the APIs' state, and starts the background tasks. It then returns
//! the controller session, which registers the broker.

use std::sync::Arc;

use access::StandardAuthorizer;
use coordinators::{GroupCoordinator, TransactionCalls};
use futures::future::BoxFuture;
use mirroring::Mirrors;
use queues::{ShareGroups, ShareLeaders, SharePartitions, ShareStateClient};
use registry::Registry;
use replicas::{
    BrokerSession, BrokerShared, Fault, FaultSink, ImageListener, LogManagerError, LogReader, MetadataPublisher,
    ReplicationServer, SharedAddressWatch, StallWatch, report_isr_changes, report_log_starts,
};
use rpc::{PointService, ReplicationService, ShareService, TransactionService};
use tiering::{Points, Tier};
use tokio::sync::watch;
use types::{BootId, BrokerEpoch, ClusterId};

use crate::apis::{ApiState, AuditLog};
use crate::audit::{report_audit, write_trail};
use crate::clients::{ClientQuotas, ClientTelemetry, ClientUsage, Departures, watch_newcomers};
use crate::context::{BrokerContext, NodeContext, Role};
use crate::environment::BrokerEnvironment;
use crate::metrics::BrokerMetrics;
use crate::recovery::open_logs;

/// A running broker.
#[derive(Debug)]
pub struct Broker {
    context: Arc<BrokerContext>,
    replication: Arc<ReplicationServer>,
    shutdown: watch::Sender<bool>,
    faults: watch::Receiver<Option<Fault>>,
    boot_id: BootId,
}

impl Broker {
    /// Opens and recovers the logs, then starts everything except the controller session and the listeners.
    ///
    /// # Errors
    /// The data directories can't be used.
    pub fn open(environment: BrokerEnvironment) -> BoxFuture<'static, Result<(Self, BrokerSession), LogManagerError>> {
        // A future is compiled in the crate that polls it. The box keeps the broker's tasks in this crate.
        Box::pin(Self::open_and_connect(environment))
    }

    async fn open_and_connect(environment: BrokerEnvironment) -> Result<(Self, BrokerSession), LogManagerError> {
        let (config, network, identity) = (&environment.config, &environment.network, &environment.identity);
        let (logs, found, registrant) = open_logs(&environment).await?;
        let (faults, faults_rx) = FaultSink::new();
        let (shared, queues) = BrokerShared::new(config, Arc::clone(&environment.clock));
        let metrics = Arc::new(BrokerMetrics::new(Arc::clone(&shared.metrics)));
        let replicas = environment.replicas(&shared, logs, found);
        let controllers = environment.controller_client(&shared);

        let groups = GroupCoordinator::new(Arc::clone(&replicas), config, &metrics.coordinators);
        let transaction_calls = TransactionCalls::new(
            &config.transactions,
            &replicas,
            &groups,
            &controllers,
            environment.leader_calls(&shared),
            &metrics.coordinators,
        );
        let share_state = ShareStateClient::new(
            config.share_state,
            &replicas,
            &controllers,
            environment.leader_calls(&shared),
            &metrics.coordinators,
        );
        let reader = LogReader::new(&replicas);
        let share_partitions = SharePartitions::new(config, &replicas, &reader, &share_state, &metrics.letters);
        let share_leaders = ShareLeaders::start(&share_state, &replicas, &share_partitions);
        let share_groups = ShareGroups::start(&groups, &share_state, &share_leaders);
        let registry = Registry::new(
            config,
            &replicas,
            &controllers,
            &groups,
            environment.leader_calls(&shared),
            &environment.security.audit,
        );
        let mirrors = Mirrors::new(
            config,
            &replicas,
            &reader,
            &controllers,
            (&groups, &registry),
            (&share_groups, &share_leaders),
            (&environment.dialer, &environment.security.broker_client),
        );
        let departures = Departures::new(&environment, &shared, &metrics);

        let listeners: Vec<Arc<dyn ImageListener>> = vec![
            Arc::clone(&groups) as _,
            Arc::clone(&transaction_calls) as _,
            SharedAddressWatch::new(config.node_id) as _,
            Arc::clone(&share_state) as _,
            Arc::clone(&share_partitions) as _,
            Arc::clone(&mirrors) as _,
            Arc::clone(&registry) as _,
            Arc::clone(&departures) as _,
        ];
        let publisher = Arc::new(MetadataPublisher::new(Arc::clone(&replicas), listeners));

        replicas.start_tasks(config, faults.clone(), queues.disk);
        tokio::spawn(Arc::clone(&controllers).compare_images());
        tokio::spawn(metrics.memory.clone().watch(Arc::clone(&shared)));
        transaction_calls.start();
        if !config.groups.is_offsets_retention_set {
            let (groups, leaders) = (Arc::downgrade(&groups), Arc::downgrade(&share_leaders));
            let pause = config.groups.offsets_retention_check_interval;
            tokio::spawn(async move {
                loop {
                    tokio::time::sleep(pause).await;
                    let Some((groups, leaders)) = groups.upgrade().zip(leaders.upgrade()) else {
                        return;
                    };
                    groups.release_offsets(|id| leaders.log_start(id)).await;
                }
            });
        }
        let delays = identity.delays().clone();
        tokio::spawn(StallWatch::new(Arc::clone(&replicas), Arc::clone(network), delays, config).run());
        tokio::spawn(report_log_starts(Arc::clone(&replicas), Arc::clone(&controllers)));
        tokio::spawn(report_isr_changes(
            Arc::clone(&replicas),
            Arc::clone(&controllers),
            queues.proposals,
        ));

        tokio::spawn(watch_newcomers(Arc::clone(&shared), Arc::clone(&environment.security)));

        let (shutdown, shutdown_rx) = watch::channel(false);
        let session = BrokerSession::new(
            Arc::clone(network),
            identity.clone(),
            Arc::clone(&controllers),
            registrant,
            Arc::clone(&publisher),
            shutdown_rx,
        );
        let new_uuid = &environment.new_uuid;
        let bucket = environment.bucket.clone().zip(config.bucket.clone());
        let tier = bucket.map(|(bucket, config)| {
            let gates = [
                transaction_calls.coordinator.gate().clone(),
                groups.gate().clone(),
                share_state.coordinator.gate().clone(),
            ];
            let listener = environment.inter_broker_listener.clone();
            let points = Points::new(Arc::clone(network), identity.clone(), listener, gates, session.state());
            Tier::new(bucket, config, &publisher, &controllers, &reader, new_uuid, points)
        });

        let replication = Arc::new(ReplicationServer::new(Arc::clone(&replicas), identity.clone()));
        let push_bytes = config.network.telemetry_max_bytes as usize;
        let (pool, decoders) = (replicas.pool().clone(), shared.budgets.decoders.clone());
        let telemetry = ClientTelemetry::new(push_bytes, Arc::clone(&shared.steady), pool, decoders);
        let node = Arc::new(NodeContext {
            config: Arc::clone(config),
            shared,
            metrics,
            authorizer: config
                .security
                .authorizer
                .as_ref()
                .map(|settings| StandardAuthorizer::new(settings.super_users.clone(), settings.allows_without_acl)),
            controllers,
            security: Arc::clone(&environment.security),
            role: Role::Broker(session.state()),
            applied: publisher.subscribe(),
            pool: replicas.pool().clone(),
            audit_log: AuditLog::default(),
        });
        let context = Arc::new(BrokerContext {
            node,
            replicas,
            publisher,
            session: session.state(),
            apis: Arc::new(ApiState::new(&config.network, &config.memory)),
            quotas: Arc::new(ClientQuotas::new(config.quotas)),
            usage: Arc::new(ClientUsage::default()),
            telemetry,
            departures,
            groups,
            transaction_calls,
            share_partitions,
            share_state,
            share_leaders,
            share_groups,
            mirrors,
            registry,
            tier,
            reader,
            dialer: Arc::clone(&environment.dialer),
            new_uuid: Arc::clone(new_uuid),
            faults,
        });
        let follower = Arc::downgrade(&context.apis);
        context.shared.budgets.limit.follow(move |shares| {
            if let Some(apis) = follower.upgrade() {
                apis.resize(shares);
            }
        });
        let broker = Self {
            context,
            replication,
            shutdown,
            faults: faults_rx,
            boot_id: environment.boot_id.clone(),
        };
        Ok((broker, session))
    }

    /// Starts to follow the sources of the mirrors in the metadata.
    pub fn start_mirrors(&self) {
        self.context.mirrors.start(&(Arc::clone(&self.context) as _));
    }

    /// Starts to report disks and sizes to the active controller.
    pub fn start_load_reports(&self) {
        tokio::spawn(crate::load_reports::report_loads(Arc::clone(&self.context)));
        tokio::spawn(crate::size_reports::report_sizes(Arc::clone(&self.context)));
    }

    /// Starts to report repairs, and what clients delete, to the active controller.
    pub fn start_event_reports(&self) {
        let (shared, controllers) = (&self.context.shared, &self.context.controllers);
        tokio::spawn(replicas::report_events(Arc::clone(shared), Arc::clone(controllers)));
    }

    /// Starts to report this node's part of the audit trail, and to write the trail's topic.
    pub fn start_audit(&self) {
        tokio::spawn(report_audit(Arc::clone(&self.context.node)));
        tokio::spawn(write_trail(Arc::clone(&self.context)));
    }

    /// Starts the work with the bucket, if there is one.
    pub fn start_tier(&self) {
        if let Some(tier) = &self.context.tier {
            tier.start(self.context.authorizer.is_some(), self.context.faults.clone());
        }
    }

    /// The state that the API handlers use.
    #[must_use]
    pub fn context(&self) -> &Arc<BrokerContext> {
        &self.context
    }

    /// Mutable access to the context, to replace a part of it before the broker serves.
    #[cfg(test)]
    pub(crate) fn context_mut(&mut self) -> Option<&mut NodeContext> {
        Arc::get_mut(&mut Arc::get_mut(&mut self.context)?.node)
    }

    /// The service for followers' replication streams.
    #[must_use]
    pub fn replication(&self) -> Arc<dyn ReplicationService> {
        Arc::clone(&self.replication) as Arc<dyn ReplicationService>
    }

    /// The gRPC service that answers other brokers' requests about transactions.
    #[must_use]
    pub fn transactions(&self) -> Arc<dyn TransactionService> {
        Arc::clone(&self.context.transaction_calls) as _
    }

    /// The gRPC service that answers other brokers' requests about share groups.
    #[must_use]
    pub fn shares(&self) -> Arc<dyn ShareService> {
        Arc::clone(&self.context.share_leaders) as _
    }

    /// The gRPC service for the calls about restore points, if the broker has a bucket.
    #[must_use]
    pub fn points(&self) -> Option<Arc<dyn PointService>> {
        Some(self.context.tier.clone()? as Arc<dyn PointService>)
    }

    /// A receiver for fatal faults. Its value becomes `Some` when the process must exit.
    #[must_use]
    pub fn faults(&self) -> watch::Receiver<Option<Fault>> {
        self.faults.clone()
    }

    /// Writes the cluster id, and this process's boot id and broker epoch, to the data directories. Call it after the
    /// controller has committed the registration.
    ///
    /// # Errors
    /// A disk error, or a directory belongs to another cluster.
    pub async fn on_registered(&self, epoch: BrokerEpoch, cluster: Option<ClusterId>) -> Result<(), LogManagerError> {
        let (logs, boot) = (Arc::clone(self.context.replicas.logs()), self.boot_id.clone());
        let written = self.context.replicas.pool().run(move || {
            if let Some(cluster) = cluster {
                logs.join_cluster(&cluster)?;
            }
            logs.write_incarnation(&boot, epoch)
        });
        written.await.unwrap_or(Ok(()))
    }

    /// Runs `handover`, the controlled shutdown. With `klamm.bucket.copy`, it waits a few seconds for a restore point
    /// before and after it.
    pub fn with_last_points<'a>(&'a self, handover: BoxFuture<'a, ()>) -> BoxFuture<'a, ()> {
        match &self.context.tier {
            Some(tier) => tier.around_handover(handover),
            None => handover,
        }
    }

    /// Lets the members of ordered queues finish the records that they hold. Call it before [`Self::begin_shutdown`].
    pub async fn drain_queues(&self) {
        self.context.share_partitions.drain().await;
    }

    /// Starts a controlled shutdown. [`crate::SessionState::may_stop`] turns true when the controller has moved this
    /// broker's leaderships to other brokers.
    pub fn begin_shutdown(&self) {
        self.shutdown.send_replace(true);
    }

    /// Closes the logs and writes the clean-shutdown markers.
    ///
    /// # Errors
    /// No usable directory is left.
    pub async fn close(&self) -> Result<(), LogManagerError> {
        let replicas = &self.context.replicas;
        let configs = replicas.configs(&self.context.shared.image.load());
        let per_directory = configs.number("num.recovery.threads.per.data.dir");
        let per_directory = per_directory.and_then(|count| usize::try_from(count).ok());
        let threads = replicas.pool().recovery_threads(per_directory.unwrap_or(1));
        replicas.close(threads).await;
        replicas.logs().check_usable()
    }
}
