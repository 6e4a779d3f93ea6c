//! Chooses the data directory of a container.
//!
//! - DATA-1: a directory in which this or an earlier release has put the node's data stays in use.
//! - DATA-2: without a setting, new data goes to a volume if one is mounted where any of Kafka's images keeps data.

use std::path::Path;

use super::image::Image;
use super::variables::{NodeVariables, variable_of};
use super::volumes::Storage;

/// The container image's data volume.
pub(super) const DATA_VOLUME: &str = "/var/lib/kafka/data";
/// `KAFKA_LOG_DIRS` as the Dockerfile sets it. The final dot distinguishes this default from a value that the user set.
pub(super) const MARKED_DATA_VOLUME: &str = "/var/lib/kafka/data/.";
pub(super) const BITNAMIS_DATA: &str = "/bitnami/kafka/data";

/// The data directories of Kafka's images, each with the highest mount that is meant for it. Apache's image uses those
/// in `/tmp`. A mount of all `/tmp` is scratch space.
const PLACES: [(&str, &str); 4] = [
    (DATA_VOLUME, "/var/lib/kafka"),
    (BITNAMIS_DATA, "/bitnami"),
    ("/tmp/kafka-logs", "/tmp/kafka-logs"),
    ("/tmp/kraft-combined-logs", "/tmp/kraft-combined-logs"),
];

/// Removes the final dot from the Dockerfile's `KAFKA_LOG_DIRS`, for a container that runs `klamm server` directly.
pub(crate) fn without_image_mark((name, value): (String, String)) -> (String, String) {
    let is_marked = name == "KAFKA_LOG_DIRS" && value == MARKED_DATA_VOLUME;
    (name, if is_marked { DATA_VOLUME.to_owned() } else { value })
}

/// Parts of the names of the variables that keep records, or keep clients out.
const PROTECTIONS: [&str; 4] = [
    "LOG_RETENTION_",
    "LOG_CLEANUP_POLICY",
    "AUTHORIZER_CLASS_NAME",
    "SSL_CLIENT_AUTH",
];

/// The directories that release 0.2 would use, if they have data. It read the variables of all images, and those with
/// `CFG_` won.
#[derive(Debug)]
pub(super) struct EarlierData {
    logs: Option<String>,
    metadata: Option<String>,
}

impl NodeVariables {
    /// Looks for the data of release 0.2 (DATA-1). Call it before any variable is removed or renamed.
    pub(super) fn earlier_data(&self) -> EarlierData {
        let given = |key: &str| {
            let with_cfg = self.variables.get(&variable_of(&format!("cfg.{key}")));
            let value = with_cfg.map(|value| value.trim().to_owned()).or_else(|| self.get(key));
            value.filter(|value| !value.is_empty())
        };
        let candidates = match given("log.dirs") {
            Some(directories) => vec![directories],
            None => vec![
                DATA_VOLUME.to_owned(),
                given("log.dir").unwrap_or_else(|| BITNAMIS_DATA.to_owned()),
            ],
        };
        EarlierData {
            logs: candidates.into_iter().find(|directories| self.has_data(directories)),
            metadata: given("metadata.log.dir").filter(|directory| self.has_data(directory)),
        }
    }

    /// Refuses the first start on the data of release 0.2 if a variable that it has applied is ignored now, and records or
    /// their protection depend on it.
    pub(super) fn check_ignored(&self, earlier: &EarlierData) -> anyhow::Result<()> {
        let is_of_0_2 = |directory: &str| {
            let directory = self.mounts.root.join(directory.trim().trim_start_matches('/'));
            directory.join("klamm.incarnation").exists() && !directory.join("klamm.metadata").exists()
        };
        let protects = |name: &&str| PROTECTIONS.iter().any(|part| name.contains(part));
        let needed: Vec<&str> = self.ignored.iter().map(String::as_str).filter(protects).collect();
        let is_first_start = earlier.logs.as_ref().is_some_and(|all| all.split(',').any(is_of_0_2));
        anyhow::ensure!(
            needed.is_empty() || !is_first_start,
            "release 0.2 has applied {}, but the image that the other variables are for doesn't read that. Rename or remove it: \
             ignoring it could delete records or open the node",
            needed.join(", ")
        );
        Ok(())
    }

    /// Sets `log.dirs`, and notes the reason.
    pub(super) fn choose_data_directory(&mut self, earlier: EarlierData) {
        if let Some(directory) = earlier.metadata {
            self.set("metadata.log.dir", &directory);
        }
        let given = self.get("log.dirs").or_else(|| self.get("log.dir"));
        let (directories, reason) = match (earlier.logs, given) {
            (Some(directories), _) => (directories, "it has this node's data"),
            (None, Some(directories)) => (directories, "the settings name it"),
            (None, None) => self.default_directory(),
        };
        self.notes.push(format!("The data is in {directories}: {reason}."));
        let volumes = &self.mounts.volumes;
        let is_outside = |directory: &str| volumes.storage(directory.trim(), "/") < Storage::Volume;
        if directories.split(',').all(is_outside)
            && let Some((unused, _)) = PLACES
                .iter()
                .find(|(place, top)| volumes.storage(place, top) == Storage::Volume)
        {
            self.notes.push(format!(
                "warning: {directories} is lost with the container, and the volume of {unused} isn't used: change log.dirs \
                 or the mount"
            ));
        }
        self.set("log.dirs", &directories);
    }

    fn default_directory(&self) -> (String, &'static str) {
        let own = match self.image {
            Image::Apache => DATA_VOLUME,
            Image::Bitnami => BITNAMIS_DATA,
        };
        let ranks = PLACES.into_iter().filter_map(|(place, top)| {
            let storage = self.mounts.volumes.storage(place, top);
            let is_candidate = storage > Storage::Container || [DATA_VOLUME, BITNAMIS_DATA].contains(&place);
            is_candidate.then(|| (self.has_data(place), storage, place == own, place))
        });
        let (has_data, storage, _, place) = ranks.max().unwrap_or((false, Storage::Container, true, own));
        let reason = match storage {
            _ if has_data => "it has this node's data",
            Storage::Volume => "a volume is mounted there",
            Storage::AnonymousVolume => "it is in an anonymous volume",
            Storage::Container => "no volume is mounted",
        };
        (place.to_owned(), reason)
    }

    /// Whether a node has used one of the directories in this list.
    fn has_data(&self, directories: &str) -> bool {
        directories
            .split(',')
            .map(|name| Path::new(name.trim()))
            .any(|directory| {
                let inside = directory.strip_prefix("/").map(|rest| self.mounts.root.join(rest));
                inside.as_deref().unwrap_or(directory).join("meta.properties").exists()
            })
    }
}
