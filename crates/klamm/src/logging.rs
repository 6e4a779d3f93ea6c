//! Structured logs on standard error.

use clap::ValueEnum;
use logging::Loggers;
use tracing_subscriber::layer::SubscriberExt as _;
use tracing_subscriber::util::SubscriberInitExt as _;

/// The format of log lines.
#[derive(Debug, Clone, Copy, PartialEq, Eq, ValueEnum, Default)]
pub(crate) enum LogFormat {
    /// Readable text.
    #[default]
    Text,
    /// A JSON object per line.
    Json,
}

/// Starts logging. `filter` has the syntax of `RUST_LOG` ("info", "broker=debug,info").
pub(crate) fn start(format: LogFormat, filter: &str) {
    let subscriber = tracing_subscriber::registry().with(Loggers::new(filter));
    let lines = tracing_subscriber::fmt::layer()
        .with_writer(std::io::stderr)
        .with_ansi(false);
    match format {
        LogFormat::Text => subscriber.with(lines).init(),
        LogFormat::Json => subscriber.with(lines.json()).init(),
    }
}

/// Starts logging in a command that serves the console. It shows sign-ins and changes.
pub(crate) fn start_for_console() {
    start(LogFormat::Text, "console=info");
}
