//! The server's side of a login with Kerberos (RFC 4752).

use gssapi::{Acceptor, KerberosError};

use crate::exchange::Exchange;
use crate::failure::{Failure, shortened};
use crate::listener::{Attempt, SecuredListener};
use crate::mechanisms::Proof;

impl SecuredListener {
    /// As in Kafka, the session doesn't end with the ticket. `connections.max.reauth.ms` limits it.
    pub(crate) async fn verify_ticket(
        &self,
        acceptor: &Acceptor,
        token: &[u8],
        exchange: &mut Exchange<'_>,
        attempt: &mut Attempt,
    ) -> Result<Proof, Failure> {
        let admitted = acceptor.accept(token, || self.clock.now().0).await?;
        attempt.user = Some(shortened(&admitted.user));
        if let Some(reply) = &admitted.reply {
            exchange.send(reply, None).await?;
            exchange.receive_empty().await?;
        }
        exchange.send(&admitted.context.no_security_layer(), None).await?;
        let choice = exchange.receive().await?;
        admitted.context.check_peer(&choice).map_err(KerberosError::from)?;
        exchange.end_bare_messages();
        Ok(Proof {
            user: admitted.user,
            ..Proof::default()
        })
    }
}
