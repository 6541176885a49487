//! Instance profiles: each hands one role to machines. What is in a profile goes with its unique id, and cannot be deleted
//! meanwhile.

use std::collections::BTreeMap;
use std::ops::ControlFlow;

use strongroom_aws::error::{QueryException, Refusal};
use strongroom_aws::iam::{
    self as wire, AddRoleToInstanceProfileRequest, BooleanType, CreateInstanceProfileRequest,
    CreateInstanceProfileResponse, DeleteInstanceProfileRequest, GetInstanceProfileRequest,
    GetInstanceProfileResponse, InstanceProfile, InstanceProfileListType,
    ListInstanceProfilesForRoleRequest, ListInstanceProfilesForRoleResponse,
    ListInstanceProfilesRequest, ListInstanceProfilesResponse, MarkerType, MaxItemsType,
    PathPrefixType, PathType, RemoveRoleFromInstanceProfileRequest, ResponseMarkerType,
    RoleListType, TagListType,
};
use strongroom_aws::shape::NoOutput;
use strongroom_aws::text::iam::instance_profiles as text;
use strongroom_core::access::authorize::{Authorized, Entity, Keys, Operation, Target};
use strongroom_core::audit::recorded;
use strongroom_core::call::Call;
use strongroom_core::failure::{Cause, Failure, refuse_with};
use strongroom_core::identity::iam_arn;
use strongroom_core::request::query;
use strongroom_core::storage::records::{InstanceProfileRecord, RoleRecord, Stored, TagRecord};
use strongroom_core::storage::repository::{Changes, EntityName};
use strongroom_core::table;

use super::inputs::{BringsTagKeys, BringsTags, Lists, Names, lists};
use super::managed_policies::date;
use super::subjects::{Subject, Tagged};
use super::{
    DEFAULT_PATH, SERVICE, delete_conflict, deleted, in_turn, new_entity, over_quota, pages,
    replace, require_room, roles, tags,
};

/// IAM User Guide, "IAM and AWS STS quotas": roles in an instance profile.
const ROLES_MAX: usize = 1;
/// IAM User Guide, "IAM and AWS STS condition context keys", iam:PassedToService: who gets what is in a profile.
const MACHINES: &str = "ec2.amazonaws.com";

table! {
    "AddRoleToInstanceProfile" query::<AddRole>, Entity ["iam:AddRoleToInstanceProfile", "iam:PassRole"], Mutation => [];
    "CreateInstanceProfile" query::<CreateInstanceProfile>, Entity ["iam:CreateInstanceProfile", "iam:TagInstanceProfile"], Mutation, Noted => [];
    "DeleteInstanceProfile" query::<DeleteInstanceProfile>, Entity ["iam:DeleteInstanceProfile"], Mutation => [];
    "GetInstanceProfile" query::<GetInstanceProfile>, Entity ["iam:GetInstanceProfile"], Read;
    "ListInstanceProfileTags" query::<tags::ListTags<wire::ListInstanceProfileTagsRequest>>, Entity ["iam:ListInstanceProfileTags"], Read;
    "ListInstanceProfiles" query::<ListInstanceProfiles>, Entity ["iam:ListInstanceProfiles"], Read;
    "ListInstanceProfilesForRole" query::<ListInstanceProfilesForRole>, Entity ["iam:ListInstanceProfilesForRole"], Read;
    "RemoveRoleFromInstanceProfile" query::<RemoveRole>, Entity ["iam:RemoveRoleFromInstanceProfile"], Mutation => [];
    "TagInstanceProfile" query::<tags::AddTags<wire::TagInstanceProfileRequest>>, Entity ["iam:TagInstanceProfile"], Mutation => [];
    "UntagInstanceProfile" query::<tags::RemoveTags<wire::UntagInstanceProfileRequest>>, Entity ["iam:UntagInstanceProfile"], Mutation => [];
}

impl Subject for InstanceProfileRecord {
    const ID_PREFIX: &'static str = "AIPA";
    const PER_ACCOUNT_QUOTA: &'static str = "InstanceProfilesPerAccount";
    const PER_ACCOUNT_MAX: usize = 1_000;

    fn target(name: &str) -> Entity<'_> {
        Entity::InstanceProfile(name)
    }

    fn find(call: &Call<'_>, name: &str) -> Result<Option<Stored<Self>>, Failure> {
        let place = EntityName::new(call.caller.account, name);
        call.core.records.instance_profile(&place)
    }

    fn absent(name: &str) -> String {
        text::no_such_instance_profile(name)
    }

    fn already_exists(name: &str) -> String {
        text::instance_profile_exists(name)
    }
}

impl Tagged for InstanceProfileRecord {
    fn tags(&self) -> &[TagRecord] {
        &self.tags
    }

    fn tags_mut(&mut self) -> &mut Vec<TagRecord> {
        &mut self.tags
    }
}

macro_rules! names {
    ($($input:ident)*) => {$(
        impl Names for wire::$input {
            type Record = InstanceProfileRecord;

            fn name(&self) -> &str {
                self.instance_profile_name.as_str()
            }
        }
    )*};
}

names!(ListInstanceProfileTagsRequest TagInstanceProfileRequest UntagInstanceProfileRequest);

impl BringsTags for wire::TagInstanceProfileRequest {
    fn tags(&self) -> &TagListType {
        &self.tags
    }
}

impl BringsTagKeys for wire::UntagInstanceProfileRequest {
    fn tag_keys(&self) -> Vec<&str> {
        self.tag_keys.0.iter().map(|key| key.as_str()).collect()
    }
}

lists! {
    ListInstanceProfileTagsRequest ListInstanceProfileTagsResponse tags: Vec<wire::Tag> = TagListType;
    ListInstanceProfilesRequest ListInstanceProfilesResponse instance_profiles: Vec<InstanceProfile> = InstanceProfileListType;
    ListInstanceProfilesForRoleRequest ListInstanceProfilesForRoleResponse instance_profiles: Vec<InstanceProfile> = InstanceProfileListType;
}

/// An instance profile as lists show it: without tags. Its role is without what only the role itself tells.
fn listed(call: &Call<'_>, profile: &InstanceProfileRecord) -> Result<InstanceProfile, Failure> {
    let entity = &profile.entity;
    let role = match &profile.role {
        Some(id) => {
            let role = call
                .core
                .records
                .role_with_id(id)?
                .ok_or(Cause::Inconsistent("an instance profile's role is missing"))?;
            vec![roles::shown_in_profile(call, &role.record)?]
        }
        None => Vec::new(),
    };
    let resource = format!("instance-profile{}{}", entity.path, entity.name);
    Ok(InstanceProfile {
        path: entity.path.as_str().into(),
        instance_profile_name: entity.name.as_str().into(),
        instance_profile_id: entity.id.as_str().into(),
        arn: iam_arn(call.caller.partition(), &entity.account, &resource).into(),
        create_date: date(entity.created),
        roles: RoleListType(role),
        tags: None,
    })
}

fn shown(call: &Call<'_>, profile: &InstanceProfileRecord) -> Result<InstanceProfile, Failure> {
    Ok(InstanceProfile {
        tags: tags::shown(&profile.tags),
        ..listed(call, profile)?
    })
}

/// Instance profiles by the unique id of the role that each has.
#[derive(Default)]
pub(super) struct ByRole(BTreeMap<String, Vec<InstanceProfileRecord>>);

impl ByRole {
    /// Those of the caller's account.
    pub(super) async fn read(call: &Call<'_>) -> Result<Self, Failure> {
        let mut found: BTreeMap<String, Vec<InstanceProfileRecord>> = BTreeMap::new();
        let take = |profile: InstanceProfileRecord| {
            if let Some(role) = profile.role.clone() {
                found.entry(role).or_default().push(profile);
            }
            ControlFlow::Continue(())
        };
        pages::each(call, None, take).await?;
        Ok(Self(found))
    }

    /// Those with the role that has this unique id, as lists show them.
    pub(super) fn of(&self, call: &Call<'_>, role: &str) -> Result<Vec<InstanceProfile>, Failure> {
        let profiles = self.0.get(role).into_iter().flatten();
        profiles.map(|profile| listed(call, profile)).collect()
    }
}

/// The instance profiles that the role with this unique id is in, as lists show them. Looks at every profile of the
/// account.
pub(super) async fn of_role(call: &Call<'_>, role: &str) -> Result<Vec<InstanceProfile>, Failure> {
    ByRole::read(call).await?.of(call, role)
}

/// Refuses to delete a role that an instance profile has. Errors: DeleteConflict.
pub(super) async fn require_in_none(call: &Call<'_>, role: &RoleRecord) -> Result<(), Failure> {
    match of_role(call, &role.entity.id).await?.is_empty() {
        true => Ok(()),
        false => Err(delete_conflict(text::HAS_ROLE_IN_PROFILE)),
    }
}

fn target(name: &wire::InstanceProfileNameType) -> Vec<Target<'_>> {
    vec![Target::Entity(Entity::InstanceProfile(name.as_str()))]
}

/// IAM API, CreateInstanceProfile. Errors: EntityAlreadyExists, InvalidInput, LimitExceeded.
struct CreateInstanceProfile;

impl Operation for CreateInstanceProfile {
    type Input = CreateInstanceProfileRequest;
    type Output = CreateInstanceProfileResponse;

    fn check(input: &CreateInstanceProfileRequest) -> Result<(), Refusal> {
        tags::check_of::<InstanceProfileRecord>(input.tags.as_ref())
    }

    fn targets(input: &CreateInstanceProfileRequest) -> Vec<Target<'_>> {
        let path = input.path.as_ref().map_or(DEFAULT_PATH, PathType::as_str);
        let name = input.instance_profile_name.as_str();
        let profile = Entity::New("instance-profile", path, name);
        tags::targets_of_new(profile, input.tags.as_ref())
    }

    fn condition_keys<'i>(input: &'i CreateInstanceProfileRequest, _: usize, keys: &mut Keys<'i>) {
        tags::condition_keys(input.tags.as_ref(), keys);
    }

    async fn run(request: Authorized<'_, Self>) -> Result<CreateInstanceProfileResponse, Failure> {
        let (_turn, request) = in_turn(request).await?;
        let (call, input) = (request.call(), request.input());
        let name = input.instance_profile_name.as_str();
        require_room::<InstanceProfileRecord>(call, name).await?;
        let profile = InstanceProfileRecord {
            entity: new_entity::<InstanceProfileRecord>(call, name, input.path.as_ref()),
            tags: tags::records(input.tags.as_ref()),
            role: None,
        };
        let answer = CreateInstanceProfileResponse {
            instance_profile: shown(call, &profile)?,
        };
        call.note_response(recorded::output(&answer));
        request
            .commit(Changes::default().create_entity(&profile))
            .await?;
        Ok(answer)
    }
}

/// IAM API, GetInstanceProfile. Errors: NoSuchEntity.
struct GetInstanceProfile;

impl Operation for GetInstanceProfile {
    type Input = GetInstanceProfileRequest;
    type Output = GetInstanceProfileResponse;

    fn targets(input: &GetInstanceProfileRequest) -> Vec<Target<'_>> {
        target(&input.instance_profile_name)
    }

    async fn run(request: Authorized<'_, Self>) -> Result<GetInstanceProfileResponse, Failure> {
        let (call, name) = (request.call(), &request.input().instance_profile_name);
        let profile = InstanceProfileRecord::get(call, name.as_str())?;
        Ok(GetInstanceProfileResponse {
            instance_profile: shown(call, &profile.record)?,
        })
    }
}

/// IAM API, DeleteInstanceProfile. Errors: NoSuchEntity, DeleteConflict.
struct DeleteInstanceProfile;

impl Operation for DeleteInstanceProfile {
    type Input = DeleteInstanceProfileRequest;
    type Output = NoOutput;

    fn targets(input: &DeleteInstanceProfileRequest) -> Vec<Target<'_>> {
        target(&input.instance_profile_name)
    }

    async fn run(request: Authorized<'_, Self>) -> Result<NoOutput, Failure> {
        let (_turn, request) = in_turn(request).await?;
        let (call, name) = (request.call(), &request.input().instance_profile_name);
        let old = InstanceProfileRecord::get(call, name.as_str())?;
        if old.record.role.is_some() {
            return Err(delete_conflict(text::HAS_ROLE_IN_PROFILE));
        }
        let changes = deleted(call, Changes::default(), &old)?;
        request.commit(changes).await?;
        Ok(NoOutput)
    }
}

/// IAM API, ListInstanceProfiles.
struct ListInstanceProfiles;

impl Operation for ListInstanceProfiles {
    type Input = ListInstanceProfilesRequest;
    type Output = ListInstanceProfilesResponse;

    fn targets(input: &ListInstanceProfilesRequest) -> Vec<Target<'_>> {
        let entity = Entity::New("instance-profile", prefix(input), "");
        vec![Target::Entity(entity)]
    }

    async fn run(request: Authorized<'_, Self>) -> Result<ListInstanceProfilesResponse, Failure> {
        let (call, input) = (request.call(), request.input());
        let page = pages::of_records(call, input, |profile: &InstanceProfileRecord| {
            profile.entity.path.starts_with(prefix(input))
        })
        .await?;
        let profiles = page.items.iter().map(|profile| listed(call, profile));
        let profiles = profiles.collect::<Result<_, _>>()?;
        Ok(ListInstanceProfilesRequest::answer(profiles, page.marker))
    }
}

fn prefix(input: &ListInstanceProfilesRequest) -> &str {
    let prefix = input.path_prefix.as_ref();
    prefix.map_or(DEFAULT_PATH, PathPrefixType::as_str)
}

/// IAM API, ListInstanceProfilesForRole. Errors: NoSuchEntity.
struct ListInstanceProfilesForRole;

impl Operation for ListInstanceProfilesForRole {
    type Input = ListInstanceProfilesForRoleRequest;
    type Output = ListInstanceProfilesForRoleResponse;

    fn targets(input: &ListInstanceProfilesForRoleRequest) -> Vec<Target<'_>> {
        vec![Target::Entity(Entity::Role(input.role_name.as_str()))]
    }

    async fn run(
        request: Authorized<'_, Self>,
    ) -> Result<ListInstanceProfilesForRoleResponse, Failure> {
        let (call, input) = (request.call(), request.input());
        let role = RoleRecord::get(call, input.role_name.as_str())?.record;
        let profiles = of_role(call, &role.entity.id).await?;
        let page = pages::of_list(input, profiles, |profile| {
            profile.instance_profile_name.as_str().to_ascii_lowercase()
        })?;
        Ok(page.answer::<ListInstanceProfilesForRoleRequest>(|profiles| profiles))
    }
}

/// IAM API, AddRoleToInstanceProfile: also needs the permission to pass the role on. Errors: NoSuchEntity, LimitExceeded,
/// UnmodifiableEntity.
struct AddRole;

impl Operation for AddRole {
    type Input = AddRoleToInstanceProfileRequest;
    type Output = NoOutput;

    fn targets(input: &AddRoleToInstanceProfileRequest) -> Vec<Target<'_>> {
        let profile = Entity::InstanceProfile(input.instance_profile_name.as_str());
        let role = Entity::Role(input.role_name.as_str());
        vec![Target::Entity(profile), Target::Entity(role)]
    }

    fn condition_keys<'i>(
        _: &'i AddRoleToInstanceProfileRequest,
        index: usize,
        keys: &mut Keys<'i>,
    ) {
        if index > 0 {
            keys.one("iam:passedtoservice", MACHINES);
            // For which machines it will be is not known yet.
            keys.unclear("iam:associatedresourcearn");
        }
    }

    async fn run(request: Authorized<'_, Self>) -> Result<NoOutput, Failure> {
        let (_turn, request) = in_turn(request).await?;
        let (call, input) = (request.call(), request.input());
        let name = input.instance_profile_name.as_str();
        let mut profile = InstanceProfileRecord::get(call, name)?;
        let role = RoleRecord::get(call, input.role_name.as_str())?;
        if profile.record.role.is_some() {
            return Err(over_quota("InstanceSessionsPerInstanceProfile", ROLES_MAX));
        }
        profile.record.role = Some(role.record.entity.id);
        replace(&request, &profile).await
    }
}

/// IAM API, RemoveRoleFromInstanceProfile. Errors: NoSuchEntity, also when the role is not in the profile.
struct RemoveRole;

impl Operation for RemoveRole {
    type Input = RemoveRoleFromInstanceProfileRequest;
    type Output = NoOutput;

    fn targets(input: &RemoveRoleFromInstanceProfileRequest) -> Vec<Target<'_>> {
        target(&input.instance_profile_name)
    }

    async fn run(request: Authorized<'_, Self>) -> Result<NoOutput, Failure> {
        let (_turn, request) = in_turn(request).await?;
        let (call, input) = (request.call(), request.input());
        let name = input.instance_profile_name.as_str();
        let mut profile = InstanceProfileRecord::get(call, name)?;
        let role_name = input.role_name.as_str();
        let role = RoleRecord::get(call, role_name)?.record.entity.id;
        if profile
            .record
            .role
            .take_if(|known| *known == role)
            .is_none()
        {
            let text = RoleRecord::absent(role_name);
            return Err(refuse_with(QueryException::NoSuchEntity, text));
        }
        replace(&request, &profile).await
    }
}

#[cfg(test)]
mod tests;
