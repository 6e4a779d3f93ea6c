//! This node's directory id and cluster id, stored in the file `identity`.
//!
//! A blank node, which has no metadata yet, has only a directory id. The node that creates the cluster chooses the
//! cluster id, and every other node adopts it when joining. From then on this directory belongs to that cluster only
//! (RAFT-6).
//!
//! The file also counts the forced recoveries of the quorum (RAFT-7). A voter that the recovery removed may return with
//! its old disk, and must then neither vote nor lead. A recovery keeps the cluster id, so such a voter is recognised
//! only by its lower count of recoveries.
//!
//! `identity.copy` stands in for a lost file. With a new directory id, a single voter would wait for ever to be admitted. The
//! copy is written first, so it is never the older one.

use std::io::ErrorKind;
use std::path::{Path, PathBuf};
use std::sync::Arc;

use bytes::Bytes;
use parking_lot::Mutex;
use prost::Message;
use rand::rngs::SmallRng;
use rand::{Rng, SeedableRng};
use storage::{FileLock, FileSystem};
use tokio::sync::watch;
use types::{BrokerId, ClusterId, DirectoryId, Uuid, random_uuid};

use crate::raft::files::reading::invalid_data;
use crate::raft::files::slot_file::{SlotFile, about};
use crate::raft::runtime::run_blocking;
use crate::raft::{QuorumConfig, QuorumError, proto};

const COPY: &str = "identity.copy";

/// This node's identity. It holds the lock on the directory.
#[derive(Debug)]
pub(crate) struct Identity {
    node_id: BrokerId,
    pub(crate) directory_id: DirectoryId,
    directory: PathBuf,
    configured: Option<ClusterId>,
    /// The cluster that the node's directories belong to.
    registered_in: Option<ClusterId>,
    cluster_id: watch::Sender<Option<ClusterId>>,
    stored: Mutex<Stored>,
    seed: Option<u64>,
    lock: Arc<dyn FileLock>,
}

/// The open `identity` file, and its values other than the node id, directory id and cluster id.
#[derive(Debug)]
struct Stored {
    file: SlotFile,
    /// `None` if the disk had no room for it.
    copy: Option<SlotFile>,
    voted: bool,
    recoveries: u64,
    replaces_voter: bool,
    emptying: bool,
}

impl Identity {
    /// Reads the stored directory id and cluster id. An empty directory gets a new identity.
    pub(crate) fn open(config: &QuorumConfig, files: &Arc<dyn FileSystem>) -> Result<Self, QuorumError> {
        storage::create_dir_durably(files.as_ref(), &config.directory).map_err(about(&config.directory))?;
        let lock_path = config.directory.join("lock");
        let lock = files.lock(&lock_path).map_err(|error| match error.kind() {
            ErrorKind::WouldBlock => QuorumError::InUse(config.directory.display().to_string()),
            _ => QuorumError::Io(about(&lock_path)(error)),
        })?;
        // Restrict access to the directory, because the metadata contains SCRAM keys and keystore passwords. A failure
        // is only logged, because some volumes refuse chmod.
        if let Err(error) = files.make_private(&config.directory) {
            let directory = config.directory.display();
            tracing::warn!(
                %directory,
                %error,
                effect = "other local users may be able to read it",
                hint = "set the directory's mode to 0750",
                "failed to make the metadata log directory private"
            );
        }
        let (file, bytes) = open_or_restore(files.as_ref(), &config.directory)?;
        let copy = open_copy(files.as_ref(), &config.directory, bytes.as_ref())?;
        let found = bytes.map(|bytes| check_stored(config, bytes)).transpose()?;
        let blank = found.is_none();
        let new = || DirectoryId(new_uuid(config.seed));
        let (directory_id, stored) = found.unwrap_or_else(|| (new(), proto::StoredIdentity::default()));
        let cluster_id = Some(stored.cluster_id.clone())
            .filter(|id| !id.is_empty())
            .map(ClusterId)
            // Store the cluster id from `kafka-storage.sh format` at once, because `meta.properties` is overwritten
            // later during startup.
            .or_else(|| config.formatted_for.clone().filter(|_| blank));
        let identity = Self {
            node_id: config.node_id,
            directory_id,
            directory: config.directory.clone(),
            configured: config.cluster_id.clone(),
            registered_in: config.registered_in.clone().or_else(|| config.formatted_for.clone()),
            cluster_id: watch::Sender::new(cluster_id),
            stored: Mutex::new(Stored {
                file,
                copy,
                voted: stored.voted,
                recoveries: stored.recoveries,
                replaces_voter: stored.replaces_voter,
                emptying: stored.emptying,
            }),
            seed: config.seed,
            lock: lock.into(),
        };
        if blank {
            identity.store(identity.cluster_id().as_ref(), |_| {})?;
        }
        if stored.emptying {
            identity.empty(files.as_ref())?;
        }
        Ok(identity)
    }

    /// Generates a new directory id and empties the directory, so that a voter can rejoin as a new node. If the process
    /// crashes meanwhile, the next startup finishes emptying the directory.
    pub(crate) fn begin_anew(&self, files: &dyn FileSystem) -> std::io::Result<Self> {
        // A node that was never a voter may have its cluster id from `kafka-storage.sh format`.
        let replaces_voter = self.has_voted() || self.replaces_voter();
        let cluster_id = self.cluster_id().filter(|_| !replaces_voter);
        let (file, bytes) = open_or_restore(files, &self.directory)?;
        let copy = open_copy(files, &self.directory, bytes.as_ref())?;
        let anew = Self {
            node_id: self.node_id,
            directory_id: DirectoryId(new_uuid(self.seed)),
            directory: self.directory.clone(),
            configured: self.configured.clone(),
            registered_in: self.registered_in.clone(),
            cluster_id: watch::Sender::new(cluster_id.clone()),
            stored: Mutex::new(Stored {
                file,
                copy,
                voted: false,
                recoveries: 0,
                replaces_voter,
                emptying: true,
            }),
            seed: self.seed,
            lock: Arc::clone(&self.lock),
        };
        anew.store(cluster_id.as_ref(), |_| {})?;
        anew.empty(files)?;
        Ok(anew)
    }

    /// Deletes all files of the metadata log directory, except `identity`, its copy and the lock file.
    fn empty(&self, files: &dyn FileSystem) -> std::io::Result<()> {
        for name in files.read_dir(&self.directory)? {
            let path = self.directory.join(&name);
            match name.as_str() {
                "identity" | COPY | "lock" => {}
                _ if files.is_dir(&path)? => files.remove_dir_all(&path)?,
                _ => files.remove_file(&path)?,
            }
        }
        files.sync_dir(&self.directory)?;
        self.store(self.cluster_id().as_ref(), |stored| stored.emptying = false)
    }

    /// Whether this node was a voter under an earlier directory id, and has emptied its directory to rejoin.
    pub(crate) fn replaces_voter(&self) -> bool {
        self.stored.lock().replaces_voter
    }

    /// Whether this node has ever been a voter with this directory id.
    pub(crate) fn has_voted(&self) -> bool {
        self.stored.lock().voted
    }

    /// Persists the fact that this node is a voter with this directory id.
    pub(crate) fn remember_vote(&self) -> std::io::Result<()> {
        if self.has_voted() {
            return Ok(());
        }
        self.store(self.cluster_id().as_ref(), |stored| stored.voted = true)
    }

    /// Number of forced recoveries of the quorum that this node knows of.
    pub(crate) fn recoveries(&self) -> u64 {
        self.stored.lock().recoveries
    }

    /// Durably increments the number of forced quorum recoveries. It is called on the surviving voter.
    pub(crate) fn count_recovery(&self) -> std::io::Result<()> {
        self.store(self.cluster_id().as_ref(), |stored| stored.recoveries += 1)
    }

    /// Compares this node's count of forced recoveries with another member's count, `theirs`. Returns an error message
    /// if the quorum was recovered without this node.
    pub(crate) fn outdated(&self, theirs: u64, holds_data: bool) -> Option<String> {
        let ours = self.recoveries();
        (holds_data && theirs > ours).then(|| {
            format!(
                "the metadata quorum was recovered without node {} (`klamm quorum recover`, or a restore), so the \
                 metadata in {} is obsolete: empty that directory, so that the node joins the recovered quorum as a \
                 new voter. After a restore from the bucket, read docs/guide/restore.md first",
                self.node_id,
                self.directory.display()
            )
        })
    }

    /// The cluster id. `None` if this node hasn't joined or created a cluster yet.
    pub(crate) fn cluster_id(&self) -> Option<ClusterId> {
        self.cluster_id.borrow().clone()
    }

    pub(crate) fn watch_cluster_id(&self) -> watch::Receiver<Option<ClusterId>> {
        self.cluster_id.subscribe()
    }

    /// The cluster id for a new cluster. It is the configured id, else the stored id, else a random id. A stored id
    /// comes from `kafka-storage.sh format`, or from an attempt before a crash.
    pub(crate) fn choose_cluster_id(&self) -> ClusterId {
        self.configured
            .clone()
            .or_else(|| self.cluster_id())
            .unwrap_or_else(|| {
                let seed = self.seed.map(|seed| seed.wrapping_add(1));
                ClusterId(DirectoryId(new_uuid(seed)).to_string())
            })
    }

    /// Returns an error message if this node can't join the cluster `offered`. That is the case if the node is
    /// configured for another cluster, or holds another cluster's data.
    pub(crate) fn mismatch(&self, offered: &ClusterId, holds_data: bool) -> Option<String> {
        let own = match (&self.configured, holds_data) {
            (Some(configured), _) => Some(configured.clone()),
            (None, true) => self.cluster_id(),
            (None, false) => self.registered_in.clone(),
        };
        own.filter(|own| own != offered).map(|own| {
            format!(
                "node {} belongs to cluster {own} ({}), but its peer belongs to cluster {offered}. Correct \
                 cluster.id and the quorum's addresses, or empty the data directories of the node that should change \
                 clusters",
                self.node_id,
                self.directory.display()
            )
        })
    }

    /// Stores the cluster id. The caller has checked [`mismatch`](Self::mismatch) and [`outdated`](Self::outdated).
    pub(crate) fn adopt(&self, cluster_id: &ClusterId, recoveries: u64) -> std::io::Result<()> {
        if self.cluster_id.borrow().as_ref() == Some(cluster_id) && self.recoveries() >= recoveries {
            return Ok(());
        }
        self.store(Some(cluster_id), |stored| {
            stored.recoveries = stored.recoveries.max(recoveries);
        })?;
        self.cluster_id.send_replace(Some(cluster_id.clone()));
        tracing::info!(cluster_id = %cluster_id, node_id = %self.node_id, "stored the cluster id");
        Ok(())
    }

    fn store(&self, cluster_id: Option<&ClusterId>, change: impl FnOnce(&mut Stored)) -> std::io::Result<()> {
        let mut stored = self.stored.lock();
        change(&mut stored);
        let encoded = proto::StoredIdentity {
            node_id: self.node_id.0,
            directory_id: Bytes::copy_from_slice(self.directory_id.0.as_bytes()),
            cluster_id: cluster_id.map(|id| id.0.clone()).unwrap_or_default(),
            voted: stored.voted,
            recoveries: stored.recoveries,
            replaces_voter: stored.replaces_voter,
            emptying: stored.emptying,
        };
        let (Stored { file, copy, .. }, bytes) = (&mut *stored, encoded.encode_to_vec());
        run_blocking(|| {
            copy.iter_mut()
                .chain([file])
                .try_for_each(|it| it.write_durably(&bytes))
        })
    }
}

/// Opens the file `identity`, and writes it again from its copy if it is missing.
fn open_or_restore(files: &dyn FileSystem, directory: &Path) -> std::io::Result<(SlotFile, Option<Bytes>)> {
    let (path, copy) = (directory.join("identity"), directory.join(COPY));
    let (mut file, mut bytes) = SlotFile::open(files, &path, true)?;
    if bytes.is_none()
        && files.exists(&copy)?
        && let (_, Some(copied)) = SlotFile::open(files, &copy, false)?
    {
        tracing::warn!(file = %path.display(), "restoring a lost file of the metadata log from its copy");
        file.write_durably(&copied)?;
        bytes = Some(copied);
    }
    Ok((file, bytes))
}

/// Opens the copy, and makes it equal to the file. A full disk doesn't prevent the start.
fn open_copy(files: &dyn FileSystem, directory: &Path, bytes: Option<&Bytes>) -> std::io::Result<Option<SlotFile>> {
    let path = directory.join(COPY);
    let opened = SlotFile::open(files, &path, false).and_then(|(mut copy, copied)| {
        if let Some(bytes) = bytes.filter(|bytes| copied.as_ref() != Some(bytes)) {
            copy.write_durably(bytes)?;
        }
        Ok(copy)
    });
    match opened {
        Err(error) if storage::is_full(&error) => {
            // It would become older than the file.
            if files.exists(&path)? {
                files.remove_file(&path)?;
            }
            Ok(None)
        }
        opened => opened.map(Some),
    }
}

/// Reads the node id stored in a metadata log directory, without locking the directory. `None` when there is no log.
pub(crate) fn stored_node(files: &dyn FileSystem, directory: &Path) -> Result<Option<BrokerId>, QuorumError> {
    if !files.exists(&directory.join("identity"))? && !files.exists(&directory.join(COPY))? {
        return Ok(None);
    }
    let (_, stored) = open_or_restore(files, directory)?;
    let stored = stored
        .map(proto::StoredIdentity::decode)
        .transpose()
        .map_err(invalid_data)?;
    Ok(stored.map(|stored| BrokerId(stored.node_id)))
}

fn check_stored(config: &QuorumConfig, bytes: Bytes) -> Result<(DirectoryId, proto::StoredIdentity), QuorumError> {
    let stored = proto::StoredIdentity::decode(bytes).map_err(invalid_data)?;
    let directory_id = Uuid::from_slice(&stored.directory_id).map_err(|error| invalid_data(error.to_string()))?;
    let directory_id = DirectoryId(directory_id);
    if stored.node_id != config.node_id.0 {
        return Err(QuorumError::ForeignDirectory {
            directory: config.directory.display().to_string(),
            stored: BrokerId(stored.node_id),
            stored_directory: directory_id,
            configured: config.node_id,
        });
    }
    match &config.cluster_id {
        Some(configured) if !stored.cluster_id.is_empty() && stored.cluster_id != configured.0 => {
            Err(QuorumError::ForeignCluster {
                directory: config.directory.display().to_string(),
                stored: ClusterId(stored.cluster_id),
                configured: configured.clone(),
            })
        }
        _ => Ok((directory_id, stored)),
    }
}

fn new_uuid(seed: Option<u64>) -> Uuid {
    match seed {
        Some(seed) => {
            let mut random = SmallRng::seed_from_u64(seed);
            random_uuid(|| random.next_u64())
        }
        None => random_uuid(rand::random),
    }
}
