//! ListApprovers and UpdateApprovers. The first approvers are enrolled on the admin socket, and the
//! gate demands their approval for every change here.

use strongroom_aws::error::KmsException;
use strongroom_aws::strongroom::{
    ApprovalCount, Approver, ApproverList, ApproversResponse, ListApproversRequest,
    UpdateApproversRequest,
};
use strongroom_core::access::authorize::{Authorized, Operation, Target};
use strongroom_core::failure::{Failure, refuse_with};
use strongroom_core::protection::approvers;
use strongroom_core::storage::records::{ApproverRecord, ApproversRecord};
use strongroom_core::storage::repository::Changes;
use strongroom_store::Expect;

pub(crate) struct ListApprovers;

impl Operation for ListApprovers {
    type Input = ListApproversRequest;
    type Output = ApproversResponse;

    fn targets(_: &Self::Input) -> Vec<Target<'_>> {
        vec![Target::Account]
    }

    async fn run(request: Authorized<'_, Self>) -> Result<Self::Output, Failure> {
        let stored = approvers::of(&request.core().records, request.caller().account)?;
        Ok(describe(stored.as_ref().map(|stored| &stored.record)))
    }
}

pub(crate) struct UpdateApprovers;

impl Operation for UpdateApprovers {
    type Input = UpdateApproversRequest;
    type Output = ApproversResponse;

    fn targets(_: &Self::Input) -> Vec<Target<'_>> {
        vec![Target::Account]
    }

    async fn run(request: Authorized<'_, Self>) -> Result<Self::Output, Failure> {
        let (account, input) = (request.caller().account, request.input());
        let invalid = |text: String| refuse_with(KmsException::Validation, text);
        let old = approvers::require(&request.core().records, account)?;
        let mut all = old.record.approvers.clone();
        for name in input.remove.iter().flat_map(|names| &names.0) {
            let name = name.as_str();
            let index = all.iter().position(|approver| approver.name == name);
            all.remove(index.ok_or_else(|| invalid(format!("{name} is not an approver.")))?);
        }
        let added = input.add.iter().flat_map(|added| &added.0);
        all.extend(added.map(|new| ApproverRecord {
            name: new.name.as_str().to_owned(),
            public_key: new.public_key.0.clone(),
        }));
        let threshold = input.threshold.map_or(old.record.threshold, |count| {
            u8::try_from(count.0).unwrap_or(u8::MAX)
        });
        let new = approvers::validate(account, all, threshold);
        let new = new.map_err(|error| invalid(format!("The approvers are unchanged: {error}.")))?;
        if new != old.record {
            let changes = approvers::put(Changes::default(), Expect::At(old.version), &new);
            let described = approvers::in_words(&new);
            request
                .call()
                .note_additional("approvers", described.into());
            request.commit(changes).await?;
        }
        Ok(describe(Some(&new)))
    }
}

fn describe(record: Option<&ApproversRecord>) -> ApproversResponse {
    let all = record.iter().flat_map(|record| &record.approvers);
    let approver = |approver: &ApproverRecord| Approver {
        name: approver.name.as_str().into(),
        fingerprint: approvers::fingerprint(approver).into(),
    };
    ApproversResponse {
        approvers: ApproverList(all.map(approver).collect()),
        threshold: record.map(|record| ApprovalCount(record.threshold.into())),
    }
}
