//! The controller's decisions about ACLs, SCRAM credentials and delegation tokens. The broker has already authorized
//! the client.

mod alter_scram_credentials;
mod alter_user_groups;
mod create_acls;
mod create_token;
mod delete_acls;
mod disconnect_user;
mod limits;
mod token_expiry;

pub(super) use alter_scram_credentials::alter_scram_credentials;
pub(super) use alter_user_groups::alter_user_groups;
pub(super) use create_acls::create_acls;
pub(super) use create_token::create_token;
pub(super) use delete_acls::delete_acls;
pub(super) use disconnect_user::disconnect_user;
pub(super) use token_expiry::{expire_token, remove_expired_tokens, renew_token};
