//! The table of changes, by their names in the URL.

use admin::balance::Job;

use super::draft::Draft;
use super::form::Form;
use super::{
    acls, balance, config, empty_topic, groups, leaders, produce, register_schema, send_again, topics, undelete_topic,
    users,
};
use crate::url::DIALOG;
use crate::visit::Visit;

/// The draft of the change that the URL names. `None` if there is no such change, or if changes are turned off.
pub(super) async fn draft(visit: &Visit, form: &Form<'_>) -> Option<Draft> {
    Some(match visit.url.get(DIALOG).filter(|_| visit.may_write)? {
        "create-topic" => Box::pin(topics::create(visit, form)).await,
        "add-partitions" => Box::pin(topics::add_partitions(visit, form)).await,
        "empty-topic" => Box::pin(empty_topic::empty_topic(visit, form)).await,
        "delete-topic" => Box::pin(topics::delete(visit, form)).await,
        "undelete-topic" => Box::pin(undelete_topic::undelete_topic(visit, form)).await,
        "edit-config" => Box::pin(config::edit(visit, form)).await,
        "produce" => Box::pin(produce::produce(visit, form)).await,
        "send-again" => Box::pin(send_again::send_again(visit, form)).await,
        "register-schema" => Box::pin(register_schema::register_schema(visit, form)).await,
        "reset-offsets" => Box::pin(groups::reset_offsets(visit, form)).await,
        "delete-group" => Box::pin(groups::delete_group(visit, form)).await,
        "delete-offsets" => Box::pin(groups::delete_offsets(visit, form)).await,
        "undo-offsets" => Box::pin(groups::undo_offsets(visit, form)).await,
        "create-user" => Box::pin(users::create(visit, form)).await,
        "delete-user" => Box::pin(users::delete(visit, form)).await,
        "add-acl" => Box::pin(acls::add(visit, form)).await,
        "delete-acl" => Box::pin(acls::delete(visit, form)).await,
        "elect-leaders" => Box::pin(leaders::elect(visit, form)).await,
        "cordon" => Box::pin(balance::of_broker(visit, form, Job::Cordon)).await?,
        "maintenance" => Box::pin(balance::of_broker(visit, form, Job::Maintenance)).await?,
        "resume" => Box::pin(balance::of_broker(visit, form, Job::Resume)).await?,
        "drain" => Box::pin(balance::drain(visit, form)).await?,
        "balance" => Box::pin(balance::of_cluster(visit, form, Job::Balance)).await,
        "cancel-balance" => Box::pin(balance::of_cluster(visit, form, Job::Cancel)).await,
        _ => return None,
    })
}
