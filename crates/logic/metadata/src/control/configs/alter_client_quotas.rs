//! Changes client quotas (KIP-546). Each entity succeeds or fails by itself. The broker that received the request has
//! already checked IP addresses.

use std::collections::BTreeSet;

use thiserror::Error;
use types::ErrorCode;

use crate::control::Decision;
use crate::image::{MetadataImage, QuotaEntity, QuotaMap, quota_record};
use crate::proto::{
    AlterClientQuotasRequest, AlterClientQuotasResponse, ClientQuotaChange, ClientQuotaOperation, ClientQuotaResult,
    MetadataRecord,
};

/// The quota keys of users and client ids, each with its maximum. A key with a maximum accepts only whole numbers. The
/// maximum itself is valid, because operators often use it to mean "no limit".
const CLIENT_KEYS: [(&str, Option<f64>); 4] = [
    ("producer_byte_rate", Some(LONG_MAX)),
    ("consumer_byte_rate", Some(LONG_MAX)),
    ("request_percentage", None),
    ("controller_mutation_rate", None),
];
/// The quota keys of IP addresses, each with its maximum value.
const IP_KEYS: [(&str, Option<f64>); 1] = [("connection_creation_rate", Some(INT_MAX))];
/// Java's `Long.MAX_VALUE`, the default byte rate. It is a double, because Kafka compares quota values as doubles.
const LONG_MAX: f64 = 9_223_372_036_854_775_808.0;
const INT_MAX: f64 = 2_147_483_647.0;
/// A value this close to a whole number counts as whole, as in Kafka.
const FRACTION: f64 = 1e-6;
/// The maximum length of an entity name, in bytes. It is the limit for strings in Kafka's records.
const MAX_NAME_BYTES: usize = 32_767;

/// Why the quotas of an entity can't change. The code is always `INVALID_REQUEST`.
#[derive(Debug, Clone, PartialEq, Eq, Error)]
pub enum AlterClientQuotasError {
    /// The entity has no type, a duplicate or unknown type, or combines an IP address with another type.
    #[error("Invalid client quota entity")]
    InvalidEntity,
    /// An empty name, or one that is too long.
    #[error("A name in the client quota entity is empty or longer than {MAX_NAME_BYTES} bytes")]
    InvalidName,
    /// An entity occurs twice in the request, or a quota key occurs twice for one entity.
    #[error("Ignoring a duplicate entity: the request repeats this entity or one of its quota keys")]
    Twice,
    /// A quota that this type of entity doesn't have.
    #[error("Invalid configuration key {0}")]
    InvalidKey(String),
    /// A value that the quota doesn't accept.
    #[error(
        "{key} cannot be {value}: a quota must be a finite number above 0. Byte rates must be whole numbers that fit \
         in a long, and connection_creation_rate must be a whole number that fits in an int"
    )]
    InvalidValue {
        /// The quota's key, such as `producer_byte_rate`.
        key: String,
        /// The refused value.
        value: String,
    },
}

/// Handles AlterClientQuotas. With `validate_only`, the response is the same but no records are written.
pub fn alter_client_quotas(
    image: &MetadataImage,
    request: &AlterClientQuotasRequest,
) -> Decision<AlterClientQuotasResponse> {
    let mut records = Vec::new();
    let mut entries = Vec::with_capacity(request.entries.len());
    let mut seen = BTreeSet::new();
    for change in &request.entries {
        let mut keys = BTreeSet::new();
        let once = change
            .operations
            .iter()
            .all(|operation| keys.insert(operation.key.as_str()));
        let entity = QuotaEntity::from_parts(&change.entity);
        let once = once && entity.is_none_or(|entity| seen.insert(entity));
        let decided = if once {
            alter(image, change)
        } else {
            Err(AlterClientQuotasError::Twice)
        };
        let error = decided.as_ref().err();
        entries.push(ClientQuotaResult {
            error_code: error.map_or(0, |_| ErrorCode::InvalidRequest.code().into()),
            error_message: error.map(ToString::to_string).unwrap_or_default(),
        });
        records.extend(decided.unwrap_or_default());
    }
    if request.validate_only {
        records.clear();
    }
    Decision {
        records,
        response: AlterClientQuotasResponse { entries },
    }
}

fn alter(image: &MetadataImage, change: &ClientQuotaChange) -> Result<Vec<MetadataRecord>, AlterClientQuotasError> {
    let entity = QuotaEntity::from_parts(&change.entity).ok_or(AlterClientQuotasError::InvalidEntity)?;
    for (_, name) in entity.parts() {
        if name.is_some_and(|name| name.is_empty() || name.len() > MAX_NAME_BYTES) {
            return Err(AlterClientQuotasError::InvalidName);
        }
    }
    let keys: &[(&str, Option<f64>)] = match &entity.ip {
        None => &CLIENT_KEYS,
        Some(_) if entity.user.is_some() || entity.client_id.is_some() => {
            return Err(AlterClientQuotasError::InvalidEntity);
        }
        Some(_) => &IP_KEYS,
    };
    let before = image.client_quota(&entity);
    let mut records = Vec::new();
    for ClientQuotaOperation { key, value } in &change.operations {
        // As in Kafka, the removal of an unknown key is accepted.
        if let Some(value) = value {
            let known = keys.iter().find(|(name, _)| name == key);
            let (_, largest) = known.ok_or_else(|| AlterClientQuotasError::InvalidKey(key.clone()))?;
            let fits = |largest: &f64| value <= largest && (value - value.round()).abs() <= FRACTION;
            if !value.is_finite() || *value <= 0.0 || !largest.as_ref().is_none_or(fits) {
                return Err(AlterClientQuotasError::InvalidValue {
                    key: key.clone(),
                    value: value.to_string(),
                });
            }
        }
        let present = before
            .and_then(|limits: &QuotaMap| limits.get(key))
            .map(|value| value.get());
        if present.map(f64::to_bits) != value.map(f64::to_bits) {
            records.push(quota_record(&entity, key, *value));
        }
    }
    Ok(records)
}
