//! Keytabs in the format 0x0502, which MIT, Heimdal, Java and `ktpass` write.

use std::cmp::Reverse;
use std::collections::BTreeSet;
use std::fmt;

use bytes::{Buf as _, BufMut as _};
use thiserror::Error;

use crate::MessageError::{self, Malformed};
use crate::error::CUT;
use crate::{Cipher, CipherNumber, Key, Krb5Conf, Principal};

const MAGIC: &[u8] = &[5, 2];
/// Older keys are ignored, because a login may try each key of its cipher.
const KEYS_MAX: usize = 32;
/// How many other entries an error lists.
const LISTED_MAX: usize = 8;

/// The usable keys of one principal. There is at least one.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Keys {
    principal: Principal,
    /// The highest version comes first.
    keys: Vec<Versioned>,
}

#[derive(Debug, Clone, PartialEq, Eq)]
struct Versioned {
    version: u32,
    key: Key,
}

struct Entry<'a> {
    principal: Principal,
    version: u32,
    cipher: u32,
    key: &'a [u8],
}

/// Why a keytab can't be used.
#[derive(Debug, Clone, PartialEq, Eq, Error)]
pub enum KeytabError {
    /// The file isn't a whole keytab.
    #[error(transparent)]
    Message(#[from] MessageError),
    /// The keytab lacks the principal, or has only weak or excluded keys for it.
    #[error("the keytab has no permitted AES key of {principal}. It has: {found}")]
    NoKey {
        /// The configured principal.
        principal: Principal,
        /// The names and ciphers of the first entries.
        found: String,
    },
}

impl Keys {
    /// Takes the keys of `principal` from a keytab.
    ///
    /// # Errors
    /// See [`KeytabError`].
    pub fn read(keytab: &[u8], principal: &Principal, conf: &Krb5Conf) -> Result<Self, KeytabError> {
        let mut rest = keytab.strip_prefix(MAGIC).ok_or(Malformed("it isn't a keytab"))?;
        let (mut keys, mut others) = (Vec::new(), BTreeSet::new());
        while let Some(entry) = next_entry(&mut rest)? {
            match conf.permit(entry.cipher) {
                Ok(cipher) if entry.principal == *principal => keys.push(Versioned {
                    version: entry.version,
                    key: Key::new(cipher, entry.key)?,
                }),
                _ if others.len() == LISTED_MAX => {}
                Ok(_) => drop(others.insert(entry.principal.to_string())),
                Err(_) => drop(others.insert(format!("{} ({})", entry.principal, CipherNumber(entry.cipher)))),
            }
        }
        let principal = principal.clone();
        if keys.is_empty() {
            let found = Vec::from_iter(others).join(", ");
            let found = if found.is_empty() { "nothing".to_owned() } else { found };
            return Err(KeytabError::NoKey { principal, found });
        }
        let preference = |key: &Key| Cipher::ALL.iter().position(|cipher| *cipher == key.cipher());
        keys.sort_by_key(|it| (Reverse(it.version), preference(&it.key)));
        keys.truncate(KEYS_MAX);
        Ok(Self { principal, keys })
    }

    /// The owner of the keys.
    #[must_use]
    pub fn principal(&self) -> &Principal {
        &self.principal
    }

    /// A keytab with only these keys.
    #[must_use]
    pub fn to_keytab(&self) -> Vec<u8> {
        let counted = |bytes: &[u8]| [&(bytes.len() as u16).to_be_bytes(), bytes].concat();
        let mut keytab = MAGIC.to_vec();
        for Versioned { version, key } in &self.keys {
            let mut entry = Vec::new();
            entry.put_u16(self.principal.components.len() as u16);
            entry.extend(counted(self.principal.realm.as_bytes()));
            entry.extend(self.principal.components.iter().flat_map(|it| counted(it.as_bytes())));
            // The name's type, and the time of the export.
            entry.extend([0, 0, 0, 1, 0, 0, 0, 0]);
            entry.put_u8(*version as u8);
            entry.put_u16(key.cipher() as u16);
            entry.extend(counted(key.expose()));
            entry.put_u32(*version);
            keytab.put_u32(entry.len() as u32);
            keytab.extend(entry);
        }
        keytab
    }

    pub(crate) fn all(&self) -> impl Iterator<Item = &Key> {
        self.keys.iter().map(|it| &it.key)
    }

    pub(crate) fn newest(&self) -> impl Iterator<Item = &Key> {
        let newest = self.keys.chunk_by(|one, next| one.version == next.version).take(1);
        newest.flatten().map(|it| &it.key)
    }

    pub(crate) fn has(&self, version: u32, cipher: Cipher) -> bool {
        let mut keys = self.keys.iter();
        keys.any(|it| it.version == version && it.key.cipher() == cipher)
    }
}

impl fmt::Display for Keys {
    /// Lists the versions and ciphers.
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let described = |it: &Versioned| format!("version {} ({})", it.version, it.key.cipher().number());
        f.write_str(&Vec::from_iter(self.keys.iter().map(described)).join(", "))
    }
}

/// A negative size marks a deleted entry, and 0 marks the end.
fn next_entry<'a>(rest: &mut &'a [u8]) -> Result<Option<Entry<'a>>, MessageError> {
    while !rest.is_empty() {
        let size = rest.try_get_i32()?;
        let record = rest.split_off(..size.unsigned_abs() as usize).ok_or(CUT)?;
        match size {
            0 => break,
            1.. => return entry(record).map(Some),
            _ => {}
        }
    }
    Ok(None)
}

fn entry<'a>(mut record: &'a [u8]) -> Result<Entry<'a>, MessageError> {
    let counted = |record: &mut &'a [u8]| -> Result<&'a [u8], MessageError> {
        let length = usize::from(record.try_get_u16()?);
        record.split_off(..length).ok_or(CUT)
    };
    let text = |record: &mut &'a [u8]| counted(record).map(|it| String::from_utf8_lossy(it).into_owned());
    let (count, realm) = (record.try_get_u16()?, text(&mut record)?);
    let components = (0..count).map(|_| text(&mut record)).collect::<Result<_, _>>()?;
    let _type_and_time = record.try_get_u64()?;
    let (short_version, cipher) = (record.try_get_u8()?, record.try_get_i16()?);
    let key = counted(&mut record)?;
    let version = record.try_get_u32().ok().filter(|version| *version != 0);
    Ok(Entry {
        principal: Principal { components, realm },
        version: version.unwrap_or(short_version.into()),
        cipher: i32::from(cipher).cast_unsigned(),
        key,
    })
}
