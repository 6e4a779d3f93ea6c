//! Refuses SaslHandshake (17) outside a login. During a login, the crate `login` answers it.

use std::sync::Arc;

use types::ErrorCode;
use wire::messages::{SaslHandshakeRequest, SaslHandshakeResponse};

use crate::apis::exchange::{Handled, decode, respond};
use crate::context::{ApiRequest, NodeContext};

pub(crate) async fn handle(_node: Arc<NodeContext>, request: ApiRequest) -> Handled {
    let _: SaslHandshakeRequest = decode(&request.header, request.body.clone())?;
    let response = SaslHandshakeResponse::default().with_error_code(ErrorCode::IllegalSaslState.code());
    respond(&request.header, &response)
}
