//! `klamm user groups`: shows and changes the groups that the cluster stores for users.

use admin::acls::{change_groups, group_name, list_groups, user_name};
use anyhow::{Result, ensure};
use clap::Args;
use serde_json::json;
use terminal::connection_options::BrokerOrController;
use terminal::output::{Output, table};

/// `klamm user groups`.
#[derive(Debug, Args)]
pub struct GroupsArgs {
    /// The user's name as in its ACLs, however it logs in [default: all users that have groups]
    name: Option<String>,
    /// Add the user to this group. Repeat it for several groups
    #[arg(long, value_name = "GROUP", requires = "name")]
    add: Vec<String>,
    /// Remove the user from this group
    #[arg(long, value_name = "GROUP", requires = "name")]
    remove: Vec<String>,
    #[command(flatten)]
    connection: BrokerOrController,
    #[command(flatten)]
    output: Output,
}

impl GroupsArgs {
    pub(super) async fn run(self) -> Result<()> {
        let [add, remove] = [&self.add, &self.remove]
            .map(|names| Vec::from_iter(names.iter().map(|name| group_name(name).unwrap_or(name).to_owned())));
        ensure!(
            !add.iter().any(|name| remove.contains(name)),
            "give each group either to --add or to --remove"
        );
        ensure!(
            self.name.as_deref().and_then(group_name).is_none(),
            "give the name of a user: a group can't be in another group"
        );
        let mut cluster = self.connection.connect().await?;
        let users = match &self.name {
            Some(name) => change_groups(&mut cluster, user_name(name), &add, &remove).await?,
            None => list_groups(&mut cluster).await?,
        };
        let result = Vec::from_iter(users.iter().map(|it| json!({ "name": it.user, "groups": it.groups })));
        // A name may have commas and spaces, so each group has its own row.
        let rows = || {
            users
                .iter()
                .flat_map(|it| it.groups.iter().map(|group| [it.user.clone(), group.clone()]))
        };
        self.output.write(&result, |_| table(&["user", "group"], rows()))
    }
}
