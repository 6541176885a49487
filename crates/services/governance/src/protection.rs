//! Lists protected resources, and says what a restore does to them. The operations that begin and end
//! a protection belong to the services of the resources.

pub(crate) mod approvers;
pub(crate) mod requests;

use strongroom_aws::error::KmsException;
use strongroom_aws::strongroom::{
    EventTime, ListProtectedResourcesRequest, ListProtectedResourcesResponse, ProtectedResource,
    ProtectedResourceList,
};
use strongroom_base::hex;
use strongroom_core::access::authorize::{Authorized, Operation, Target};
use strongroom_core::catalog::{Compare, Loss};
use strongroom_core::failure::{Failure, refuse_with};
use strongroom_core::protection::PROTECTIONS;
use strongroom_core::protection::approvers::APPROVERS;
use strongroom_core::protection::requests::REQUESTS;
use strongroom_core::storage::records::{
    ApprovalRequestRecord, ApproversRecord, ProtectionRecord, Record,
};
use strongroom_core::storage::scan;
use strongroom_store::{Cursor, Table};

const PAGE_SIZE: usize = 500;

/// What an operator undoes by keeping an earlier or another history.
pub(crate) const COMPARISONS: &[(Table, Compare)] = &[
    (PROTECTIONS, |kept, discarded| {
        let lost = decode::<ProtectionRecord>(discarded).filter(|_| kept.is_none());
        undone(lost.map(|it| format!("{}: is no longer protected", it.arn)))
    }),
    (APPROVERS, |kept, discarded| {
        let former = decode::<ApproversRecord>(kept).or_else(|| decode(discarded));
        undone(former.map(|it| format!("the approvers of account {}: differ", it.account)))
    }),
    (REQUESTS, |kept, _| {
        let signed = decode::<ApprovalRequestRecord>(kept).filter(|it| !it.signers.is_empty());
        undone(signed.map(|it| {
            format!(
                "{}: the approval request {} is valid until it expires, even if it was used or \
                 withdrawn",
                it.resource, it.id
            )
        }))
    }),
];

/// Lists the protected resources of the account, in all Regions.
pub(crate) struct ListProtectedResources;

impl Operation for ListProtectedResources {
    type Input = ListProtectedResourcesRequest;
    type Output = ListProtectedResourcesResponse;

    fn targets(_: &Self::Input) -> Vec<Target<'_>> {
        vec![Target::Account]
    }

    async fn run(request: Authorized<'_, Self>) -> Result<Self::Output, Failure> {
        let invalid = || refuse_with(KmsException::Validation, "Marker is not a NextMarker.");
        let marker = request.input().marker.as_ref();
        let after = marker.map(|marker| hex::decode(marker.as_str()).ok_or_else(invalid));
        let after = after.transpose()?.map(|bytes| Cursor::from_bytes(&bytes));
        let (records, account) = (&request.core().records, &request.caller().account);
        let leading = [account.as_str().as_bytes()];
        let page = scan::page(after, PAGE_SIZE, |after, limit| {
            records.list(PROTECTIONS, &leading, after, limit)
        })
        .await?;
        let resource = |record: ProtectionRecord| ProtectedResource {
            arn: record.arn.into(),
            since: EventTime(record.since.into()),
        };
        Ok(ListProtectedResourcesResponse {
            resources: ProtectedResourceList(page.records.into_iter().map(resource).collect()),
            next_marker: page.next.map(|next| hex::encode(next.as_bytes()).into()),
        })
    }
}

fn decode<R: Record>(row: Option<&[u8]>) -> Option<R> {
    R::from_bytes(row?).ok()
}

fn undone(revocation: Option<String>) -> Loss {
    Loss {
        value: None,
        revocation,
    }
}
