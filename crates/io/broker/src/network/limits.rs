//! The node's memory budget for requests in progress, which all connections share.

use std::sync::Arc;

use tokio::sync::{OwnedSemaphorePermit, Semaphore};

/// Maximum bytes of requests in progress on the whole node. Two requests of the default
/// `socket.request.max.bytes` fit.
const NODE_REQUEST_BYTES: usize = 256 * 1024 * 1024;
/// The budget is counted in KiB, because a semaphore's permits have 32 bits.
const UNIT_BYTES: usize = 1024;

/// The memory budget for requests in progress.
#[derive(Debug, Clone)]
pub(super) struct RequestBudget {
    units: Arc<Semaphore>,
    whole: u32,
}

impl RequestBudget {
    /// Creates the memory budget, large enough for at least one request of `request_max_bytes`.
    pub(super) fn new(request_max_bytes: usize) -> Self {
        let whole = units(NODE_REQUEST_BYTES.max(request_max_bytes));
        Self {
            units: Arc::new(Semaphore::new(whole as usize)),
            whole,
        }
    }

    /// Reserves `bytes` of the memory budget for a request, or returns `None` if they aren't available now.
    pub(super) fn try_take(&self, bytes: usize) -> Option<OwnedSemaphorePermit> {
        Arc::clone(&self.units).try_acquire_many_owned(self.share(bytes)).ok()
    }

    /// Waits until `bytes` of the memory budget are available, and reserves them. Requests are served in order.
    pub(super) async fn take(self, bytes: usize) -> Option<OwnedSemaphorePermit> {
        let share = self.share(bytes);
        self.units.acquire_many_owned(share).await.ok()
    }

    fn share(&self, bytes: usize) -> u32 {
        units(bytes).min(self.whole)
    }
}

fn units(bytes: usize) -> u32 {
    u32::try_from(bytes.div_ceil(UNIT_BYTES)).unwrap_or(u32::MAX)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_largest_request_fits_into_the_budget() {
        let budget = RequestBudget::new(NODE_REQUEST_BYTES * 2);
        let all = budget.try_take(usize::MAX).unwrap();
        assert!(budget.try_take(1).is_none());
        drop(all);
        assert!(budget.try_take(1).is_some());
    }
}
