//! Creates ACLs. Each ACL succeeds or fails independently. Creating an existing ACL succeeds and writes no record.

use access::{Acl, InvalidAcl};
use types::ErrorCode;

use super::limits::{CHANGES_MAX, check_count};
use crate::control::{ApiError, Decision};
use crate::image::MetadataImage;
use crate::proto::{AclResult, CreateAclsRequest, CreateAclsResponse};

/// The maximum number of ACLs in a cluster. Every node keeps all of them in memory, and DescribeAcls returns them in
/// one response.
const ACLS_MAX: usize = 250_000;

pub(crate) fn create_acls(
    image: &MetadataImage,
    request: &CreateAclsRequest,
) -> Result<Decision<CreateAclsResponse>, ApiError> {
    check_count(request.acls.len(), CHANGES_MAX, "ACLs in one request")?;
    let (mut acls, mut records, mut results) = (image.acls().clone(), Vec::new(), Vec::new());
    for entry in &request.acls {
        match Acl::try_from(entry).and_then(|acl| acl.validate().map(|()| acl)) {
            Ok(acl) => {
                if acls.insert(acl) {
                    records.push(entry.clone().into());
                }
                results.push(AclResult::default());
            }
            Err(error) => results.push(error.into()),
        }
    }
    check_count(acls.len(), ACLS_MAX, "ACLs in a cluster")?;
    Ok(Decision {
        records,
        response: CreateAclsResponse { results },
    })
}

impl From<InvalidAcl> for AclResult {
    fn from(error: InvalidAcl) -> Self {
        Self {
            error_code: ErrorCode::InvalidRequest.code().into(),
            error_message: error.to_string(),
            deleted: Vec::new(),
        }
    }
}
