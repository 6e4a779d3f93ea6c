//! One mirror on this broker: what its tasks and its calls share.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

use logging::RepeatedWarnings;
use metadata::MetadataImage;
use metadata::proto::change_mirror_request::Change;
use metadata::proto::control_request::Request;
use metadata::proto::control_response::Response;
use metadata::proto::{
    ChangeMirrorRequest, ControlRequest, Mirror, MirrorFinding, MirrorSeverity, Origin, RefusedTopic,
};
use mirror::{Quiet, Rules, finding};
use parking_lot::Mutex;
use tokio::time::{Instant, timeout};
use types::{ErrorCode, MetadataOffset, TopicId};

use super::fetch::Fetching;
use super::refusal::Refusal;
use super::source::Source;
use crate::Mirrors;

/// The wait for the controller, and then for this broker's metadata.
const CONTROLLER_TIMEOUT: Duration = Duration::from_secs(10);
/// The pause of a task whose mirror has no usable settings.
pub(super) const UNUSABLE_PAUSE: Duration = Duration::from_secs(5);

/// One mirror on this broker.
#[derive(Debug, Default)]
pub(super) struct Running {
    pub(super) name: String,
    pub(super) fetching: Fetching,
    pub(super) quiet: Mutex<Quiet>,
    /// The topics that this broker has seen during a stop.
    pub(super) stopping: Mutex<BTreeSet<TopicId>>,
    /// Held during a copy of the groups' offsets, so that an older reading never replaces a newer one.
    pub(super) group_round: tokio::sync::Mutex<()>,
    setup: tokio::sync::Mutex<Option<Arc<Setup>>>,
    /// What each periodic task has found in its last round.
    findings: Mutex<BTreeMap<&'static str, Vec<MirrorFinding>>>,
    warnings: RepeatedWarnings,
}

/// One version of a mirror's record, ready for use.
#[derive(Debug)]
pub(super) struct Setup {
    pub(super) record: Arc<Mirror>,
    pub(super) rules: Rules,
    pub(super) source: Arc<Source>,
}

impl Setup {
    /// Whether the mirror copies ACLs and new topics. It doesn't before a start, after the stop, and while all its
    /// topics are paused.
    pub(super) fn is_active(&self, image: &MetadataImage) -> bool {
        let states = || image.topics_of_mirror(&self.record.name).map(|(_, state)| state);
        states().any(|state| state.is_running())
            || (!self.record.rules.is_empty() && states().all(|state| state.is_stopped()))
    }
}

impl Running {
    pub(super) fn new(name: &str) -> Arc<Self> {
        Arc::new(Self {
            name: name.to_owned(),
            ..Self::default()
        })
    }

    /// The mirror's current record.
    pub(super) fn record(&self, mirrors: &Mirrors) -> Result<Arc<Mirror>, Refusal> {
        mirrors
            .image()
            .mirror(&self.name)
            .cloned()
            .ok_or_else(|| no_such_mirror(&self.name))
    }

    /// The current version. It keeps the connections of the last one, unless the settings have changed.
    pub(super) async fn setup(&self, mirrors: &Mirrors) -> Result<Arc<Setup>, Refusal> {
        let mut known = self.setup.lock().await;
        let record = self.record(mirrors)?;
        let source = match &*known {
            Some(setup) if setup.record.version == record.version => return Ok(Arc::clone(setup)),
            Some(setup)
                if setup.record.settings == record.settings
                    && setup.record.source_cluster_id == record.source_cluster_id =>
            {
                Arc::clone(&setup.source)
            }
            Some(_) | None => Source::new(mirrors, &record.settings, Some(&record.source_cluster_id)).await?,
        };
        let rules = Rules::of(&record)?;
        Ok(Arc::clone(known.insert(Arc::new(Setup { record, rules, source }))))
    }

    /// Replaces the findings of the periodic task `task`, for `describe`.
    pub(super) fn report(&self, task: &'static str, outcome: Result<Vec<MirrorFinding>, Refusal>) {
        let mut findings = outcome.unwrap_or_else(|refusal| vec![self.finding_of(&refusal)]);
        finding::tidy(&mut findings);
        let mut all = self.findings.lock();
        let known = all.entry(task).or_default();
        // A problem is logged when it begins.
        let is_new = |finding: &&MirrorFinding| known.iter().all(|old| old.subject != finding.subject);
        findings
            .iter()
            .filter(|finding| finding.severity() > MirrorSeverity::Note)
            .filter(is_new)
            .for_each(|finding| self.warn(finding));
        *known = findings;
    }

    /// What the periodic tasks have found.
    pub(super) fn findings(&self) -> Vec<MirrorFinding> {
        self.findings.lock().values().flatten().cloned().collect()
    }

    /// A failure that concerns the whole mirror.
    pub(super) fn finding_of(&self, refusal: &Refusal) -> MirrorFinding {
        let name = &self.name;
        if refusal.is_passing() {
            finding::unchecked(format!("mirror {name}"), refusal, "")
        } else {
            finding::blocking(
                format!("mirror {name}"),
                refusal,
                format!("`klamm mirror alter {name}` changes the address and the login"),
            )
        }
    }

    /// Logs a finding, unless one with the same text was logged recently.
    pub(super) fn warn(
        &self,
        MirrorFinding {
            subject, text, hint, ..
        }: &MirrorFinding,
    ) {
        if self.warnings.is_due(text, Instant::now()) {
            tracing::warn!(
                mirror = self.name,
                subject,
                problem = text,
                hint,
                "a mirror has a problem"
            );
        }
    }
}

pub(super) fn no_such_mirror(name: &str) -> Refusal {
    Refusal::new(
        ErrorCode::ResourceNotFound,
        format!("there is no mirror {name:.249}: `klamm mirror list` shows the mirrors"),
    )
}

/// Has the controller change this version of a mirror, and waits until this broker has applied the change. `origin` is
/// the operator, if one has asked for it.
pub(super) async fn change_mirror(
    mirrors: &Mirrors,
    mirror: &Mirror,
    change: Change,
    origin: Option<Origin>,
) -> Result<Vec<RefusedTopic>, Refusal> {
    let request = ChangeMirrorRequest {
        name: mirror.name.clone(),
        version: mirror.version,
        change: Some(change),
    };
    let request = ControlRequest {
        origin,
        ..Request::ChangeMirror(request).into()
    };
    Ok(match ask_controller(mirrors, request).await? {
        Some(Response::ChangeMirror(response)) => response.refused,
        _ => Vec::new(),
    })
}

/// Returns when this broker has the metadata that the controller has decided on.
pub(super) async fn ask_controller(mirrors: &Mirrors, request: ControlRequest) -> Result<Option<Response>, Refusal> {
    let response = mirrors.controllers.request(request, CONTROLLER_TIMEOUT).await?;
    wait_for_metadata(mirrors, response.metadata_offset).await?;
    Refusal::check(response.error_code, &response.error_message).map(|()| response.response)
}

pub(super) async fn wait_for_metadata(mirrors: &Mirrors, offset: i64) -> Result<(), Refusal> {
    let mut images = mirrors.images.subscribe();
    // The first image is empty. The next one has this broker's registration (PUB-1).
    let reached = images.wait_for(|image| image.offset() >= MetadataOffset(offset.max(1)));
    let late = |_| {
        Refusal::new(
            ErrorCode::RequestTimedOut,
            "the broker hasn't applied the newest metadata",
        )
    };
    timeout(CONTROLLER_TIMEOUT, reached).await.map(drop).map_err(late)
}
