//! `kafka-delegation-tokens` (`DelegationTokenCommand`). The output includes each token's HMAC, which is the token's
//! password.

use std::process::ExitCode;

use admin::connection::Connection;
use admin::error_advice::accepted;
use anyhow::{Context as _, Error, Result};
use base64::prelude::{BASE64_STANDARD, Engine as _};
use chrono::DateTime;
use wire::messages::create_delegation_token_request::CreatableRenewers;
use wire::messages::describe_delegation_token_request::DescribeDelegationTokenOwner;
use wire::messages::{
    CreateDelegationTokenRequest, DescribeDelegationTokenRequest, ExpireDelegationTokenRequest,
    RenewDelegationTokenRequest,
};

use crate::toolkit::columns::padded;
use crate::toolkit::connect::{BOOTSTRAP_SERVER, COMMAND_CONFIG, connection};
use crate::toolkit::kafka_words::exception_of;
use crate::toolkit::options::{OptionSpec, Options, flag, optional, value};
use crate::toolkit::principals::principals;
use crate::toolkit::report::{write_bytes, write_line};

const OWNER: &str = "owner-principal";
const RENEWER: &str = "renewer-principal";
const MAX_LIFE: &str = "max-life-time-period";
const RENEW_TIME: &str = "renew-time-period";
const EXPIRY_TIME: &str = "expiry-time-period";

pub(super) const OPTIONS: &[OptionSpec] = &[
    BOOTSTRAP_SERVER,
    COMMAND_CONFIG,
    flag("create", "Create a token."),
    flag("renew", "Renew a token."),
    flag("expire", "Expire a token."),
    flag(
        "describe",
        "Describe the tokens of some owners, or all that the user may see.",
    ),
    optional(OWNER, "type:name", "The token's owner."),
    optional(RENEWER, "type:name", "A principal that may renew the token."),
    value(
        MAX_LIFE,
        "ms",
        "How long the token can be renewed. -1: the brokers' default.",
    ),
    value(
        RENEW_TIME,
        "ms",
        "How long the renewed token is valid. -1: the brokers' default.",
    ),
    value(EXPIRY_TIME, "ms", "The time until the token expires. -1: at once."),
    value("hmac", "base64", "The token's HMAC."),
];

const HEADER: [&str; 8] = [
    "TOKENID",
    "HMAC",
    "OWNER",
    "REQUESTER",
    "RENEWERS",
    "ISSUEDATE",
    "EXPIRYDATE",
    "MAXDATE",
];
const WIDTHS: [usize; 8] = [15, 30, 15, 15, 25, 15, 15, 15];

pub(super) async fn run(options: &Options) -> Result<ExitCode> {
    let action = options.one_of(&["create", "renew", "expire", "describe"])?;
    let (required, forbidden): (&[&str], &[&str]) = match action {
        "create" => (&[MAX_LIFE], &["hmac", RENEW_TIME, EXPIRY_TIME]),
        "renew" => (&["hmac", RENEW_TIME], &[RENEWER, OWNER, MAX_LIFE, EXPIRY_TIME]),
        "expire" => (&["hmac", EXPIRY_TIME], &[RENEWER, OWNER, MAX_LIFE, RENEW_TIME]),
        _ => (&[], &["hmac", RENEWER, MAX_LIFE, RENEW_TIME, EXPIRY_TIME]),
    };
    options.require(required)?;
    options.forbid(action, forbidden)?;
    let connection = connection(options)?;
    let done = match action {
        "create" => create(options, &connection).await,
        "describe" => describe(options, &connection).await,
        _ => change_expiry(action, options, &connection).await,
    };
    done.map(|()| ExitCode::SUCCESS)
        .map_err(|error| Error::msg(exception_of(&error)))
}

async fn create(options: &Options, connection: &Connection) -> Result<()> {
    let (renewers, max_life) = (principals(options, RENEWER)?, options.number(MAX_LIFE)?.unwrap_or(-1));
    let listed = list(&renewers);
    write_line(&format!(
        "Calling create token operation with renewers :{listed} , max-life-time-period :{max_life}"
    ))?;
    let renewers = renewers.into_iter().map(|renewer| {
        CreatableRenewers::default()
            .with_principal_type(renewer.kind)
            .with_principal_name(renewer.name)
    });
    let mut request = CreateDelegationTokenRequest::default()
        .with_renewers(renewers.collect())
        .with_max_lifetime_ms(max_life);
    if let Some(owner) = principals(options, OWNER)?.into_iter().next() {
        request = request
            .with_owner_principal_type(Some(owner.kind))
            .with_owner_principal_name(Some(owner.name));
    }
    let token = connection.call(&request).await?;
    accepted("creating a token", token.error_code, None)?;
    write_line(&format!(
        "Created delegation token with tokenId : {}\n{}",
        token.token_id,
        row(HEADER)
    ))?;
    write_line(&row([
        &token.token_id,
        &BASE64_STANDARD.encode(&token.hmac),
        &format!("{}:{}", token.principal_type, token.principal_name),
        &format!(
            "{}:{}",
            token.token_requester_principal_type, token.token_requester_principal_name
        ),
        &listed,
        &date(token.issue_timestamp_ms),
        &date(token.expiry_timestamp_ms),
        &date(token.max_timestamp_ms),
    ]))
}

async fn describe(options: &Options, connection: &Connection) -> Result<()> {
    let owners = principals(options, OWNER)?;
    let whose = if owners.is_empty() {
        "current user.".to_owned()
    } else {
        format!("owners: {}", list(&owners))
    };
    write_line(&format!("Calling describe token operation for {whose}"))?;
    let owners = owners.into_iter().map(|owner| {
        DescribeDelegationTokenOwner::default()
            .with_principal_type(owner.kind)
            .with_principal_name(owner.name)
    });
    // Without owners, send null, which selects all tokens. An empty list would select none.
    let request = DescribeDelegationTokenRequest::default().with_owners((owners.len() > 0).then(|| owners.collect()));
    let response = connection.call(&request).await?;
    accepted("describing tokens", response.error_code, None)?;
    write_line(&format!(
        "Total number of tokens : {}{}",
        response.tokens.len(),
        row(HEADER)
    ))?;
    for token in response.tokens {
        let renewers = token.renewers.iter();
        write_line(&row([
            &token.token_id,
            &BASE64_STANDARD.encode(&token.hmac),
            &format!("{}:{}", token.principal_type, token.principal_name),
            &format!(
                "{}:{}",
                token.token_requester_principal_type, token.token_requester_principal_name
            ),
            &list(renewers.map(|renewer| format!("{}:{}", renewer.principal_type, renewer.principal_name))),
            &date(token.issue_timestamp),
            &date(token.expiry_timestamp),
            &date(token.max_timestamp),
        ]))?;
    }
    Ok(())
}

/// Renews or expires a token. `action` is "renew" or "expire".
async fn change_expiry(action: &str, options: &Options, connection: &Connection) -> Result<()> {
    let hmac = options.value("hmac")?.unwrap_or_default();
    let period = options
        .number(RENEW_TIME)?
        .or(options.number(EXPIRY_TIME)?)
        .unwrap_or(-1);
    write_line(&format!(
        "Calling {action} token operation with hmac :{hmac} , {action}-time-period :{period}"
    ))?;
    let hmac = BASE64_STANDARD.decode(hmac).ok().context("--hmac isn't Base64")?.into();
    let mut cluster = connection.connect().await?;
    let (code, expiry) = if action == "renew" {
        let request = RenewDelegationTokenRequest::default().with_hmac(hmac);
        let response = cluster.call(&request.with_renew_period_ms(period)).await?;
        (response.error_code, response.expiry_timestamp_ms)
    } else {
        let request = ExpireDelegationTokenRequest::default().with_hmac(hmac);
        let response = cluster.call(&request.with_expiry_time_period_ms(period)).await?;
        (response.error_code, response.expiry_timestamp_ms)
    };
    accepted("changing a token", code, None)?;
    // Like Kafka's tool, print no line feed at the end.
    write_bytes(format!(
        "Completed {action} operation. New expiry date : {}",
        date(expiry)
    ))
}

fn row(cells: [&str; 8]) -> String {
    format!("\n{}", padded(cells.into_iter().zip(WIDTHS)))
}

fn list(items: impl IntoIterator<Item: ToString>) -> String {
    let items: Vec<String> = items.into_iter().map(|item| item.to_string()).collect();
    format!("[{}]", items.join(", "))
}

fn date(millis: i64) -> String {
    DateTime::from_timestamp_millis(millis)
        .map_or_else(|| millis.to_string(), |time| time.format("%Y-%m-%dT%H:%M").to_string())
}
