//! Encrypts and decrypts one TLS record: RFC 8446 section 5 for TLS 1.3, RFC 5288 and RFC 7905 for TLS 1.2.

use std::io;
use std::ops::Range;

use rustls::{ConnectionTrafficSecrets, ContentType, InvalidMessage, ProtocolVersion};

use super::aead::{Algorithm, Key, NONCE, TAG};

pub(super) const MAX_PLAINTEXT: usize = 1 << 14;
pub(super) const MAX_RECORD: usize = HEADER + MAX_PLAINTEXT + 256;
/// The size of a TLS record's header: type, version and length.
const HEADER: usize = 5;

/// The length of the first TLS record with its header, or `None` if it is incomplete.
pub(crate) fn whole_record(bytes: &[u8]) -> Result<Option<usize>, InvalidMessage> {
    let Some(&[kind, _, _, high, low]) = bytes.first_chunk() else {
        return Ok(None);
    };
    let length = HEADER + usize::from(u16::from_be_bytes([high, low]));
    if matches!(ContentType::from(kind), ContentType::Unknown(_)) {
        Err(InvalidMessage::InvalidContentType)
    } else if length > MAX_RECORD {
        Err(InvalidMessage::MessageTooLarge)
    } else {
        Ok((length <= bytes.len()).then_some(length))
    }
}

/// The cipher for one direction of a connection. Each TLS record takes the next sequence number, so no nonce repeats.
pub(super) struct Cipher {
    key: Key,
    iv: [u8; NONCE],
    sequence: u64,
    pub(super) is_tls13: bool,
    /// How many bytes from the end of the nonce are sent in each TLS record. It is 0 except for AES-GCM in TLS 1.2.
    explicit_nonce: usize,
}

impl Cipher {
    pub(super) fn new(
        version: ProtocolVersion,
        (sequence, secrets): (u64, ConnectionTrafficSecrets),
    ) -> io::Result<Self> {
        let is_tls13 = version == ProtocolVersion::TLSv1_3;
        let (algorithm, key, iv, explicit_nonce) = match secrets {
            ConnectionTrafficSecrets::Aes128Gcm { key, iv } => (Algorithm::Aes128Gcm, key, iv, 8),
            ConnectionTrafficSecrets::Aes256Gcm { key, iv } => (Algorithm::Aes256Gcm, key, iv, 8),
            ConnectionTrafficSecrets::Chacha20Poly1305 { key, iv } => (Algorithm::ChaCha20Poly1305, key, iv, 0),
            _ => return Err(io::Error::other("the TLS cipher isn't supported")),
        };
        Ok(Self {
            key: Key::new(algorithm, key.as_ref()).ok_or_else(|| io::Error::other("the TLS key has a wrong length"))?,
            iv: iv.as_ref().try_into().map_err(io::Error::other)?,
            sequence,
            is_tls13,
            explicit_nonce: if is_tls13 { 0 } else { explicit_nonce },
        })
    }

    /// Encrypts at most [`MAX_PLAINTEXT`] bytes as one TLS record, and appends it to `out`.
    pub(super) fn seal(&mut self, kind: ContentType, plaintext: &[u8], out: &mut Vec<u8>) -> io::Result<()> {
        let (sequence, nonce) = self
            .next_nonce()
            .ok_or_else(|| io::Error::other("the TLS sequence numbers are used up"))?;
        let sealed = if self.is_tls13 {
            let header = header(ContentType::ApplicationData, plaintext.len() + 1 + TAG);
            out.extend_from_slice(&header);
            self.key.seal(nonce, &header, plaintext, &[kind.into()], out)
        } else {
            out.extend_from_slice(&header(kind, self.explicit_nonce + plaintext.len() + TAG));
            out.extend_from_slice(&nonce[NONCE - self.explicit_nonce..]);
            self.key
                .seal(nonce, &tls12_aad(sequence, kind, plaintext.len()), plaintext, &[], out)
        };
        sealed.ok_or_else(|| io::Error::other("can't encrypt a TLS record"))
    }

    /// Decrypts a whole TLS record in place, and returns its type and the position of its content. `None` if the record
    /// is malformed, tampered with, or out of sequence.
    pub(super) fn open(&mut self, record: &mut [u8]) -> Option<(ContentType, Range<usize>)> {
        let (sequence, mut nonce) = self.next_nonce()?;
        let (&mut received, body) = record.split_first_chunk_mut::<HEADER>()?;
        let outer_kind = if self.is_tls13 {
            ContentType::ApplicationData
        } else {
            received[0].into()
        };
        if received != header(outer_kind, body.len()) {
            return None;
        }
        let (explicit, body) = body.split_at_mut_checked(self.explicit_nonce)?;
        nonce[NONCE - self.explicit_nonce..].copy_from_slice(explicit);
        let (kind, length) = if self.is_tls13 {
            // The content is followed by its type and by zeros as padding.
            let padded = self.key.open(nonce, &received, body)?;
            let length = padded.iter().rposition(|&byte| byte != 0)?;
            (padded[length].into(), length)
        } else {
            let aad = tls12_aad(sequence, outer_kind, body.len().checked_sub(TAG)?);
            (outer_kind, self.key.open(nonce, &aad, body)?.len())
        };
        let start = HEADER + self.explicit_nonce;
        (length <= MAX_PLAINTEXT).then_some((kind, start..start + length))
    }

    fn next_nonce(&mut self) -> Option<(u64, [u8; NONCE])> {
        let sequence = self.sequence;
        self.sequence = sequence.checked_add(1)?;
        let mut nonce = self.iv;
        for (byte, mask) in nonce[NONCE - 8..].iter_mut().zip(sequence.to_be_bytes()) {
            *byte ^= mask;
        }
        Some((sequence, nonce))
    }
}

/// Builds a TLS record's header. Its version is always TLS 1.2, as TLS 1.3 also requires.
fn header(kind: ContentType, length: usize) -> [u8; HEADER] {
    let [.., high, low] = length.to_be_bytes();
    [kind.into(), 3, 3, high, low]
}

fn tls12_aad(sequence: u64, kind: ContentType, length: usize) -> [u8; 8 + HEADER] {
    let mut aad = [0; 8 + HEADER];
    aad[..8].copy_from_slice(&sequence.to_be_bytes());
    aad[8..].copy_from_slice(&header(kind, length));
    aad
}
