//! Finishes an upgrade: raises the cluster's format level if every node supports the new level (LEVEL-2). The format
//! level is a number that selects the formats of metadata records, calls between nodes, and files.

use crate::audit::AUDIT_TOPIC;
use crate::image::MetadataImage;
use crate::levels::{Level, Release};
use crate::proto::{ClusterLevel, MetadataRecord, NodeRelease};

/// Decides on raising the cluster's format level. Returns no record if the cluster is already at that level.
pub(super) fn raise_level(
    image: &MetadataImage,
    level: i32,
    controllers: &[NodeRelease],
) -> Result<Option<MetadataRecord>, String> {
    let level = Level(level.try_into().unwrap_or(0));
    if level == image.level() {
        return Ok(None);
    }
    if level < image.level() {
        return Err(format!(
            "The cluster is at level {}, and a finished upgrade can't be undone.",
            image.level()
        ));
    }
    // The trail would begin with a client's records, and have that client's settings (AUDITING-5).
    if image.level() < Level::AUDIT && level >= Level::AUDIT && image.topic(AUDIT_TOPIC).is_some() {
        return Err(format!(
            "The audit trail needs the name of your topic {AUDIT_TOPIC}. Copy the records that you need, and run \
             `klamm topic delete {AUDIT_TOPIC} --purge`."
        ));
    }
    let mut obstacles = Vec::new();
    for NodeRelease { node_id, release, .. } in controllers {
        match release {
            None => obstacles.push(format!("controller {node_id} doesn't answer")),
            Some(release) if Level(release.newest_level) < level => {
                obstacles.push(format!("controller {node_id} runs release {}", release.name));
            }
            Some(_) => {}
        }
    }
    // Fenced brokers are checked, too, because they may return and would then have to read the new formats.
    for broker in image.brokers() {
        let release = Release::from_features(&broker.features);
        if release.newest < level {
            obstacles.push(format!(
                "broker {} is registered with release {}",
                broker.id, release.name
            ));
        }
    }
    if obstacles.is_empty() {
        Ok(Some(ClusterLevel { level: level.0 }.into()))
    } else {
        Err(format!(
            "Every node needs {}, but {}.",
            level.release(),
            obstacles.join(", ")
        ))
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::proto::Topic;

    #[test]
    fn a_clients_topic_never_becomes_the_audit_trail() {
        let (mut image, level) = (MetadataImage::new(), Level::OLDEST.0);
        image.replay(&ClusterLevel { level }.into()).unwrap();
        assert!(raise_level(&image, Level::AUDIT.0.try_into().unwrap(), &[]).is_ok());
        let topic = Topic {
            topic_id: vec![7; 16].into(),
            name: AUDIT_TOPIC.to_owned(),
        };
        image.replay(&topic.into()).unwrap();
        let refusal = raise_level(&image, Level::AUDIT.0.try_into().unwrap(), &[]).unwrap_err();
        assert!(refusal.contains("--purge"), "{refusal}");
    }
}
