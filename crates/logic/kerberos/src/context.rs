//! The end of a login: the server offers security layers, and the client chooses one (RFC 4752, 3.1). Kafka has only
//! the layer "none", so both send the same four bytes, in a wrap token (RFC 4121, 4.2.6.2).

use crate::Key;
use crate::MessageError::{self, Malformed};
use crate::cipher::same;
use crate::error::CUT;
use crate::messages::usage;

const NO_LAYER: u8 = 1;
const WRAP_TOKEN: [u8; 2] = [5, 4];
const FROM_ACCEPTOR: u8 = 1;
const SEALED: u8 = 2;
const ACCEPTOR_KEY: u8 = 4;

/// What one side knows after the authenticator was accepted.
#[derive(Debug)]
pub struct Context {
    pub(crate) key: Key,
    pub(crate) is_acceptor: bool,
    /// Whether the server chose `key`.
    pub(crate) has_acceptor_key: bool,
    pub(crate) sequence: u32,
}

impl Context {
    /// The server's offer, or the client's choice.
    #[must_use]
    pub fn no_security_layer(&self) -> Vec<u8> {
        let payload = [NO_LAYER, 0, 0, 0];
        let flags = u8::from(self.is_acceptor) * FROM_ACCEPTOR + u8::from(self.has_acceptor_key) * ACCEPTOR_KEY;
        let header = |checksum_bytes: u8| {
            let sequence = u64::from(self.sequence).to_be_bytes();
            [
                WRAP_TOKEN.as_slice(),
                &[flags, 0xff, 0, checksum_bytes, 0, 0],
                &sequence,
            ]
            .concat()
        };
        let checksum = self.key.checksum(usage_of(self.is_acceptor), &[&payload, &header(0)]);
        [header(checksum.len() as u8).as_slice(), &payload, &checksum].concat()
    }

    /// Checks the peer's offer or choice. As in Kafka, an authorization id in the choice is ignored: kafka-python puts
    /// the service's name there.
    ///
    /// # Errors
    /// The peer didn't make the token with this login's key, or needs a security layer.
    pub fn check_peer(&self, token: &[u8]) -> Result<(), MessageError> {
        match *self.payload(token)?.as_slice() {
            [NO_LAYER, _, _, _, ..] => Ok(()),
            [offered, _, _, _] if !self.is_acceptor && offered & NO_LAYER != 0 => Ok(()),
            _ => Err(Malformed("the peer needs a security layer, which Kafka doesn't have")),
        }
    }

    /// The sequence number isn't checked. Each side sends one token, and some clients number it 0.
    fn payload(&self, token: &[u8]) -> Result<Vec<u8>, MessageError> {
        let (header, body) = token.split_first_chunk::<16>().ok_or(CUT)?;
        let (mut header, mut body) = (*header, body.to_vec());
        let [
            id @ ..,
            flags,
            _,
            extra_high,
            extra_low,
            rotation_high,
            rotation_low,
            _,
            _,
            _,
            _,
            _,
            _,
            _,
            _,
        ] = header;
        if id != WRAP_TOKEN || (flags & FROM_ACCEPTOR != 0) == self.is_acceptor {
            return Err(Malformed("it isn't a wrap token of the peer"));
        }
        let extra = usize::from(u16::from_be_bytes([extra_high, extra_low]));
        let rotation = usize::from(u16::from_be_bytes([rotation_high, rotation_low]));
        let rotation = rotation.checked_rem(body.len()).ok_or(CUT)?;
        body.rotate_left(rotation);
        let usage = usage_of(!self.is_acceptor);
        if flags & SEALED != 0 {
            header[6..8].fill(0);
            let clear = self.key.decrypt(usage, &body)?;
            let padded = clear.strip_suffix(&header).ok_or(MessageError::WrongKey)?;
            return Ok(padded[..padded.len().checked_sub(extra).ok_or(CUT)?].to_vec());
        }
        header[4..8].fill(0);
        let checksum = body.split_off(body.len().checked_sub(extra).ok_or(CUT)?);
        same(&self.key.checksum(usage, &[&body, &header]), &checksum)?;
        Ok(body)
    }
}

fn usage_of(is_acceptor: bool) -> u32 {
    if is_acceptor {
        usage::ACCEPTOR_WRAP
    } else {
        usage::INITIATOR_WRAP
    }
}
