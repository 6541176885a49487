//! Helpers for operations on a single bucket: their authorization target, errors and updates.

use strongroom_aws::error::Refusal;
use strongroom_aws::s3::Code;
use strongroom_aws::s3::shapes::{BucketInput, Owner};
use strongroom_aws::shape::NoOutput;
use strongroom_base::id::AccountId;
use strongroom_core::access::authorize::{Authorized, Operation, Target};
use strongroom_core::failure::Failure;
use strongroom_core::storage::records::BucketRecord;
use strongroom_core::storage::repository::Changes;
use strongroom_store::Expect;

/// Returns the authorization target of an operation on an existing bucket.
pub(super) fn targets(input: &impl BucketInput) -> Vec<Target<'_>> {
    vec![Target::Bucket {
        name: input.bucket(),
        owner: input.expected_owner(),
    }]
}

/// Returns a refusal with S3's default message for `code`.
pub(super) fn refusal(code: Code) -> Refusal {
    Refusal::new(code, code.message())
}

/// Updates the request's bucket, unless it has changed since the request was authorized.
pub(super) async fn change<O: Operation>(
    request: &Authorized<'_, O>,
    change: impl FnOnce(&mut BucketRecord),
) -> Result<NoOutput, Failure> {
    let bucket = request.bucket()?;
    let mut record = bucket.record.clone();
    change(&mut record);
    let changes = Changes::default().put_bucket(Expect::At(bucket.version), &record);
    request.commit(changes).await?;
    Ok(NoOutput)
}

/// Returns an account as an `Owner`. S3's canonical user IDs matter only for ACLs, so the account
/// ID stands in for them.
pub(super) fn owner(account: &AccountId) -> Owner {
    Owner {
        display_name: None,
        id: Some(account.as_str().into()),
    }
}
