//! The handlers of Klamm's own administration calls. [`wire::OwnCall`] names the request of Kafka that carries each.

/// The reply in a `Result`, or else a reply that has only the error.
macro_rules! reply_or_error {
    ($reply:ident, $result:expr) => {
        $result.unwrap_or_else(|error| $reply {
            error_code: error.code.code().into(),
            error_message: error.message,
            ..$reply::default()
        })
    };
}

pub(super) mod activity_call;
pub(super) mod audit_call;
pub(super) mod balance_call;
pub(super) mod disconnect_call;
pub(super) mod dry_run_call;
pub(super) mod erase_call;
pub(super) mod events_call;
pub(super) mod kept_call;
pub(super) mod letter_search;
pub(super) mod make_point;
pub(super) mod mirror_call;
pub(super) mod misfits_call;
pub(super) mod policy_call;
mod record_scan;
pub(super) mod saved_offsets;
pub(super) mod set_aside_logs;
pub(super) mod skip_damage;
pub(super) mod usage_call;
pub(super) mod user_groups_call;
pub(super) mod weight;
