//! Checks that a node's directories belong to it, before anything in them is used.
//!
//! DIR-1: a node starts only on directories with its own cluster id and node id. Otherwise the error names the file
//! with the conflicting id. The metadata log's directory also gets Kafka's `meta.properties`, so that Kafka's tools
//! find the voter's directory id.

use std::io::ErrorKind;
use std::path::{Path, PathBuf};

use broker::LogManagerError;
use config::ServerConfig;
use controller::raft::QuorumError;
use storage::{DirectoryError, FileSystem, Incarnation, MetaProperties};
use types::{ClusterId, DirectoryId};

use crate::directory_refusal::DirectoryRefusal;
use crate::error::NodeError;

/// The directory of the metadata log, named as in Kafka.
pub const METADATA_LOG: &str = "__cluster_metadata-0";

/// The cluster that a node's directories belong to.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub(crate) struct NamedCluster {
    /// The cluster that this node's broker has registered with.
    pub(crate) registered: Option<ClusterId>,
    /// The cluster id from `kafka-storage.sh format`, in directories that no broker has used yet.
    pub(crate) formatted: Option<ClusterId>,
}

impl NamedCluster {
    /// The cluster id from the broker's registration or from formatting, if there is one.
    pub(crate) fn id(&self) -> Option<&ClusterId> {
        self.registered.as_ref().or(self.formatted.as_ref())
    }
}

/// Checks, as a start does first, that the directories fit the node's settings. It only reads, and takes no lock.
///
/// # Errors
/// A directory belongs to another node or cluster, or is empty although the settings forbid that.
pub fn check_directories(config: &ServerConfig, files: &dyn FileSystem) -> Result<(), NodeError> {
    checked_cluster(config, files).map(drop)
}

/// Like [`check_directories`], and returns the cluster that the directories belong to.
pub(crate) fn checked_cluster(config: &ServerConfig, files: &dyn FileSystem) -> Result<NamedCluster, NodeError> {
    check_not_empty(config, files)?;
    named_cluster(config, files)
}

/// Finds the cluster that the node's directories belong to. A directory's cluster id is used only if the broker has
/// registered with that cluster, or if another program such as `kafka-storage.sh` wrote the id.
fn named_cluster(config: &ServerConfig, files: &dyn FileSystem) -> Result<NamedCluster, NodeError> {
    let mut named = NamedCluster::default();
    let mut first: Option<(ClusterId, &Path)> = None;
    for directory in config.log_dirs.iter().chain([&config.metadata_log_dir]) {
        let cluster = refuse_kafkas_metadata(files, directory)
            .and_then(|()| cluster_of(config, files, directory))
            .map_err(|refusal| refused(config, directory, refusal))?;
        let Some(cluster) = cluster else { continue };
        // The incarnation file holds the broker's last registration. If it can't be read, the directory counts as not
        // registered.
        let is_registered = matches!(Incarnation::read(files, directory), Ok(Some(_)));
        if !is_registered && !MetaProperties::is_foreign(files, directory) {
            continue;
        }
        match &first {
            Some((other, place)) if *other != cluster => {
                let refusal = DirectoryRefusal::TwoClusters {
                    first: place.to_path_buf(),
                    first_cluster: other.clone(),
                    second: directory.clone(),
                    second_cluster: cluster,
                };
                return Err(refused(config, directory, refusal));
            }
            _ => first = Some((cluster.clone(), directory)),
        }
        let origin = if is_registered {
            &mut named.registered
        } else {
            &mut named.formatted
        };
        *origin = Some(cluster);
    }
    Ok(named)
}

/// Refuses a metadata log that Apache Kafka has written. Klamm can't read that log, and so wouldn't know the topic ids
/// of the partitions on disk. A directory that was only formatted is accepted, because it has no records in a segment.
fn refuse_kafkas_metadata(files: &dyn FileSystem, directory: &Path) -> Result<(), DirectoryRefusal> {
    let log = directory.join(METADATA_LOG);
    // Without a metadata log there is nothing to refuse. Other errors are reported when the directory is opened.
    let names = files.read_dir(&log).unwrap_or_default();
    let mut segments = names.iter().filter(|name| name.ends_with(".log"));
    if segments.any(|name| files.file_len(&log.join(name)).is_ok_and(|length| length > 0)) {
        return Err(DirectoryRefusal::KafkasMetadata(log));
    }
    Ok(())
}

fn refused(config: &ServerConfig, directory: &Path, refusal: DirectoryRefusal) -> NodeError {
    let is_log_dir = config.log_dirs.iter().any(|known| known == directory);
    let key = if is_log_dir { "log.dirs" } else { "metadata.log.dir" };
    NodeError::Directory { key, refusal }
}

/// Returns the cluster that a directory belongs to. Fails if the directory belongs to another node.
fn cluster_of(
    config: &ServerConfig,
    files: &dyn FileSystem,
    directory: &Path,
) -> Result<Option<ClusterId>, DirectoryRefusal> {
    let found = match MetaProperties::read(files, directory) {
        // Ignore a read error, unless this directory holds the controller's metadata log. The broker later logs the
        // error, takes this directory offline, and keeps serving from the others (see "promise DISK" in the glossary).
        Err(_) if !(config.roles.controller && *directory == config.metadata_log_dir) => return Ok(None),
        Err(error @ DirectoryError::Invalid { .. }) => return Err(DirectoryRefusal::Damaged(error.to_string())),
        found => found?,
    };
    let Some(found) = found else { return Ok(None) };
    if let Some(node) = found.node_id.filter(|node| *node != config.node_id) {
        return Err(DirectoryRefusal::OtherNode {
            directory: directory.to_path_buf(),
            found: node,
            ours: config.node_id,
        });
    }
    if let (Some(cluster), Some(configured)) = (&found.cluster_id, &config.cluster_id)
        && cluster != configured
    {
        return Err(DirectoryRefusal::OtherCluster {
            directory: directory.to_path_buf(),
            found: cluster.clone(),
            configured: configured.clone(),
        });
    }
    Ok(found.cluster_id)
}

/// With `klamm.empty.log.dirs.enable=false`: refuses a directory that this node hasn't used before.
fn check_not_empty(config: &ServerConfig, files: &dyn FileSystem) -> Result<(), NodeError> {
    let mut used: Vec<&Path> = Vec::new();
    if config.roles.broker {
        used.extend(config.log_dirs.iter().map(PathBuf::as_path));
    }
    if config.roles.controller {
        used.push(&config.metadata_log_dir);
    }
    // An unreadable directory doesn't count as empty, so the node starts. The broker later takes that directory
    // offline.
    let empty = used
        .into_iter()
        .find(|directory| matches!(MetaProperties::read(files, directory), Ok(None)));
    match empty.filter(|_| !config.empty_log_dirs_enable) {
        Some(directory) => {
            let refusal = DirectoryRefusal::Empty(directory.to_path_buf());
            Err(refused(config, directory, refusal))
        }
        None => Ok(()),
    }
}

/// Converts an error from the metadata quorum's startup. An error about the directory is prefixed with the directory's
/// configuration key.
pub(crate) fn quorum_error(config: &ServerConfig, files: &dyn FileSystem, error: QuorumError) -> NodeError {
    let directory = &config.metadata_log_dir;
    let is_in_meta_properties = |cluster: &ClusterId| {
        let found = MetaProperties::read(files, directory).ok().flatten();
        found.and_then(|found| found.cluster_id).as_ref() == Some(cluster)
    };
    let damaged = |reason| DirectoryRefusal::MetadataLogDamaged {
        log: directory.join(METADATA_LOG),
        reason,
    };
    let refusal = match error {
        // The message of `ForeignCluster` advises changing cluster.id. That advice would be wrong here, because the
        // configured id matches `meta.properties`. Only the metadata log has another cluster id.
        QuorumError::ForeignCluster { stored, configured, .. } if is_in_meta_properties(&configured) => {
            DirectoryRefusal::MetadataLogOfOtherCluster {
                log: directory.join(METADATA_LOG),
                log_cluster: stored,
                directory: directory.clone(),
                directory_cluster: configured,
            }
        }
        QuorumError::Io(source) if source.kind() == ErrorKind::InvalidData => damaged(source.to_string()),
        QuorumError::Raft(reason) => damaged(reason),
        QuorumError::Io(source) => DirectoryRefusal::Unusable {
            directory: directory.clone(),
            source,
        },
        QuorumError::Config(_) => return NodeError::Quorum(error),
        QuorumError::InUse(_) | QuorumError::ForeignCluster { .. } | QuorumError::ForeignDirectory { .. } => {
            DirectoryRefusal::MetadataLog(error)
        }
    };
    refused(config, directory, refusal)
}

/// Converts an error about the broker's log directories, and adds the configuration key of the failed directory.
pub(crate) fn broker_error(config: &ServerConfig, error: LogManagerError) -> NodeError {
    let directory = error.path().and_then(|path| {
        let mut configured = config.log_dirs.iter().chain([&config.metadata_log_dir]);
        configured.find(|directory| path.starts_with(directory))
    });
    match directory {
        Some(directory) => refused(config, directory, DirectoryRefusal::Logs(error)),
        None => NodeError::Logs(error),
    }
}

/// Writes the quorum's directory id to `meta.properties` in `metadata.log.dir`, and also the cluster id once it is
/// known.
pub(crate) fn write_quorum_identity(
    config: &ServerConfig,
    files: &dyn FileSystem,
    directory_id: DirectoryId,
    cluster_id: Option<&ClusterId>,
) -> Result<(), NodeError> {
    let directory = &config.metadata_log_dir;
    let unusable = |error: DirectoryError| refused(config, directory, error.into());
    let found = MetaProperties::read(files, directory)
        .map_err(unusable)?
        .unwrap_or_default();
    // The quorum's directory id replaces the id in `meta.properties`. The two ids differ if the metadata log was
    // deleted but `meta.properties` wasn't. The node has then lost its votes, and must not reuse its old directory id.
    let wanted = MetaProperties {
        cluster_id: found.cluster_id.clone().or_else(|| cluster_id.cloned()),
        node_id: Some(config.node_id),
        directory_id: Some(directory_id),
    };
    if found == wanted {
        return Ok(());
    }
    wanted.write(files, directory).map_err(unusable)
}

#[cfg(test)]
mod tests {
    use config::Properties;
    use storage::RealFileSystem;

    use super::*;

    fn config(folder: &Path, more: &str) -> ServerConfig {
        let text = format!(
            "node.id=1\nprocess.roles=broker,controller\nlisteners=PLAINTEXT://:9092,CONTROLLER://:9093\n\
             controller.listener.names=CONTROLLER\ncontroller.quorum.voters=1@localhost:9093\nlog.dirs={}\n{more}",
            folder.display()
        );
        ServerConfig::from_properties(&Properties::parse(&text)).unwrap().0
    }

    fn stamp(folder: &Path, cluster: &str, registered: bool) {
        let properties = MetaProperties {
            cluster_id: Some(ClusterId(cluster.to_owned())),
            node_id: Some(types::BrokerId(1)),
            directory_id: None,
        };
        properties.write(&RealFileSystem, folder).unwrap();
        if registered {
            let text = "version=0\nboot.id=b\nbroker.epoch=3\n";
            std::fs::write(folder.join("klamm.incarnation"), text).unwrap();
        }
    }

    #[test]
    fn only_a_directory_that_was_registered_binds_to_its_cluster() {
        let folder = tempfile::tempdir().unwrap();
        let config = config(folder.path(), "");
        assert_eq!(named_cluster(&config, &RealFileSystem).unwrap().id(), None);
        stamp(folder.path(), "a", false);
        assert_eq!(named_cluster(&config, &RealFileSystem).unwrap().id(), None);
        stamp(folder.path(), "a", true);
        let found = named_cluster(&config, &RealFileSystem).unwrap();
        assert_eq!(found.registered, Some(ClusterId("a".to_owned())));
    }

    /// Writes `meta.properties` as `kafka-storage.sh format` does.
    fn format(folder: &Path, cluster: &str) {
        let text = format!(
            "#\n#Sun Dec 20 23:40:55 UTC 2026\nnode.id=1\ndirectory.id=2tFFv-lv4MmrNw-QwMpnKA\nversion=1\ncluster.id={cluster}\n"
        );
        std::fs::write(folder.join("meta.properties"), text).unwrap();
    }

    #[test]
    fn directories_that_kafka_formatted_name_one_cluster() {
        let folders = [tempfile::tempdir().unwrap(), tempfile::tempdir().unwrap()];
        let [first, second] = [folders[0].path(), folders[1].path()];
        let config = config(first, &format!("log.dirs={},{}\n", first.display(), second.display()));
        format(first, "a");
        format(second, "a");
        let found = named_cluster(&config, &RealFileSystem).unwrap();
        assert_eq!(found.formatted, Some(ClusterId("a".to_owned())));
        assert_eq!(found.registered, None);
        format(second, "b");
        let text = named_cluster(&config, &RealFileSystem).unwrap_err().to_string();
        for folder in [first, second] {
            let file = folder.join("meta.properties").display().to_string();
            assert!(text.contains(&file), "{text}");
        }
    }

    #[test]
    fn the_metadata_log_of_kafka_is_refused_unless_it_is_only_formatted() {
        let folder = tempfile::tempdir().unwrap();
        let (config, log) = (config(folder.path(), ""), folder.path().join(METADATA_LOG));
        format(folder.path(), "a");
        std::fs::create_dir(&log).unwrap();
        std::fs::write(log.join("00000000000000000000-0000000000.checkpoint"), "x").unwrap();
        std::fs::write(log.join("00000000000000000000.log"), "").unwrap();
        assert!(named_cluster(&config, &RealFileSystem).is_ok());
        std::fs::write(log.join("00000000000000000000.log"), "x").unwrap();
        let text = named_cluster(&config, &RealFileSystem).unwrap_err().to_string();
        assert!(
            text.contains(&log.display().to_string()) && text.contains("Apache Kafka"),
            "{text}"
        );
    }

    #[test]
    fn a_metadata_log_of_another_cluster_than_its_directory_is_named_beside_it() {
        let folder = tempfile::tempdir().unwrap();
        stamp(folder.path(), "a", false);
        let error = QuorumError::ForeignCluster {
            directory: folder.path().join(METADATA_LOG).display().to_string(),
            stored: ClusterId("r".to_owned()),
            configured: ClusterId("a".to_owned()),
        };
        let text = quorum_error(&config(folder.path(), "cluster.id=a\n"), &RealFileSystem, error).to_string();
        assert!(
            text.contains("meta.properties to cluster a") && !text.contains("set cluster.id"),
            "{text}"
        );
    }

    #[test]
    fn a_data_directory_that_cannot_be_read_is_left_to_the_broker() {
        let folders = [tempfile::tempdir().unwrap(), tempfile::tempdir().unwrap()];
        let [first, second] = [folders[0].path(), folders[1].path()];
        let config = config(first, &format!("log.dirs={},{}\n", first.display(), second.display()));
        stamp(first, "a", true);
        std::fs::write(second.join("meta.properties"), "nonsense").unwrap();
        let found = named_cluster(&config, &RealFileSystem).unwrap();
        assert_eq!(found.registered, Some(ClusterId("a".to_owned())));
        std::fs::write(first.join("meta.properties"), "nonsense").unwrap();
        assert!(named_cluster(&config, &RealFileSystem).is_err());
    }

    #[test]
    fn directories_of_another_cluster_are_refused_with_both_ids() {
        let folder = tempfile::tempdir().unwrap();
        stamp(folder.path(), "a", false);
        let error = named_cluster(&config(folder.path(), "cluster.id=b\n"), &RealFileSystem).unwrap_err();
        let text = error.to_string();
        assert!(text.contains("cluster a") && text.contains("cluster.id is b"), "{text}");
    }

    #[test]
    fn an_empty_directory_is_refused_where_the_operator_says_so_wherever_it_is_used() {
        let folders = [tempfile::tempdir().unwrap(), tempfile::tempdir().unwrap()];
        let [first, second] = [folders[0].path(), folders[1].path()];
        stamp(first, "a", true);
        let check = |more: &str| check_not_empty(&config(first, more), &RealFileSystem);
        let refuses = "klamm.empty.log.dirs.enable=false\n";
        assert!(check(refuses).is_ok());
        for key in ["metadata.log.dir", "log.dirs"] {
            let places = format!("{key}={}\n", second.display());
            assert!(check(&places).is_ok());
            let error = check(&format!("{places}{refuses}")).unwrap_err().to_string();
            assert!(error.contains(&second.display().to_string()), "{error}");
        }
    }

    #[test]
    fn the_quorums_directory_id_wins_over_an_older_one() {
        let folder = tempfile::tempdir().unwrap();
        let config = config(folder.path(), "");
        let ids = [
            DirectoryId(types::Uuid::from_u128(7 << 80)),
            DirectoryId(types::Uuid::from_u128(8 << 80)),
        ];
        for id in ids {
            write_quorum_identity(&config, &RealFileSystem, id, None).unwrap();
        }
        let found = MetaProperties::read(&RealFileSystem, folder.path()).unwrap().unwrap();
        assert_eq!(found.directory_id, Some(ids[1]));
    }
}
