//! What operations on one bucket have in common: how they name it, what they refuse, and how they change its record.

use strongroom_aws::error::Refusal;
use strongroom_aws::s3::Code;
use strongroom_aws::s3::shapes::{BucketInput, Owner};
use strongroom_aws::shape::NoOutput;
use strongroom_base::id::AccountId;
use strongroom_store::Expect;

use crate::access::authorize::{Authorized, Operation, Target};
use crate::failure::Failure;
use crate::storage::records::BucketRecord;
use crate::storage::repository::Changes;

/// The only target of an operation on a bucket that exists.
pub(super) fn targets(input: &impl BucketInput) -> Vec<Target<'_>> {
    vec![Target::Bucket {
        name: input.bucket(),
        owner: input.expected_owner(),
    }]
}

/// The refusal with the text that S3 has for it.
pub(super) fn refusal(code: Code) -> Refusal {
    Refusal::new(code, code.message())
}

/// Changes the bucket of `request`, which must be as it was when that was authorized.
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

/// An account as an owner. S3 has ids of its own for them, which nothing but ACLs uses: here they are those of accounts.
pub(super) fn owner(account: &AccountId) -> Owner {
    Owner {
        display_name: None,
        id: Some(account.as_str().into()),
    }
}
