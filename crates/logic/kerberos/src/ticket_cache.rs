//! The file in which `kinit` stores tickets, in the formats 0x0503 and 0x0504.

use bytes::Buf as _;

use crate::MessageError::{self, Malformed};
use crate::error::CUT;
use crate::{Key, Krb5Conf, Principal, Ticket};

/// The realm of entries that hold settings instead of tickets.
const SETTINGS_REALM: &str = "X-CACHECONF:";

/// The content of a ticket cache.
#[derive(Debug)]
pub struct TicketCache {
    /// The user who ran `kinit`.
    pub client: Principal,
    /// The user's tickets with a permitted session key, including expired ones.
    pub tickets: Vec<Ticket>,
    /// Why a ticket was left out.
    pub unusable: Option<MessageError>,
}

impl TicketCache {
    /// Reads the file's content.
    ///
    /// # Errors
    /// It isn't a whole ticket cache.
    pub fn read(mut file: &[u8], conf: &Krb5Conf) -> Result<Self, MessageError> {
        let rest = &mut file;
        let is_old = match rest.try_get_u16()? {
            0x0503 => true,
            0x0504 => false,
            _ => return Err(Malformed("it isn't a ticket cache")),
        };
        let header_bytes = if is_old { 0 } else { rest.try_get_u16()? };
        skip(rest, header_bytes.into())?;
        let mut cache = Self {
            client: principal(rest)?,
            tickets: Vec::new(),
            unusable: None,
        };
        while !rest.is_empty() {
            let (client, server, cipher) = (principal(rest)?, principal(rest)?, rest.try_get_i16()?);
            // The old format has the cipher twice.
            skip(rest, if is_old { 2 } else { 0 })?;
            let key = counted(rest)?;
            // The times of the login and of the ticket's start.
            skip(rest, 8)?;
            let end_s = rest.try_get_u32()?.into();
            // The end of renewals, whether the ticket is for another user, and the flags.
            skip(rest, 9)?;
            for _addresses_and_authorization_data in 0..2 {
                for _ in 0..rest.try_get_u32()? {
                    skip(rest, 2)?;
                    counted(rest)?;
                }
            }
            let (encoded, _second_ticket) = (counted(rest)?.to_vec(), counted(rest)?);
            if client != cache.client || server.realm == SETTINGS_REALM {
                continue;
            }
            let cipher = conf.permit(i32::from(cipher).cast_unsigned());
            match cipher.and_then(|cipher| Key::new(cipher, key)) {
                Ok(key) => cache.tickets.push(Ticket {
                    client,
                    server,
                    end_s,
                    key,
                    encoded,
                }),
                Err(error) => cache.unusable = Some(error),
            }
        }
        Ok(cache)
    }
}

fn skip(rest: &mut &[u8], length: usize) -> Result<(), MessageError> {
    rest.split_off(..length).map(drop).ok_or(CUT)
}

fn counted<'a>(rest: &mut &'a [u8]) -> Result<&'a [u8], MessageError> {
    let length = rest.try_get_u32()? as usize;
    rest.split_off(..length).ok_or(CUT)
}

fn principal(rest: &mut &[u8]) -> Result<Principal, MessageError> {
    let (_name_type, count) = (rest.try_get_u32()?, rest.try_get_u32()?);
    let mut text = || counted(rest).map(|it| String::from_utf8_lossy(it).into_owned());
    Ok(Principal {
        realm: text()?,
        components: (0..count).map(|_| text()).collect::<Result<_, _>>()?,
    })
}
