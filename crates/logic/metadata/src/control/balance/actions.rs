//! The events that give the balancer work: an operator's call, and a new broker.

use types::{BrokerId, ErrorCode, TimestampMs};

use super::cancel::{cancel, is_drain_over};
use super::step::is_optional;
use crate::balance::settings::{
    ALL_LOG_DIRS, BROKER_MODE, BROKER_REMOVE, BROKER_REPLACEMENT, BrokerMode, CORDONED_LOG_DIRS, SERVICE_KEYS,
};
use crate::control::brokers::service::elections;
use crate::control::{ApiError, ControlDefaults, Decision};
use crate::image::{ConfigResource, MetadataImage, config_record};
use crate::proto::{
    BalanceAction, BalanceCall, BalanceStatus, BalancerState, MetadataRecord, NewBroker, UnpinPartitions,
};

impl BalanceCall {
    /// Whether the call changes nothing, and needs only the permission to describe the cluster.
    #[must_use]
    pub fn is_read_only(&self) -> bool {
        self.dry_run || self.action == i32::from(BalanceAction::Describe)
    }
}

/// Decides an operator's call. The status needs a plan, so the controller adds it after the commit.
pub(in crate::control) fn balance(
    image: &MetadataImage,
    call: &BalanceCall,
    defaults: &ControlDefaults,
) -> Result<Decision<BalanceStatus>, ApiError> {
    check(image, call)?;
    Ok(Decision {
        records: if call.dry_run {
            Vec::new()
        } else {
            records(image, call, defaults)?
        },
        response: BalanceStatus::default(),
    })
}

/// The image that a call would lead to, for a dry run.
///
/// # Errors
/// The call would be refused.
pub fn preview_balance(
    image: &MetadataImage,
    call: &BalanceCall,
    defaults: &ControlDefaults,
) -> Result<MetadataImage, ApiError> {
    check(image, call)?;
    replayed(image, &records(image, call, defaults)?)
}

fn check(image: &MetadataImage, call: &BalanceCall) -> Result<(), ApiError> {
    let action = BalanceAction::try_from(call.action)
        .map_err(|_| ApiError::new(ErrorCode::UnsupportedVersion, "this release doesn't know the action"))?;
    if action != BalanceAction::Drain && (call.remove || call.replacement.is_some()) {
        return Err(invalid("only a drain can replace or remove a broker"));
    }
    if matches!(
        action,
        BalanceAction::Describe | BalanceAction::Balance | BalanceAction::Cancel
    ) {
        return Ok(());
    }
    let id = registered(image, call.broker_id)?;
    if action == BalanceAction::Maintenance && image.broker_mode(id) == BrokerMode::Drain {
        return Err(invalid(format!(
            "broker {id} is being drained: run `klamm cluster resume {id}` first"
        )));
    }
    match call.replacement.map(|other| registered(image, other)).transpose()? {
        Some(other) if other == id => Err(invalid(format!("broker {id} can't replace itself"))),
        Some(other) if !image.accepts_replicas(other) => Err(invalid(format!(
            "broker {other} accepts no replicas: run `klamm cluster resume {other}` first"
        ))),
        _ => Ok(()),
    }
}

fn registered(image: &MetadataImage, id: i32) -> Result<BrokerId, ApiError> {
    let unknown = || {
        ApiError::new(
            ErrorCode::BrokerIdNotRegistered,
            format!("broker {id} isn't registered"),
        )
    };
    image.broker(BrokerId(id)).map(|broker| broker.id).ok_or_else(unknown)
}

fn records(
    image: &MetadataImage,
    call: &BalanceCall,
    defaults: &ControlDefaults,
) -> Result<Vec<MetadataRecord>, ApiError> {
    let id = BrokerId(call.broker_id);
    let set = |keys: &[(&str, Option<&str>)]| change_broker(image, id, keys, defaults);
    Ok(match call.action() {
        BalanceAction::Describe => Vec::new(),
        BalanceAction::Cordon => set(&[(CORDONED_LOG_DIRS, Some(ALL_LOG_DIRS))]),
        BalanceAction::Maintenance => set(&[(BROKER_MODE, Some(BrokerMode::Maintenance.as_str()))]),
        BalanceAction::Drain => set(&[
            (
                BROKER_REPLACEMENT,
                call.replacement.map(|other| other.to_string()).as_deref(),
            ),
            (BROKER_REMOVE, call.remove.then_some("true")),
            (BROKER_MODE, Some(BrokerMode::Drain.as_str())),
        ]),
        BalanceAction::Resume => resume(image, id, defaults)?,
        BalanceAction::Balance => {
            let unpin = (image.pinned_count() > 0).then(|| UnpinPartitions {}.into());
            let state = change_state(image, |state| state.is_requested = true);
            state.into_iter().chain(unpin).collect()
        }
        BalanceAction::Cancel => {
            let state = change_state(image, |state| {
                state.is_requested = false;
                state.new_brokers.clear();
            });
            let optional = image.running_moves().filter(|(_, moved)| is_optional(moved.reason));
            let cancels = optional.filter_map(|(id, _)| cancel(image, id, defaults));
            state.into_iter().chain(cancels.flatten()).collect()
        }
    })
}

fn resume(image: &MetadataImage, id: BrokerId, defaults: &ControlDefaults) -> Result<Vec<MetadataRecord>, ApiError> {
    let mut records = change_broker(image, id, &SERVICE_KEYS.map(|key| (key, None)), defaults);
    let after = replayed(image, &records)?;
    let needless = after.running_moves().filter(|(_, moved)| is_drain_over(&after, moved));
    records.extend(needless.filter_map(|(id, _)| cancel(&after, id, defaults)).flatten());
    if after.is_cordoned(id) {
        // The cordon is in the broker's file, and an empty dynamic value overrides it.
        records.extend(change_broker(&after, id, &[(CORDONED_LOG_DIRS, Some(""))], defaults));
    }
    Ok(records)
}

/// Sets or deletes keys of a broker, with the elections that follow.
fn change_broker(
    image: &MetadataImage,
    id: BrokerId,
    keys: &[(&str, Option<&str>)],
    defaults: &ControlDefaults,
) -> Vec<MetadataRecord> {
    let (resource, before) = (ConfigResource::Broker(id), image.broker_config(Some(id)));
    let changed = keys
        .iter()
        .filter(|(key, value)| before.get(*key).map(String::as_str) != *value);
    let mut records = Vec::from_iter(changed.map(|(key, value)| config_record(&resource, key, *value)));
    records.extend(elections(image, id, &records, defaults));
    records
}

/// Sets the balancer's founding mark (see `adopt_cluster`).
pub(in crate::control) fn founding_record(image: &MetadataImage) -> MetadataRecord {
    MetadataRecord::from(BalancerState {
        is_founded_with_balancer: true,
        ..image.balancer_state().clone()
    })
}

/// Notes a registering broker as new, if it is.
pub(in crate::control) fn new_broker_record(
    image: &MetadataImage,
    id: BrokerId,
    now: TimestampMs,
) -> Option<MetadataRecord> {
    let is_new = image.broker(id).is_none() && image.replicas_on(id) == 0 && image.partition_count() > 0;
    let new = is_new.then_some(NewBroker {
        broker_id: id.0,
        registered_ms: now.0,
    });
    change_state(image, |state| state.new_brokers.extend(new))
}

fn change_state(image: &MetadataImage, change: impl FnOnce(&mut BalancerState)) -> Option<MetadataRecord> {
    let mut state = image.balancer_state().clone();
    change(&mut state);
    (state != *image.balancer_state()).then(|| state.into())
}

fn replayed(image: &MetadataImage, records: &[MetadataRecord]) -> Result<MetadataImage, ApiError> {
    let mut after = image.clone();
    after
        .replay_all(records)
        .map_err(|error| ApiError::new(ErrorCode::UnknownServerError, error))?;
    Ok(after)
}

fn invalid(message: impl std::fmt::Display) -> ApiError {
    ApiError::new(ErrorCode::InvalidRequest, message)
}
