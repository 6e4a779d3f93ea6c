//! Sets and deletes policies, and stores whether their topics have reached their bytes.

use config::topic::validate_topic_config;
use config::topic_keys::topic_key;
use prost::Message as _;
use types::{BrokerEpoch, BrokerId, ErrorCode, TopicName};

use super::decision::check_broker_epoch;
use super::{ApiError, BrokerEpochError, Decision};
use crate::image::MetadataImage;
use crate::proto::{
    AlterPolicyRequest, MetadataRecord, Policy, PolicyFullness, PolicyResponse, RemovePolicy, SizeReport,
};

/// Every node keeps all policies in memory, and one reply lists them.
const POLICIES_MAX: usize = 1_000;
const POLICY_BYTES_MAX: usize = 2_048;

pub(super) fn alter_policy(
    image: &MetadataImage,
    request: &AlterPolicyRequest,
) -> Result<Decision<PolicyResponse>, ApiError> {
    let mut policy = request
        .policy
        .clone()
        .ok_or_else(|| invalid("the request has no policy"))?;
    let (prefix, mut records) = (policy.prefix.clone(), Vec::<MetadataRecord>::new());
    let old = image.policy(&prefix);
    let policy = if request.delete {
        records.extend(old.map(|_| MetadataRecord::from(RemovePolicy { prefix })));
        old.cloned()
    } else {
        policy.forbidden_settings.sort();
        policy.forbidden_settings.dedup();
        validate(&policy)?;
        if old.is_none() && image.policies().count() >= POLICIES_MAX {
            return Err(invalid(format!("a cluster has at most {POLICIES_MAX} policies")));
        }
        // A higher limit applies at once, also while a partition without a leader keeps the controller from a new verdict.
        if let Some(full) = image.fullness(&prefix).filter(|full| !policy.keeps(full)) {
            records.push(
                PolicyFullness {
                    is_full: false,
                    ..full.clone()
                }
                .into(),
            );
        }
        if old != Some(&policy) {
            records.push(policy.clone().into());
        }
        Some(policy)
    };
    if request.validate_only {
        records.clear();
    }
    let response = PolicyResponse { policy };
    Ok(Decision { records, response })
}

/// Stores a verdict, unless the limit has changed since.
pub(super) fn set_policy_fullness(image: &MetadataImage, verdict: &PolicyFullness) -> Decision<PolicyResponse> {
    let limit = image.policy(&verdict.prefix).and_then(|policy| policy.max_bytes);
    let is_news = limit == Some(verdict.max_bytes) && verdict.compare_with(image).is_ne();
    Decision {
        records: Vec::from_iter(is_news.then(|| verdict.clone().into())),
        response: PolicyResponse::default(),
    }
}

/// Checks a report of sizes. It causes no record.
///
/// # Errors
/// The report isn't from the broker's registered process.
pub fn report_sizes(image: &MetadataImage, report: &SizeReport) -> Result<Decision<PolicyResponse>, BrokerEpochError> {
    check_broker_epoch(image, BrokerId(report.broker_id), BrokerEpoch(report.broker_epoch))?;
    Ok(Decision::unchanged(PolicyResponse::default()))
}

fn validate(policy: &Policy) -> Result<(), ApiError> {
    if policy.encoded_len() > POLICY_BYTES_MAX {
        return Err(invalid(format!("a policy has at most {POLICY_BYTES_MAX} bytes")));
    }
    if TopicName::new(&format!("{}x", policy.prefix)).validate().is_err() {
        return Err(invalid("a prefix has up to 248 letters, digits, '.', '_' and '-'"));
    }
    for setting in &policy.forbidden_settings {
        let (key, value) = setting.split_once('=').unwrap_or((setting, ""));
        if key != setting || topic_key(key).is_none() {
            validate_topic_config(key, value).map_err(|error| ApiError::new(ErrorCode::InvalidConfig, error))?;
        }
    }
    Ok(())
}

fn invalid(reason: impl std::fmt::Display) -> ApiError {
    ApiError::new(ErrorCode::InvalidRequest, reason)
}
