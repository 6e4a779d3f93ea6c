//! `/metrics`: Klamm's own metrics, and metrics under the names that the JMX exporter and kafka_exporter use. The
//! module `table` lists the metrics that use those exporters' names.

mod bucket_table;
#[cfg(test)]
mod catalog;
mod exporter_table;
mod format;
mod mirror_table;
mod node_metrics;
mod options;
mod process;
mod quorum_gauges;
mod recent;
mod registry_table;
mod row;
mod scrape;
mod share_table;
mod table;

#[cfg(test)]
pub(crate) use catalog::{MetricEntry, catalog};
pub(crate) use format::MetricsFormat;
pub(crate) use node_metrics::NodeMetrics;
pub(crate) use options::ScrapeOptions;
#[cfg(test)]
pub(crate) use row::Origin;
