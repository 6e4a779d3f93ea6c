//! UPGRADE: the metadata uses only formats that the cluster's upgrade level allows, and every serving node supports
//! that level. The upgrade level determines which formats the nodes write. Also, the checksums of the nodes' metadata
//! images (their copies of the cluster's metadata) agree.

use std::collections::BTreeMap;
use std::sync::Arc;

use metadata::MetadataImage;
use metadata::proto::MetadataRecord;
use types::BrokerId;

use super::Violation;
use crate::fabric::NodeId;
use crate::node::Node;

fn broken(why: String) -> Violation {
    Violation::new("UPGRADE", why)
}

/// Checks that the format of a metadata record is allowed at the image's upgrade level.
pub(super) fn check_record(record: &MetadataRecord, image: &MetadataImage) -> Result<(), Violation> {
    if record.allowed_at(image.level()) {
        return Ok(());
    }
    Err(broken(format!("{record:?} isn't allowed at level {}", image.level())))
}

/// Checks that a snapshot of this metadata image has only record formats that its upgrade level allows.
pub(super) fn check_image(image: &MetadataImage) -> Result<(), Violation> {
    image.to_records().try_for_each(|record| check_record(&record, image))
}

/// Checks that every serving node supports the cluster's upgrade level, and that no node reports a checksum mismatch of
/// its metadata image. A node counts as serving if its controller is active or its broker is registered.
pub(super) fn check(running: &BTreeMap<NodeId, &Node>, newest: Option<&Arc<MetadataImage>>) -> Result<(), Violation> {
    let Some(image) = newest else { return Ok(()) };
    for (id, node) in running {
        let parts = node.parts.lock();
        let (controller, broker) = (parts.controller.as_ref(), parts.context.as_ref());
        if controller.is_some_and(|controller| controller.image_differs())
            || broker.is_some_and(|broker| broker.controllers.image_differs())
        {
            return Err(broken(format!("node {id} reports that its image differs")));
        }
        let epoch = image.broker(BrokerId(*id)).map(|registration| registration.epoch);
        let serves = broker.is_some_and(|broker| Some(broker.shared.broker_epoch()) == epoch)
            || controller.is_some_and(|controller| controller.quorum().leadership().borrow().active);
        if serves && image.level() > node.release.newest {
            return Err(broken(format!(
                "node {id} serves at level {} with {:?}",
                image.level(),
                node.release
            )));
        }
    }
    Ok(())
}
