//! ConfirmKeyLoss: lets a scheduled deletion destroy a key although data still needs it.

use strongroom_aws::error::KmsException;
use strongroom_aws::strongroom::{ConfirmKeyLossRequest, ConfirmKeyLossResponse};
use strongroom_aws::text;
use strongroom_core::access::authorize::{Authorized, Keys, Operation, Target};
use strongroom_core::access::resolve::Naming;
use strongroom_core::failure::{Failure, refuse_with};
use strongroom_core::storage::repository::Changes;
use strongroom_store::StoreVersion;

use crate::needed_keys::is_pending;

pub(crate) struct ConfirmKeyLoss;

impl Operation for ConfirmKeyLoss {
    type Input = ConfirmKeyLossRequest;
    type Output = ConfirmKeyLossResponse;

    fn targets(input: &Self::Input) -> Vec<Target<'_>> {
        vec![Target::Key {
            reference: input.key_id.as_str(),
            naming: Naming::Key,
        }]
    }

    /// A confirmation shortens no waiting period, so it passes a policy that demands a long one.
    fn condition_keys<'i>(_: &'i Self::Input, _: usize, keys: &mut Keys<'i>) {
        keys.one("kms:schedulekeydeletionpendingwindowindays", "30");
    }

    async fn run(request: Authorized<'_, Self>) -> Result<Self::Output, Failure> {
        let (core, key) = (request.core(), request.key()?);
        let refuse = |text: String| refuse_with(KmsException::KmsInvalidState, text);
        if !is_pending(&key.record) {
            return Err(refuse(text::key_not_pending_deletion(&key.arn)));
        }
        core.records
            .require_version(StoreVersion::V5, "Confirming the loss of a key", refuse)?;
        let mut record = key.record.clone();
        record.loss_confirmed = Some(core.domain_time().into());
        let changes = core.records.change_key(Changes::default(), key, &record)?;
        request.commit(changes).await?;
        Ok(ConfirmKeyLossResponse {})
    }
}
