//! The first metadata records of a new cluster: its id, its format level and its first users. The format level is a
//! number that selects the formats that all nodes write.

use config::MinIsr;
use types::ErrorCode;

use super::adopt_cluster::founding_marks;
use super::{ApiError, ControlContext, Decision};
use crate::image::{ConfigResource, MIN_INSYNC_REPLICAS, MetadataImage, config_record};
use crate::levels::Level;
use crate::proto::{BootstrapRequest, BootstrapResponse, ClusterIdentity, ClusterLevel};

/// Builds the first metadata records of a cluster. An existing cluster id is never replaced.
///
/// If the node sets `min.insync.replicas`, that becomes the dynamic default of all brokers, as in Kafka with KIP-966. If each node
/// used the value from its own properties file, a partition's leader and the controller could have different values.
/// The leader could then advance the high watermark while the controller still lists a lagging replica as an eligible
/// leader replica (ELR). That replica could become leader without records that consumers have already read.
///
/// # Errors
/// INVALID_REQUEST if the cluster id is empty.
pub fn bootstrap(
    image: &MetadataImage,
    request: &BootstrapRequest,
    context: &ControlContext<'_>,
) -> Result<Decision<BootstrapResponse>, ApiError> {
    if let Some(present) = image.cluster_id() {
        return Ok(Decision::unchanged(BootstrapResponse {
            cluster_id: present.0.clone(),
        }));
    }
    if request.cluster_id.is_empty() {
        return Err(ApiError::new(
            ErrorCode::InvalidRequest,
            "a cluster's id can't be empty",
        ));
    }
    let min_isr = match context.defaults.min_insync_replicas {
        MinIsr::Set(value) => Some(value.to_string()),
        // Nodes of release 0.5 know only stored values.
        MinIsr::Unset => (Level(request.level) < Level::COPIES).then(|| "1".to_owned()),
    };
    let mut records = vec![
        ClusterIdentity {
            cluster_id: request.cluster_id.clone(),
        }
        .into(),
    ];
    records
        .extend(min_isr.map(|value| config_record(&ConfigResource::DefaultBroker, MIN_INSYNC_REPLICAS, Some(&value))));
    records.push(ClusterLevel { level: request.level }.into());
    records.extend(request.first_users.iter().cloned().map(Into::into));
    records.extend(founding_marks());
    records.extend(request.first_features.iter().cloned().map(Into::into));
    Ok(Decision {
        records,
        response: BootstrapResponse {
            cluster_id: request.cluster_id.clone(),
        },
    })
}
