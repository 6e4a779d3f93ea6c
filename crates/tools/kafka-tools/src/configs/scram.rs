//! The SCRAM credentials of users, as in `--add-config 'SCRAM-SHA-512=[iterations=8192,password=secret]'`.

use std::collections::BTreeMap;

use admin::connection::{Cluster, Connection};
use admin::node_users::harm_to_nodes;
use admin::printable::printable;
use admin::users::{Change, DEFAULT_ITERATIONS, alter_user, describe_users};
use anyhow::{Context as _, Result, ensure};
use sasl::Secret;
use sasl::scram::ScramMechanism;
use terminal::output::{note, write_line};

pub(super) fn is_mechanism(key: &str) -> bool {
    ScramMechanism::named(key).is_some()
}

pub(super) async fn describe(cluster: &mut Cluster, name: Option<&str>) -> Result<()> {
    for (user, credentials) in describe_users(cluster, name).await? {
        let texts: Vec<String> = credentials
            .iter()
            .map(|(mechanism, iterations)| format!("{}=iterations={iterations}", mechanism.name()))
            .collect();
        write_line(&format!(
            "SCRAM credential configs for user-principal '{}' are {}",
            printable(&user),
            texts.join(", ")
        ))?;
    }
    Ok(())
}

pub(super) async fn alter(
    name: &str,
    added: &BTreeMap<String, String>,
    deleted: &[String],
    force: bool,
    connection: &Connection,
) -> Result<()> {
    ensure!(
        !name.is_empty(),
        "The use of --entity-default or --user-defaults is not allowed with User SCRAM Credentials using --bootstrap-server."
    );
    // The error must not show the config key. If the user forgot the brackets, the key may be a part of the password.
    let mechanism = |key: &str| {
        ScramMechanism::named(key).context(
            "Cannot alter both quota and SCRAM credential configs simultaneously for 'users' using --bootstrap-server.",
        )
    };
    let mut changes = Vec::new();
    for (key, value) in added {
        let invalid = || format!("Invalid credential property {key}: give [password=…] or [iterations=N,password=…]");
        changes.push((mechanism(key)?, parse(value).with_context(invalid)?));
    }
    for key in deleted {
        ensure!(!added.contains_key(key), "{key} can't be both added and deleted");
        changes.push((mechanism(key)?, Change::Delete));
    }
    for (mechanism, change) in &changes {
        if let Some(harm) = harm_to_nodes(connection, name, &[*mechanism]).await? {
            // Setting a password only warns, because deployment scripts set the same password again at each run.
            ensure!(
                force || *change != Change::Delete,
                "Nothing was changed: {harm}, or add --force."
            );
            note(&format!("warning: {harm}"));
        }
    }
    alter_user(connection, name, &changes).await
}

fn parse(value: &str) -> Option<Change> {
    let (iterations, rest) = match value.strip_prefix("iterations=") {
        Some(rest) => rest.split_once(',')?,
        None => ("-1", value),
    };
    Some(Change::Set {
        password: Secret::new(rest.strip_prefix("password=")?),
        iterations: if iterations == "-1" {
            DEFAULT_ITERATIONS
        } else {
            iterations.parse().ok()?
        },
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_password_is_the_whole_rest_of_a_credential() {
        let set = |password: &str, iterations| {
            Some(Change::Set {
                password: Secret::new(password),
                iterations,
            })
        };
        assert_eq!(parse("iterations=8192,password=a"), set("a", 8_192));
        assert_eq!(parse("password=a,iterations=8192"), set("a,iterations=8192", 4_096));
        assert_eq!(parse("iterations=,password=a"), None);
        assert_eq!(parse("a"), None);
    }
}
