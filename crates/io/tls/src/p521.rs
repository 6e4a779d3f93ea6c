//! The key exchange on the curve P-521. Java and aws-lc have it, but rustls doesn't list it.

use aws_lc_rs::agreement::{ECDH_P521, EphemeralPrivateKey, PublicKey, UnparsedPublicKey, agree_ephemeral};
use aws_lc_rs::rand::SystemRandom;
use rustls::crypto::{ActiveKeyExchange, SharedSecret, SupportedKxGroup};
use rustls::{Error, NamedGroup, PeerMisbehaved};

/// The first byte of an uncompressed point. TLS allows no other form (RFC 8446, section 4.2.8.2), but aws-lc does.
const UNCOMPRESSED: u8 = 4;

/// The group secp521r1.
#[derive(Debug)]
pub(crate) struct P521;

struct Exchange {
    private: EphemeralPrivateKey,
    public: PublicKey,
}

impl SupportedKxGroup for P521 {
    fn start(&self) -> Result<Box<dyn ActiveKeyExchange>, Error> {
        let failed = |_| Error::FailedToGetRandomBytes;
        let private = EphemeralPrivateKey::generate(&ECDH_P521, &SystemRandom::new()).map_err(failed)?;
        let public = private.compute_public_key().map_err(failed)?;
        Ok(Box::new(Exchange { private, public }))
    }

    fn name(&self) -> NamedGroup {
        NamedGroup::secp521r1
    }
}

impl ActiveKeyExchange for Exchange {
    fn complete(self: Box<Self>, peer: &[u8]) -> Result<SharedSecret, Error> {
        let invalid = Error::from(PeerMisbehaved::InvalidKeyShare);
        if peer.first() != Some(&UNCOMPRESSED) {
            return Err(invalid);
        }
        let peer = UnparsedPublicKey::new(&ECDH_P521, peer);
        agree_ephemeral(self.private, peer, invalid, |secret| Ok(secret.into()))
    }

    fn pub_key(&self) -> &[u8] {
        self.public.as_ref()
    }

    fn group(&self) -> NamedGroup {
        NamedGroup::secp521r1
    }
}

#[cfg(test)]
mod tests {
    use config::security::TlsConfig;
    use rustls::ClientConfig;
    use rustls::crypto::aws_lc_rs::default_provider;

    use super::*;
    use crate::Server;
    use crate::tests::support::{VERSIONS, der, list, meet_rustls, peer, rustls_client};

    #[tokio::test]
    async fn a_client_may_offer_only_p521() {
        let mut provider = default_provider();
        provider.kx_groups = vec![&P521];
        let mut roots = rustls::RootCertStore::empty();
        roots.add_parsable_certificates(der("root"));
        let client = ClientConfig::builder_with_provider(provider.into())
            .with_safe_default_protocol_versions()
            .unwrap()
            .with_root_certificates(roots)
            .with_client_cert_resolver(rustls_client().client_auth_cert_resolver);
        for version in VERSIONS {
            let server = Server::new(&TlsConfig {
                protocols: list(version),
                ..peer("root-v3")
            });
            let (_, stream) = meet_rustls(&server.unwrap(), &client).await;
            let group = stream.get_ref().1.negotiated_key_exchange_group().unwrap();
            assert_eq!(group.name(), NamedGroup::secp521r1);
        }
    }

    #[test]
    fn a_key_share_must_be_an_uncompressed_point_of_the_curve() {
        let point = P521.start().unwrap().pub_key().to_vec();
        let compressed = [&[2], &point[1..67]].concat();
        let mut off_the_curve = point.clone();
        off_the_curve[100] ^= 1;
        for wrong in [&[][..], &[0], &compressed, &off_the_curve, &point[..132]] {
            assert!(P521.start().unwrap().complete(wrong).is_err());
        }
        assert_eq!(P521.start().unwrap().complete(&point).unwrap().secret_bytes().len(), 66);
    }
}
