//! Turns many controller requests into one batch of metadata records. Each request is decided against the metadata with
//! the batch's earlier records already applied.
//!
//! A refused or invalid request never affects the other requests. The controller's metadata writer calls this module.
//! The writer commits the records as one Raft entry, and then sends the responses.
//!
//! BATCH-1: one request may need several Raft entries, for example to fence a broker with 100,000 partitions. The
//! entries are committed in sequence, without other records between them. If the controller dies before the last entry,
//! the metadata is still valid (see [`Decision`]). In the example, the next controller finds the broker unfenced and
//! without a session, and fences it.
//!
//! BATCH-2: a topic and its partitions must be committed atomically, and so must the ACLs or credentials of one
//! request. Their records go into one Raft entry. If they don't fit, the request is refused, as in Kafka.

use types::ErrorCode;

use super::audit::{AuditedChange, audited_changes};
use super::authorization::{Denial, decide_authorized};
use super::events::{Changed, describe_request, event_records};
use super::partitions::change_report::{ChangeReport, report_changes};
use super::{ApiError, ControlContext, Decision, MutationAccount};
use crate::image::MetadataImage;
use crate::proto::control_request::Request;
use crate::proto::control_response::Response;
use crate::proto::{ControlRequest, ControlResponse, MetadataRecord};
use crate::record::{MAX_BATCH_BYTES, MAX_ENTRY_BYTES, ReplayError, encoded_len, split_records};

/// The decisions on a queue of requests.
#[must_use]
#[derive(Debug, Clone)]
pub struct BatchDecision {
    /// The records of all decided requests. Their encoded size is at most [`MAX_BATCH_BYTES`], unless the first request
    /// alone needs more. [`BatchDecision::entries`] handles that case.
    pub records: Vec<MetadataRecord>,
    /// Whether all records must be committed atomically, in one Raft entry (BATCH-2).
    whole: bool,
    /// The responses, in request order. Requests that didn't fit into this batch have none, and wait for the next
    /// batch. The first request always fits.
    pub responses: Vec<ControlResponse>,
    /// The changes of leaders and ISRs. The active controller logs them when the records are committed.
    pub reports: Vec<ChangeReport>,
    /// Deleted topics, and changes of ACLs, users, tokens, quotas and configurations. They are logged like `reports`.
    pub changes: Vec<AuditedChange>,
    /// The first denied action of each forwarded request that has one.
    pub denials: Vec<Denial>,
    /// The cluster's metadata after `records` have been applied.
    pub image_after: MetadataImage,
}

impl BatchDecision {
    /// The records as Raft entries, to be committed in this order (BATCH-1). The list is empty if there are no records.
    #[must_use]
    pub fn entries(&self) -> Vec<&[MetadataRecord]> {
        if self.whole && !self.records.is_empty() {
            vec![&self.records]
        } else {
            split_records(&self.records, MAX_BATCH_BYTES)
        }
    }
}

fn is_whole_or_nothing(request: &ControlRequest) -> bool {
    matches!(
        request.request,
        Some(
            Request::CreateTopics(_)
                | Request::CreatePartitions(_)
                | Request::RescueTopic(_)
                | Request::UndeleteTopic(_)
                | Request::Erase(_)
                | Request::ChangeMirror(_)
                | Request::BalancerStep(_)
                | Request::CreateAcls(_)
                | Request::DeleteAcls(_)
                | Request::AlterScramCredentials(_)
        )
    )
}

/// Refuses a decision that would need a Raft entry too large to decode. Most decisions can be split over several
/// entries, but some must fit into one (BATCH-2).
fn check_fits(request: &ControlRequest, decision: &Decision<Response>, bytes: usize) -> Result<(), ApiError> {
    let largest = if bytes <= MAX_ENTRY_BYTES || is_whole_or_nothing(request) {
        bytes
    } else {
        decision.records.iter().map(encoded_len).max().unwrap_or(0)
    };
    if largest <= MAX_ENTRY_BYTES {
        return Ok(());
    }
    Err(ApiError::new(
        ErrorCode::PolicyViolation,
        format!(
            "the request changes {largest} bytes of metadata at once, but the limit is {MAX_ENTRY_BYTES} bytes: \
             split the request"
        ),
    ))
}

/// Refuses records in a format that the cluster hasn't enabled yet. Nodes of the previous release couldn't read them.
fn check_level(image: &MetadataImage, records: &[MetadataRecord]) -> Result<(), ApiError> {
    if records.iter().all(|record| record.allowed_at(image.level())) {
        return Ok(());
    }
    let message = "this change needs a finished upgrade: run `klamm cluster upgrade finish`";
    Err(ApiError::new(ErrorCode::UnsupportedVersion, message))
}

/// Decides requests in order until the batch is full.
pub fn decide_batch(
    image: &MetadataImage,
    requests: &[ControlRequest],
    context: &mut ControlContext<'_>,
) -> BatchDecision {
    let mut batch = BatchDecision {
        records: Vec::new(),
        whole: false,
        responses: Vec::new(),
        reports: Vec::new(),
        changes: Vec::new(),
        denials: Vec::new(),
        image_after: image.clone(),
    };
    let mut bytes = 0_usize;
    for request in requests {
        context.account = MutationAccount {
            client: request.client.clone(),
            ..MutationAccount::default()
        };
        let (decided, denial) = decide_authorized(&batch.image_after, request, context);
        let account = std::mem::take(&mut context.account);
        let decision = decided.and_then(|mut decision| {
            let invalid = |error: ReplayError| ApiError::new(ErrorCode::UnknownServerError, error);
            let mut own_bytes: usize = decision.records.iter().map(encoded_len).sum();
            check_fits(request, &decision, own_bytes)?;
            let before = &batch.image_after;
            let mut after = before.clone();
            after.replay_all(&decision.records).map_err(invalid)?;
            check_level(&after, &decision.records)?;
            let kind = request.request.as_ref();
            let reports = kind.map_or_else(Vec::new, |kind| report_changes(kind, &decision.records, before, &after));
            let size = |records: &[MetadataRecord]| records.iter().map(encoded_len).sum::<usize>();
            let described = describe_request(request, &decision.records, &reports, (before, &after));
            let mut added = Vec::new();
            if !decision.records.is_empty() {
                let changed = Changed {
                    request,
                    described: &described,
                    before,
                    after: &after,
                };
                let fit = |audit: &[MetadataRecord]| check_fits(request, &decision, own_bytes + size(audit)).is_ok();
                added = changed.audit_records(context, fit);
                own_bytes += size(&added);
                check_fits(request, &decision, own_bytes)?;
                after.replay_all(&added).map_err(invalid)?;
            }
            let events = event_records(request, described, &after, context.now);
            // A request that fills a whole entry is carried out without its events (EVENT-1).
            if context.defaults.keeps_events && check_fits(request, &decision, own_bytes + size(&events)).is_ok() {
                after.replay_all(&events).map_err(invalid)?;
                own_bytes += size(&events);
                added.extend(events);
            }
            decision.records.extend(added);
            Ok((decision, own_bytes, after, reports))
        });
        match decision {
            Ok((decision, own_bytes, after, reports)) => {
                bytes = bytes.saturating_add(own_bytes);
                if bytes > MAX_BATCH_BYTES && !batch.responses.is_empty() && !decision.records.is_empty() {
                    // The request doesn't fit into this batch, so its quota charge is refunded. The next batch decides
                    // and charges it again.
                    take_back(&batch.image_after, &account, context);
                    break;
                }
                // A request larger than `MAX_BATCH_BYTES` reaches this line only as the first request of its batch. If
                // its records must be committed atomically, the whole batch becomes one Raft entry.
                // A client's change also stays with its audit records, if one entry can hold both (AUDITING-1).
                let is_audited =
                    request.origin.is_some() && after.audit().state().is_on && own_bytes <= MAX_ENTRY_BYTES;
                batch.whole |= own_bytes > MAX_BATCH_BYTES && (is_whole_or_nothing(request) || is_audited);
                batch.reports.extend(reports);
                batch
                    .changes
                    .extend(audited_changes(request, &decision.records, &batch.image_after));
                batch.records.extend(decision.records);
                batch.responses.push(ControlResponse {
                    throttle_time_ms: i32::try_from(account.wait_ms).unwrap_or(i32::MAX),
                    ..to_response(&after, Ok(decision.response))
                });
                batch.image_after = after;
            }
            Err(refusal) => {
                take_back(&batch.image_after, &account, context);
                batch.responses.push(to_response(&batch.image_after, Err(refusal)));
            }
        }
        batch.denials.extend(denial);
    }
    batch
}

/// Refunds the mutation quota that was charged for a request that isn't carried out.
fn take_back(image: &MetadataImage, account: &MutationAccount, context: &mut ControlContext<'_>) {
    if let Some(client) = &account.client {
        context.mutations.take_back(image, client, account.partitions);
    }
}

fn to_response(image: &MetadataImage, decided: Result<Response, ApiError>) -> ControlResponse {
    let metadata_offset = image.offset().0;
    match decided {
        Ok(response) => ControlResponse {
            metadata_offset,
            response: Some(response),
            ..ControlResponse::default()
        },
        Err(refusal) => ControlResponse {
            error_code: refusal.code.code().into(),
            error_message: refusal.message,
            metadata_offset,
            ..ControlResponse::default()
        },
    }
}
