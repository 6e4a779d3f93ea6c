//! Pauses all shards of a coordinator while a restore point takes its offsets (POINT-1).

use std::sync::Arc;

use tokio::sync::{OwnedRwLockReadGuard, RwLock, RwLockWriteGuard};

/// A shard passes the gate for each event. Behind a closed gate it appends nothing, and its requests stay queued.
#[derive(Debug, Clone, Default)]
pub struct ShardGate(Arc<RwLock<()>>);

impl ShardGate {
    /// Waits until the gate is open. The shard must not await anything while it holds the result.
    pub(super) async fn pass(&self) -> OwnedRwLockReadGuard<()> {
        match Arc::clone(&self.0).try_read_owned() {
            Ok(pass) => pass,
            Err(_) => Arc::clone(&self.0).read_owned().await,
        }
    }

    /// Waits until each shard has finished its current event. The gate opens when the result is dropped.
    pub async fn close(&self) -> RwLockWriteGuard<'_, ()> {
        self.0.write().await
    }
}
