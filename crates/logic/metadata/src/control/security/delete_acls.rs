//! Deletes the ACLs that match the request's filters. An ACL is in the result of each filter that matches it, as in
//! Kafka.

use std::collections::BTreeSet;

use access::AclFilter;
use types::ErrorCode;

use super::limits::{CHANGES_MAX, check_count};
use crate::control::{ApiError, Decision};
use crate::image::MetadataImage;
use crate::proto::{AclResult, DeleteAclsRequest, DeleteAclsResponse, RemoveAccessControlEntry};

/// The maximum number of filter-to-ACL comparisons in one request. The controller handles one request at a time, so a
/// slow request would delay leader elections.
const COMPARISONS_MAX: usize = 10_000_000;

pub(crate) fn delete_acls(
    image: &MetadataImage,
    request: &DeleteAclsRequest,
) -> Result<Decision<DeleteAclsResponse>, ApiError> {
    check_count(request.filters.len(), CHANGES_MAX, "filters in one request")?;
    let (mut matched, mut results, mut comparisons) = (Vec::new(), Vec::new(), 0);
    for filter in &request.filters {
        let filter = match AclFilter::try_from(filter) {
            Ok(filter) => filter,
            Err(error) => {
                results.push(error.into());
                continue;
            }
        };
        let before = matched.len();
        let candidates = image.acls().candidates(&filter).inspect(|_| comparisons += 1);
        matched.extend(candidates.filter(|acl| filter.matches(acl)));
        check_count(
            comparisons,
            COMPARISONS_MAX,
            "comparisons of a filter with an ACL: send fewer filters at once",
        )?;
        if matched.len() > CHANGES_MAX {
            let message = format!("Cannot remove more than {CHANGES_MAX} acls in a single delete operation.");
            return Err(ApiError::new(ErrorCode::InvalidRequest, message));
        }
        results.push(AclResult {
            deleted: matched[before..].iter().map(|acl| (*acl).into()).collect(),
            ..AclResult::default()
        });
    }
    let records = BTreeSet::from_iter(matched)
        .into_iter()
        .map(|acl| RemoveAccessControlEntry { acl: Some(acl.into()) }.into());
    Ok(Decision {
        records: records.collect(),
        response: DeleteAclsResponse { results },
    })
}
