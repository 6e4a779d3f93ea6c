//! Runs the cases of `security/cases.py` with rskafka.

use std::collections::BTreeMap;
use std::error::Error;
use std::future::ready;
use std::sync::Arc;
use std::time::{Duration, SystemTime, UNIX_EPOCH};

use rskafka::BackoffConfig;
use rskafka::chrono::DateTime;
use rskafka::client::partition::{Compression, UnknownTopicHandling};
use rskafka::client::{ClientBuilder, Credentials, OauthBearerCredentials, SaslConfig};
use rskafka::record::Record;
use rustls::crypto::ring::sign::any_supported_type;
use rustls::pki_types::pem::PemObject as _;
use rustls::pki_types::{CertificateDer, PrivateKeyDer};
use rustls::sign::{CertifiedKey, SingleCertAndKey};
use rustls::{ClientConfig, RootCertStore};

#[tokio::main(flavor = "current_thread")]
async fn main() -> Result<(), Box<dyn Error>> {
    for line in std::fs::read_to_string("cases.tsv")?.lines() {
        if let ["rskafka", topic, _, servers, mechanism, user, password] = line.split('\t').collect::<Vec<_>>()[..] {
            let mut builder = ClientBuilder::new(servers.split(',').take(1).map(str::to_owned).collect());
            if mechanism != "MTLS" {
                builder = builder.sasl_config(login(mechanism, user, password.to_owned()));
            }
            if !topic.ends_with(".no-tls") {
                builder = builder.tls_config(Arc::new(tls(mechanism, user)?));
            }
            match exchange(builder, topic).await {
                Ok(()) => println!("{topic}\tdone"),
                Err(error) => println!("{topic}\t{error}"),
            }
        }
    }
    Ok(())
}

fn tls(mechanism: &str, user: &str) -> Result<ClientConfig, Box<dyn Error>> {
    let mut roots = RootCertStore::empty();
    roots.add(CertificateDer::from_pem_file("ca.pem")?)?;
    let builder = ClientConfig::builder().with_root_certificates(roots);
    if mechanism != "MTLS" {
        return Ok(builder.with_no_client_auth());
    }
    // `with_client_auth_cert` would refuse these certificates, because they have X.509 version 1.
    let chain = vec![CertificateDer::from_pem_file(format!("{user}.pem"))?];
    let key = any_supported_type(&PrivateKeyDer::from_pem_file(format!("{user}.key"))?)?;
    let own = SingleCertAndKey::from(CertifiedKey::new(chain, key));
    Ok(builder.with_client_cert_resolver(Arc::new(own)))
}

fn login(mechanism: &str, user: &str, password: String) -> SaslConfig {
    let credentials = Credentials::new(user.to_owned(), password.clone());
    match mechanism {
        "PLAIN" => SaslConfig::Plain(credentials),
        "SCRAM-SHA-256" => SaslConfig::ScramSha256(credentials),
        "SCRAM-SHA-512" => SaslConfig::ScramSha512(credentials),
        _ => SaslConfig::Oauthbearer(OauthBearerCredentials {
            callback: Arc::new(move || Box::pin(ready(Ok(password.clone())))),
            authz_id: None,
            bearer_kvs: Vec::new(),
        }),
    }
}

async fn exchange(builder: ClientBuilder, topic: &str) -> Result<(), Box<dyn Error>> {
    // Without a deadline, the client retries a refused login forever.
    let no_retries = BackoffConfig {
        deadline: Some(Duration::ZERO),
        ..BackoffConfig::default()
    };
    let client = builder.backoff_config(no_retries).build().await?;
    let partition = client.partition_client(topic, 0, UnknownTopicHandling::Error).await?;
    let record = Record {
        key: None,
        value: Some(vec![b'0'; 20_000]),
        headers: BTreeMap::new(),
        timestamp: DateTime::UNIX_EPOCH + SystemTime::now().duration_since(UNIX_EPOCH)?,
    };
    let value = record.value.clone();
    partition.produce(vec![record], Compression::NoCompression).await?;
    match &partition.fetch_records(0, 1..100_000, 30_000).await?.0[..] {
        [read] if read.record.value == value => Ok(()),
        _ => Err("read other records".into()),
    }
}
