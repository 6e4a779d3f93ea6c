//! The text formats of `/metrics`: OpenMetrics if the client prefers it, Prometheus 0.0.4 otherwise.

use std::fmt::Write as _;

const OPEN_METRICS: &str = "application/openmetrics-text";
const PLAIN: &str = "text/plain";

/// The format of the metrics.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum MetricsFormat {
    OpenMetrics,
    Prometheus,
}

impl MetricsFormat {
    /// The format that an `Accept` header prefers. A wildcard means Prometheus 0.0.4.
    pub(crate) fn preferred(accept: &str) -> Self {
        let weight = |wanted: &str| {
            let ranges = accept.split(',').filter_map(|range| {
                let mut parts = range.split(';').map(str::trim);
                let is_wanted = parts.next()?.eq_ignore_ascii_case(wanted);
                let weight = parts.find_map(|part| part.strip_prefix("q=")?.trim().parse::<f32>().ok());
                is_wanted.then_some(weight.unwrap_or(1.0))
            });
            ranges.fold(0.0, f32::max)
        };
        let open_metrics = weight(OPEN_METRICS);
        if open_metrics > 0.0 && open_metrics >= weight(PLAIN) {
            Self::OpenMetrics
        } else {
            Self::Prometheus
        }
    }

    pub(crate) fn content_type(self) -> &'static str {
        match self {
            Self::OpenMetrics => "application/openmetrics-text; version=1.0.0; charset=utf-8",
            Self::Prometheus => "text/plain; version=0.0.4; charset=utf-8",
        }
    }

    /// Converts metrics to this format. `text` is OpenMetrics without exemplars.
    pub(crate) fn convert(self, text: String) -> String {
        match self {
            Self::OpenMetrics => text,
            Self::Prometheus => prometheus(&text),
        }
    }
}

/// Converts OpenMetrics text to the Prometheus 0.0.4 format. In OpenMetrics, a counter's samples end in `_total`, but
/// its `TYPE` and `HELP` lines don't. The 0.0.4 format needs the suffix in those lines, too.
fn prometheus(text: &str) -> String {
    let mut converted = String::with_capacity(text.len());
    let mut help = None;
    for line in text.lines() {
        if let Some(described) = line.strip_prefix("# HELP ") {
            help = described.split_once(' ').map(|(_, help)| help);
        } else if let Some((name, kind)) = line.strip_prefix("# TYPE ").and_then(|typed| typed.split_once(' ')) {
            let (suffix, kind) = match kind {
                "counter" => ("_total", kind),
                "info" => ("_info", "gauge"),
                "unknown" => ("", "untyped"),
                _ => ("", kind),
            };
            if let Some(help) = help.take() {
                let _ = writeln!(converted, "# HELP {name}{suffix} {help}");
            }
            let _ = writeln!(converted, "# TYPE {name}{suffix} {kind}");
        } else if !line.starts_with('#') {
            converted.push_str(line);
            converted.push('\n');
        }
    }
    converted
}

#[cfg(test)]
mod tests {
    use prometheus_client::encoding::text::encode;
    use prometheus_client::metrics::counter::Counter;
    use prometheus_client::metrics::gauge::Gauge;
    use prometheus_client::registry::Registry;

    use super::*;

    #[test]
    fn openmetrics_is_only_for_clients_that_ask_for_it() {
        let prometheus = "application/openmetrics-text;version=1.0.0;q=0.5,application/openmetrics-text;version=0.0.1;q=0.4,\
                          text/plain;version=0.0.4;q=0.2,*/*;q=0.1";
        for (accept, format) in [
            ("", MetricsFormat::Prometheus),
            ("*/*", MetricsFormat::Prometheus),
            ("text/plain;version=0.0.4", MetricsFormat::Prometheus),
            (
                "text/plain, application/openmetrics-text; q=0.1",
                MetricsFormat::Prometheus,
            ),
            ("application/openmetrics-text; q=0", MetricsFormat::Prometheus),
            ("application/openmetrics-text", MetricsFormat::OpenMetrics),
            (prometheus, MetricsFormat::OpenMetrics),
        ] {
            assert_eq!(MetricsFormat::preferred(accept), format, "{accept}");
        }
    }

    #[test]
    fn the_old_format_names_a_counter_as_its_samples() {
        let mut registry = Registry::default();
        registry.register("requests", "Requests", Counter::<u64>::default());
        registry.register("open", "Open files", Gauge::<i64>::default());
        let mut text = String::new();
        encode(&mut text, &registry).unwrap();
        assert_eq!(
            MetricsFormat::Prometheus.convert(text.clone()),
            "# HELP requests_total Requests.\n# TYPE requests_total counter\nrequests_total 0\n\
             # HELP open Open files.\n# TYPE open gauge\nopen 0\n"
        );
        assert_eq!(MetricsFormat::OpenMetrics.convert(text.clone()), text);
    }
}
