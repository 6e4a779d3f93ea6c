//! Reads the SCRAM users and feature levels that Apache Kafka's `kafka-storage.sh format` stores for a new cluster.
//!
//! Up to 4.3, they are in `bootstrap.checkpoint`. From 4.4 on, they are in the first snapshot of the metadata log. Both
//! files hold record batches: a header, Kafka's metadata records, and a footer.

use std::collections::BTreeMap;
use std::io::ErrorKind;
use std::path::Path;

use anyhow::{Context as _, Result, bail, ensure};
use config::security::{FirstPassword, FirstUser};
use records::{Tail, batches};
use sasl::scram::{ScramCredential, ScramMechanism};

/// The files in the metadata directory. The first one with metadata records counts.
const FILES: [&str; 2] = [
    "__cluster_metadata-0/00000000000000000000-0000000000.checkpoint",
    "bootstrap.checkpoint",
];

/// The keys of the control records at the start and the end of a file: a version and a type.
const HEADER: &[u8] = &[0, 0, 0, 3];
const FOOTER: &[u8] = &[0, 0, 0, 4];

/// Kafka's numbers for the types of metadata records.
const USER_SCRAM_CREDENTIAL: usize = 11;
const FEATURE_LEVEL: usize = 12;

/// What Kafka's tool has stored for a new cluster.
#[derive(Debug, Default, PartialEq, Eq)]
pub(crate) struct KafkaFormat {
    /// The users of `--add-scram`.
    pub(crate) users: Vec<FirstUser>,
    /// The levels of `--feature` and `--release-version`. A feature that isn't listed has level 0.
    pub(crate) features: BTreeMap<String, u16>,
}

impl KafkaFormat {
    /// Reads the metadata directory. `None` if Kafka's tool hasn't formatted it. An unreadable directory is reported
    /// later, when the node opens it.
    pub(crate) fn read(directory: &Path) -> Result<Option<Self>> {
        for path in FILES.map(|name| directory.join(name)) {
            if !path.is_file() {
                continue;
            }
            let bytes = std::fs::read(&path).map_err(anyhow::Error::from);
            let found = bytes.and_then(Self::parse).with_context(|| {
                format!(
                    "can't read the users and features of a new cluster from {}. Format an empty directory again, or \
                     delete this file if the cluster already exists",
                    path.display()
                )
            })?;
            if !found.features.is_empty() {
                return Ok(Some(found));
            }
        }
        Ok(None)
    }

    /// Deletes the files of an earlier format, so that its users don't get into a new cluster.
    pub(crate) fn remove(directory: &Path) -> Result<()> {
        for path in FILES.map(|name| directory.join(name)) {
            match std::fs::remove_file(&path) {
                Err(error) if error.kind() == ErrorKind::NotFound => {}
                removed => removed.with_context(|| format!("can't delete {}", path.display()))?,
            }
        }
        Ok(())
    }

    fn parse(bytes: Vec<u8>) -> Result<Self> {
        ensure!(!bytes.is_empty(), "the file is empty");
        let (mut found, mut lacks_footer) = (Self::default(), false);
        for batch in batches(&bytes.into(), Tail::Whole) {
            let batch = batch?;
            batch.check_crc()?;
            for record in batch.records()? {
                let record = record?;
                match record.key.as_deref() {
                    _ if !batch.header.is_control() => found.add(record.value.as_deref().unwrap_or_default())?,
                    Some(HEADER) => lacks_footer = true,
                    Some(FOOTER) => lacks_footer = false,
                    // The other control records list the voters, which Klamm takes from the configuration.
                    Some(_) | None => {}
                }
            }
        }
        ensure!(!lacks_footer, "the end of the file is missing");
        ensure!(
            found == Self::default() || found.features.contains_key("metadata.version"),
            "the file has no metadata.version"
        );
        Ok(found)
    }

    fn add(&mut self, record: &[u8]) -> Result<()> {
        let mut fields = Fields(record);
        match (fields.varint()?, fields.varint()?, fields.varint()?) {
            (1, FEATURE_LEVEL, 0) => {
                let name = fields.text()?;
                self.features.insert(name, u16::from_be_bytes(fields.fixed()?));
            }
            (1, USER_SCRAM_CREDENTIAL, 0) => {
                let user = fields.user()?;
                // As in Kafka's metadata log, the later record wins.
                self.users
                    .retain(|other| other.name != user.name || other.mechanism != user.mechanism);
                self.users.push(user);
            }
            (_, kind, version) => bail!("metadata records of type {kind} and version {version} aren't supported"),
        }
        Ok(())
    }
}

/// The unread bytes of a metadata record, in the flexible encoding of Kafka's protocol (KIP-482).
struct Fields<'a>(&'a [u8]);

impl<'a> Fields<'a> {
    fn take(&mut self, length: usize) -> Result<&'a [u8]> {
        let (taken, rest) = self.0.split_at_checked(length).context("a record is too short")?;
        self.0 = rest;
        Ok(taken)
    }

    fn fixed<const N: usize>(&mut self) -> Result<[u8; N]> {
        Ok(self.take(N)?.try_into()?)
    }

    fn varint(&mut self) -> Result<usize> {
        let mut number = 0;
        for shift in [0, 7, 14, 21] {
            let [byte] = self.fixed()?;
            number |= usize::from(byte & 0x7f) << shift;
            if byte < 0x80 {
                return Ok(number);
            }
        }
        bail!("a record has too large a number")
    }

    fn bytes(&mut self) -> Result<Vec<u8>> {
        let length = self.varint()?.checked_sub(1).context("a record has a null field")?;
        Ok(self.take(length)?.to_vec())
    }

    fn text(&mut self) -> Result<String> {
        String::from_utf8(self.bytes()?).context("a name isn't UTF-8")
    }

    fn user(&mut self) -> Result<FirstUser> {
        let name = self.text()?;
        let [code] = self.fixed()?;
        let mechanism = ScramMechanism::from_code(code.into()).context("a user has an unknown SCRAM mechanism")?;
        let keys = ScramCredential {
            salt: self.bytes()?,
            stored_key: self.bytes()?,
            server_key: self.bytes()?,
            iterations: u32::from_be_bytes(self.fixed()?),
        };
        let (least, most) = sasl::scram::ITERATIONS.into_inner();
        ensure!(
            (least..=most).contains(&keys.iterations),
            "the iterations of the user {name:?} must be between {least} and {most}"
        );
        Ok(FirstUser {
            name,
            mechanism,
            password: FirstPassword::Derived(keys),
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Written by `format --standalone -S SCRAM-SHA-256=[name=admin,password=admin-secret]`. With 4.3.1, the command
    /// also had `-S SCRAM-SHA-512=[name=zoë,password=other,iterations=8192] -f group.version=0 -f transaction.version=1`.
    const BOOTSTRAP_43: &[u8] = include_bytes!("testdata/kafka-4.3.1-bootstrap.checkpoint");
    const SNAPSHOT_43: &[u8] = include_bytes!("testdata/kafka-4.3.1-snapshot.checkpoint");
    const SNAPSHOT_44: &[u8] = include_bytes!("testdata/kafka-4.4.0-snapshot.checkpoint");

    fn directory(files: &[&[u8]]) -> tempfile::TempDir {
        let folder = tempfile::tempdir().unwrap();
        std::fs::create_dir(folder.path().join("__cluster_metadata-0")).unwrap();
        for (name, bytes) in FILES.iter().zip(files) {
            std::fs::write(folder.path().join(name), bytes).unwrap();
        }
        folder
    }

    fn is(user: &FirstUser, entry: &str) -> bool {
        let (keys, expected) = (user.credential(&[]), FirstUser::parse_list(entry).unwrap().remove(0));
        user.name == expected.name && user.mechanism == expected.mechanism && keys == expected.credential(&keys.salt)
    }

    #[test]
    fn users_and_features_are_read_from_the_files_of_both_releases() {
        let admin = "SCRAM-SHA-256=[name=admin,password=admin-secret]";
        let folder = directory(&[SNAPSHOT_43, BOOTSTRAP_43]);
        let found = KafkaFormat::read(folder.path()).unwrap().unwrap();
        assert_eq!(found.users.len(), 2);
        assert!(is(&found.users[0], admin));
        assert!(is(
            &found.users[1],
            "SCRAM-SHA-512=[name=zoë,password=other,iterations=8192]"
        ));
        assert_eq!(found.features["transaction.version"], 1);
        assert!(!found.features.contains_key("group.version"));
        KafkaFormat::remove(folder.path()).unwrap();
        assert_eq!(KafkaFormat::read(folder.path()).unwrap(), None);

        let found = KafkaFormat::read(directory(&[SNAPSHOT_44]).path()).unwrap().unwrap();
        assert!(is(&found.users[0], admin));
        assert_eq!(found.features["group.version"], 1);
    }

    #[test]
    fn damage_never_drops_or_changes_a_user_silently() {
        let whole = KafkaFormat::parse(BOOTSTRAP_43.to_vec()).unwrap();
        for at in 0..BOOTSTRAP_43.len() {
            assert!(KafkaFormat::parse(BOOTSTRAP_43[..at].to_vec()).is_err(), "cut at {at}");
            let mut changed = BOOTSTRAP_43.to_vec();
            changed[at] ^= 0x10;
            // The checksum doesn't cover a batch's offset and epoch, which aren't used.
            assert!(
                KafkaFormat::parse(changed).ok().is_none_or(|found| found == whole),
                "{at}"
            );
        }
        let folder = directory(&[SNAPSHOT_43, &BOOTSTRAP_43[..300]]);
        let error = KafkaFormat::read(folder.path()).unwrap_err().to_string();
        assert!(error.contains("bootstrap.checkpoint"), "{error}");
    }
}
