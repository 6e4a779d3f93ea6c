//! Named profiles: the address and the security of a cluster, stored for one user.
//!
//! ```text
//! ~/.config/klamm/profiles/NAME.properties   a client's properties, as for --command-config
//! ~/.config/klamm/profiles/NAME.tokens       the tokens of `klamm login`
//! ~/.config/klamm/profiles/chosen            the name of the profile that applies by default
//! ```
//!
//! The files may hold passwords, so only their owner can read them. Each is replaced as a whole, by a rename.

use std::fs::{self, DirBuilder, OpenOptions};
use std::io::{ErrorKind, Write as _};
use std::os::unix::fs::{DirBuilderExt as _, OpenOptionsExt as _, PermissionsExt as _};
use std::path::{Path, PathBuf};

use admin::client_properties::read_client_properties;
use admin::command_config::CommandConfig;
use admin::text_files::{read_properties, read_text};
use anyhow::{Context as _, Result, ensure};
use config::Properties;
use types::shell;

use crate::output::note;

/// The environment variable that names the profile if `--profile` isn't given.
pub const VARIABLE: &str = "KLAMM_PROFILE";
/// The key of a profile's address.
pub const SERVERS: &str = "bootstrap.servers";
const ENDING: &str = ".properties";
const CHOSEN: &str = "chosen";

/// The directory of a user's profiles.
#[derive(Debug, Clone)]
pub struct Profiles {
    directory: PathBuf,
}

impl Profiles {
    /// The profiles under `$XDG_CONFIG_HOME`, or else under `~/.config`.
    pub fn of_user() -> Result<Self> {
        let absolute = |name| {
            std::env::var_os(name)
                .map(PathBuf::from)
                .filter(|path| path.is_absolute())
        };
        let base = absolute("XDG_CONFIG_HOME").or_else(|| Some(absolute("HOME")?.join(".config")));
        let base = base.context("profiles need a directory: set HOME or XDG_CONFIG_HOME")?;
        Ok(Self::at(base.join("klamm/profiles")))
    }

    pub(crate) fn at(directory: PathBuf) -> Self {
        Self { directory }
    }

    /// The file of a profile, which may not exist.
    pub fn path(&self, name: &str) -> Result<PathBuf> {
        ensure!(
            is_name(name),
            "{name:?} can't name a profile: use letters, digits, dots, underscores and dashes, and begin with a letter or digit"
        );
        Ok(self.directory.join(format!("{name}{ENDING}")))
    }

    fn existing(&self, name: &str) -> Result<PathBuf> {
        let path = self.path(name)?;
        ensure!(path.exists(), "no profile {name}; see `klamm profile list`");
        Ok(path)
    }

    /// The names of all profiles, sorted.
    pub fn names(&self) -> Result<Vec<String>> {
        let entries = match fs::read_dir(&self.directory) {
            Err(error) if error.kind() == ErrorKind::NotFound => return Ok(Vec::new()),
            entries => entries.with_context(|| format!("can't read {}", self.directory.display()))?,
        };
        let mut names = Vec::new();
        for entry in entries {
            let file = entry?.file_name();
            let name = file.to_str().and_then(|file| file.strip_suffix(ENDING));
            names.extend(name.filter(|name| is_name(name)).map(str::to_owned));
        }
        names.sort_unstable();
        Ok(names)
    }

    /// A profile's properties as they are written, with their placeholders.
    pub fn written(&self, name: &str) -> Result<Properties> {
        read_properties(&self.existing(name)?)
    }

    /// A profile's properties for a connection. A profile without an address is an error, because the command would
    /// otherwise go to the cluster on this machine.
    pub(crate) fn read(&self, name: &str) -> Result<Properties> {
        let path = self.existing(name)?;
        let properties = read_client_properties(&path)?;
        let file = path.display();
        ensure!(
            has_address(&properties),
            "profile {name} has no address: add {SERVERS}=HOST:PORT to {file}"
        );
        if fs::metadata(&path).is_ok_and(|it| it.permissions().mode() & 0o077 != 0) {
            note(&format!(
                "warning: other users have access to profile {name}: run `chmod 600 {}`",
                shell::word(&file.to_string())
            ));
        }
        Ok(properties)
    }

    /// Stores a profile with these properties: those of `file`, overridden by `given`. It isn't stored if a command
    /// couldn't use it. Paths become absolute, so that the profile works in every directory.
    pub fn create(&self, name: &str, file: Option<&Path>, given: &[(String, String)]) -> Result<()> {
        let mut properties = file.map(read_properties).transpose()?.unwrap_or_default();
        properties.merge(given.iter().cloned().collect());
        Self::prepare(&mut properties)?;
        self.write(name, &properties)
    }

    /// Makes the paths in a new profile's properties absolute, and checks them. Returns them without placeholders.
    pub fn prepare(properties: &mut Properties) -> Result<Properties> {
        ensure!(has_address(properties), "a profile needs an address: give -b HOST:PORT");
        for (key, value) in properties.clone().iter() {
            if key.ends_with(".location") && Path::new(value.trim()).exists() {
                let path = std::path::absolute(value.trim())?;
                properties.set(
                    key,
                    path.to_str()
                        .with_context(|| format!("the path of {key} isn't UTF-8"))?,
                );
            }
        }
        let (resolved, _) = config::resolve_providers(properties, &admin::client_properties::Machine)?;
        CommandConfig::of(&resolved)?;
        Ok(resolved)
    }

    /// Stores a profile whose properties have passed [`Self::prepare`].
    pub fn write(&self, name: &str, properties: &Properties) -> Result<()> {
        let lines = properties
            .iter()
            .map(|(key, value)| format!("{}={}\n", escaped(key, true), escaped(value, false)));
        self.replace(&self.path(name)?, &lines.collect::<String>())
    }

    /// Deletes a profile. If it was chosen, none is chosen afterwards.
    pub fn delete(&self, name: &str) -> Result<()> {
        let path = self.existing(name)?;
        if self.chosen()?.as_deref() == Some(name) {
            self.choose(None)?;
        }
        self.token_file(name, "")?.delete()?;
        fs::remove_file(&path).with_context(|| format!("can't delete {}", path.display()))
    }

    /// The name of the profile that applies by default.
    pub fn chosen(&self) -> Result<Option<String>> {
        let path = self.directory.join(CHOSEN);
        if !path.exists() {
            return Ok(None);
        }
        Ok(Some(read_text(&path)?.trim().to_owned()).filter(|name| !name.is_empty()))
    }

    /// Makes a profile, or none, apply by default.
    pub fn choose(&self, name: Option<&str>) -> Result<()> {
        if let Some(name) = name {
            self.existing(name)?;
        }
        self.replace(&self.directory.join(CHOSEN), &format!("{}\n", name.unwrap_or_default()))
    }

    pub(crate) fn replace(&self, path: &Path, text: &str) -> Result<()> {
        let draft = self.directory.join(format!(".{:016x}", rand::random::<u64>()));
        let write = || {
            DirBuilder::new().recursive(true).mode(0o700).create(&self.directory)?;
            let mut file = OpenOptions::new()
                .write(true)
                .create_new(true)
                .mode(0o600)
                .open(&draft)?;
            file.write_all(text.as_bytes())?;
            file.sync_all()?;
            fs::rename(&draft, path)
        };
        write()
            .inspect_err(|_| drop(fs::remove_file(&draft)))
            .with_context(|| format!("can't write {}", path.display()))
    }
}

fn is_name(name: &str) -> bool {
    name.starts_with(char::is_alphanumeric) && name.chars().all(|it| it.is_alphanumeric() || "._-".contains(it))
}

fn has_address(properties: &Properties) -> bool {
    properties
        .get(SERVERS)
        .is_some_and(|servers| !servers.trim().is_empty())
}

/// A key or a value in the syntax of Java's `Properties`.
fn escaped(text: &str, is_key: bool) -> String {
    let mut out = String::new();
    for letter in text.chars() {
        match letter {
            '\\' => out.push_str("\\\\"),
            ' ' if is_key || out.is_empty() => out.push_str("\\ "),
            '=' | ':' | '#' | '!' if is_key => out.extend(['\\', letter]),
            '\n' => out.push_str("\\n"),
            _ if letter.is_control() => out.push_str(&format!("\\u{:04x}", u32::from(letter))),
            _ => out.push(letter),
        }
    }
    out
}

#[cfg(test)]
mod tests {
    use super::*;

    fn address() -> Vec<(String, String)> {
        vec![(SERVERS.to_owned(), "a:1".to_owned())]
    }

    #[test]
    fn a_profile_is_created_chosen_and_deleted_and_only_its_owner_reads_it() {
        let folder = tempfile::tempdir().unwrap();
        let profiles = Profiles::at(folder.path().join("klamm/profiles"));
        assert!(profiles.names().unwrap().is_empty() && profiles.chosen().unwrap().is_none());
        profiles.create("prod", None, &[]).unwrap_err();
        profiles.choose(Some("prod")).unwrap_err();
        profiles.create("prod", None, &address()).unwrap();
        profiles.choose(Some("prod")).unwrap();
        assert_eq!(profiles.names().unwrap(), ["prod"]);
        let mode = fs::metadata(profiles.path("prod").unwrap())
            .unwrap()
            .permissions()
            .mode();
        assert_eq!(mode & 0o777, 0o600);
        profiles.delete("prod").unwrap();
        assert!(profiles.names().unwrap().is_empty() && profiles.chosen().unwrap().is_none());
        for name in ["", "../a", "a/b", ".a", "-a", "a\nb"] {
            profiles.create(name, None, &address()).unwrap_err();
        }
    }

    #[test]
    fn every_value_is_read_as_it_was_stored() {
        let folder = tempfile::tempdir().unwrap();
        let profiles = Profiles::at(folder.path().to_owned());
        let mut properties: Properties = address().into_iter().collect();
        properties.set("sasl.password", " \tä\\n=\"#\r\n\\");
        properties.set("#a b=c", "");
        profiles.write("a", &properties).unwrap();
        assert!(profiles.read("a").unwrap() == properties);
    }

    #[test]
    fn files_from_an_editor_on_windows_are_read() {
        let folder = tempfile::tempdir().unwrap();
        let profiles = Profiles::at(folder.path().to_owned());
        fs::write(profiles.path("a").unwrap(), "\u{feff}bootstrap.servers = a:1\r\n\r\n").unwrap();
        fs::write(folder.path().join(CHOSEN), "\u{feff}a \r\n").unwrap();
        assert_eq!(profiles.chosen().unwrap().as_deref(), Some("a"));
        assert_eq!(profiles.read("a").unwrap().get(SERVERS), Some("a:1"));
        fs::write(profiles.path("a").unwrap(), "bootstrap.server=a:1").unwrap();
        assert!(profiles.read("a").unwrap_err().to_string().contains("has no address"));
    }
}
