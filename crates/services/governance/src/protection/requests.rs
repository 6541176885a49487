//! The operations that list, show, sign and withdraw the approval requests of the caller's account.
//! A permission lets a caller submit a signature, but only the signature approves anything.

use strongroom_aws::strongroom::{
    ApprovalCount, ApprovalRequest, ApprovalRequestId, ApprovalRequestList,
    ApprovalRequestResponse, ApproveRequestRequest, EventTime, GetApprovalRequestResponse,
    ListApprovalRequestsRequest, ListApprovalRequestsResponse, NamedApprovalRequest, TextList,
};
use strongroom_core::access::authorize::{Authorized, Operation, Target};
use strongroom_core::call::Call;
use strongroom_core::failure::Failure;
use strongroom_core::protection::requests::{self, Approval};
use strongroom_core::storage::repository::Changes;

pub(crate) struct ListApprovalRequests;

impl Operation for ListApprovalRequests {
    type Input = ListApprovalRequestsRequest;
    type Output = ListApprovalRequestsResponse;

    fn targets(_: &Self::Input) -> Vec<Target<'_>> {
        vec![Target::Account]
    }

    async fn run(request: Authorized<'_, Self>) -> Result<Self::Output, Failure> {
        let pending = requests::pending(request.core(), request.caller().account).await?;
        Ok(ListApprovalRequestsResponse {
            requests: ApprovalRequestList(pending.iter().map(describe).collect()),
        })
    }
}

pub(crate) struct GetApprovalRequest;

impl Operation for GetApprovalRequest {
    type Input = NamedApprovalRequest;
    type Output = GetApprovalRequestResponse;

    fn targets(_: &Self::Input) -> Vec<Target<'_>> {
        vec![Target::Account]
    }

    async fn run(request: Authorized<'_, Self>) -> Result<Self::Output, Failure> {
        let approval = find(request.call(), &request.input().id).await?;
        Ok(GetApprovalRequestResponse {
            request: describe(&approval),
            text: approval.request.record.text.into(),
        })
    }
}

pub(crate) struct ApproveRequest;

impl Operation for ApproveRequest {
    type Input = ApproveRequestRequest;
    type Output = ApprovalRequestResponse;

    fn targets(_: &Self::Input) -> Vec<Target<'_>> {
        vec![Target::Account]
    }

    async fn run(request: Authorized<'_, Self>) -> Result<Self::Output, Failure> {
        let (call, input) = (request.call(), request.input());
        let mut approval = find(call, &input.id).await?;
        let (signer, changes) = approval.sign(&input.signature.0)?;
        call.note_additional("approver", signer.into());
        request.commit(changes).await?;
        Ok(ApprovalRequestResponse {
            request: describe(&approval),
        })
    }
}

pub(crate) struct DeleteApprovalRequest;

impl Operation for DeleteApprovalRequest {
    type Input = NamedApprovalRequest;
    type Output = ApprovalRequestResponse;

    fn targets(_: &Self::Input) -> Vec<Target<'_>> {
        vec![Target::Account]
    }

    async fn run(request: Authorized<'_, Self>) -> Result<Self::Output, Failure> {
        let approval = find(request.call(), &request.input().id).await?;
        request.commit(approval.consume(Changes::default())).await?;
        Ok(ApprovalRequestResponse {
            request: describe(&approval),
        })
    }
}

async fn find(call: &Call<'_>, id: &ApprovalRequestId) -> Result<Approval, Failure> {
    let approval = Approval::with_id(call.core, call.caller.account, id.as_str()).await?;
    call.note_resource(approval.request.record.resource.clone());
    Ok(approval)
}

fn describe(approval: &Approval) -> ApprovalRequest {
    let record = &approval.request.record;
    let signers = record.signers.iter().map(|name| name.as_str().into());
    ApprovalRequest {
        id: record.id.as_str().into(),
        operation: record.operation.as_str().into(),
        resource: record.resource.as_str().into(),
        caller: record.caller.as_str().into(),
        summary: record.summary.as_str().into(),
        created: EventTime(record.created.into()),
        expires: EventTime(record.expires.into()),
        signers: TextList(signers.collect()),
        threshold: ApprovalCount(approval.threshold().into()),
    }
}
