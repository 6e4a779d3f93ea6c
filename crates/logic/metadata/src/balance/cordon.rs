//! Cordoned log directories get no new replicas (KIP-1066).
//!
//! The controller can't read a broker's file. So a broker registers each directory as a feature, which controllers of
//! every release store. The feature's highest level is 1 if the file cordons the directory.

use std::path::{Path, PathBuf};

use config::BrokerDefaults;
use types::BrokerId;

use super::settings::{ALL_LOG_DIRS, CORDONED_LOG_DIRS};
use crate::image::MetadataImage;
use crate::proto::SupportedFeature;

const LOG_DIR_PREFIX: &str = "klamm.log.dir/";

/// Whether a broker with this configuration has cordoned the directory.
#[must_use]
pub fn cordons(config: &BrokerDefaults, directory: &Path) -> bool {
    config.get(CORDONED_LOG_DIRS).is_some_and(|list| names(list, directory))
}

fn names(list: &str, directory: &Path) -> bool {
    list.split(',')
        .map(str::trim)
        .any(|entry| entry == ALL_LOG_DIRS || Path::new(entry) == directory)
}

/// The features with which a broker registers its log directories.
#[must_use]
pub fn log_dir_features(file: &BrokerDefaults, directories: &[PathBuf]) -> Vec<SupportedFeature> {
    let feature = |directory: &PathBuf| SupportedFeature {
        name: format!("{LOG_DIR_PREFIX}{}", directory.display()),
        min_level: 0,
        max_level: cordons(file, directory).into(),
    };
    directories.iter().map(feature).collect()
}

impl MetadataImage {
    /// Whether all log directories of the broker are cordoned. A dynamic value replaces that of the broker's file.
    #[must_use]
    pub fn is_cordoned(&self, id: BrokerId) -> bool {
        let dynamic = self.own_value(id, CORDONED_LOG_DIRS);
        let features = self.broker(id).into_iter().flat_map(|broker| &broker.features);
        let each = features.filter_map(|feature| {
            let directory = Path::new(feature.name.strip_prefix(LOG_DIR_PREFIX)?);
            Some(dynamic.map_or(feature.max_level > 0, |list| names(list, directory)))
        });
        // A registration that release 0.2 has stored names no directories.
        each.reduce(|all, one| all && one)
            .unwrap_or_else(|| dynamic.map(str::trim) == Some(ALL_LOG_DIRS))
    }
}
