//! Writes a client's TLS and SASL settings so that they name no file, because a broker opens none for a mirror.

use anyhow::{Result, bail};
use config::security::{ClientSecurity, KerberosLogin, OAuthLogin, SaslLogin, TlsConfig, TokenSource, login_module};
use gssapi::Initiator;
use metadata::proto::MirrorSetting;
use tls::PemStores;

use crate::notices::note;

type Pairs = Vec<(String, String)>;

/// The settings with which a mirror logs in like this client. Blocks while it reads the stores.
pub fn portable_security(security: &ClientSecurity) -> Result<Vec<MirrorSetting>> {
    let protocol = match (&security.tls, &security.sasl) {
        (None, None) => "PLAINTEXT",
        (Some(_), None) => "SSL",
        (None, Some(_)) => "SASL_PLAINTEXT",
        (Some(_), Some(_)) => "SASL_SSL",
    };
    let mut pairs = vec![pair("security.protocol", protocol)];
    if let Some(tls) = &security.tls {
        pairs.extend(tls_keys(tls)?);
    }
    if let Some(login) = &security.sasl {
        pairs.extend(sasl_keys(login)?);
    }
    Ok(pairs
        .into_iter()
        .map(|(key, value)| MirrorSetting { key, value })
        .collect())
}

fn tls_keys(tls: &TlsConfig) -> Result<Pairs> {
    let (stores, mut pairs) = (PemStores::read(tls)?, Pairs::new());
    if stores.other_keys > 0 {
        note("warning: the keystore has several keys, and the mirror gets only the first that suits a client");
    }
    if let Some((key, chain)) = &stores.key_and_chain {
        pairs.extend([
            pair("ssl.keystore.key", key.expose()),
            pair("ssl.keystore.certificate.chain", chain),
        ]);
    }
    pairs.extend(
        stores
            .trusted
            .map(|trusted| pair("ssl.truststore.certificates", &trusted)),
    );
    for (key, list) in [
        ("ssl.enabled.protocols", &tls.protocols),
        ("ssl.cipher.suites", &tls.cipher_suites),
    ] {
        pairs.extend((!list.value.is_empty()).then(|| pair(key, &list.value.join(","))));
    }
    pairs.extend(
        tls.skips_host_check
            .then(|| pair("ssl.endpoint.identification.algorithm", "")),
    );
    Ok(pairs)
}

fn sasl_keys(login: &SaslLogin) -> Result<Pairs> {
    let mut pairs = vec![pair("sasl.mechanism", login.mechanism().name())];
    let mut options = match login {
        SaslLogin::Plain { user, password } | SaslLogin::Scram { user, password, .. } => {
            vec![pair("username", user), pair("password", password.expose())]
        }
        SaslLogin::Gssapi(login) => return Ok([pairs, kerberos_keys(login)?].concat()),
        SaslLogin::OAuthBearer(login) => oauth_options(login, &mut pairs)?,
    };
    if matches!(login, SaslLogin::Scram { is_token: true, .. }) {
        options.push(pair("tokenauth", "true"));
    }
    let options: Vec<String> = options
        .iter()
        .map(|(name, value)| format!("{}={}", quoted(name), quoted(value)))
        .collect();
    let module = format!("{} required {};", login_module(login.mechanism()), options.join(" "));
    pairs.push(pair("sasl.jaas.config", &module));
    Ok(pairs)
}

fn kerberos_keys(login: &KerberosLogin) -> Result<Pairs> {
    let Some(portable) = Initiator::new(login)?.portable() else {
        bail!("a mirror can't renew the tickets of kinit: give it a keytab and a principal");
    };
    Ok(vec![
        pair(KerberosLogin::SERVICE_KEY, &login.service),
        pair(KerberosLogin::PRINCIPAL_KEY, &portable.principal),
        pair(KerberosLogin::KEYTAB_KEY, portable.keytab.expose()),
        pair(KerberosLogin::CONF_KEY, &portable.krb5_conf),
    ])
}

/// The options of the login module. The provider's URL goes to `pairs`.
fn oauth_options(login: &OAuthLogin, pairs: &mut Pairs) -> Result<Pairs> {
    let mut options = Pairs::new();
    match &login.source.value {
        TokenSource::Endpoint {
            url,
            tls,
            client_id,
            client_secret,
            scope,
        } => {
            pairs.push(pair("sasl.oauthbearer.token.endpoint.url", url));
            options.extend([
                pair("clientId", client_id),
                pair("clientSecret", client_secret.expose()),
            ]);
            options.extend(scope.iter().map(|scope| pair("scope", scope)));
            options.extend(tls_keys(tls)?);
        }
        TokenSource::Unsecured(claims) => {
            options.extend(claims.clone());
            options.retain(|(name, _)| !name.starts_with("unsecuredLoginExtension_"));
        }
        TokenSource::SignIn(_) | TokenSource::Renewed(_) => {
            bail!("a mirror can't use the sign-in of a person: give the provider's token URL, a client id and a secret")
        }
        TokenSource::File(_) | TokenSource::Given(_) => bail!(
            "{}: a mirror can't renew a token from a file: give the provider's URL, a client id and a secret",
            login.source.key
        ),
    }
    options.extend(
        login
            .extensions
            .iter()
            .map(|(name, value)| pair(&format!("extension_{name}"), value)),
    );
    Ok(options)
}

/// A string of JAAS.
fn quoted(text: &str) -> String {
    let escaped = text
        .replace('\\', "\\\\")
        .replace('"', "\\\"")
        .replace('\n', "\\n")
        .replace('\r', "\\r");
    format!("\"{escaped}\"")
}

fn pair(key: &str, value: &str) -> (String, String) {
    (key.to_owned(), value.to_owned())
}

#[cfg(test)]
mod tests {
    use config::{NoSources, Properties};
    use mirror::MirrorSettings;

    use super::*;

    /// What the command reads from the text, and what a broker reads from the command's settings.
    fn both_sides(text: &str) -> (ClientSecurity, ClientSecurity) {
        let (own, _) = ClientSecurity::with_sources(&Properties::parse(text), &NoSources).unwrap();
        let mut settings = portable_security(&own).unwrap();
        settings.push(MirrorSetting {
            key: "bootstrap.servers".into(),
            value: "localhost:1".into(),
        });
        (own, MirrorSettings::parse(&settings).unwrap().security)
    }

    #[test]
    fn a_broker_reads_the_same_login() {
        for login in [
            "PLAIN\nsasl.username=é\nsasl.password=a\"b\\\\c\\n;${x}",
            "SCRAM-SHA-512\nsasl.jaas.config=org.apache.kafka.common.security.scram.ScramLoginModule required \
             username=a password=\" b \" tokenauth=true;",
            "OAUTHBEARER\nsasl.oauthbearer.token.endpoint.url=https://localhost/t\nsasl.oauthbearer.client.id=a\n\
             sasl.oauthbearer.client.secret=b\nsasl.oauthbearer.scope=c d\nsasl.oauthbearer.extensions=e=f",
        ] {
            let tls = "ssl.enabled.protocols=TLSv1.3\nssl.endpoint.identification.algorithm=none";
            let (own, brokers) = both_sides(&format!("security.protocol=SASL_SSL\n{tls}\nsasl.mechanism={login}"));
            assert_eq!(own, brokers);
        }
    }

    #[test]
    fn jks_and_pkcs12_become_pem_with_the_same_content() {
        let folder = "../../io/tls/testdata/generated";
        for (ending, more) in [("jks", "ssl.key.password=key-secret"), ("p12", "")] {
            let (own, brokers) = both_sides(&format!(
                "security.protocol=SSL\nssl.keystore.location={folder}/keytool.{ending}\nssl.keystore.password=store-secret\n\
                 ssl.truststore.location={folder}/trust.{ending}\nssl.truststore.password=store-secret\n{more}"
            ));
            client::Connector::new(&brokers).unwrap();
            let [own, brokers] = [own, brokers].map(|side| PemStores::read(&side.tls.unwrap()).unwrap());
            assert_eq!(own.key_and_chain.unwrap(), brokers.key_and_chain.unwrap());
            assert_eq!(own.trusted.unwrap(), brokers.trusted.unwrap());
        }
    }
}
