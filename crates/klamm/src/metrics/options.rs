//! The query parameters of `/metrics`. They select which metrics a scrape returns, and how they are named.

use super::row::Origin;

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
}

impl ScrapeOptions {
    /// Parses the query string. Parameters other than `without` and `meters` are ignored, because some scrapers add
    /// their own.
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
                _ => {}
            }
        }
        Ok(options)
    }

    pub(super) fn wants(&self, origin: Origin) -> bool {
        !self.without.contains(&origin)
    }
}
