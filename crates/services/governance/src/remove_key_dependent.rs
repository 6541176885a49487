//! RemoveKeyDependent: an account states that its earlier data no longer needs a key. The key can
//! belong to another account, so no answer reveals anything about it.

use strongroom_aws::error::KmsException;
use strongroom_aws::strongroom::{RemoveKeyDependentRequest, RemoveKeyDependentResponse};
use strongroom_core::access::authorize::{Authorized, Operation, Target};
use strongroom_core::access::resolve::{Naming, Reference};
use strongroom_core::call::Call;
use strongroom_core::dependents::used_keys::UsedKeyRecord;
use strongroom_core::failure::{Cause, Failure, refuse_with};
use strongroom_core::storage::key::KeyName;
use strongroom_core::storage::repository::Changes;
use strongroom_policy::ArnParts;
use strongroom_store::Expect;

use crate::records::NeededKeyRecord;

const BUCKETS_ARE_COUNTED: &str = "A bucket cannot be dismissed, because its objects are counted. \
    Give it another default key, and copy or delete the object versions and unfinished uploads that \
    `strongroom key dependents KEY` counts. It then no longer needs the key. To destroy the key with \
    its data, run `strongroom key delete KEY --confirm-loss`.";

pub(crate) struct RemoveKeyDependent;

impl Operation for RemoveKeyDependent {
    type Input = RemoveKeyDependentRequest;
    type Output = RemoveKeyDependentResponse;

    fn targets(_: &Self::Input) -> Vec<Target<'_>> {
        vec![Target::Account]
    }

    async fn run(request: Authorized<'_, Self>) -> Result<Self::Output, Failure> {
        let (call, input) = (request.call(), request.input());
        let reference = Reference::parse(
            input.key_id.as_str(),
            Naming::KeyNoAlias,
            &call.caller,
            &call.region,
        )?;
        let Reference::Key(key) = reference else {
            return Err(Cause::Invariant("an alias was accepted as a key").into());
        };
        let changes = match &input.resource_arn {
            Some(arn) => forget_use(call, &key, arn.as_str())?,
            None => accept_loss(call, &key)?,
        };
        request.commit(changes).await?;
        Ok(RemoveKeyDependentResponse {})
    }
}

fn forget_use(call: &Call<'_>, key: &KeyName, resource_arn: &str) -> Result<Changes, Failure> {
    if ArnParts::parse(resource_arn).is_ok_and(|arn| arn.service == "s3") {
        return Err(refuse_with(KmsException::Validation, BUCKETS_ARE_COUNTED));
    }
    let used = UsedKeyRecord {
        account: call.caller.account,
        resource_arn: resource_arn.to_owned(),
        key_arn: key.arn(),
    };
    used.removal(call.core)?.ok_or_else(|| {
        let text =
            "No trail or client of this account with that ARN is known to have used the key.";
        refuse_with(KmsException::Validation, text)
    })
}

fn accept_loss(call: &Call<'_>, key: &KeyName) -> Result<Changes, Failure> {
    let (records, name) = (&call.core.records, NeededKeyRecord::name(key));
    if let Some(mut stored) = records.read::<NeededKeyRecord>(&name)?
        && stored
            .record
            .kinds
            .remove(call.caller.account.as_str())
            .is_some()
        && records.key(key)?.is_none()
    {
        return Ok(Changes::default().put(name, Expect::At(stored.version), &stored.record));
    }
    let text = "The key is not reported to this account as deleted. Name the ARN of a dependent.";
    Err(refuse_with(KmsException::Validation, text))
}
