//! AES with HMAC-SHA1 (RFC 3961, RFC 3962) and with HMAC-SHA2 (RFC 8009), built from the primitives of libraries.

use std::fmt;

use aes::cipher::{Block, BlockCipherDecrypt, BlockCipherEncrypt, InnerIvInit as _};
use aes::{Aes128, Aes256};
use cts::{CbcCs3, Decrypt as _, Encrypt as _};
use hmac::{Hmac, KeyInit, Mac};
use sha1::Sha1;
use sha2::{Sha256, Sha384};
use subtle::ConstantTimeEq as _;

use crate::MessageError::{self, Malformed};
use crate::Random;
use crate::error::CUT;

const BLOCK_BYTES: usize = 16;
/// The last byte of the constants from which the keys for checksums, encryption and integrity are derived.
const CHECKSUM: u8 = 0x99;
const ENCRYPTION: u8 = 0xaa;
const INTEGRITY: u8 = 0x55;

/// A supported encryption type, with its number in messages.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Cipher {
    /// `aes128-cts-hmac-sha1-96`
    Aes128Sha1 = 17,
    /// `aes256-cts-hmac-sha1-96`
    Aes256Sha1 = 18,
    /// `aes128-cts-hmac-sha256-128`
    Aes128Sha2 = 19,
    /// `aes256-cts-hmac-sha384-192`
    Aes256Sha2 = 20,
}

/// The number of any encryption type. It is displayed by its name.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct CipherNumber(pub u32);

/// A key with its cipher.
#[derive(Clone, PartialEq, Eq)]
pub struct Key {
    cipher: Cipher,
    /// A key of AES-128 fills only the first half.
    bytes: [u8; 32],
}

#[derive(Clone, Copy)]
pub(crate) enum Direction {
    Encrypt,
    Decrypt,
}

impl Cipher {
    /// All ciphers, the preferred one first.
    pub const ALL: [Self; 4] = [Self::Aes256Sha2, Self::Aes256Sha1, Self::Aes128Sha2, Self::Aes128Sha1];

    pub(crate) fn of(number: u32) -> Result<Self, MessageError> {
        let found = Self::ALL.into_iter().find(|cipher| *cipher as u32 == number);
        found.ok_or(MessageError::WeakCipher(CipherNumber(number)))
    }

    pub(crate) fn number(self) -> CipherNumber {
        CipherNumber(self as u32)
    }

    pub(crate) fn checksum_type(self) -> u32 {
        match self {
            Self::Aes128Sha1 => 15,
            Self::Aes256Sha1 => 16,
            Self::Aes128Sha2 | Self::Aes256Sha2 => self as u32,
        }
    }

    pub(crate) fn checksum_bytes(self) -> usize {
        match self {
            Self::Aes128Sha1 | Self::Aes256Sha1 => 12,
            Self::Aes128Sha2 => 16,
            Self::Aes256Sha2 => 24,
        }
    }

    fn key_bytes(self) -> usize {
        match self {
            Self::Aes128Sha1 | Self::Aes128Sha2 => 16,
            Self::Aes256Sha1 | Self::Aes256Sha2 => 32,
        }
    }

    fn has_sha1(self) -> bool {
        matches!(self, Self::Aes128Sha1 | Self::Aes256Sha1)
    }

    /// The first `length` bytes of the HMAC of the joined `parts`.
    fn hmac(self, key: &[u8], parts: &[&[u8]], length: usize) -> Vec<u8> {
        #[expect(clippy::expect_used, reason = "HMAC accepts keys of every length")]
        fn of<M: Mac + KeyInit>(key: &[u8], parts: &[&[u8]]) -> Vec<u8> {
            let keyed = M::new_from_slice(key).expect("any key length");
            let all = parts.iter().fold(keyed, |mac, part| mac.chain_update(part));
            all.finalize().into_bytes().to_vec()
        }
        let mut mac = match self {
            Self::Aes128Sha1 | Self::Aes256Sha1 => of::<Hmac<Sha1>>(key, parts),
            Self::Aes128Sha2 => of::<Hmac<Sha256>>(key, parts),
            Self::Aes256Sha2 => of::<Hmac<Sha384>>(key, parts),
        };
        mac.truncate(length);
        mac
    }
}

impl fmt::Display for CipherNumber {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self.0 {
            1..=3 => "des",
            16 => "des3-cbc-sha1",
            17 => "aes128-cts-hmac-sha1-96",
            18 => "aes256-cts-hmac-sha1-96",
            19 => "aes128-cts-hmac-sha256-128",
            20 => "aes256-cts-hmac-sha384-192",
            23 | 24 => "rc4-hmac",
            25 | 26 => "camellia",
            other => return write!(f, "number {}", other.cast_signed()),
        })
    }
}

impl Key {
    pub(crate) fn new(cipher: Cipher, bytes: &[u8]) -> Result<Self, MessageError> {
        if bytes.len() != cipher.key_bytes() {
            return Err(Malformed("a key has the wrong length"));
        }
        Ok(Self::padded(cipher, bytes))
    }

    pub(crate) fn random(cipher: Cipher, random: Random<'_>) -> Self {
        let mut bytes = vec![0; cipher.key_bytes()];
        random(&mut bytes);
        Self::padded(cipher, &bytes)
    }

    fn padded(cipher: Cipher, bytes: &[u8]) -> Self {
        let bytes = std::array::from_fn(|at| bytes.get(at).copied().unwrap_or(0));
        Self { cipher, bytes }
    }

    pub(crate) fn cipher(&self) -> Cipher {
        self.cipher
    }

    pub(crate) fn expose(&self) -> &[u8] {
        &self.bytes[..self.cipher.key_bytes()]
    }

    /// Encrypts `plain` after a random block, and appends a checksum. `usage` separates the kinds of messages.
    pub(crate) fn encrypt(&self, usage: u32, plain: &[u8], random: Random<'_>) -> Vec<u8> {
        let mut confounder = [0; BLOCK_BYTES];
        random(&mut confounder);
        let clear = [&confounder, plain].concat();
        let mut encrypted = clear.clone();
        self.encryption_key(usage).apply(Direction::Encrypt, &mut encrypted);
        encrypted.extend(self.integrity(usage, &clear, &encrypted));
        encrypted
    }

    pub(crate) fn decrypt(&self, usage: u32, message: &[u8]) -> Result<Vec<u8>, MessageError> {
        let length = message.len().checked_sub(self.cipher.checksum_bytes());
        let (encrypted, checksum) = message.split_at(length.filter(|length| *length >= BLOCK_BYTES).ok_or(CUT)?);
        let mut clear = encrypted.to_vec();
        self.encryption_key(usage).apply(Direction::Decrypt, &mut clear);
        same(&self.integrity(usage, &clear, encrypted), checksum)?;
        Ok(clear.split_off(BLOCK_BYTES))
    }

    pub(crate) fn checksum(&self, usage: u32, parts: &[&[u8]]) -> Vec<u8> {
        let key = self.derive(usage, CHECKSUM);
        self.cipher.hmac(&key, parts, self.cipher.checksum_bytes())
    }

    /// RFC 3961 authenticates the clear text. RFC 8009 authenticates the initial vector and the encrypted text.
    fn integrity(&self, usage: u32, clear: &[u8], encrypted: &[u8]) -> Vec<u8> {
        let (key, length) = (self.derive(usage, INTEGRITY), self.cipher.checksum_bytes());
        if self.cipher.has_sha1() {
            self.cipher.hmac(&key, &[clear], length)
        } else {
            self.cipher.hmac(&key, &[&[0; BLOCK_BYTES], encrypted], length)
        }
    }

    fn encryption_key(&self, usage: u32) -> Self {
        Self::padded(self.cipher, &self.derive(usage, ENCRYPTION))
    }

    fn derive(&self, usage: u32, purpose: u8) -> Vec<u8> {
        let label = [usage.to_be_bytes().as_slice(), &[purpose]].concat();
        if self.cipher.has_sha1() {
            return self.derive_by_aes(&label);
        }
        let length = match purpose {
            ENCRYPTION => self.cipher.key_bytes(),
            _ => self.cipher.checksum_bytes(),
        };
        let (counter, bits) = (1_u32.to_be_bytes(), (8 * length as u32).to_be_bytes());
        self.cipher
            .hmac(self.expose(), &[&counter, &label, &[0], &bits], length)
    }

    /// The function DK of RFC 3961.
    pub(crate) fn derive_by_aes(&self, label: &[u8]) -> Vec<u8> {
        let (mut block, mut derived) = (fold(label), Vec::new());
        while derived.len() < self.cipher.key_bytes() {
            self.apply(Direction::Encrypt, &mut block);
            derived.extend(block);
        }
        derived
    }

    /// AES in CBC mode with ciphertext stealing, and an initial vector of zeroes. `data` has at least one block.
    pub(crate) fn apply(&self, direction: Direction, data: &mut [u8]) {
        #[expect(clippy::expect_used, reason = "the lengths of the key and of the data were checked")]
        fn with<C: KeyInit + BlockCipherEncrypt + BlockCipherDecrypt>(
            key: &[u8],
            direction: Direction,
            data: &mut [u8],
        ) {
            let (cipher, zeroes) = (C::new_from_slice(key).expect("a whole key"), Block::<C>::default());
            // The crate `cts` would encrypt a single block twice.
            match (<&mut Block<C>>::try_from(&mut *data), direction) {
                (Ok(block), Direction::Encrypt) => cipher.encrypt_block(block),
                (Ok(block), Direction::Decrypt) => cipher.decrypt_block(block),
                (Err(_), Direction::Encrypt) => CbcCs3::inner_iv_init(cipher, &zeroes).encrypt(data).expect("a block"),
                (Err(_), Direction::Decrypt) => CbcCs3::inner_iv_init(cipher, &zeroes).decrypt(data).expect("a block"),
            }
        }
        match self.cipher {
            Cipher::Aes128Sha1 | Cipher::Aes128Sha2 => with::<Aes128>(self.expose(), direction, data),
            Cipher::Aes256Sha1 | Cipher::Aes256Sha2 => with::<Aes256>(self.expose(), direction, data),
        }
    }
}

impl fmt::Debug for Key {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "[hidden {:?}]", self.cipher)
    }
}

/// Compares two checksums in constant time.
pub(crate) fn same(expected: &[u8], found: &[u8]) -> Result<(), MessageError> {
    bool::from(expected.ct_eq(found))
        .then_some(())
        .ok_or(MessageError::WrongKey)
}

/// The 128-fold of RFC 3961. It repeats the label, each copy rotated by 13 more bits, until the copies end with a whole
/// block. Then it adds the blocks with end-around carry.
pub(crate) fn fold(label: &[u8]) -> [u8; BLOCK_BYTES] {
    let bits = label.len() * 8;
    let (mut sum, mut block, mut at) = (0_u128, 0_u128, 0);
    while at == 0 || at % bits != 0 || at % 128 != 0 {
        let from = (at + bits - 13 * (at / bits) % bits) % bits;
        block = (block << 1) | u128::from((label[from / 8] >> (7 - from % 8)) & 1);
        at += 1;
        if at % 128 == 0 {
            let (added, carries) = sum.overflowing_add(block);
            sum = added + u128::from(carries);
        }
    }
    sum.to_be_bytes()
}
