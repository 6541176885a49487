//! The operations with which administrators see and revoke ACME accounts.

use strongroom_aws::acm::{
    AcmeAccount, AcmeAccountList, AcmeAccountStatus, AcmeAccountSummary, AcmeEndpointArn,
    ContactList, DescribeAcmeAccountRequest, DescribeAcmeAccountResponse, ListAcmeAccountsRequest,
    ListAcmeAccountsResponse, RevokeAcmeAccountRequest, Text, Timestamp,
};
use strongroom_aws::error::CertificateException;
use strongroom_aws::shape::NoOutput;
use strongroom_core::access::authorize::{Authorized, Operation, Target};
use strongroom_core::call::Call;
use strongroom_core::failure::{Failure, refuse_with};
use strongroom_core::storage::records::Stored;
use strongroom_core::storage::repository::Changes;
use strongroom_pki::acme::Jwk;

use super::records::{AccountStatus, AcmeAccountRecord};
use super::resources::{self, BINDING, child_arn};
use crate::acm_pca::queries::CertificateWrites;

/// Builds AcmeAccount or AcmeAccountSummary, which have the same members.
macro_rules! describe {
    ($shape:ident, $core:expr, $record:expr) => {{
        let record: &AcmeAccountRecord = $record;
        let path = format!("account/{}", record.id);
        let binding = child_arn(&record.endpoint, BINDING, &record.binding);
        let contacts = record.contacts.iter().map(|url| url.as_str().into());
        $shape {
            account_url: resources::public_url($core, &record.endpoint, &path).map(Into::into),
            public_key_thumbprint: Jwk::parse(&record.key)
                .ok()
                .map(|it| it.thumbprint().into()),
            status: Some(match record.status {
                AccountStatus::Valid => AcmeAccountStatus::Valid,
                AccountStatus::Deactivated => AcmeAccountStatus::Deactivated,
                AccountStatus::Revoked => AcmeAccountStatus::Revoked,
            }),
            created_at: Some(Timestamp(record.created.into())),
            acme_external_account_binding_arn: Some(binding.into()),
            contacts: Some(ContactList(contacts.collect())),
        }
    }};
}

/// AWS Certificate Manager API, DescribeAcmeAccount.
pub(super) struct DescribeAcmeAccount;

impl Operation for DescribeAcmeAccount {
    type Input = DescribeAcmeAccountRequest;
    type Output = DescribeAcmeAccountResponse;

    fn targets(input: &Self::Input) -> Vec<Target<'_>> {
        vec![resources::target(input.acme_endpoint_arn.as_str())]
    }

    async fn run(request: Authorized<'_, Self>) -> Result<Self::Output, Failure> {
        let input = request.input();
        let record = find(request.call(), &input.acme_endpoint_arn, &input.account_url)?.record;
        Ok(DescribeAcmeAccountResponse {
            acme_account: Some(describe!(AcmeAccount, request.core(), &record)),
        })
    }
}

/// AWS Certificate Manager API, ListAcmeAccounts.
pub(super) struct ListAcmeAccounts;

impl Operation for ListAcmeAccounts {
    type Input = ListAcmeAccountsRequest;
    type Output = ListAcmeAccountsResponse;

    fn targets(input: &Self::Input) -> Vec<Target<'_>> {
        vec![resources::target(input.acme_endpoint_arn.as_str())]
    }

    async fn run(request: Authorized<'_, Self>) -> Result<Self::Output, Failure> {
        let (core, input) = (request.core(), request.input());
        let endpoint = resources::endpoint(request.call(), input.acme_endpoint_arn.as_str())?
            .record
            .name;
        let (token, limit) = (input.next_token.as_ref(), input.max_results.map(|it| it.0));
        let page =
            resources::page::<AcmeAccountRecord>(core, &[endpoint.id.as_bytes()], token, limit)
                .await?;
        let summaries = page
            .records
            .iter()
            .map(|it| describe!(AcmeAccountSummary, core, it));
        Ok(ListAcmeAccountsResponse {
            acme_accounts: Some(AcmeAccountList(summaries.collect())),
            next_token: page.next.map(Into::into),
        })
    }
}

/// AWS Certificate Manager API, RevokeAcmeAccount. Its certificates stay valid.
pub(super) struct RevokeAcmeAccount;

impl Operation for RevokeAcmeAccount {
    type Input = RevokeAcmeAccountRequest;
    type Output = NoOutput;

    fn targets(input: &Self::Input) -> Vec<Target<'_>> {
        vec![resources::target(input.acme_endpoint_arn.as_str())]
    }

    async fn run(request: Authorized<'_, Self>) -> Result<NoOutput, Failure> {
        let input = request.input();
        let mut account = find(request.call(), &input.acme_endpoint_arn, &input.account_url)?;
        if account.record.status != AccountStatus::Valid {
            let message = "The account is already revoked or deactivated.";
            return Err(refuse_with(CertificateException::Conflict, message));
        }
        account.record.status = AccountStatus::Revoked;
        request.commit(Changes::default().update(&account)).await?;
        Ok(NoOutput)
    }
}

/// Only the end of the URL identifies the account: its host may differ between nodes, or change.
fn find(
    call: &Call<'_>,
    endpoint: &AcmeEndpointArn,
    url: &Text,
) -> Result<Stored<AcmeAccountRecord>, Failure> {
    let endpoint = resources::endpoint(call, endpoint.as_str())?.record.name;
    let id = url
        .as_str()
        .rsplit_once("/account/")
        .map_or("", |(_, id)| id);
    resources::child(call.core, &endpoint, id)?
        .ok_or_else(|| resources::not_found("The ACME account"))
}
