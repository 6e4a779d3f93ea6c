//! What `klamm bucket check` can tell about the node whose settings it has got.

use std::io::ErrorKind;

use config::{Properties, ServerConfig};
use tier::restore::{Lineage, address};

#[derive(Debug, Default)]
pub(super) struct OwnNode {
    /// Whether the settings name data directories, and none of them has a log.
    pub(super) is_blank: bool,
    /// `None` if the settings describe only the bucket.
    address: Option<String>,
}

impl OwnNode {
    pub(super) fn of(properties: &Properties) -> Self {
        let lists = ["log.dirs", "log.dir", "metadata.log.dir"].map(|key| properties.get(key));
        let directories: Vec<_> = lists.into_iter().flatten().flat_map(|list| list.split(',')).collect();
        let config = ServerConfig::without_security(properties).ok();
        Self {
            is_blank: !directories.is_empty() && directories.iter().all(|path| has_no_log(path.trim())),
            address: config.map(|config| {
                let endpoints = config.listeners.advertised.iter().map(|listener| &listener.endpoint);
                address(endpoints.map(|it| (it.host.as_str(), it.port)))
            }),
        }
    }

    /// The only one of several generations in which this node is a broker.
    pub(super) fn generation_among<'a>(&self, candidates: &[&'a Lineage]) -> Option<&'a str> {
        let address = self.address.as_ref().filter(|_| candidates.len() > 1)?;
        // A generation whose brokers are unknown may be this node's, too.
        let mut own = candidates
            .iter()
            .copied()
            .filter(|one| one.brokers.is_empty() || one.brokers.contains(address));
        let first = own.next()?;
        // An unrelated cluster shows a wrong prefix, or an empty start in place of a restore.
        let are_related = candidates.iter().all(|one| root_of(one) == root_of(first));
        (are_related && own.next().is_none() && !first.brokers.is_empty()).then(|| first.name())
    }
}

fn root_of(lineage: &Lineage) -> &str {
    lineage.ancestors.first().map_or(lineage.name(), String::as_str)
}

/// The folder of each log is named `TOPIC-PARTITION`.
fn has_no_log(directory: &str) -> bool {
    match std::fs::read_dir(directory) {
        Ok(mut entries) => entries.all(|entry| entry.is_ok_and(|it| !it.file_name().to_string_lossy().contains('-'))),
        Err(error) => error.kind() == ErrorKind::NotFound,
    }
}

#[cfg(test)]
mod tests {
    use tier::points::PointName;

    use super::*;

    #[test]
    fn a_generation_is_the_nodes_own_only_if_no_other_can_be() {
        let [own, trial, unknown] =
            [("own", "a:1 b:1"), ("trial", "c:1"), ("unknown", "")].map(|(name, brokers)| Lineage {
                points: Vec::from_iter(PointName::parse(&format!("{name}/points/1_1_complete_a"))),
                brokers: brokers.split_whitespace().map(str::to_owned).collect(),
                ancestors: vec!["first".to_owned()],
                ..Lineage::default()
            });
        let node = OwnNode {
            is_blank: false,
            address: Some("b:1".to_owned()),
        };
        assert_eq!(node.generation_among(&[&trial, &own]), Some("own"));
        assert_eq!(node.generation_among(&[&own, &unknown]), None);
        assert_eq!(node.generation_among(&[&trial, &unknown]), None);
        let unrelated = Lineage {
            ancestors: Vec::new(),
            ..trial
        };
        assert_eq!(node.generation_among(&[&own, &unrelated]), None);
    }
}
