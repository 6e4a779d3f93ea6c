//! Gets tickets from the KDCs, over TCP (RFC 4120, 7.2.2).

use std::io;
use std::time::{Duration, SystemTime};

use futures::future::select_ok;
use kerberos::{Keys, Principal, Reply, Request, Ticket};
use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _};
use tokio::net::TcpStream;
use tokio::time::{sleep, timeout};

use crate::files::Realms;
use crate::{KerberosError, random};

/// A KDC has this time to answer before the next one is asked too.
const HEAD_START: Duration = Duration::from_millis(500);
/// Below the 6 s that a node has for its login, so that it can report a silent KDC.
const ANSWER_WITHIN: Duration = Duration::from_secs(5);
/// Four times the largest ticket of Active Directory.
const REPLY_BYTES_MAX: u32 = 256 << 10;
/// How many realms may lie between a client and a service.
const REFERRALS_MAX: usize = 8;

/// The time since 1970.
pub(crate) fn now() -> Duration {
    SystemTime::UNIX_EPOCH.elapsed().unwrap_or_default()
}

impl Realms {
    /// Gets a ticket-granting ticket with a keytab's keys.
    pub(crate) async fn first_ticket(&self, keys: &Keys) -> Result<Ticket, KerberosError> {
        let mut demand = None;
        loop {
            let request = Request::initial(keys, demand.as_ref(), &self.conf, now(), &mut random);
            match self.ask(keys.principal(), &request).await? {
                Reply::Ticket(ticket) => return Ok(ticket),
                Reply::Demand(first) if demand.is_none() => demand = Some(first),
                Reply::Demand(_) => {
                    let reason = "the KDC demands more than the key, such as FAST or a second factor";
                    return Err(no_ticket(keys.principal(), &request.server, reason));
                }
            }
        }
    }

    /// Gets a ticket for `server`. It first goes to the server's realm, and then follows the KDCs' referrals.
    pub(crate) async fn service_ticket(&self, mut ticket: Ticket, server: &Principal) -> Result<Ticket, KerberosError> {
        let mut has_arrived = false;
        for _ in 0..=REFERRALS_MAX {
            let Some(realm) = ticket.server.granted_realm().map(str::to_owned) else {
                break;
            };
            has_arrived |= realm == server.realm;
            let wanted = if has_arrived {
                let components = server.components.clone();
                Principal { components, realm }
            } else {
                Principal::ticket_service(&server.realm, &realm)
            };
            let request = Request::granted(&ticket, wanted, &self.conf, now(), &mut random);
            match self.ask(&ticket.client, &request).await? {
                Reply::Ticket(next) if has_arrived && next.server.granted_realm().is_none() => return Ok(next),
                Reply::Ticket(next) => ticket = next,
                Reply::Demand(_) => break,
            }
        }
        Err(no_ticket(
            &ticket.client,
            server,
            "the KDCs' referrals don't lead there",
        ))
    }

    async fn ask(&self, client: &Principal, request: &Request) -> Result<Reply, KerberosError> {
        let (realm, mut attempts) = (&request.server.realm, Vec::new());
        for (place, address) in (0..).zip(self.kdcs(realm)?) {
            attempts.push(Box::pin(ask_one(address, HEAD_START * place, &request.bytes)));
        }
        let answer = select_ok(attempts).await.map(|(reply, _others)| reply);
        let reply = answer.map_err(|reason| KerberosError::Unreachable {
            realm: realm.clone(),
            reason,
        })?;
        let reply = request.read_reply(&reply, &self.conf, now());
        reply.map_err(|error| no_ticket(client, &request.server, &error.to_string()))
    }
}

async fn ask_one(address: &str, delay: Duration, request: &[u8]) -> Result<Vec<u8>, String> {
    sleep(delay).await;
    let answer = timeout(ANSWER_WITHIN, exchange(address, request)).await;
    let answer = answer.unwrap_or_else(|_| Err(io::ErrorKind::TimedOut.into()));
    answer.map_err(|error| format!("{address}: {error}"))
}

async fn exchange(address: &str, request: &[u8]) -> io::Result<Vec<u8>> {
    let size = u32::try_from(request.len()).map_err(io::Error::other)?;
    let mut stream = TcpStream::connect(address).await?;
    stream.write_all(&[&size.to_be_bytes(), request].concat()).await?;
    let size = stream.read_u32().await?;
    if size > REPLY_BYTES_MAX {
        return Err(io::Error::other("the reply is too large for a KDC's"));
    }
    let mut reply = vec![0; size as usize];
    stream.read_exact(&mut reply).await?;
    Ok(reply)
}

fn no_ticket(client: &Principal, server: &Principal, reason: &str) -> KerberosError {
    KerberosError::NoTicket {
        client: client.to_string(),
        server: server.to_string(),
        reason: reason.to_owned(),
    }
}
