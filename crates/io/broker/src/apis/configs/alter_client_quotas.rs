//! AlterClientQuotas (49, KIP-546): changes the quotas of users, client ids and IP addresses.

use std::collections::HashMap;
use std::net::IpAddr;
use std::sync::Arc;

use metadata::proto::control_request::Request;
use metadata::proto::control_response::Response;
use metadata::proto::{ClientQuotaChange, ClientQuotaOperation, QuotaEntityPart};
use metadata::{IP, proto};
use types::ErrorCode;
use wire::messages::alter_client_quotas_request::EntryData as AlteredEntry;
use wire::messages::alter_client_quotas_response::{EntityData, EntryData};
use wire::messages::{AlterClientQuotasRequest, AlterClientQuotasResponse};

use crate::apis::controller_call::{
    ApiError, DEFAULT_TIMEOUT_MS, Outcome, ask_controller, code_and_message, merge_outcomes, mismatched, outcome_of,
};
use crate::apis::exchange::{Handled, decode, respond};
use crate::clients::ClientConnection;
use crate::context::{ApiRequest, BrokerContext};

pub(crate) async fn handle(broker: Arc<BrokerContext>, request: ApiRequest) -> Handled {
    let header = request.header;
    let body: AlterClientQuotasRequest = decode(&header, request.body)?;
    let checked: Vec<Result<ClientQuotaChange, ApiError>> = body.entries.iter().map(change).collect();
    let sent = checked.iter().flatten().cloned().collect();
    let outcomes = merge_outcomes(
        checked,
        decide(&broker, &request.client, sent, body.validate_only).await,
    );
    respond(&header, &answer(body.entries.into_iter().zip(outcomes)))
}

pub(crate) fn refuse(request: &ApiRequest, refused: &ApiError) -> Handled {
    let body: AlterClientQuotasRequest = decode(&request.header, request.body.clone())?;
    let entries = body.entries.into_iter().map(|entry| (entry, Err(refused.clone())));
    respond(&request.header, &answer(entries))
}

fn answer(outcomes: impl Iterator<Item = (AlteredEntry, Outcome)>) -> AlterClientQuotasResponse {
    let entries = outcomes.map(|(entry, outcome)| {
        let entity = entry.entity.into_iter().map(|part| {
            EntityData::default()
                .with_entity_type(part.entity_type)
                .with_entity_name(part.entity_name)
        });
        let (code, message) = code_and_message(&outcome);
        EntryData::default()
            .with_entity(entity.collect())
            .with_error_code(code)
            .with_error_message(message)
    });
    // Each entity gets one result. If the request lists an entity twice, the response keeps the last result, which is
    // the error for the duplicate.
    let mut results: Vec<EntryData> = Vec::new();
    let mut places = HashMap::new();
    for answer in entries {
        let parts = answer.entity.iter();
        let entity: Vec<_> = parts
            .map(|part| (part.entity_type.clone(), part.entity_name.clone()))
            .collect();
        let place = *places.entry(entity).or_insert(results.len());
        match results.get_mut(place) {
            Some(earlier) => *earlier = answer,
            None => results.push(answer),
        }
    }
    AlterClientQuotasResponse::default().with_entries(results)
}

/// Converts an entry for the controller. Refuses invalid IP addresses.
fn change(entry: &AlteredEntry) -> Result<ClientQuotaChange, ApiError> {
    for part in &entry.entity {
        if part.entity_type.as_str() == IP
            && let Some(name) = part.entity_name.as_deref()
            && name.parse::<IpAddr>().is_err()
        {
            let message = format!("{name} is not a valid IP or resolvable host.");
            return Err(ApiError::new(ErrorCode::InvalidRequest, message));
        }
    }
    let entity = entry.entity.iter().map(|part| QuotaEntityPart {
        kind: part.entity_type.to_string(),
        name: part.entity_name.as_ref().map(ToString::to_string),
    });
    let operations = entry.ops.iter().map(|operation| ClientQuotaOperation {
        key: operation.key.to_string(),
        value: (!operation.remove).then_some(operation.value),
    });
    Ok(ClientQuotaChange {
        entity: entity.collect(),
        operations: operations.collect(),
    })
}

/// Sends the changes to the controller. Returns one outcome per entry, in the same order.
async fn decide(
    broker: &BrokerContext,
    client: &ClientConnection,
    entries: Vec<ClientQuotaChange>,
    validate_only: bool,
) -> Result<Vec<Outcome>, ApiError> {
    if entries.is_empty() {
        return Ok(Vec::new());
    }
    let asked = Request::AlterClientQuotas(proto::AlterClientQuotasRequest { entries, validate_only });
    let Response::AlterClientQuotas(answer) = ask_controller(broker, client, asked, DEFAULT_TIMEOUT_MS).await? else {
        return Err(mismatched());
    };
    let results = answer.entries.iter();
    Ok(results
        .map(|result| outcome_of(result.error_code, &result.error_message))
        .collect())
}
