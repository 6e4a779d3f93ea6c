//! The client settings that `klamm dev --secure` prints. They contain the path of the password file and never the
//! password, because the output may end up in logs.

use std::path::Path;

use terminal::local_security::{ADMIN, APP, LocalSecurity, MECHANISM};
use types::shell;

/// Client settings for Java, librdkafka, Python and Go that connect to `server` as the admin user.
pub(super) fn settings(security: &LocalSecurity, server: &str) -> String {
    let (authority, password) = (security.authority(), security.password_file(ADMIN));
    let java = security
        .client_settings(server, ADMIN, "…")
        .trim_end()
        .replace('\n', "\n  ");
    let file = security.client_properties(ADMIN);
    let (file, authority_word, password_word) = (file.display(), word(&authority), word(&password));
    format!(
        r#"The user {ADMIN} may do everything. The user {APP} may do only what ACLs allow.

Java ({file} has these lines with the password):
  {java}

librdkafka:
  kcat -L -b {server} -X security.protocol=SASL_SSL -X ssl.ca.location={authority_word} \
    -X sasl.mechanism={MECHANISM} -X sasl.username={ADMIN} -X sasl.password="$(cat {password_word})"

Python (confluent-kafka):
  Producer({{"bootstrap.servers": "{server}", "security.protocol": "SASL_SSL", "ssl.ca.location": {authority:?},
            "sasl.mechanism": "{MECHANISM}", "sasl.username": "{ADMIN}", "sasl.password": open({password:?}).read()}})

Go (franz-go):
  ca, _ := os.ReadFile({authority:?})
  password, _ := os.ReadFile({password:?})
  roots := x509.NewCertPool()
  roots.AppendCertsFromPEM(ca)
  client, err := kgo.NewClient(kgo.SeedBrokers("{server}"), kgo.DialTLSConfig(&tls.Config{{RootCAs: roots}}),
      kgo.SASL(scram.Auth{{User: "{ADMIN}", Pass: string(password)}}.AsSha512Mechanism()))
"#
    )
}

/// A request to the schema registry at `url`, as the admin user.
pub(super) fn registry(security: &LocalSecurity, url: &str) -> String {
    let (authority, password) = (word(&security.authority()), word(&security.password_file(ADMIN)));
    format!("Schema registry:\n  curl --cacert {authority} --user \"{ADMIN}:$(cat {password})\" {url}/subjects\n")
}

/// Example commands that show a denied operation, and then add the ACL that allows it.
pub(super) fn commands(security: &LocalSecurity, server: &str) -> String {
    let [admin, app] = [ADMIN, APP].map(|user| word(&security.client_properties(user)));
    format!(
        "  export KLAMM_COMMAND_CONFIG={admin}
  klamm topic create orders --partitions 3 -b {server}
  klamm acl check {APP} write --topic orders -b {server}    # denied
  klamm acl allow {APP} write --topic orders -b {server}
  echo hello | klamm produce orders --command-config {app} -b {server}
  klamm consume orders --from-beginning -b {server}"
    )
}

/// The path as one word of a shell.
fn word(path: &Path) -> String {
    shell::word(&path.to_string_lossy())
}
