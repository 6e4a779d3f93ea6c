//! The certificates, users and settings of `klamm dev --secure` and `klamm verify --secure`.
//!
//! Certificates and passwords are generated once for each data directory. The settings files contain absolute paths, so
//! they are rewritten each time the cluster starts.

use std::fs::{self, DirBuilder, File};
use std::io::Write as _;
use std::os::unix::fs::{DirBuilderExt as _, OpenOptionsExt as _};
use std::path::{Path, PathBuf};

use admin::connection::Connection;
use admin::text_files::read_text;
use anyhow::{Context as _, Result, ensure};

/// The subdirectory of the cluster's data directory that holds the security files.
pub const FOLDER: &str = "security";
/// The SASL mechanism of all users.
pub const MECHANISM: &str = "SCRAM-SHA-512";
/// The super user for clients.
pub const ADMIN: &str = "admin";
/// A user who may do only what ACLs allow.
pub const APP: &str = "app";
/// The super user with which nodes log in to each other.
const NODE: &str = "node";

/// The files of a secured cluster on this machine. Only their owner can read them.
#[derive(Debug)]
pub struct LocalSecurity {
    folder: PathBuf,
}

impl LocalSecurity {
    /// Writes the certificates, passwords and settings for the cluster in `data`. `servers` are its nodes' addresses.
    pub fn prepare(data: &Path, servers: &[String]) -> Result<Self> {
        let folder = fs::canonicalize(data)?.join(FOLDER);
        let made = DirBuilder::new().recursive(true).mode(0o700).create(&folder);
        made.with_context(|| format!("can't create the directory {}", folder.display()))?;
        let files = Self { folder };
        if !has_content(&files.authority()) || !has_content(&files.keystore()) {
            let hosts = servers.iter().filter_map(|server| Some(server.rsplit_once(':')?.0));
            let mut hosts: Vec<&str> = hosts.chain(["localhost"]).collect();
            hosts.dedup();
            // The CA's private key is never stored, so it can't be used to sign other certificates later.
            let authority = tls::Authority::new("Klamm development authority")?;
            write(&files.keystore(), &authority.issue("klamm", &hosts)?)?;
            write(&files.authority(), &authority.certificate_pem())?;
        }
        write(&files.node_properties(), &files.node_settings()?)?;
        for user in [ADMIN, APP] {
            let settings = files.client_settings(&servers.join(","), user, &files.password(user)?);
            write(&files.client_properties(user), &settings)?;
        }
        Ok(files)
    }

    /// The path of the CA certificate (PEM) that clients must trust.
    pub fn authority(&self) -> PathBuf {
        self.folder.join("ca.pem")
    }

    /// The path of the properties file with the security settings of all nodes.
    pub fn node_properties(&self) -> PathBuf {
        self.folder.join("node.properties")
    }

    /// The path of the file to pass as `--command-config` to log in as [`ADMIN`] or [`APP`].
    pub fn client_properties(&self, user: &str) -> PathBuf {
        let name = if user == ADMIN { "client" } else { user };
        self.folder.join(format!("{name}.properties"))
    }

    /// The path of the file that contains only the user's password.
    pub fn password_file(&self, user: &str) -> PathBuf {
        self.folder.join(format!("{user}.password"))
    }

    /// Returns `connection` with the TLS and SASL settings to log in as [`ADMIN`] or [`APP`].
    pub fn secure(&self, connection: Connection, user: &str) -> Result<Connection> {
        connection.with_command_config(Some(&self.client_properties(user)))
    }

    /// The text of a properties file with which a Java client logs in as `user` over SASL_SSL.
    pub fn client_settings(&self, bootstrap: &str, user: &str, password: &str) -> String {
        format!(
            "bootstrap.servers={bootstrap}\nsecurity.protocol=SASL_SSL\nsasl.mechanism={MECHANISM}\nsasl.jaas.config={}\n{}",
            jaas(user, password),
            store("truststore", &self.authority())
        )
    }

    fn node_settings(&self) -> Result<String> {
        let login = jaas(NODE, &self.password(NODE)?);
        let first = |user| anyhow::Ok(format!("{MECHANISM}=[name={user},password={}]", self.password(user)?));
        Ok(format!(
            "listener.security.protocol.map=SASL_SSL:SASL_SSL,CONTROLLER:SASL_SSL\n{}{}\
             sasl.enabled.mechanisms={MECHANISM}\n\
             sasl.mechanism.inter.broker.protocol={MECHANISM}\n\
             sasl.mechanism.controller.protocol={MECHANISM}\n\
             listener.name.sasl_ssl.scram-sha-512.sasl.jaas.config={login}\n\
             listener.name.controller.scram-sha-512.sasl.jaas.config={login}\n\
             klamm.bootstrap.scram={},{}\n\
             authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer\n\
             super.users=User:{NODE};User:{ADMIN}\n\
             delegation.token.secret.key={}\n",
            store("keystore", &self.keystore()),
            store("truststore", &self.authority()),
            first(ADMIN)?,
            first(APP)?,
            secret(&self.folder.join("tokens.key"))?
        ))
    }

    fn keystore(&self) -> PathBuf {
        self.folder.join("node.pem")
    }

    fn password(&self, user: &str) -> Result<String> {
        secret(&self.password_file(user))
    }
}

/// Reads the secret from the file at `path`. Creates the file with a random secret if it is missing.
fn secret(path: &Path) -> Result<String> {
    if !path.exists() {
        write(path, &format!("{:032x}", rand::random::<u128>()))?;
    }
    let secret = read_text(path)?.trim().to_owned();
    // A new secret wouldn't match the one that the cluster has stored.
    ensure!(
        has_content(path),
        "{} is empty, perhaps after a power cut: write the secret into it again, or choose another --data",
        path.display()
    );
    Ok(secret)
}

/// Whether the file exists and has more than zeroes. A power cut before its sync can empty it.
fn has_content(path: &Path) -> bool {
    fs::read(path).is_ok_and(|bytes| bytes.iter().any(|byte| *byte != 0))
}

fn jaas(user: &str, password: &str) -> String {
    format!(
        "org.apache.kafka.common.security.scram.ScramLoginModule required username=\"{user}\" password=\"{password}\";"
    )
}

/// Returns the `ssl.<kind>.type` and `ssl.<kind>.location` lines of a properties file. `kind` is `keystore` or
/// `truststore`. Java reads the file as Latin-1, so the path is escaped to printable ASCII.
fn store(kind: &str, path: &Path) -> String {
    let escaped = |unit: u16| match u8::try_from(unit) {
        Ok(byte @ b' '..=b'~') if byte != b'\\' => char::from(byte).to_string(),
        _ => format!("\\u{unit:04x}"),
    };
    let location: String = path.to_string_lossy().encode_utf16().map(escaped).collect();
    format!("ssl.{kind}.type=PEM\nssl.{kind}.location={location}\n")
}

/// Replaces the file atomically, so that an interrupted startup can't leave an empty password file.
fn write(path: &Path, text: &str) -> Result<()> {
    let new = path.with_extension("new");
    let file = File::options()
        .write(true)
        .create(true)
        .truncate(true)
        .mode(0o600)
        .open(&new);
    file.and_then(|mut file| file.write_all(text.as_bytes()))
        .and_then(|()| fs::rename(&new, path))
        .with_context(|| format!("can't write {}", path.display()))
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeMap;
    use std::os::unix::fs::MetadataExt as _;
    use std::time::Duration;

    use super::*;

    #[test]
    fn the_files_are_private_and_a_second_start_keeps_them() {
        let data = tempfile::Builder::new().prefix("Jürgen's \\data").tempdir().unwrap();
        let start = || {
            let files = LocalSecurity::prepare(data.path(), &["127.0.0.1:1".to_owned()]).unwrap();
            let connection = files.secure(Connection::to(String::new(), Duration::ZERO), APP);
            assert!(!connection.unwrap().connector().is_plaintext());
            let paths = fs::read_dir(&files.folder).unwrap().map(|entry| entry.unwrap().path());
            let private = paths.inspect(|path| assert_eq!(path.metadata().unwrap().mode() & 0o777, 0o600));
            private
                .map(|path| (path.clone(), fs::read(path).unwrap()))
                .collect::<BTreeMap<_, _>>()
        };
        assert_eq!(start(), start());
    }
}
