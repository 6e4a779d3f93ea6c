//! The replicas of a single broker, with their logs and background tasks. There are no APIs, coordinators or
//! controller. The test supplies the metadata.

#![allow(clippy::unwrap_used, reason = "only tests call these functions")]

use std::sync::Arc;
use std::sync::atomic::Ordering;

use config::ServerConfig;
use metadata::MetadataImage;
use rpc::{Network, PeerIdentity};
use storage::FileSystem;
use types::{BootId, Clock, Uuid};

use super::{NoNetwork, image, lone_config};
use crate::{
    BlockingPool, BrokerShared, ControllerClient, FaultSink, LogManager, MetadataPublisher, ReplicaFetchers,
    ReplicaManager, SystemClock, report_isr_changes,
};

/// The replicas of the broker with node id 1.
#[derive(Debug)]
pub struct LoneReplicas {
    /// What the replicas share.
    pub shared: Arc<BrokerShared>,
    /// The replicas.
    pub replicas: Arc<ReplicaManager>,
    /// Applies metadata to them.
    pub publisher: Arc<MetadataPublisher>,
    #[cfg(test)]
    _directory: Option<tempfile::TempDir>,
}

impl LoneReplicas {
    /// Leads partition 0 of each of `topics`, with real logs in a temporary directory.
    #[cfg(test)]
    pub(crate) async fn with_topics(topics: &[&str]) -> Self {
        let directory = tempfile::TempDir::new().unwrap();
        let path = directory.path().join("0").display().to_string();
        let lone = Self::on_disk(
            topics,
            &[&path],
            Arc::new(storage::RealFileSystem),
            BlockingPool::Inline,
        )
        .await;
        Self {
            _directory: Some(directory),
            ..lone
        }
    }

    /// Leads partition 0 of each of `topics`, with the caller's data directories.
    pub async fn on_disk(
        topics: &[&str],
        paths: &[&str],
        file_system: Arc<dyn FileSystem>,
        pool: BlockingPool,
    ) -> Self {
        Self::with_image(image(topics), paths, file_system, pool).await
    }

    /// As [`Self::on_disk`], with the caller's metadata.
    pub(crate) async fn with_image(
        image: MetadataImage,
        paths: &[&str],
        file_system: Arc<dyn FileSystem>,
        pool: BlockingPool,
    ) -> Self {
        Self::with_clock(image, paths, file_system, pool, Arc::new(SystemClock)).await
    }

    /// As [`Self::with_image`], with the caller's clock.
    pub(crate) async fn with_clock(
        image: MetadataImage,
        paths: &[&str],
        file_system: Arc<dyn FileSystem>,
        pool: BlockingPool,
        clock: Arc<dyn Clock>,
    ) -> Self {
        Self::with_config(image, lone_config(paths), file_system, pool, clock).await
    }

    /// As [`Self::with_clock`], with the caller's settings.
    pub(crate) async fn with_config(
        image: MetadataImage,
        config: ServerConfig,
        file_system: Arc<dyn FileSystem>,
        pool: BlockingPool,
        clock: Arc<dyn Clock>,
    ) -> Self {
        let (node, metadata) = (config.node_id, Some(config.metadata_log_dir.as_path()));
        let mut ids = 0;
        let mut new_uuid = || {
            ids += 1;
            Uuid::from_u64_pair(ids << 32, ids)
        };
        let logs = LogManager::open(&file_system, &config.log_dirs, metadata, node, &mut new_uuid).unwrap();
        let threads = pool.recovery_threads(config.log.recovery_threads_per_data_dir as usize);
        let found = logs
            .load(&BootId("boot".to_owned()), SystemClock.now(), threads)
            .unwrap();

        let (shared, queues) = BrokerShared::new(&config, clock);
        let network: Arc<dyn Network> = Arc::new(NoNetwork::default());
        let identity = PeerIdentity::new(node, None);
        let fetchers = ReplicaFetchers::new(
            Arc::clone(&shared),
            Arc::clone(&network),
            identity.clone(),
            "PLAINTEXT".to_owned(),
        );
        let replicas = ReplicaManager::new(
            Arc::clone(&shared),
            Arc::new(logs),
            fetchers,
            config.defaults.clone(),
            pool,
            found.logs,
        );
        let controllers = ControllerClient::new(
            network,
            identity,
            Arc::clone(&shared),
            Vec::new(),
            "CONTROLLER".to_owned(),
        );
        replicas.start_tasks(&config, FaultSink::new().0, queues.disk);
        tokio::spawn(report_isr_changes(
            Arc::clone(&replicas),
            Arc::new(controllers),
            queues.proposals,
        ));

        // Sets a broker epoch, as if the broker had registered. An unregistered broker doesn't apply metadata to its
        // replicas (PUB-1).
        shared.broker_epoch.store(i64::from(node.0), Ordering::Release);
        let publisher = MetadataPublisher::new(Arc::clone(&replicas), Vec::new());
        publisher.publish_snapshot(image).await;
        Self {
            shared,
            replicas,
            publisher: Arc::new(publisher),
            #[cfg(test)]
            _directory: None,
        }
    }
}
