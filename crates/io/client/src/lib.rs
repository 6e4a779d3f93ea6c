//! A client of Kafka's protocol, for Klamm and for Apache Kafka. Mirrors, the console and the commands use it.

mod any_address;
mod client;
mod client_error;
mod connector;
mod dialer;
mod sasl_client;

pub use client::{ApiRange, Client, SOFTWARE_NAME};
pub use client_error::ClientError;
pub use connector::{ConnectError, Connector, Opened};
pub use dialer::{Dialer, Dialing, Pipe, TcpDialer};
pub use sasl_client::{prove_password, scram_nonce};
