//! The cluster that the command lines on a viewer's pages name.

use std::sync::Arc;

pub(crate) use admin::command_line::CommandLine;
use admin::command_line::{HasTarget, Target};

use crate::viewer::Viewer;

/// The file that stands for the user's own TLS and SASL settings.
const SECURITY_FILE: &str = "client.properties";

tokio::task_local! {
    /// The viewer for whom this task renders. Any part of a page may show an error that suggests a command.
    pub(crate) static VIEWER: Arc<Viewer>;
}

/// The cluster of [`VIEWER`]. `None` before the sign-in.
pub(crate) fn current_target() -> Option<Target> {
    VIEWER.try_with(HasTarget::target).ok()
}

impl HasTarget for Viewer {
    /// Of several bootstrap servers it names the first that is known to run, so that the line stays short.
    fn target(&self) -> Target {
        let (mut target, running) = (self.connection.target(), self.sampler.status().brokers);
        let runs = |server: &&str| running.iter().any(|broker| broker.address() == *server);
        if let Some(server) = self.connection.bootstrap().split(',').find(runs) {
            server.clone_into(&mut target.servers);
        }
        if target.is_secured && target.profile.is_none() {
            target.file.get_or_insert_with(|| SECURITY_FILE.to_owned());
        }
        target
    }
}

#[cfg(test)]
mod tests {
    use std::time::Duration;

    use admin::connection::Connection;

    use super::*;

    #[test]
    fn a_login_becomes_a_file_and_its_password_stays_out() {
        let login = "security.protocol=SASL_PLAINTEXT\nsasl.mechanism=PLAIN\nsasl.username=a\nsasl.password=secret";
        let connection = Connection::to("node:1".to_owned(), Duration::from_secs(1));
        let connection = connection.with_security(&config::Properties::parse(login)).unwrap();
        let viewer = Viewer::new(
            connection,
            None,
            crate::shares::Shares::new(2, http_server::HttpMemory::fixed(1 << 30)).whole(),
        );
        let line = CommandLine::new(&viewer, ["topic", "list"]).to_string();
        assert_eq!(line, "klamm topic list -b node:1 --command-config client.properties");
        let message = VIEWER.sync_scope(viewer, || crate::ui::format::prose("see `klamm topic list`"));
        assert_eq!(message.0, format!("see <code>{line}</code>"));
    }
}
