//! CheckPolicy: the mistakes in a policy that do not keep it from being saved.

use strongroom_aws::strongroom::{CheckPolicyRequest, CheckPolicyResponse};
use strongroom_core::access::authorize::{Authorized, Operation, Target};
use strongroom_core::access::spelling::unknown_actions;
use strongroom_core::failure::Failure;
use strongroom_core::threads::aside::aside;

use crate::question::text_list;

pub(crate) struct CheckPolicy;

impl Operation for CheckPolicy {
    type Input = CheckPolicyRequest;
    type Output = CheckPolicyResponse;

    fn targets(_: &CheckPolicyRequest) -> Vec<Target<'_>> {
        // It reads nothing but its input.
        vec![Target::Caller]
    }

    async fn run(request: Authorized<'_, Self>) -> Result<CheckPolicyResponse, Failure> {
        aside().await;
        let warnings = unknown_actions(request.core().catalog, request.input().policy.as_str());
        Ok(CheckPolicyResponse {
            warnings: text_list(warnings),
        })
    }
}
