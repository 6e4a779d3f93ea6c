//! Drops expired sessions, and reloads the console's certificate as often as a broker's listeners do.

use std::path::PathBuf;
use std::sync::Arc;

use anyhow::Result;
use config::security::{Secret, Store, TlsConfig};
use tokio::task::spawn_blocking;
use tokio::time::sleep;

use super::site::Site;

/// The keystore that these PEM files form together.
pub(crate) fn joined_store(files: &[PathBuf]) -> Result<Store> {
    let texts: Result<Vec<_>> = files.iter().map(|path| admin::text_files::read_text(path)).collect();
    Ok(Store::Pem(Secret::new(texts?.join("\n"))))
}

pub(super) async fn keep_up(site: Arc<Site>, server: Option<Arc<tls::Server>>) {
    let (mut last_error, mut last_read) = (None, None);
    loop {
        sleep(tls::WATCH_INTERVAL).await;
        site.sessions.expire();
        let Some((server, config)) = server.clone().zip(site.settings.tls.clone()) else {
            continue;
        };
        let (files, before) = (site.settings.pem_files.clone(), last_read.take());
        let refreshed = spawn_blocking(move || {
            let mut read = before;
            let error = refresh(&server, config, &files, &mut read).err();
            (read, error.map(|error| format!("{error:#}")))
        });
        let (read, error) = refreshed.await.unwrap_or_default();
        if let Some(error) = error.as_ref().filter(|_| error != last_error) {
            let effect = "the old one stays in use";
            tracing::warn!(%error, effect, "can't reload the console's certificate");
        }
        (last_read, last_error) = (read, error);
    }
}

/// Separate files may be half written, too. So they count only when they are as in `last_read`.
fn refresh(
    server: &tls::Server,
    mut config: TlsConfig,
    files: &[PathBuf],
    last_read: &mut Option<Store>,
) -> Result<()> {
    if let Some(keystore) = config.keystore.as_mut().filter(|_| !files.is_empty()) {
        keystore.value = joined_store(files)?;
        if last_read.replace(keystore.value.clone()).as_ref() != Some(&keystore.value) {
            return Ok(());
        }
    }
    Ok(server.refresh(&config).map(drop)?)
}

#[cfg(test)]
mod tests {
    use std::time::Duration;

    use admin::connection::Connection;
    use config::security::Setting;

    use super::*;
    use crate::server::{Access, ConsoleSettings};

    #[tokio::test(start_paused = true)]
    async fn a_new_certificate_is_in_use_within_five_seconds() {
        let (authority, file) = (
            tls::Authority::new("ca").unwrap(),
            tempfile::NamedTempFile::new().unwrap(),
        );
        let path = file.path().to_owned();
        let issue = |hosts: &[&str]| std::fs::write(&path, authority.issue("console", hosts).unwrap()).unwrap();
        for pem_files in [Vec::new(), vec![path.clone()]] {
            issue(&["old"]);
            let one_file = Store::File {
                path: path.clone(),
                password: None,
            };
            let value = if pem_files.is_empty() {
                one_file
            } else {
                joined_store(&pem_files).unwrap()
            };
            let with = |value| TlsConfig {
                keystore: Some(Setting {
                    key: "--certificate".to_owned(),
                    value,
                }),
                is_truststore_unused: true,
                ..TlsConfig::default()
            };
            let (config, old) = (with(value), with(joined_store(std::slice::from_ref(&path)).unwrap()));
            let server = tls::Server::new(&config).unwrap();
            let site = Site::new(ConsoleSettings {
                tls: Some(config),
                pem_files,
                ..ConsoleSettings::new(Connection::to(",".to_owned(), Duration::ZERO), Access::Open)
            });
            let upkeep = tokio::spawn(keep_up(Arc::new(site), Some(Arc::clone(&server))));
            issue(&["old", "new"]);
            server.check(&old).unwrap();
            sleep(Duration::from_secs(5)).await;
            let refusal = server.check(&old).unwrap_err().to_string();
            assert!(refusal.contains("no longer names"), "{refusal}");
            upkeep.abort();
        }
    }
}
