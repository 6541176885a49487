//! `crypto sign`.

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use serde::Serialize;
use strongroom_base::id::key_reference;
use strongroom_key_protocol::application as api;

use super::{KeyFilter, SignatureRequest};
use crate::approvals::Approval;
use crate::filter;
use crate::response::{CommandResult, Response};
use crate::session::Session;

/// The arguments of `crypto sign` that all algorithms share.
#[derive(clap::Args)]
pub(crate) struct Signer {
    #[command(flatten)]
    key: KeyFilter,
    #[command(flatten)]
    approval: Approval,
}

#[derive(Serialize)]
#[serde(rename_all = "kebab-case")]
struct Signed {
    key_reference: String,
    signature: String,
}

impl Signer {
    pub(super) fn run(&self, session: &mut Session, request: &SignatureRequest) -> CommandResult {
        let connection = session.crypto_user()?;
        let key = filter::find_one(&connection.hsm, &self.key.key_filter)?.handle;
        let signature = self.approval.call(
            connection,
            &api::Sign {
                mechanism: request.mechanism,
                parameter: request.parameter.clone(),
                key,
                data: &request.input,
            },
        )?;
        Response::success(&Signed {
            key_reference: key_reference(key),
            signature: STANDARD.encode(signature.data.expose()),
        })
    }
}
