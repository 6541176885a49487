//! ListKeyDependents: the resources of the caller's account that depend on a key.

use strongroom_aws::strongroom::{
    DependentCount, DependentGroup, DependentGroupList, DependentResource, DependentResourceList,
    ListKeyDependentsRequest, ListKeyDependentsResponse,
};
use strongroom_core::access::authorize::{Authorized, Operation, Requester, Target};
use strongroom_core::access::resolve::Naming;
use strongroom_core::dependents::{self, Group};
use strongroom_core::failure::Failure;

use crate::question::text_list;

/// The dependents that no answer includes.
pub(crate) const NOT_CHECKED: &str = "Not checked: resources of other accounts; S3 objects and log \
    files under a key other than the default, if version 0.4.0 or another server wrote them, or if \
    they are newer than a restored backup; and data that applications encrypted themselves.";

pub(crate) struct ListKeyDependents;

impl Operation for ListKeyDependents {
    type Input = ListKeyDependentsRequest;
    type Output = ListKeyDependentsResponse;

    fn targets(input: &Self::Input) -> Vec<Target<'_>> {
        vec![Target::Key {
            reference: input.key_id.as_str(),
            naming: Naming::KeyOrAlias,
        }]
    }

    async fn run(request: Authorized<'_, Self>) -> Result<Self::Output, Failure> {
        let (call, key) = (request.call(), request.key()?);

        let requester = Requester::of_call(call)?;
        let found = dependents::find(call.kms, Some(&requester), std::slice::from_ref(key))
            .await?
            .remove(&key.arn)
            .unwrap_or_default();
        Ok(ListKeyDependentsResponse {
            key_arn: key.arn.as_str().into(),
            dependents: DependentGroupList(found.groups.into_iter().map(describe).collect()),
            incomplete_reasons: text_list(Vec::from_iter(found.gaps)),
            not_checked: NOT_CHECKED.into(),
        })
    }
}

fn describe(group: Group) -> DependentGroup {
    let resources = group
        .resources
        .into_iter()
        .map(|resource| DependentResource {
            name: resource.name.into(),
            arn: resource.arn.into(),
            note: resource.note.map(Into::into),
        });
    DependentGroup {
        kind: group.kind.id.into(),
        title: group.kind.title.into(),
        count: DependentCount(i32::try_from(group.count).unwrap_or(i32::MAX)),
        consequence: group.kind.consequence.into(),
        resources: DependentResourceList(resources.collect()),
    }
}
