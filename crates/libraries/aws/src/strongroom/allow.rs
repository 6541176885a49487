//! The shapes of the operations that manage users, groups, roles and their access.

use std::fmt;

use super::{
    ActionList, ActionName, EventMarker, EventTime, Marker, PageSize, PrincipalName, ResourceName,
    Text, TextList,
};
use crate::time::iso8601;
use crate::{boolean, enumeration, integer, list, structure, text};

/// Ends the refusal of an unknown name. Each client adds its own way to set `Future`.
pub const FUTURE_REMEDY: &str = " If it is yet to be created, give access to it in advance.";
/// A part of the refusal of a change that lacks `Shares`. Each client adds its own way to choose.
pub const SHARES_REMEDY: &str =
    "Choose whether to revoke that too, or to make another owner responsible for it.";

boolean!(Switch);
integer!(AccessSeconds, 1..=315_360_000);
integer!(RecordCount);
text!(ClaimValue, 1..=512);
text!(PolicyText, 1..=131_072);
enumeration!(AssetType { Key = "key", Secret = "secret", Parameter = "parameter" });
enumeration!(HolderType { User = "user", Group = "group", Role = "role" });
enumeration!(PermissionLevel {
    Read = "read",
    Write = "write",
    List = "list",
    Use = "use",
    EncryptOnly = "encrypt-only",
    Sign = "sign",
    Verify = "verify",
    Administer = "administer",
    DecryptOnly = "decrypt-only",
    Delete = "delete",
    Share = "share",
});
list!(ActionCheckList of ActionCheck, 1..=100);
list!(ActionCheckResultList of ActionCheckResult);
list!(AccessKeySummaryList of AccessKeySummary);
list!(AssetList of AssetReference, 0..=100);
list!(EffectiveAccessList of EffectiveAccess);
list!(GroupNameList of PrincipalName, 0..=10);
list!(HeldPermissionList of HeldPermission);
list!(LevelDefinitionList of LevelDefinition);
list!(PlannedDeletionList of PlannedDeletion);
list!(PrincipalSummaryList of PrincipalSummary);
list!(ResourceUseList of ResourceUse);
list!(UnusedPermissionList of UnusedPermission);
list!(WrittenStatementList of WrittenStatement);

structure! {
    #[derive(Clone, Debug, PartialEq, Eq)]
    AssetReference {
        kind: AssetType = "Type", required;
        name: ResourceName = "Name", required;
        level: PermissionLevel = "Level";
    }
}

structure! {
    #[derive(Clone, Debug, PartialEq, Eq)]
    AllowAccessRequest {
        principal: PrincipalName = "Principal", required;
        resources: AssetList = "Resources", required;
        own_access_key: Switch = "OwnAccessKey";
        duration_seconds: AccessSeconds = "DurationSeconds";
        is_future: Switch = "Future";
        is_dry_run: Switch = "DryRun";
    }
}

structure! {
    #[derive(Clone, Debug, PartialEq, Eq)]
    RevokeAccessRequest {
        principal: PrincipalName = "Principal", required;
        resources: AssetList = "Resources", required;
        own_access_key: Switch = "OwnAccessKey";
        shared_by: PrincipalName = "SharedBy";
        narrowing: AccessNarrowing = "Narrowing";
        shares: SharesChoice = "Shares";
        is_dry_run: Switch = "DryRun";
    }
}

structure! {
    #[derive(Clone, Debug, PartialEq, Eq)]
    AccessNarrowing {
        wide: AssetReference = "From", required;
        parts: AssetList = "To", required;
    }
}

structure! {
    #[derive(Clone, Debug, Default, PartialEq, Eq)]
    ChangeAccessResponse {
        principal: Text = "Principal", required;
        policy_name: Text = "PolicyName", required;
        policy: Text = "Policy";
        added: HeldPermissionList = "Added", required;
        removed: HeldPermissionList = "Removed", required;
        orphaned: HeldPermissionList = "Orphaned";
        settled: HeldPermissionList = "Settled";
        problems: TextList = "Problems", required;
        notes: TextList = "Notes", required;
    }
}

structure! {
    #[derive(Clone, Debug, PartialEq, Eq)]
    HeldPermission {
        kind: AssetType = "Type", required;
        name: Text = "Name", required;
        pattern: Text = "Pattern", required;
        level: PermissionLevel = "Level", required;
        expires: EventTime = "Expires";
        holder: Text = "Holder";
        given_by: Text = "GivenBy";
        shared_by: Text = "SharedBy";
        is_removable: Switch = "Removable";
        deletion_date: EventTime = "DeletionDate";
    }
}

structure! {
    #[derive(Clone, Debug, PartialEq, Eq)]
    ListEffectiveAccessRequest {
        principal: PrincipalName = "Principal";
        resource: AssetReference = "Resource";
        is_prefix_only: Switch = "PrefixOnly";
        limit: PageSize = "Limit";
        marker: Marker = "Marker";
    }
}

structure! {
    #[derive(Clone, Debug, PartialEq, Eq)]
    ListEffectiveAccessResponse {
        access: EffectiveAccessList = "Access", required;
        blocked: EffectiveAccessList = "Blocked";
        resource_arns: TextList = "ResourceArns", required;
        is_owner: Switch = "Owner";
        notes: TextList = "Notes", required;
        next_marker: Marker = "NextMarker";
    }
}

structure! {
    #[derive(Clone, Debug, PartialEq, Eq)]
    EffectiveAccess {
        principal: Text = "Principal", required;
        principal_id: Text = "PrincipalId", required;
        kind: AssetType = "Type", required;
        name: Text = "Name", required;
        arn: Text = "Arn", required;
        level: PermissionLevel = "Level", required;
        actions: TextList = "Actions", required;
        reason: Text = "Reason", required;
        permissions: HeldPermissionList = "Permissions";
        role: Text = "Role";
        is_indirect: Switch = "Indirect";
    }
}

structure! {
    #[derive(Clone, Debug, Default, PartialEq, Eq)]
    DescribeOwnAccessRequest {
        kind: AssetType = "Type";
        prefix: ResourceName = "Prefix";
        resource: ResourceName = "Resource";
        actions: ActionList = "Actions";
        checks: ActionCheckList = "Checks";
    }
}

structure! {
    #[derive(Clone, Debug, PartialEq, Eq)]
    ActionCheck {
        resource: ResourceName = "Resource", required;
        actions: ActionList = "Actions";
    }
}

structure! {
    #[derive(Clone, Debug, PartialEq, Eq)]
    ActionCheckResult {
        denied_actions: TextList = "DeniedActions", required;
    }
}

structure! {
    #[derive(Clone, Debug, PartialEq, Eq)]
    DescribeOwnAccessResponse {
        permissions: HeldPermissionList = "Permissions", required;
        other_regions: TextList = "OtherRegions", required;
        denied_actions: TextList = "DeniedActions", required;
        has_whole_folder: Switch = "HasWholeFolder";
        results: ActionCheckResultList = "Results";
    }
}

structure! {
    #[derive(Clone, Debug, PartialEq, Eq)]
    ExplainOwnDenialRequest {
        kind: AssetType = "Type", required;
        name: ResourceName = "Name", required;
        action: ActionName = "Action", required;
    }
}

structure! {
    #[derive(Clone, Debug, PartialEq, Eq)]
    ExplainOwnDenialResponse {
        explanation: Text = "Explanation", required;
        other_regions: TextList = "OtherRegions", required;
    }
}

structure! {
    #[derive(Clone, Debug, PartialEq, Eq)]
    ListOwnNamesRequest {
        kind: AssetType = "Type", required;
        prefix: ResourceName = "Prefix", required;
        includes_planned_deletion: Switch = "IncludePlannedDeletion";
        marker: Marker = "Marker";
    }
}

structure! {
    #[derive(Clone, Debug, PartialEq, Eq)]
    ListOwnNamesResponse {
        names: TextList = "Names", required;
        planned_deletions: PlannedDeletionList = "PlannedDeletions";
        next_marker: Marker = "NextMarker";
    }
}

structure! {
    #[derive(Clone, Debug, PartialEq, Eq)]
    PlannedDeletion {
        name: Text = "Name", required;
        deletion_date: EventTime = "DeletionDate", required;
    }
}

structure! {
    #[derive(Clone, Debug, PartialEq, Eq)]
    ListPrincipalsRequest {
        kind: HolderType = "Type";
        principal: PrincipalName = "Principal";
        marker: Marker = "Marker";
    }
}

structure! {
    #[derive(Clone, Debug, PartialEq, Eq)]
    ListPrincipalsResponse {
        principals: PrincipalSummaryList = "Principals", required;
        levels: LevelDefinitionList = "Levels", required;
        has_names_only: Switch = "NamesOnly";
        next_marker: Marker = "NextMarker";
    }
}

structure! {
    #[derive(Clone, Debug, PartialEq, Eq)]
    PrincipalSummary {
        kind: HolderType = "Type", required;
        name: Text = "Name", required;
        arn: Text = "Arn", required;
        id: Text = "Id", required;
        created: EventTime = "Created", required;
        groups: TextList = "Groups", required;
        trusts: TextList = "Trusts", required;
        access_keys: AccessKeySummaryList = "AccessKeys";
        policies: TextList = "Policies", required;
        permissions: HeldPermissionList = "Permissions", required;
        statements: WrittenStatementList = "Statements", required;
    }
}

structure! {
    #[derive(Clone, Debug, PartialEq, Eq)]
    AccessKeySummary {
        id: Text = "Id", required;
        is_active: Switch = "Active", required;
        created: EventTime = "Created", required;
        last_used: EventTime = "LastUsed";
    }
}

structure! {
    #[derive(Clone, Debug, PartialEq, Eq)]
    WrittenStatement {
        name: Text = "Name", required;
        actions: TextList = "Actions", required;
        patterns: TextList = "Patterns", required;
    }
}

structure! {
    #[derive(Clone, Debug, PartialEq, Eq)]
    LevelDefinition {
        kind: AssetType = "Type", required;
        level: PermissionLevel = "Level", required;
        actions: TextList = "Actions", required;
    }
}

structure! {
    #[derive(Clone, Debug, PartialEq, Eq)]
    AddPrincipalRequest {
        kind: HolderType = "Type", required;
        name: PrincipalName = "Name", required;
        groups: GroupNameList = "Groups";
        is_administrator: Switch = "Administrator";
        trust: RoleTrust = "Trust";
    }
}

structure! {
    #[derive(Clone, Debug, PartialEq, Eq)]
    RoleTrust {
        provider: ClaimValue = "Provider";
        service_account: ClaimValue = "ServiceAccount";
        repository: ClaimValue = "Repository";
        branch: ClaimValue = "Branch";
        group: ClaimValue = "Group";
    }
}

structure! {
    #[derive(Clone, Debug, PartialEq, Eq)]
    AddPrincipalResponse {
        arn: Text = "Arn", required;
        trusts: TextList = "Trusts", required;
    }
}

structure! {
    #[derive(Clone, Debug, PartialEq, Eq)]
    RemovePrincipalRequest {
        principal: PrincipalName = "Principal", required;
        id: PrincipalName = "Id";
        is_single_sign_on: Switch = "SingleSignOn";
        shares: SharesChoice = "Shares";
        is_dry_run: Switch = "DryRun";
    }
}

structure! {
    #[derive(Clone, Debug, PartialEq, Eq)]
    RemovePrincipalResponse {
        arn: Text = "Arn", required;
        id: Text = "Id", required;
        created: EventTime = "Created", required;
        holdings: TextList = "Holdings", required;
        regions: TextList = "Regions", required;
        orphaned: HeldPermissionList = "Orphaned";
        settled: HeldPermissionList = "Settled";
        notes: TextList = "Notes", required;
    }
}

structure! {
    #[derive(Clone, Debug, PartialEq, Eq)]
    GroupMemberRequest {
        group: PrincipalName = "Group", required;
        user: PrincipalName = "User", required;
        shares: SharesChoice = "Shares";
    }
}

structure! {
    #[derive(Clone, Debug, PartialEq, Eq)]
    GroupMemberResponse {
        orphaned: HeldPermissionList = "Orphaned";
        settled: HeldPermissionList = "Settled";
        notes: TextList = "Notes";
    }
}

structure! {
    #[derive(Clone, Debug, PartialEq, Eq)]
    SharesChoice {
        is_revoked: Switch = "Revoke";
        successor: PrincipalName = "HandOverTo";
    }
}

/// Begins the refusal of a change after which nobody might administer the account.
pub const LOCKOUT_REFUSAL: &str = "This could lock out the last administrator";

enumeration!(IamOperation {
    AddUserToGroup = "AddUserToGroup",
    AttachGroupPolicy = "AttachGroupPolicy",
    AttachRolePolicy = "AttachRolePolicy",
    AttachUserPolicy = "AttachUserPolicy",
    CreatePolicyVersion = "CreatePolicyVersion",
    DeactivateMfaDevice = "DeactivateMFADevice",
    DeleteAccessKey = "DeleteAccessKey",
    DeleteGroupPolicy = "DeleteGroupPolicy",
    DeleteRolePolicy = "DeleteRolePolicy",
    DeleteUserPolicy = "DeleteUserPolicy",
    DetachGroupPolicy = "DetachGroupPolicy",
    DetachRolePolicy = "DetachRolePolicy",
    DetachUserPolicy = "DetachUserPolicy",
    PutGroupPolicy = "PutGroupPolicy",
    PutRolePolicy = "PutRolePolicy",
    PutUserPolicy = "PutUserPolicy",
    RemoveUserFromGroup = "RemoveUserFromGroup",
    UpdateAccessKey = "UpdateAccessKey",
    UpdateAssumeRolePolicy = "UpdateAssumeRolePolicy",
});

structure! {
    #[derive(Clone, Debug, PartialEq, Eq)]
    ApplyIamChangeRequest {
        operation: IamOperation = "Operation", required;
        user_name: PrincipalName = "UserName";
        group_name: PrincipalName = "GroupName";
        role_name: PrincipalName = "RoleName";
        policy_arn: ResourceName = "PolicyArn";
        policy_name: ResourceName = "PolicyName";
        policy_document: PolicyText = "PolicyDocument";
        is_default_version: Switch = "SetAsDefault";
        access_key_id: ResourceName = "AccessKeyId";
        status: ResourceName = "Status";
        serial_number: ResourceName = "SerialNumber";
        shares: SharesChoice = "Shares";
        is_dry_run: Switch = "DryRun";
    }
}

structure! {
    #[derive(Clone, Debug, PartialEq, Eq)]
    ApplyIamChangeResponse {
        orphaned: HeldPermissionList = "Orphaned";
        settled: HeldPermissionList = "Settled";
        notes: TextList = "Notes", required;
    }
}

structure! {
    #[derive(Clone, Debug, PartialEq, Eq)]
    RevokeSessionsRequest {
        kind: HolderType = "Type", required;
        name: PrincipalName = "Name", required;
    }
}

structure! {
    #[derive(Clone, Debug, PartialEq, Eq)]
    RevokeSessionsResponse {
        notes: TextList = "Notes", required;
    }
}

structure! {
    #[derive(Clone, Debug, PartialEq, Eq)]
    RevokeAccessKeyRequest {
        user: PrincipalName = "User", required;
        access_key_id: PrincipalName = "AccessKeyId", required;
        is_deactivation: Switch = "Deactivate";
        is_for_all_sessions: Switch = "AllSessions";
    }
}

structure! {
    #[derive(Clone, Debug, PartialEq, Eq)]
    RevokeAccessKeyResponse {
        have_sessions_ended: Switch = "SessionsEnded", required;
        notes: TextList = "Notes", required;
    }
}

structure! {
    #[derive(Clone, Debug, PartialEq, Eq)]
    CheckPolicyRequest {
        policy: PolicyText = "Policy", required;
    }
}

structure! {
    #[derive(Clone, Debug, PartialEq, Eq)]
    CheckPolicyResponse {
        warnings: TextList = "Warnings", required;
    }
}

structure! {
    #[derive(Clone, Debug, PartialEq, Eq)]
    ResourceUse {
        principal: Text = "Principal", required;
        principal_id: Text = "PrincipalId", required;
        action: Text = "Action", required;
        resource: Text = "Resource", required;
        through: Text = "Through";
        service: Text = "Service";
        person: Text = "Person";
        key_naming: KeyNaming = "KeyNaming";
        time: EventTime = "Time", required;
    }
}

enumeration!(KeyNaming { Id = "id", Alias = "alias", Transit = "transit" });

structure! {
    #[derive(Clone, Debug, PartialEq, Eq)]
    ListResourceUsesRequest {
        resource: AssetReference = "Resource", required;
        start_time: EventTime = "StartTime";
        marker: EventMarker = "Marker";
    }
}

structure! {
    #[derive(Clone, Debug, PartialEq, Eq)]
    ListUnusedAccessRequest {
        principal: PrincipalName = "Principal";
        start_time: EventTime = "StartTime", required;
        marker: Marker = "Marker";
    }
}

structure! {
    #[derive(Clone, Debug, PartialEq, Eq)]
    ListUnusedAccessResponse {
        record_count: RecordCount = "RecordCount", required;
        warnings: TextList = "Warnings", required;
        not_reviewed: TextList = "NotReviewed", required;
        findings: UnusedPermissionList = "Findings", required;
        undetermined: UnusedPermissionList = "Undetermined", required;
        next_marker: Marker = "NextMarker";
    }
}

structure! {
    #[derive(Clone, Debug, PartialEq, Eq)]
    UnusedPermission {
        principal: Text = "Principal", required;
        permission: Text = "Permission", required;
        finding: Text = "Finding", required;
        commands: TextList = "Commands", required;
        is_used: Switch = "Used";
        narrowing: AccessNarrowing = "Narrowing";
    }
}

impl HeldPermission {
    /// Returns whether it can give a name that begins with `start`.
    pub fn has_names_in(&self, start: &str) -> bool {
        let (name, start) = match self.kind {
            AssetType::Parameter => (
                self.name.as_str().trim_start_matches('/'),
                start.trim_start_matches('/'),
            ),
            AssetType::Key | AssetType::Secret => (self.name.as_str(), start),
        };
        name.starts_with(start)
            || name
                .strip_suffix('*')
                .is_some_and(|folder| start.starts_with(folder))
    }
}

impl fmt::Display for HeldPermission {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        let (kind, level) = (self.kind.as_str(), self.level.as_str());
        write!(out, "{kind} {} ({level}", self.name.as_str())?;
        if let Some(EventTime(end)) = self.expires {
            write!(out, ", until {}", iso8601(end))?;
        }
        out.write_str(")")
    }
}

/// Returns whether an action uses or changes its resource, and does not only read metadata.
pub fn is_use(action: &str) -> bool {
    const METADATA_READS: [&str; 4] = [":Describe", ":GetKey", ":GetResourcePolicy", ":List"];
    action != "kms:CreateKey" && !METADATA_READS.iter().any(|start| action.contains(start))
}

/// Returns the type of the resource with this ARN, and the name by which commands take it.
pub fn kind_and_name(arn: &str) -> Option<(AssetType, &str)> {
    let resource = arn.splitn(6, ':').nth(5)?;
    if let Some(name) = resource.strip_prefix("secret:") {
        return Some((AssetType::Secret, name.rsplit_once('-')?.0));
    }
    match resource.strip_prefix("parameter") {
        Some(name) => Some((AssetType::Parameter, name)),
        None => Some((AssetType::Key, resource.strip_prefix("key/")?)),
    }
}
