//! ARNs as IAM takes them from its callers.

use std::str::FromStr;

use strongroom_aws::error::QueryException;
use strongroom_aws::text;
use strongroom_core::call::Call;
use strongroom_core::failure::{Failure, refuse_with};
use strongroom_policy::{Arn, is_iam_resource};

/// Refuses what is no ARN of IAM, which looks at partition, service, Region and kind of resource (AWS's notice to
/// customers, 2024). Errors: ValidationError.
pub(super) fn require_arn(call: &Call<'_>, text: &str) -> Result<(), Failure> {
    let is_of_iam = |arn: &Arn| {
        let parts = [arn.partition(), arn.service(), arn.region()];
        parts == [call.caller.partition(), "iam", ""] && is_iam_resource(arn.resource())
    };
    match Arn::from_str(text).is_ok_and(|arn| is_of_iam(&arn)) {
        true => Ok(()),
        false => Err(refuse_with(
            QueryException::Validation,
            text::iam::no_arn(text),
        )),
    }
}
