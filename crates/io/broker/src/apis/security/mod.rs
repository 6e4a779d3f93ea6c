//! APIs of logins, ACLs, SCRAM users and delegation tokens.

pub(super) mod alter_user_scram_credentials;
mod change;
pub(super) mod create_acls;
pub(super) mod create_delegation_token;
pub(super) mod delete_acls;
pub(super) mod describe_acls;
pub(super) mod describe_delegation_token;
pub(super) mod describe_user_scram_credentials;
pub(super) mod expire_delegation_token;
pub(super) mod renew_delegation_token;
pub(super) mod sasl_authenticate;
pub(super) mod sasl_handshake;
#[cfg(test)]
mod tests;
mod tokens;
