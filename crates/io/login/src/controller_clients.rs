//! Decides which Kafka clients a controller's listener serves.
//!
//! ADMIN-1: a client is served if it has logged in and an authorizer limits it, or if it could connect as a node anyway.
//! Some listeners rely on checks that only nodes get (NODE-1 to NODE-3). Kafka's protocol must be no way around them.

use std::net::IpAddr;

use access::Principal;

use crate::{Authenticated, Images, NodeSecurity};

impl NodeSecurity {
    /// Checks a Kafka client of a controller's listener (ADMIN-1). `has_caught_up` is whether the controller has had
    /// the current metadata since its start. Until then it may lack ACLs, so it serves only super users, as in Kafka.
    ///
    /// # Errors
    /// The connection must be closed. The error is the reason for the log.
    pub fn admit_controller_client(
        &self,
        peer: &Authenticated,
        host: IpAddr,
        images: &Images,
        has_caught_up: bool,
    ) -> Result<(), &'static str> {
        let authorizer = self.authorizer();
        let has_logged_in = peer.session.is_some() || peer.principal != Principal::anonymous();
        let needs_acls = authorizer.is_some_and(|authorizer| !authorizer.is_super_user(&peer.principal));
        if !peer.may_be_client() {
            Err("the peer has announced itself as a node")
        } else if images().cluster_id().is_none() || (needs_acls && !has_caught_up) {
            Err("the controller doesn't have the current metadata yet")
        } else if has_logged_in && authorizer.is_some() {
            Ok(())
        } else if self.rules.requires_secret {
            Err("klamm.cluster.secret is required, so clients need a login, and the node needs an authorizer")
        } else if !has_logged_in && peer.stores.is_some() {
            Err("the client has presented no certificate; the listener asks for one with ssl.client.auth=required")
        } else if peer.has_cluster_action(authorizer, host, images) {
            Ok(())
        } else {
            Err("a client without a login needs ClusterAction on the cluster")
        }
    }
}

#[cfg(test)]
mod tests {
    use std::sync::Arc;

    use access::StandardAuthorizer;
    use metadata::MetadataImage;
    use metadata::proto::ClusterIdentity;
    use tokio::net::{TcpListener, TcpStream};

    use super::*;
    use crate::AcceptedWith;

    /// Whether a client is served. `case` has a word for each difference from an open PLAINTEXT listener.
    async fn is_served(case: &str) -> bool {
        let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
        let address = listener.local_addr().unwrap();
        let mut peer = Authenticated::anonymous(TcpStream::connect(address).await.unwrap());
        let mut security = NodeSecurity::default();
        let mut image = MetadataImage::new();
        if !case.contains("blank") {
            let cluster_id = "cluster".to_owned();
            image.replay(&ClusterIdentity { cluster_id }.into()).unwrap();
        }
        let authorizer = Arc::new(StandardAuthorizer::new(vec!["root".to_owned()], false));
        for word in case.split_whitespace() {
            match word {
                "tls" => peer.stores = Some(AcceptedWith::current(&Arc::default())),
                "node" => peer.node_certificate = Some(Ok(())),
                "ann" | "root" => peer.principal = Principal { name: word.to_owned() },
                "secret" => security.rules.requires_secret = true,
                "acls" => security.rules.authorizer = Some(Arc::clone(&authorizer)),
                other => assert!(matches!(other, "blank" | "behind")),
            }
        }
        let images: Images = Arc::new(move || Arc::new(image.clone()));
        security
            .admit_controller_client(&peer, address.ip(), &images, !case.contains("behind"))
            .is_ok()
    }

    #[tokio::test]
    async fn a_client_gets_around_no_check_of_nodes() {
        for case in [
            "",
            "behind",
            "tls ann",
            "tls ann acls",
            "tls ann acls secret",
            "tls root acls behind",
        ] {
            assert!(is_served(case).await, "{case}");
        }
        for case in [
            "blank",
            "tls",
            "acls",
            "secret",
            "secret acls",
            "tls ann secret",
            "tls ann acls behind",
            "tls root acls node",
        ] {
            assert!(!is_served(case).await, "{case}");
        }
    }
}
