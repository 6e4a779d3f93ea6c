//! Creates the ACLs of a mirror's source, and removes those that the source no longer has.

use std::collections::BTreeSet;

use access::Acl;

use crate::control::ApiError;
use crate::control::security::create_acls;
use crate::image::MetadataImage;
use crate::proto::metadata_record::Record;
use crate::proto::{CopyAcls, CreateAclsRequest, MetadataRecord, Mirror, MirrorAcl, RemoveAccessControlEntry};

pub(super) fn copy_acls(
    image: &MetadataImage,
    mirror: &Mirror,
    copied: &CopyAcls,
) -> Result<Vec<MetadataRecord>, ApiError> {
    let acls = copied.created.clone();
    let mut records = Vec::new();
    for created in create_acls(image, &CreateAclsRequest { acls })?.records {
        if let Some(Record::AccessControlEntry(entry)) = &created.record {
            let owner = MirrorAcl {
                mirror: mirror.name.clone(),
                acl: Some(entry.clone()),
            };
            records.extend([created, owner.into()]);
        }
    }
    let removed: BTreeSet<Acl> = copied
        .removed
        .iter()
        .filter_map(|entry| Acl::try_from(entry).ok())
        .collect();
    let own = removed
        .iter()
        .filter(|acl| image.mirror_of_acl(acl) == Some(&mirror.name));
    records.extend(own.map(|acl| RemoveAccessControlEntry { acl: Some(acl.into()) }.into()));
    Ok(records)
}
