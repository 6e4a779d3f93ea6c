//! Ends a user's connections on all nodes. Only Klamm has this call.

use std::time::Duration;

use anyhow::{Context as _, Result};
use metadata::proto::DisconnectCall;
use wire::OwnCall as _;

use crate::connection::Connection;
use crate::error_advice::accepted;

/// Disconnects the user, and returns the cluster's time of that. `force` allows a user as which nodes may log in.
pub async fn disconnect_user(connection: &Connection, name: &str, force: bool) -> Result<i64> {
    let name = name.to_owned();
    let response = connection.call(&DisconnectCall { name, force }.request()).await?;
    let reply = DisconnectCall::reply_in(&response).context("the broker's reply is malformed")?;
    let reply = reply.context("the broker can't disconnect users: that needs Klamm 0.6 or later")?;
    let code = i16::try_from(reply.error_code).unwrap_or(-1);
    accepted("disconnecting the user", code, Some(&reply.error_message))?;
    // Tokens have their time in whole seconds, so those from the rest of this second are refused, too.
    let rest_ms = 1000 - reply.time_ms.unsigned_abs() % 1000;
    tokio::time::sleep(Duration::from_millis(rest_ms)).await;
    Ok(reply.time_ms)
}
