//! The query parameters of `/metrics`. They select which metrics a scrape returns, and how they are named.

use super::row::Origin;

/// Above this many replicas, a scrape has series for each partition only on request. They take about 500 bytes a replica.
const DETAILED_REPLICAS_MAX: usize = 10_000;

/// The suffix of the Prometheus name of a JMX meter such as `BytesInPerSec`. Dashboards expect different suffixes,
/// depending on the rules of their JMX exporter.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub(super) enum MeterNames {
    /// The name ends like `bytesin_total`.
    #[default]
    Total,
    /// The name ends like `bytesinpersec_total`.
    PerSecTotal,
    /// The name ends like `bytesinpersec`.
    PerSec,
}

/// The query parameters of one request to `/metrics`.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub(crate) struct ScrapeOptions {
    pub(super) meters: MeterNames,
    without: Vec<Origin>,
    /// Whether the series of each partition are wanted. Without the parameter, their number decides.
    partitions: Option<bool>,
    /// Whether series that name topics, groups, mirrors, brokers, users or clients are left out. No parameter changes that.
    pub(super) hides_names: bool,
}

impl ScrapeOptions {
    /// Parses the query string. Unknown parameters are ignored, because some scrapers add their own.
    pub(crate) fn parse(query: &str) -> Result<Self, String> {
        let mut options = Self::default();
        for parameter in query.split('&') {
            match parameter.split_once('=').unwrap_or((parameter, "")) {
                ("without", "jmx") => options.without.push(Origin::Jmx),
                ("without", "kafka-exporter") => options.without.push(Origin::KafkaExporter),
                ("without", _) => return Err(format!("{parameter}: expected jmx or kafka-exporter\n")),
                ("meters", "total") => options.meters = MeterNames::Total,
                ("meters", "persec_total") => options.meters = MeterNames::PerSecTotal,
                ("meters", "persec") => options.meters = MeterNames::PerSec,
                ("meters", _) => return Err(format!("{parameter}: expected total, persec_total or persec\n")),
                ("partitions", "all") => options.partitions = Some(true),
                ("partitions", "none") => options.partitions = Some(false),
                ("partitions", _) => return Err(format!("{parameter}: expected all or none\n")),
                _ => {}
            }
        }
        Ok(options)
    }

    pub(crate) fn with_names(self, shows_names: bool) -> Self {
        Self {
            hides_names: !shows_names,
            ..self
        }
    }

    pub(super) fn wants(&self, origin: Origin) -> bool {
        !self.without.contains(&origin)
    }

    /// Whether a metric has a series for each partition, if there are `count` of them.
    pub(super) fn wants_partitions(&self, count: usize) -> bool {
        self.partitions.unwrap_or(count <= DETAILED_REPLICAS_MAX)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn many_partitions_have_series_only_on_request() {
        let wanted = |query| [10_000, 10_001].map(|count| ScrapeOptions::parse(query).unwrap().wants_partitions(count));
        assert_eq!(wanted(""), [true, false]);
        assert_eq!(wanted("partitions=all"), [true, true]);
        assert_eq!(wanted("partitions=none"), [false, false]);
        assert!(ScrapeOptions::parse("partitions=some").is_err());
    }
}
