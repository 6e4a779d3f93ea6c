//! Handles SaslAuthenticate (36) when no login is in progress. During a login, the crate `login` answers it.

use std::sync::Arc;

use types::ErrorCode;
use wire::messages::{SaslAuthenticateRequest, SaslAuthenticateResponse};

use crate::apis::exchange::{Handled, decode, respond, text};
use crate::context::{ApiRequest, NodeContext};

pub(crate) async fn handle(_node: Arc<NodeContext>, request: ApiRequest) -> Handled {
    let _: SaslAuthenticateRequest = decode(&request.header, request.body.clone())?;
    let response = SaslAuthenticateResponse::default()
        .with_error_code(ErrorCode::IllegalSaslState.code())
        .with_error_message(Some(text(
            "SaslAuthenticate request received after successful authentication",
        )));
    respond(&request.header, &response)
}
