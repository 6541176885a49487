//! `crypto sign`.

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use serde::Serialize;
use strongroom_hsm_api::application as api;

use super::{KeyFilter, Signing};
use crate::commands::cloudhsm::answer::{Answer, Outcome};
use crate::commands::cloudhsm::filter;
use crate::commands::cloudhsm::key::reference;
use crate::commands::cloudhsm::quorum::Approval;
use crate::commands::cloudhsm::session::Session;

/// The arguments of `crypto sign` that all algorithms share.
#[derive(clap::Args)]
pub(in crate::commands::cloudhsm) struct Signer {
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
    pub(super) fn run(&self, session: &mut Session, signing: &Signing) -> Outcome {
        let connected = session.crypto_user()?;
        let key = filter::find_one(&connected.hsm, &self.key.key_filter)?.handle;
        self.approval.hand_over(connected)?;
        let signature = connected.call(&api::Sign {
            mechanism: signing.mechanism,
            parameter: signing.parameter.clone(),
            key,
            data: &signing.input,
        })?;
        Answer::of(&Signed {
            key_reference: reference(key),
            signature: STANDARD.encode(signature.data.expose()),
        })
    }
}
