//! `create` and `alter`. Both log in to the source before they store the settings.

use metadata::control::check_new_mirror;
use metadata::proto::change_mirror_request::Change;
use metadata::proto::{ConfigureMirror, Mirror, MirrorReply, MirrorSetting, MirrorSource};
use mirror::altered_settings;

use super::asked::{Asked, done};
use super::start::foresee;
use crate::refusal::Refusal;
use crate::running::change_mirror;
use crate::source::Source;

pub(super) async fn create(asked: &Asked<'_>, call: &ConfigureMirror) -> Result<MirrorReply, Refusal> {
    let (mirrors, image) = (asked.mirrors, asked.mirrors.image());
    check_new_mirror(&image, &asked.name).map_err(|error| Refusal::new(error.code, error.message))?;
    let mut settings = altered_settings(&[], &call.settings, &[]);
    let cluster_id = Source::new(mirrors, &settings, None)
        .await?
        .metadata(Some(&[]))
        .await?
        .cluster_id;
    if image.cluster_id().is_some_and(|own| own.0 == cluster_id) {
        // A test copy has the ACLs of an earlier time, so also revoked ones.
        let no_acls = MirrorSetting {
            key: "acls.exclude".to_owned(),
            value: ".*".to_owned(),
        };
        settings = altered_settings(&[no_acls], &call.settings, &[]);
    }
    let (_, reply) = foresee(
        asked,
        &*Source::new(mirrors, &settings, Some(&cluster_id)).await?,
        false,
    )
    .await?;
    if !call.validate_only {
        let new = Mirror {
            name: asked.name.clone(),
            ..Mirror::default()
        };
        change_mirror(
            mirrors,
            &new,
            Change::Create(MirrorSource { cluster_id, settings }),
            asked.origin.clone(),
        )
        .await?;
    }
    Ok(MirrorReply { is_done: true, ..reply })
}

pub(super) async fn alter(asked: &Asked<'_>, call: &ConfigureMirror) -> Result<MirrorReply, Refusal> {
    let record = asked.mirror()?.record(asked.mirrors)?;
    let (cluster_id, settings) = (
        record.source_cluster_id.clone(),
        altered_settings(&record.settings, &call.settings, &call.removed),
    );
    Source::new(asked.mirrors, &settings, Some(&cluster_id))
        .await?
        .metadata(Some(&[]))
        .await?;
    if !call.validate_only {
        change_mirror(
            asked.mirrors,
            &record,
            Change::Alter(MirrorSource { cluster_id, settings }),
            asked.origin.clone(),
        )
        .await?;
    }
    Ok(done())
}
