//! Creates, alters, starts and deletes a mirror, and passes its other changes on.
//!
//! Every change names the version of the mirror that it was made for. So a broker that has missed a stop or new settings
//! can't create a topic by the old ones.

use types::{ErrorCode, TopicName};

use super::copy_acls::copy_acls;
use super::copy_groups::copy_groups;
use super::copy_topics::copy_topics;
use super::schemas::{after_stop, set_need};
use super::states::{set_state, stop};
use crate::control::{ApiError, ControlContext, Decision};
use crate::image::MetadataImage;
use crate::proto::change_mirror_request::Change;
use crate::proto::{
    ChangeMirrorRequest, ChangeMirrorResponse, MetadataRecord, Mirror, MirrorRule, MirrorSource, RemoveMirror,
};

/// Each mirror costs every broker connections and buffers.
const MIRRORS_MAX: usize = 32;
/// Every topic of the source is compared with the rules. A stop is never refused for this limit.
const RULES_MAX: usize = 10_000;

pub(in crate::control) fn change_mirror(
    image: &MetadataImage,
    request: &ChangeMirrorRequest,
    context: &mut ControlContext<'_>,
) -> Result<Decision<ChangeMirrorResponse>, ApiError> {
    let mirror = || current(image, request);
    let records = match request
        .change
        .as_ref()
        .ok_or_else(|| invalid("the change is unknown"))?
    {
        Change::Create(source) => create(image, &request.name, source)?,
        Change::Alter(source) => vec![alter(image, mirror()?, source)?],
        Change::Delete(_) => vec![delete(image, mirror()?)?],
        Change::Start(pattern) if mirror()?.rules.len() >= RULES_MAX && !pattern.is_empty() => {
            return Err(invalid(format!(
                "a mirror takes at most {RULES_MAX} patterns: start it without --topics"
            )));
        }
        Change::Start(pattern) => vec![with_rule(image, mirror()?, pattern, true)],
        Change::CopyTopics(copied) => return Ok(copy_topics(image, mirror()?, copied, context)),
        Change::CopyGroups(copied) => return Ok(copy_groups(image, mirror()?, copied, context)),
        Change::CopyAcls(copied) => copy_acls(image, mirror()?, copied)?,
        Change::NeedsSchemas(needs) => vec![set_need(mirror()?, *needs)],
        Change::SetState(change) => set_state(image, mirror()?, change)?,
        Change::Stop(change) => {
            let mut records = stop(image, mirror()?, change)?;
            records.extend(after_stop(image, mirror()?, change.force, &records, context)?);
            records.push(with_rule(image, mirror()?, &change.pattern, false));
            records
        }
    };
    let response = ChangeMirrorResponse::default();
    Ok(Decision { records, response })
}

/// Checks that a mirror of this name can be created.
///
/// # Errors
/// The name is invalid, or the cluster has too many mirrors.
pub fn check_new_mirror(image: &MetadataImage, name: &str) -> Result<(), ApiError> {
    if TopicName::new(name).validate().is_err() {
        return Err(invalid(
            "a mirror's name has 1 to 249 letters, digits, '.', '_' and '-'",
        ));
    }
    if image.mirror(name).is_none() && image.mirrors().count() >= MIRRORS_MAX {
        return Err(invalid(format!("a cluster has at most {MIRRORS_MAX} mirrors")));
    }
    Ok(())
}

pub(super) fn invalid(message: impl std::fmt::Display) -> ApiError {
    ApiError::new(ErrorCode::InvalidRequest, message)
}

fn current<'a>(image: &'a MetadataImage, request: &ChangeMirrorRequest) -> Result<&'a Mirror, ApiError> {
    match image.mirror(&request.name) {
        Some(mirror) if mirror.version == request.version => Ok(mirror),
        Some(_) => Err(ApiError::new(
            ErrorCode::InvalidUpdateVersion,
            "the mirror has changed meanwhile: try again",
        )),
        None => Err(ApiError::new(ErrorCode::ResourceNotFound, "the mirror doesn't exist")),
    }
}

fn create(image: &MetadataImage, name: &str, source: &MirrorSource) -> Result<Vec<MetadataRecord>, ApiError> {
    check_new_mirror(image, name)?;
    match image.mirror(name) {
        Some(present) if present.source_cluster_id == source.cluster_id && present.settings == source.settings => {
            Ok(Vec::new())
        }
        Some(_) => Err(ApiError::new(
            ErrorCode::DuplicateResource,
            format!("mirror {name} exists with other settings: `klamm mirror alter {name}` changes them"),
        )),
        None => {
            let mirror = Mirror {
                name: name.to_owned(),
                source_cluster_id: source.cluster_id.clone(),
                settings: source.settings.clone(),
                ..Mirror::default()
            };
            Ok(vec![versioned(image, mirror)])
        }
    }
}

fn alter(image: &MetadataImage, mirror: &Mirror, source: &MirrorSource) -> Result<MetadataRecord, ApiError> {
    if source.cluster_id != mirror.source_cluster_id {
        return Err(ApiError::new(
            ErrorCode::InconsistentClusterId,
            "a mirror can't change to another source",
        ));
    }
    let settings = source.settings.clone();
    Ok(versioned(
        image,
        Mirror {
            settings,
            ..mirror.clone()
        },
    ))
}

fn delete(image: &MetadataImage, mirror: &Mirror) -> Result<MetadataRecord, ApiError> {
    let name = mirror.name.clone();
    match image
        .topics_of_mirror(&mirror.name)
        .find(|(_, state)| !state.is_stopped())
    {
        Some((topic, _)) => Err(invalid(format!(
            "topic {} is still mirrored: run `klamm mirror stop {name}` first",
            topic.name
        ))),
        None => Ok(RemoveMirror { name }.into()),
    }
}

/// Adds a rule, and drops those that it overrides for certain. A mirror without rules takes nothing.
fn with_rule(image: &MetadataImage, mirror: &Mirror, pattern: &str, takes: bool) -> MetadataRecord {
    let mut mirror = mirror.clone();
    mirror
        .rules
        .retain(|rule| !pattern.is_empty() && rule.pattern != pattern);
    let pattern = pattern.to_owned();
    mirror.rules.push(MirrorRule { pattern, takes });
    if mirror.rules.iter().all(|rule| !rule.takes) {
        mirror.rules.clear();
    }
    versioned(image, mirror)
}

fn versioned(image: &MetadataImage, mirror: Mirror) -> MetadataRecord {
    let version = image.offset().0;
    Mirror { version, ..mirror }.into()
}
