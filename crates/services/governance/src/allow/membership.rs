//! AddGroupMember and RemoveGroupMember.

use strongroom_aws::strongroom::{GroupMemberRequest, GroupMemberResponse, HolderType};
use strongroom_core::access::authorize::{Authorized, Operation, Target};
use strongroom_core::failure::Failure;

use super::administrators::{Change, require_one_left};
use super::holder::Holder;
use super::iam::Iam;
use super::succession::{Loss, Succession};
use super::{invalid, sessions};
use crate::question::text_list;

pub(crate) struct AddGroupMember;
pub(crate) struct RemoveGroupMember;

impl Operation for AddGroupMember {
    type Input = GroupMemberRequest;
    type Output = GroupMemberResponse;

    fn targets(_: &GroupMemberRequest) -> Vec<Target<'_>> {
        vec![Target::AccountUnnamed]
    }

    async fn run(request: Authorized<'_, Self>) -> Result<GroupMemberResponse, Failure> {
        if request.input().shares.is_some() {
            return Err(invalid(
                "Joining a group ends no ownership, so omit Shares.",
            ));
        }
        let iam = Iam::new(request.call())?;
        let _guard = iam.lock().await;
        let (group, user) = find(&iam, request.input()).await?;
        let step = group.step("AddUserToGroup", &[("UserName", &user.entity().name)]);
        require_one_left(&iam, &Change::of_step(&iam, &step).await?).await?;
        let members = [user];
        let notes = sessions::end_denied_by(iam.call, &members, iam.run(&step)).await?;
        Ok(GroupMemberResponse {
            orphaned: None,
            settled: None,
            notes: (!notes.is_empty()).then(|| text_list(notes)),
        })
    }
}

impl Operation for RemoveGroupMember {
    type Input = GroupMemberRequest;
    type Output = GroupMemberResponse;

    fn targets(_: &GroupMemberRequest) -> Vec<Target<'_>> {
        vec![Target::AccountUnnamed]
    }

    async fn run(request: Authorized<'_, Self>) -> Result<GroupMemberResponse, Failure> {
        let iam = Iam::new(request.call())?;
        let _guard = iam.lock().await;
        let (group, user) = find(&iam, request.input()).await?;
        group.require(&iam, "iam:RemoveUserFromGroup")?;
        if !user.group_names(iam.call)?.contains(&group.entity().name) {
            return Err(invalid(format!(
                "{} is not in {}.",
                user.label(),
                group.label()
            )));
        }
        let step = group.step("RemoveUserFromGroup", &[("UserName", &user.entity().name)]);
        require_one_left(&iam, &Change::of_step(&iam, &step).await?).await?;
        let loss = Loss::Membership {
            group: &group,
            user: &user,
        };
        let succession = Succession::plan(&iam, loss).await?;
        let shares = succession
            .settle(request.input().shares.as_ref(), false)
            .await?;
        iam.run(&step).await?;
        let members = [user];
        let notes = sessions::end_disallowed(iam.call, &members).await?;
        Ok(GroupMemberResponse {
            orphaned: shares.orphaned,
            settled: shares.settled,
            notes: (!notes.is_empty()).then(|| text_list(notes)),
        })
    }
}

async fn find(iam: &Iam<'_>, input: &GroupMemberRequest) -> Result<(Holder, Holder), Failure> {
    let group = Holder::find(iam, &[HolderType::Group], input.group.as_str()).await?;
    group.note_permissions(iam.call);
    Ok((
        group,
        Holder::find(iam, &[HolderType::User], input.user.as_str()).await?,
    ))
}
