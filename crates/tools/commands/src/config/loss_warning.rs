//! Changes settings, and warns if that deletes records or doesn't apply. It doesn't ask, because scripts also run on
//! terminals.

use admin::brokers::Brokers;
use admin::command_line::CommandLine;
use admin::configs::{ConfigChange, ConfigResource, affects_records, alter_configs, describe_each, loss, own_caveats};
use anyhow::Result;
use terminal::output::{note, warn};

/// `revert` is the running command without its changes.
pub(crate) async fn alter_and_warn(
    brokers: &mut Brokers,
    resource: ConfigResource,
    changes: Vec<ConfigChange>,
    dry_run: bool,
    mut revert: CommandLine,
) -> Result<()> {
    let keys = Vec::from_iter(
        changes
            .iter()
            .map(|it| it.key.clone())
            .filter(|key| affects_records(key)),
    );
    let mut before = None;
    if !keys.is_empty() {
        // The warning must not keep a permitted change from being made.
        before = describe_each(brokers, std::slice::from_ref(&resource))
            .await
            .unwrap_or_default()
            .pop();
    }
    let own_source = resource.own_source();
    let loss = loss(before.as_deref().unwrap_or_default(), &changes, own_source);
    alter_configs(brokers, &[(resource.clone(), changes)], dry_run).await?;
    if !dry_run {
        warn(own_caveats(brokers, &resource).await);
    }
    let Some(loss) = loss else { return Ok(()) };
    note(&format!("warning: {loss}"));
    if let Some(before) = before.filter(|_| !dry_run) {
        for key in keys {
            let own = before.iter().find(|it| it.key == key && it.source == own_source);
            revert = match own.and_then(|it| it.value.as_ref()) {
                Some(value) => revert.option("--config", format!("{key}={value}")),
                None => revert.option("--delete-config", key),
            };
        }
        note(&format!(
            "If this is a mistake, run `{revert}` at once. Deleted records don't return."
        ));
    }
    Ok(())
}
