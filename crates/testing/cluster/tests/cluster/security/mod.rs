//! Nodes with TLS, SASL and ACLs.

mod audit;
mod certificates;
mod closed;
mod console;
mod dynamic_stores;
mod forwarded;
mod kdc;
mod kerberos;
mod node_user;
mod own_password;
mod secure_commands;
mod secured;
mod securing;
mod user_groups;
