//! Reads the cluster's ACLs, users and quotas. Each can be denied on its own.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use access::{Acl, AclFilter};
use admin::acls::describe_acls;
use admin::connection::Cluster;
use admin::error_advice::is_refused_with;
use admin::quotas::{Quotas, describe_quotas};
use admin::users::{Credentials, describe_users};
use types::ErrorCode;

use crate::problem::{Answer, Problem};
use crate::viewer::Viewer;

/// How soon a page shows a change that was made elsewhere.
pub(super) const AGE_MAX: Duration = Duration::from_secs(5);
const DESCRIBE: &str = "Describe on the cluster";

/// ACLs, sorted by resource. `None` if the cluster has no authorizer.
pub(super) type Acls = Option<Vec<Acl>>;

/// All that the page Access shows.
#[derive(Debug)]
pub(crate) struct Rules {
    pub(crate) acls: Answer<Acls>,
    pub(crate) users: Answer<BTreeMap<String, Credentials>>,
    pub(crate) quotas: Answer<Quotas>,
}

impl Rules {
    /// The rules as they were at most `max_age` ago.
    pub(crate) async fn recent(viewer: &Viewer, max_age: Duration) -> Answer<Arc<Self>> {
        viewer.recent("rules", max_age, Self::load(viewer)).await
    }

    /// Asks any broker.
    pub(super) async fn load(viewer: &Viewer) -> Answer<Self> {
        let mut cluster = viewer.any_broker().await?;
        let acls = matching(&mut cluster, AclFilter::default()).await;
        let users = describe_users(&mut cluster, None).await;
        let quotas = describe_quotas(&mut cluster, &[], false).await;
        Ok(Self {
            acls,
            users: users.map_err(|error| Problem::from(error).needing(DESCRIBE)),
            quotas: quotas.map_err(|error| Problem::from(error).needing("DescribeConfigs on the cluster")),
        })
    }
}

/// The ACLs that the filter selects.
pub(super) async fn matching(cluster: &mut Cluster, filter: AclFilter) -> Answer<Acls> {
    match describe_acls(cluster, &[filter]).await {
        Ok(acls) => Ok(Some(acls)),
        Err(error) if is_refused_with(&error, ErrorCode::SecurityDisabled) => Ok(None),
        Err(error) => Err(Problem::from(error).needing(DESCRIBE)),
    }
}
