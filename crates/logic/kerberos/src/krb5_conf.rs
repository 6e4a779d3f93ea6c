//! The settings of `krb5.conf` that a login needs. The caller has already replaced its `include` lines.

use std::collections::BTreeMap;

use crate::{Cipher, MessageError};

const DEFAULT_SKEW_S: i64 = 300;
const KDC_PORT: u16 = 88;

/// The settings of `krb5.conf`. As in MIT Kerberos, the first value of a setting counts.
#[derive(Debug, Clone)]
pub struct Krb5Conf {
    /// `default_realm`.
    pub default_realm: Option<String>,
    /// `default_ccache_name`.
    pub default_cache: Option<String>,
    /// `clockskew`: how far two clocks may differ.
    pub(crate) clock_skew_s: i64,
    /// `permitted_enctypes`.
    pub(crate) ciphers: Vec<Cipher>,
    /// The addresses of each realm's KDCs.
    kdcs: BTreeMap<String, Vec<String>>,
    /// The section `domain_realm`.
    domains: BTreeMap<String, String>,
}

impl Krb5Conf {
    /// Parses the file. Unknown lines are skipped.
    ///
    /// # Errors
    /// A known setting has an invalid value.
    pub fn parse(text: &str) -> Result<Self, String> {
        let (mut defaults, mut domains) = (BTreeMap::new(), BTreeMap::new());
        let mut kdcs: BTreeMap<String, Vec<String>> = BTreeMap::new();
        // The section, and the names of the open braces in it.
        let (mut path, mut last_name) = (Vec::new(), "");
        for line in text.lines().map(str::trim).filter(|it| !it.starts_with(['#', ';'])) {
            let (name, value) = line.split_once('=').unwrap_or((line, ""));
            let (name, value) = (name.trim(), value.trim().trim_matches('"'));
            match (path.as_slice(), name) {
                _ if name.starts_with('[') => path = Vec::from_iter(name.split(['[', ']']).nth(1)),
                ([_, _, ..], "}" | "}*") => drop(path.pop()),
                (_, "{") => path.push(last_name),
                _ if value.starts_with('{') => path.push(name),
                _ if value.is_empty() => last_name = name,
                (["libdefaults"], _) => drop(defaults.entry(name).or_insert(value)),
                (["domain_realm"], _) => drop(domains.entry(name.to_lowercase()).or_insert(value.to_owned())),
                (["realms", realm], "kdc") => {
                    let words = value.split_whitespace().take_while(|it| !it.starts_with(['#', ';']));
                    kdcs.entry((*realm).to_owned())
                        .or_default()
                        .extend(words.filter_map(address));
                }
                _ => {}
            }
        }
        Ok(Self {
            default_realm: defaults.get("default_realm").map(|it| (*it).to_owned()),
            default_cache: defaults.get("default_ccache_name").map(|it| (*it).to_owned()),
            clock_skew_s: defaults.get("clockskew").map_or(Ok(DEFAULT_SKEW_S), |it| skew(it))?,
            ciphers: ciphers(defaults.get("permitted_enctypes").unwrap_or(&"DEFAULT"))?,
            kdcs,
            domains,
        })
    }

    /// The KDCs of a realm, each as `host:port`.
    #[must_use]
    pub fn kdcs(&self, realm: &str) -> &[String] {
        self.kdcs.get(realm).map_or(&[], Vec::as_slice)
    }

    /// The realm of a host in lower case: that of its nearest domain, or else the default.
    #[must_use]
    pub fn realm_of(&self, host: &str) -> Option<&str> {
        let domains = host
            .match_indices('.')
            .flat_map(|(at, _)| [&host[at..], &host[at + 1..]]);
        let found = [host].into_iter().chain(domains).find_map(|it| self.domains.get(it));
        found.or(self.default_realm.as_ref()).map(String::as_str)
    }

    /// The cipher with this number, if it may be used.
    pub(crate) fn permit(&self, number: u32) -> Result<Cipher, MessageError> {
        let cipher = Cipher::of(number)?;
        let permitted = self.ciphers.contains(&cipher).then_some(cipher);
        permitted.ok_or(MessageError::ExcludedCipher(cipher.number()))
    }
}

/// `None` for the URL of a proxy.
fn address(kdc: &str) -> Option<String> {
    let kdc = kdc.trim_start_matches("tcp/").trim_start_matches("udp/");
    match kdc.rsplit_once(':') {
        _ if kdc.contains('/') => None,
        Some((_, port)) if port.parse::<u16>().is_ok() => Some(kdc.to_owned()),
        Some(_) | None => Some(format!("{kdc}:{KDC_PORT}")),
    }
}

fn skew(text: &str) -> Result<i64, String> {
    let units = [("s", 1), ("m", 60), ("h", 3600), ("", 1)];
    let seconds = units.into_iter().find_map(|(unit, seconds)| {
        let count: u32 = text.strip_suffix(unit)?.parse().ok()?;
        Some(i64::from(count) * seconds)
    });
    seconds.ok_or_else(|| format!("clockskew must be a number of seconds, and is {text:?}"))
}

fn ciphers(list: &str) -> Result<Vec<Cipher>, String> {
    let mut permitted = Cipher::ALL.to_vec();
    permitted.retain(|cipher| {
        let short: &[&str] = match cipher {
            Cipher::Aes128Sha1 => &["aes128-cts", "aes128-sha1"],
            Cipher::Aes256Sha1 => &["aes256-cts", "aes256-sha1"],
            Cipher::Aes128Sha2 => &["aes128-sha2"],
            Cipher::Aes256Sha2 => &["aes256-sha2"],
        };
        let long = cipher.number().to_string();
        let names = [short, &["default", "aes", &long]].concat();
        let is_named = |word: &&str| names.contains(&word.trim_start_matches(['+', '-']).to_lowercase().as_str());
        let last = list.rsplit([' ', '\t', ',']).find(is_named);
        last.is_some_and(|word| !word.starts_with('-'))
    });
    if permitted.is_empty() {
        return Err("permitted_enctypes has no AES cipher".to_owned());
    }
    Ok(permitted)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn realms_hosts_and_ciphers_are_read() {
        let conf = Krb5Conf::parse(
            "[libdefaults]\n default_realm = A\n default_realm = B\n clockskew = 2m\n\
             permitted_enctypes = DEFAULT -aes128-cts, rc4-hmac -aes128-sha2\n\
             [realms]\n A = {\n  kdc = one\n# kdc = two\n  names = {\n   kdc = three\n  }\n  kdc = [::1] tcp/four:89\n }\n\
             B =\n {\n  kdc = https://proxy/kdc\n  kdc = five # spare\n }\n[domain_realm]\n .B.example = B\n c.b.example = C\n",
        )
        .unwrap();
        assert_eq!(conf.kdcs("A"), ["one:88", "[::1]:88", "four:89"]);
        assert_eq!(conf.kdcs("B"), ["five:88"]);
        let realms = ["x.y.b.example", "c.b.example", "x.c.b.example", "xb.example"].map(|it| conf.realm_of(it));
        assert_eq!(realms, ["B", "C", "C", "A"].map(Some));
        assert_eq!(conf.clock_skew_s, 120);
        assert_eq!(conf.ciphers, [Cipher::Aes256Sha2, Cipher::Aes256Sha1]);
        for line in ["clockskew = soon", "permitted_enctypes = rc4-hmac"] {
            let error = Krb5Conf::parse(&format!("[libdefaults]\n{line}")).unwrap_err();
            assert!(error.starts_with(line.split(' ').next().unwrap()), "{error}");
        }
    }
}
