//! Reads files within a limit, and `krb5.conf` with the files that it includes.

use std::fs::{self, File};
use std::io::{self, Read as _};
use std::path::{Path, PathBuf};

use config::security::{Krb5Source, Setting};
use kerberos::{Krb5Conf, Principal};

use crate::KerberosError;

/// Enough for a ticket cache with 60 of Active Directory's largest tickets.
const FILE_BYTES_MAX: u64 = 4 << 20;
/// The number of files that make up one configuration. It also ends a file that includes itself.
const CONF_FILES_MAX: usize = 100;
const SYSTEM_CONF: &str = "/etc/krb5.conf";

/// `krb5.conf`, as it was read at the start.
#[derive(Debug)]
pub(crate) struct Realms {
    /// Names the configuration in errors.
    pub(crate) key: String,
    /// The configuration without `include` lines.
    pub(crate) text: String,
    pub(crate) conf: Krb5Conf,
}

impl Realms {
    /// Blocks on file I/O.
    pub(crate) fn load(source: &Setting<Krb5Source>) -> Result<Self, KerberosError> {
        let (mut text, mut files) = (String::new(), 0);
        let read = match &source.value {
            Krb5Source::Text(given) => {
                text.push_str(given);
                Ok(())
            }
            Krb5Source::Files(paths) => paths.iter().try_for_each(|path| append(path, &mut text, &mut files)),
            Krb5Source::System if !Path::new(SYSTEM_CONF).exists() => Ok(()),
            Krb5Source::System => append(Path::new(SYSTEM_CONF), &mut text, &mut files),
        };
        let conf = read.and_then(|()| Krb5Conf::parse(&text));
        Ok(Self {
            conf: conf.map_err(|reason| KerberosError::setting(&source.key, reason))?,
            key: source.key.clone(),
            text,
        })
    }

    pub(crate) fn principal(&self, name: &Setting<String>) -> Result<Principal, KerberosError> {
        Principal::parse(&name.value, self.conf.default_realm.as_deref()).ok_or_else(|| {
            let reason = format!("the principal {:?} must be NAME@REALM or NAME/HOST@REALM", name.value);
            KerberosError::setting(&name.key, reason)
        })
    }

    pub(crate) fn kdcs(&self, realm: &str) -> Result<&[String], KerberosError> {
        let kdcs = Some(self.conf.kdcs(realm)).filter(|kdcs| !kdcs.is_empty());
        kdcs.ok_or_else(|| {
            let reason =
                format!("the realm {realm:?} needs a line `kdc = HOST` in [realms]. KDCs aren't looked up in DNS");
            KerberosError::setting(&self.key, reason)
        })
    }
}

/// Reads a regular file. A pipe or a device could block for ever.
pub(crate) fn read(path: &Path) -> Result<Vec<u8>, String> {
    let attempt = || {
        let found = fs::metadata(path)?;
        if !found.is_file() || found.len() > FILE_BYTES_MAX {
            return Err(io::Error::other("it isn't a regular file of at most 4 MiB"));
        }
        let mut bytes = Vec::new();
        File::open(path)?.take(FILE_BYTES_MAX).read_to_end(&mut bytes)?;
        Ok(bytes)
    };
    attempt().map_err(|error| unreadable(path, &error))
}

/// Like [`read`], on a blocking thread.
pub(crate) async fn read_later(path: &Path) -> Result<Vec<u8>, String> {
    let owned = path.to_owned();
    let reading = tokio::task::spawn_blocking(move || read(&owned));
    reading.await.map_err(|error| unreadable(path, &error.into()))?
}

fn unreadable(path: &Path, error: &io::Error) -> String {
    format!("can't read {}: {error}", path.display())
}

fn append(path: &Path, text: &mut String, files: &mut usize) -> Result<(), String> {
    *files += 1;
    if *files > CONF_FILES_MAX {
        return Err(format!("it includes more than {CONF_FILES_MAX} files"));
    }
    let (content, mut section) = (read(path)?, "");
    let content = String::from_utf8_lossy(&content);
    for line in content.lines().map(str::trim) {
        let included = match line.split_once(char::is_whitespace) {
            Some(("include", file)) => vec![PathBuf::from(file.trim())],
            Some(("includedir", folder)) => conf_files(Path::new(folder.trim()))?,
            _ => {
                section = if line.starts_with('[') { line } else { section };
                text.extend([line, "\n"]);
                continue;
            }
        };
        included.iter().try_for_each(|file| append(file, text, files))?;
        // An included file has sections of its own.
        text.extend([section, "\n"]);
    }
    Ok(())
}

/// The files that `includedir` takes, in their order. It leaves out backups, such as `realm.rpmsave`.
fn conf_files(folder: &Path) -> Result<Vec<PathBuf>, String> {
    let is_plain = |name: &str| name.chars().all(|c| c.is_ascii_alphanumeric() || "-_".contains(c));
    let is_taken = |name: &str| is_plain(name) || (name.ends_with(".conf") && !name.starts_with('.'));
    let entries = fs::read_dir(folder).map_err(|error| unreadable(folder, &error))?;
    let taken = entries
        .flatten()
        .filter(|entry| entry.file_name().to_str().is_some_and(is_taken));
    let mut paths: Vec<PathBuf> = taken.map(|entry| entry.path()).filter(|path| path.is_file()).collect();
    paths.sort();
    Ok(paths)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn included_files_are_read_in_place_and_a_cycle_ends() {
        let folder = tempfile::tempdir().unwrap();
        let load = |text: String| {
            let path = folder.path().join("main.txt");
            fs::write(&path, text).unwrap();
            Realms::load(&Setting {
                key: "conf".to_owned(),
                value: Krb5Source::Files(vec![path]),
            })
        };
        fs::write(folder.path().join("a.conf"), "[realms]\nA = {\nkdc = one\n}").unwrap();
        fs::write(folder.path().join("a.old"), "[realms]\nA = {\nkdc = two\n}").unwrap();
        let folder = folder.path().display();
        let realms = load(format!("[libdefaults]\nincludedir {folder}\ndefault_realm = A")).unwrap();
        assert_eq!(realms.conf.default_realm.as_deref(), Some("A"));
        assert_eq!(realms.kdcs("A").unwrap(), ["one:88"]);
        let error = load(format!("include {folder}/main.txt")).unwrap_err();
        assert_eq!(error.to_string(), "conf: it includes more than 100 files");
    }
}
