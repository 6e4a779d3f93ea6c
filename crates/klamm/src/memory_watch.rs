//! Notices when the node's cgroup is resized, and how much memory is left to the page cache.

use config::MemoryConfig;
use platform::MemoryNow;
use tokio::runtime::Handle;
use tokio::sync::watch;

/// The last measurement. Clones share it.
#[derive(Debug, Clone)]
pub(crate) struct MemoryWatch {
    config: MemoryConfig,
    measured: watch::Sender<Option<MemoryNow>>,
}

impl MemoryWatch {
    pub(crate) fn new(config: MemoryConfig) -> Self {
        warn_of_excess(&config);
        let measured = watch::Sender::new(platform::memory_now());
        Self { config, measured }
    }

    /// Measures again, and returns the limit in effect.
    pub(crate) fn measure(&mut self) -> u64 {
        if let Some(now) = platform::memory_now() {
            let old_bytes = self.config.detected_bytes.replace(now.limit_bytes);
            if old_bytes != Some(now.limit_bytes) {
                tracing::info!(
                    old_bytes,
                    new_bytes = now.limit_bytes,
                    "the available memory has changed"
                );
                warn_of_excess(&self.config);
            }
            self.measured.send_replace(Some(now));
        }
        self.config.limit_bytes()
    }

    /// Passes each measurement to `apply`, until the runtime ends.
    pub(crate) fn forward(&self, runtime: &Handle, apply: impl Fn(MemoryNow) + Send + 'static) {
        let mut measured = self.measured.subscribe();
        measured.mark_changed();
        runtime.spawn(async move {
            while measured.changed().await.is_ok() {
                let now = *measured.borrow_and_update();
                if let Some(now) = now {
                    apply(now);
                }
            }
        });
    }
}

fn warn_of_excess(config: &MemoryConfig) {
    let limit_bytes = config.limit_bytes();
    if let Some(available_bytes) = config.detected_bytes.filter(|bytes| *bytes < limit_bytes) {
        tracing::warn!(
            limit_bytes,
            available_bytes,
            "klamm.memory.limit.bytes exceeds the available memory"
        );
    }
}
