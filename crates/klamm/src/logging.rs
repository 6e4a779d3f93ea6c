//! Structured logs on standard error.

use clap::ValueEnum;
use tracing_subscriber::EnvFilter;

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
    let filter = EnvFilter::try_new(filter).unwrap_or_else(|_| EnvFilter::new("info"));
    let builder = tracing_subscriber::fmt()
        .with_env_filter(filter)
        .with_writer(std::io::stderr)
        .with_ansi(false);
    match format {
        LogFormat::Text => builder.init(),
        LogFormat::Json => builder.json().init(),
    }
}

/// Starts logging in a command that serves the console. It shows sign-ins and changes.
pub(crate) fn start_for_console() {
    start(LogFormat::Text, "console=info");
}
