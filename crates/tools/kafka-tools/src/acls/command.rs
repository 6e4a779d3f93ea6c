//! The options and the three actions of `kafka-acls`.

use std::io;
use std::process::ExitCode;

use access::{Acl, AclFilter};
use admin::acls::{create_acls, delete_acls, describe_acls};
use admin::connection::Connection;
use admin::printable::printable;
use anyhow::{Result, ensure};

use super::targets::{Entry, Pattern, patterns, targets};
use crate::toolkit::connect::{BOOTSTRAP_CONTROLLER, BOOTSTRAP_SERVER, COMMAND_CONFIG, connection};
use crate::toolkit::kafka_words::{exception_of, exit_code};
use crate::toolkit::options::{OptionSpec, Options, UsageError, flag, optional, value};
use crate::toolkit::principals::principals;
use crate::toolkit::report::write_line;

pub(crate) const OPTIONS: &[OptionSpec] = &[
    BOOTSTRAP_SERVER,
    BOOTSTRAP_CONTROLLER,
    COMMAND_CONFIG,
    flag("add", "Add ACLs."),
    flag("remove", "Remove ACLs. Without a principal: all ACLs of the resources."),
    flag("list", "List the ACLs of the given resources, or of all."),
    value("topic", "topic", "A topic, or '*' for all topics."),
    value("group", "group", "A group, or '*' for all groups."),
    flag("cluster", "The cluster."),
    value("transactional-id", "id", "A transactional id, or '*' for all ids."),
    value("delegation-token", "id", "A delegation token, or '*' for all tokens."),
    value(
        "user-principal",
        "principal",
        "The resource for CreateTokens and DescribeTokens.",
    ),
    value(
        "resource-pattern-type",
        "type",
        "literal (default) or prefixed. For --list and --remove also any or match.",
    ),
    value(
        "operation",
        "name",
        "An operation, such as Read or DescribeConfigs. Default: All.",
    ),
    value(
        "allow-principal",
        "type:name",
        "A principal to allow. User:* is every user.",
    ),
    value(
        "deny-principal",
        "type:name",
        "A principal to deny, even if another ACL allows.",
    ),
    value("allow-host", "host", "A host of --allow-principal. Default: *."),
    value("deny-host", "host", "A host of --deny-principal. Default: *."),
    optional("principal", "type:name", "List only the ACLs of this principal."),
    flag(
        "producer",
        "Write, Describe and Create on topics. Write and Describe on transactional ids.",
    ),
    flag("idempotent", "With --producer: also IdempotentWrite on the cluster."),
    flag("consumer", "Read and Describe on topics. Read on groups."),
    flag("force", "Remove without a question."),
];

pub(crate) async fn run(options: &Options) -> Result<ExitCode> {
    let action = options.one_of(&["list", "add", "remove"])?;
    check(options)?;
    let connection = connection(options)?;
    let done = match action {
        "list" => list(options, &connection).await,
        "add" => add(options, &connection).await,
        _ => remove(options, &connection).await,
    };
    exit_code(done, "Error while executing ACL command: ", exception_of)
}

fn check(options: &Options) -> Result<()> {
    options.forbid(
        "list",
        &[
            "producer",
            "consumer",
            "allow-host",
            "allow-principal",
            "deny-host",
            "deny-principal",
        ],
    )?;
    options.only_with(&["principal"], &["list"])?;
    options.only_with(&["idempotent"], &["producer"])?;
    for role in options.given(&["producer", "consumer"]) {
        options.forbid(role, &["operation", "deny-principal", "deny-host"])?;
        options.require(if role == "consumer" {
            &["topic", "group"]
        } else {
            &["topic"]
        })?;
    }
    if !options.has("producer") {
        options.forbid("consumer", &["cluster", "transactional-id"])?;
    }
    Ok(())
}

async fn list(options: &Options, connection: &Connection) -> Result<()> {
    let mut filters: Vec<AclFilter> = patterns(options)?.iter().map(|pattern| pattern.filter(None)).collect();
    if filters.is_empty() {
        filters.push(AclFilter::default());
    }
    let principals = principals(options, "principal")?;
    let acls = describe_acls(&mut connection.connect().await?, &filters).await?;
    if principals.is_empty() {
        return print_current(&acls);
    }
    for principal in principals.iter().map(ToString::to_string) {
        write_line(&format!("ACLs for principal `{}`", printable(&principal)))?;
        let own: Vec<Acl> = acls.iter().filter(|acl| acl.principal == principal).cloned().collect();
        print_current(&own)?;
    }
    Ok(())
}

fn print_current(acls: &[Acl]) -> Result<()> {
    for acls in acls.chunk_by(|one, other| Pattern::of(one) == Pattern::of(other)) {
        let (pattern, entries) = (Pattern::of(&acls[0]), lines(acls.iter().map(Entry::of)));
        write_line(&format!("Current ACLs for resource `{pattern}`:\n{entries}"))?;
    }
    Ok(())
}

async fn add(options: &Options, connection: &Connection) -> Result<()> {
    let mut wanted = Vec::new();
    for (pattern, entries) in targets(options)? {
        ensure!(
            !entries.is_empty(),
            UsageError::of("You must specify one of: --allow-principal, --deny-principal when trying to add ACLs.")
        );
        let acls: Result<Vec<Acl>> = entries.into_iter().map(|entry| pattern.acl(entry)).collect();
        wanted.push((pattern, acls?));
    }
    let mut cluster = connection.connect().await?;
    for (pattern, acls) in wanted {
        let held = describe_acls(&mut cluster, &[pattern.filter(None)]).await?;
        let (old, new): (Vec<Acl>, Vec<Acl>) = acls.into_iter().partition(|acl| held.contains(acl));
        for entry in old.iter().map(Entry::of) {
            write_line(&format!("Acl (pattern={pattern}, entry={entry}) already exists."))?;
        }
        if !new.is_empty() {
            let entries = lines(new.iter().map(Entry::of));
            write_line(&format!("Adding ACLs for resource `{pattern}`: \n {entries}"))?;
            create_acls(&mut cluster, &new).await?;
        }
    }
    Ok(())
}

async fn remove(options: &Options, connection: &Connection) -> Result<()> {
    let targets = targets(options)?;
    let mut cluster = connection.connect().await?;
    for (pattern, entries) in targets {
        let (filters, what) = if entries.is_empty() {
            (vec![pattern.filter(None)], "delete all ACLs for".to_owned())
        } else {
            let filters = entries.iter().map(|entry| pattern.filter(Some(entry))).collect();
            (filters, format!("remove ACLs: \n {} from", lines(entries)))
        };
        if options.has("force") || is_confirmed(&format!("{what} resource filter `{pattern}`"))? {
            delete_acls(&mut cluster, &filters).await?;
        }
    }
    Ok(())
}

fn is_confirmed(what: &str) -> Result<bool> {
    write_line(&format!("Are you sure you want to {what}? (y/n)"))?;
    let mut answer = String::new();
    ensure!(
        io::stdin().read_line(&mut answer)? > 0,
        "standard input ended before the removal was confirmed: add --force to skip the question"
    );
    Ok(answer.trim().eq_ignore_ascii_case("y"))
}

fn lines(entries: impl IntoIterator<Item = Entry>) -> String {
    entries.into_iter().map(|entry| format!("\t{entry}\n")).collect()
}
