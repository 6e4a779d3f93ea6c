//! The metrics of dead letters.

use prometheus_client::metrics::counter::Counter;
use prometheus_client::metrics::gauge::Gauge;
use prometheus_client::registry::Registry;

/// The counts of this broker's dead letters.
#[derive(Debug, Clone, Default)]
pub struct LetterMetrics {
    pub(crate) letters_waiting: Gauge,
    pub(crate) letters_written: Counter,
    pub(crate) letters_incomplete: Counter,
    pub(crate) letters_dropped: Counter,
}

impl LetterMetrics {
    /// Adds the metrics to `registry`.
    pub fn register(&self, registry: &mut Registry) {
        let this = self.clone();
        let letters = registry.sub_registry_with_prefix("klamm_share_dead_letters");
        letters.register(
            "waiting",
            "Dead letters that aren't committed yet",
            this.letters_waiting,
        );
        letters.register("written", "Dead letters of partitions led here", this.letters_written);
        letters.register(
            "incomplete",
            "Dead letters that lack their record, because it is too large or deleted",
            this.letters_incomplete,
        );
        letters.register(
            "dropped",
            "Records archived without a letter, because the group's dead-letter setting was removed while they waited",
            this.letters_dropped,
        );
    }
}
