//! Who calls, and whose an access key is. No secret is ever part of an answer.

use strongroom_aws::error::QueryException;
use strongroom_aws::sts::{
    GetAccessKeyInfoRequest, GetAccessKeyInfoResponse, GetCallerIdentityRequest,
    GetCallerIdentityResponse,
};
use strongroom_aws::text::sts as text;
use strongroom_core::access::authorize::{Authorized, Operation, Target};
use strongroom_core::failure::{Failure, refuse_with};
use strongroom_core::identity::{Identity, access_key_ids};

/// STS API, GetCallerIdentity: needs no permission and cannot be denied.
pub(crate) struct GetCallerIdentity;

impl Operation for GetCallerIdentity {
    type Input = GetCallerIdentityRequest;
    type Output = GetCallerIdentityResponse;

    fn targets(_: &GetCallerIdentityRequest) -> Vec<Target<'_>> {
        vec![Target::Caller]
    }

    async fn run(request: Authorized<'_, Self>) -> Result<GetCallerIdentityResponse, Failure> {
        let caller = request.caller();
        Ok(GetCallerIdentityResponse {
            user_id: Some(caller.user_id.as_str().into()),
            account: Some(caller.account.as_str().into()),
            arn: Some(caller.arn.as_str().into()),
        })
    }
}

/// STS API, GetAccessKeyInfo: the account of an access key, whether it is long-term, temporary or deleted.
pub(crate) struct GetAccessKeyInfo;

impl Operation for GetAccessKeyInfo {
    type Input = GetAccessKeyInfoRequest;
    type Output = GetAccessKeyInfoResponse;

    fn targets(_: &GetAccessKeyInfoRequest) -> Vec<Target<'_>> {
        vec![Target::Account]
    }

    async fn run(request: Authorized<'_, Self>) -> Result<GetAccessKeyInfoResponse, Failure> {
        let caller = request.caller();
        if !matches!(caller.identity, Identity::Role(..)) {
            super::require_long_term(caller, "GetAccessKeyInfo")?;
        }
        let id = request.input().access_key_id.as_str();
        let account = access_key_ids::account_of(request.core(), id)?
            .ok_or_else(|| refuse_with(QueryException::Validation, text::unknown_access_key(id)))?;
        Ok(GetAccessKeyInfoResponse {
            account: Some(account.as_str().into()),
        })
    }
}
