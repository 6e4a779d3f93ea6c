//! Decrypts keys and certificates with a password: by PBES2 (RFC 8018), or by the older ciphers of PKCS12 (RFC 7292,
//! appendix C).

use cbc::cipher::block_padding::Pkcs7;
use cbc::cipher::{BlockCipherDecrypt, BlockModeDecrypt as _, KeyInit, KeyIvInit as _};
use des::{TdesEde2, TdesEde3};
use pkcs8::der::Decode as _;
use pkcs8::pkcs5::EncryptionScheme;
use pkcs8::{AlgorithmIdentifierRef, PrivateKeyInfoRef};
use pkcs12::kdf::{Pkcs12KeyType, derive_key_utf8};
use pkcs12::pbe_params::Pkcs12PbeParams;
use rc2::Rc2;
use sha1::Sha1;

use super::ber::Value;

/// The most rounds that derive a key for the older ciphers, as in Java.
const MAX_ROUNDS: i32 = 5_000_000;
const BLOCK_BYTES: usize = 8;

/// Decrypts an encrypted PKCS#8 key. `None` if the password is wrong, or the cipher isn't supported.
pub(super) fn decrypt_key(encrypted: Value<'_>, password: &str) -> Option<Vec<u8>> {
    let [cipher, text] = encrypted.items()?[..] else {
        return None;
    };
    let key = Value::first(&decrypt(&cipher.to_der()?, &text.octets()?, password)?)?.to_der()?;
    // One wrong password in 256 yields a valid padding.
    PrivateKeyInfoRef::try_from(key.as_slice()).is_ok().then_some(key)
}

/// Decrypts `text`. `cipher` names the algorithm and its parameters, in DER.
pub(super) fn decrypt(cipher: &[u8], text: &[u8], password: &str) -> Option<Vec<u8>> {
    let algorithm = AlgorithmIdentifierRef::from_der(cipher).ok()?;
    match algorithm.oid.to_string().as_str() {
        "1.2.840.113549.1.12.1.3" => decrypt_older::<TdesEde3>(algorithm, 24, text, password),
        "1.2.840.113549.1.12.1.4" => decrypt_older::<TdesEde2>(algorithm, 16, text, password),
        "1.2.840.113549.1.12.1.5" => decrypt_older::<Rc2>(algorithm, 16, text, password),
        "1.2.840.113549.1.12.1.6" => decrypt_older::<Rc2>(algorithm, 5, text, password),
        _ => EncryptionScheme::try_from(algorithm).ok()?.decrypt(password, text).ok(),
    }
}

fn decrypt_older<Cipher: KeyInit + BlockCipherDecrypt>(
    algorithm: AlgorithmIdentifierRef<'_>,
    key_bytes: usize,
    text: &[u8],
    password: &str,
) -> Option<Vec<u8>> {
    let Pkcs12PbeParams { salt, iterations } = algorithm.parameters?.decode_as().ok()?;
    if !(1..=MAX_ROUNDS).contains(&iterations) {
        return None;
    }
    let derive = |kind, bytes| derive_key_utf8::<Sha1>(password, salt.as_bytes(), kind, iterations, bytes).ok();
    let key = derive(Pkcs12KeyType::EncryptionKey, key_bytes)?;
    let decryptor = cbc::Decryptor::<Cipher>::new_from_slices(&key, &derive(Pkcs12KeyType::Iv, BLOCK_BYTES)?);
    decryptor.ok()?.decrypt_padded_vec::<Pkcs7>(text).ok()
}
