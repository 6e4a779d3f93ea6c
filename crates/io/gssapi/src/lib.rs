//! SASL's mechanism GSSAPI, with the rules of the crate `kerberos`. A listener has an [`Acceptor`], and a client has an
//! [`Initiator`]. Neither runs a task: a login reads the files and asks the KDC when it needs them.

mod acceptor;
mod error;
mod files;
mod initiator;
mod kdc;
mod key_source;
mod ticket_file;

pub use acceptor::{Acceptor, Admitted};
pub use error::KerberosError;
pub use initiator::{Initiator, Portable};
pub use kerberos::{Context, Initiation};

use rand::Rng as _;

fn random(bytes: &mut [u8]) {
    rand::rng().fill_bytes(bytes);
}
