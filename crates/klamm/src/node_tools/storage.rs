//! `kafka-storage`: `random-uuid`, `format` and `info`.
//!
//! A Klamm node starts without formatted directories. `format` only stores the cluster id, the initial SCRAM users
//! and the `metadata.version` of a new cluster.

use std::collections::BTreeSet;
use std::ffi::OsString;
use std::path::{Path, PathBuf};
use std::process::ExitCode;

use anyhow::{Context as _, Result, anyhow, bail, ensure};
use clap::{Args, Parser};
use config::security::FirstUser;
use config::{ServerConfig, metadata_version};
use storage::{MetaProperties, RealFileSystem, create_dir_durably, write_file_atomically};
use terminal::output::{note, write_line};
use types::{DirectoryId, random_uuid};

use crate::kafka_format::KafkaFormat;
use crate::settings::Settings;
use crate::{first_users_file, first_version_file};

/// Formats a node's log directories, or shows their ids.
#[derive(Parser)]
enum Arguments {
    /// Print a random UUID.
    RandomUuid,
    /// Store the cluster id in the node's directories.
    Format(Format),
    /// Show the node's directories and their ids.
    Info {
        /// Kafka's server.properties
        #[arg(long, short)]
        config: PathBuf,
    },
}

#[derive(Args)]
struct Format {
    /// Kafka's server.properties
    #[arg(long, short)]
    config: PathBuf,
    /// The id of the cluster
    #[arg(long, short = 't', allow_hyphen_values = true)]
    cluster_id: String,
    /// Skip formatted directories instead of failing
    #[arg(long, short = 'g')]
    ignore_formatted: bool,
    /// A SCRAM user to create with the new cluster, as in `SCRAM-SHA-512=[name=alice,password=secret]`
    #[arg(long, short = 'S')]
    add_scram: Vec<String>,
    /// The metadata.version that a new cluster reports, as in 4.3 or 4.3-IV0
    #[arg(long, short)]
    release_version: Option<String>,
    /// metadata.version=LEVEL does the same. A new cluster has the newest levels of the other features
    #[arg(long, short)]
    feature: Vec<String>,
    /// No effect: the initial voters come from the configuration
    #[arg(long, short, group = "voters")]
    standalone: bool,
    /// No effect: the initial voters come from the configuration
    #[arg(long, short = 'N', group = "voters")]
    no_initial_controllers: bool,
    /// No effect: the initial voters come from the configuration
    #[arg(long, short = 'I', group = "voters")]
    initial_controllers: Option<String>,
}

pub(super) fn run(words: &[OsString]) -> Result<ExitCode> {
    match Arguments::try_parse_from(words)? {
        Arguments::RandomUuid => write_line(&new_id())?,
        Arguments::Format(format) => format.run()?,
        Arguments::Info { config } => return info(&Settings::without_security(&config)?),
    }
    Ok(ExitCode::SUCCESS)
}

/// A random UUID in Kafka's base64 form.
fn new_id() -> String {
    DirectoryId(random_uuid(rand::random)).to_string()
}

fn directories(config: &ServerConfig) -> BTreeSet<&PathBuf> {
    config.log_dirs.iter().chain([&config.metadata_log_dir]).collect()
}

impl Format {
    fn run(&self) -> Result<()> {
        let config = Settings::without_security(&self.config)?;
        self.check_options(&config)?;
        let blank = self.blank_directories(&config)?;
        self.store_first_metadata(&config.metadata_log_dir, blank.contains(&&config.metadata_log_dir))?;
        if blank.is_empty() {
            return write_line("All of the log directories are already formatted.");
        }
        let (cluster, node) = (&self.cluster_id, config.node_id);
        for directory in blank {
            // The `#` comment line in the text below shows that a tool wrote this `meta.properties`, not a node
            // (`MetaProperties::is_foreign`). A new cluster adopts a cluster id only from a file that no node wrote.
            let text = format!(
                "# kafka-storage format\ncluster.id={cluster}\ndirectory.id={}\nnode.id={node}\nversion=1\n",
                new_id()
            );
            let path = directory.join("meta.properties");
            create_dir_durably(&RealFileSystem, directory)
                .and_then(|()| write_file_atomically(&RealFileSystem, &path, text.as_bytes()))
                .with_context(|| format!("can't write {}", path.display()))?;
            write_line(&format!(
                "Formatting {}: Klamm needs no format step, and only stores the cluster id {cluster}.",
                directory.display()
            ))?;
        }
        Ok(())
    }

    fn store_first_metadata(&self, directory: &Path, is_blank: bool) -> Result<()> {
        let users =
            FirstUser::parse_list(&self.add_scram.join("\n")).map_err(|mistake| anyhow!("--add-scram: {mistake}"))?;
        if is_blank {
            create_dir_durably(&RealFileSystem, directory)
                .with_context(|| format!("can't write {}", directory.display()))?;
            KafkaFormat::remove(directory)?;
            first_users_file::write(directory, &users)?;
            first_version_file::write(directory, self.first_version())?;
        }
        match users.len() {
            0 => {}
            count if is_blank => note(&format!("Stored {count} SCRAM credential(s) for the new cluster.")),
            _ => note("--add-scram has no effect: the metadata directory is already formatted."),
        }
        Ok(())
    }

    /// The level of `metadata.version` that the options name. It is only a label, so an unknown one stops no script.
    fn first_version(&self) -> Option<u16> {
        let (text, level) = match &self.release_version {
            Some(release) => (release.as_str(), metadata_version::level_of_release(release)),
            None => {
                let text = self.feature.iter().map(String::as_str).find_map(metadata_level)?;
                (text, text.parse::<u16>().ok())
            }
        };
        let level = level.filter(|level| metadata_version::name_of(*level).is_some());
        if level.is_none() {
            let default = metadata_version::name_of(metadata_version::DEFAULT)?;
            note(&format!(
                "warning: the metadata.version {text} is unknown, so a new cluster reports {default}."
            ));
        }
        level
    }

    fn check_options(&self, config: &ServerConfig) -> Result<()> {
        let id = &self.cluster_id;
        ensure!(
            !id.is_empty() && id.chars().all(|letter| letter.is_ascii_graphic() && letter != '\\'),
            "{id:?} isn't a valid cluster id: `kafka-storage random-uuid` prints one"
        );
        if let Some(configured) = config.cluster_id.as_ref().filter(|configured| configured.0 != *id) {
            bail!("{} sets cluster.id to {configured}, not to {id}", self.config.display());
        }
        if self.feature.iter().any(|text| metadata_level(text).is_none()) {
            note("--feature sets only metadata.version: a new cluster has the newest levels of the other features.");
        }
        if self.standalone || self.no_initial_controllers || self.initial_controllers.is_some() {
            note(
                "The first voters are all controllers in controller.quorum.voters or controller.quorum.bootstrap.servers.",
            );
        }
        Ok(())
    }

    /// Returns the directories without `meta.properties`. Fails if a formatted directory belongs to another node.
    fn blank_directories<'a>(&self, config: &'a ServerConfig) -> Result<Vec<&'a PathBuf>> {
        let (mut blank, mut other_cluster) = (Vec::new(), None);
        for directory in directories(config) {
            let Some(found) = MetaProperties::read(&RealFileSystem, directory)? else {
                blank.push(directory);
                continue;
            };
            let name = directory.display();
            if let Some(node) = found.node_id.filter(|node| *node != config.node_id) {
                bail!("{name} belongs to node {node}, but node.id is {}", config.node_id);
            }
            ensure!(
                self.ignore_formatted,
                "Log directory {name} is already formatted. Use --ignore-formatted to ignore this directory and format the others."
            );
            if let Some(cluster) = found.cluster_id.filter(|cluster| cluster.0 != self.cluster_id) {
                other_cluster = Some(format!("{name} is already formatted with cluster id {cluster}"));
            }
        }
        // Many start scripts generate a new cluster id at every start. So a mismatch with the stored id is an error
        // only if an unformatted directory would be formatted with the new id.
        if let Some(text) = other_cluster {
            ensure!(blank.is_empty(), "{text}: use that id to format the other directories");
            note(&text);
        }
        Ok(blank)
    }
}

/// The level in a value of `--feature`, if that is for `metadata.version`.
fn metadata_level(assignment: &str) -> Option<&str> {
    let (name, level) = assignment.split_once('=')?;
    (name.trim() == metadata_version::FEATURE).then_some(level.trim())
}

fn info(config: &ServerConfig) -> Result<ExitCode> {
    let (mut found, mut problems) = (Vec::new(), Vec::new());
    let mut first: Option<MetaProperties> = None;
    for directory in directories(config) {
        let name = directory.display();
        if !directory.is_dir() {
            let problem = if directory.exists() {
                "is not a directory"
            } else {
                "does not exist"
            };
            problems.push(format!("{name} {problem}"));
            continue;
        }
        found.push(name.to_string());
        match MetaProperties::read(&RealFileSystem, directory) {
            Err(error) => problems.push(format!("Error loading {name}/meta.properties: {error}")),
            Ok(None) => problems.push(format!("{name} is not formatted.")),
            Ok(Some(ids)) => {
                let first = first.get_or_insert_with(|| ids.clone());
                if first.cluster_id != ids.cluster_id {
                    problems.push("Mismatched cluster IDs between storage directories.".to_owned());
                } else if first.node_id != ids.node_id {
                    problems.push("Mismatched node IDs between storage directories.".to_owned());
                }
            }
        }
    }
    write_list("log directory", "log directories", &found)?;
    if let Some(ids) = first {
        let fields = [
            ids.cluster_id.map(|id| format!("cluster.id={id}, ")),
            ids.directory_id.map(|id| format!("directory.id={id}, ")),
            ids.node_id.map(|id| format!("node.id={id}, ")),
        ];
        let fields: String = fields.into_iter().flatten().collect();
        write_line(&format!("Found metadata: {{{fields}version=1}}\n"))?;
    }
    write_list("problem", "problems", &problems)?;
    Ok(ExitCode::from(u8::from(!problems.is_empty())))
}

fn write_list(one: &str, many: &str, lines: &[String]) -> Result<()> {
    match lines {
        [] => Ok(()),
        [line] => write_line(&format!("Found {one}:\n  {line}\n")),
        _ => write_line(&format!("Found {many}:\n  {}\n", lines.join("\n  "))),
    }
}

#[cfg(test)]
mod tests {
    use std::os::unix::fs::PermissionsExt as _;

    use super::*;
    use crate::settings::SettingsSource;

    /// Runs `kafka-storage` with the arguments in `line`, for a broker with the log directories `a` and `b` in
    /// `folder`.
    fn tool(folder: &Path, line: &str) -> Result<ExitCode> {
        let file = folder.join("server.properties");
        let text = format!(
            "process.roles=broker\nnode.id=1\ncontroller.quorum.voters=2@c:1\ncontroller.listener.names=C\nlog.dirs={0}/a,{0}/b\n",
            folder.display()
        );
        std::fs::write(&file, text).unwrap();
        let line = format!("kafka-storage {line} -c");
        run(&line
            .split(' ')
            .map(OsString::from)
            .chain([file.into()])
            .collect::<Vec<_>>())
    }

    #[test]
    fn the_first_cluster_id_is_stored_and_never_replaced() {
        let folder = tempfile::tempdir().unwrap();
        let (folder, b) = (folder.path(), folder.path().join("b"));
        assert_eq!(tool(folder, "info").unwrap(), ExitCode::FAILURE);
        assert_eq!(tool(folder, "format -t first").unwrap(), ExitCode::SUCCESS);
        assert_eq!(tool(folder, "info").unwrap(), ExitCode::SUCCESS);
        assert!(
            tool(folder, "format -t first")
                .unwrap_err()
                .to_string()
                .contains("already formatted")
        );
        assert_eq!(tool(folder, "format -g -t second").unwrap(), ExitCode::SUCCESS);
        let found = MetaProperties::read(&RealFileSystem, &b).unwrap().unwrap();
        assert_eq!(found.cluster_id.unwrap().0, "first");
        assert!(MetaProperties::is_foreign(&RealFileSystem, &b));

        std::fs::remove_dir_all(&b).unwrap();
        assert!(tool(folder, "format -g -t second").is_err());
        assert!(!b.exists());
    }

    #[test]
    fn the_node_gets_the_users_of_the_first_format_as_derived_keys() {
        let folder = tempfile::tempdir().unwrap();
        let (folder, entry) = (folder.path(), "SCRAM-SHA-256=[name=a,password=top-secret]");
        assert_eq!(
            tool(folder, &format!("format -t id -S {entry}")).unwrap(),
            ExitCode::SUCCESS
        );
        assert_eq!(
            tool(folder, "format -g -t id -S SCRAM-SHA-256=[name=b,password=x]").unwrap(),
            ExitCode::SUCCESS
        );
        let stored = folder.join("a/klamm.bootstrap.scram");
        assert_eq!(stored.metadata().unwrap().permissions().mode() & 0o777, 0o600);
        assert!(!std::fs::read_to_string(stored).unwrap().contains("top-secret"));
        let file = folder.join("server.properties");
        let source = SettingsSource {
            file: Some(&file),
            ..SettingsSource::default()
        };
        let users = Settings::read(&source, []).config.unwrap().security.first_users;
        assert_eq!(users.len(), 1);
        let keys = users[0].credential(&[]);
        assert_eq!(keys, FirstUser::parse_list(entry).unwrap()[0].credential(&keys.salt));
    }

    #[test]
    fn the_node_gets_the_metadata_version_of_the_first_format_and_no_other_level() {
        for (option, expected) in [
            ("-r 4.3", Some(30)),
            ("-f metadata.version=33", Some(33)),
            ("-r 9.9", None),
        ] {
            let folder = tempfile::tempdir().unwrap();
            assert_eq!(
                tool(folder.path(), &format!("format -t id {option}")).unwrap(),
                ExitCode::SUCCESS
            );
            assert_eq!(
                tool(folder.path(), "format -g -t id -r 4.1").unwrap(),
                ExitCode::SUCCESS
            );
            let file = folder.path().join("server.properties");
            let source = SettingsSource {
                file: Some(&file),
                ..SettingsSource::default()
            };
            let formatted = Settings::read(&source, []).config.unwrap().quorum.first_features;
            let records = formatted.iter().flat_map(metadata::features::first_levels);
            let levels: Vec<i32> = records.map(|record| record.level).collect();
            assert_eq!(levels, expected.as_slice(), "{option}");
        }
    }

    #[test]
    fn invalid_users_and_ids_are_refused_before_anything_is_written() {
        let folder = tempfile::tempdir().unwrap();
        for line in [
            "format -t id -S SCRAM-SHA-256=[name=a]",
            "format --cluster-id=",
            "format -t a\nnode.id=2",
        ] {
            assert!(tool(folder.path(), line).is_err(), "{line}");
            assert!(!folder.path().join("a").exists());
        }
    }
}
