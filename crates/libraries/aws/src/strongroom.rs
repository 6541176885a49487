//! The shapes of Strongroom's own API, which explains access decisions, reports health and lists
//! issued certificates. AWS has no equivalent, but the protocol is AWS JSON 1.1.

mod allow;
mod dependents;
pub mod explanation;
mod hsm_keys;
mod keys;
mod left_behind;
mod protection;
mod providers;
mod replacement;
mod report;
pub mod sign_in;
mod status;

pub use allow::*;
pub use dependents::*;
pub use hsm_keys::*;
pub use keys::*;
pub use left_behind::*;
pub use protection::*;
pub use providers::*;
pub use replacement::*;
pub use report::*;
pub use status::*;

use crate::cloudtrail::{EventsList, LookupAttribute};
use crate::shape::OperationModel;
use crate::{boolean, enumeration, integer, list, structure, text, timestamp};

/// The response header of any API call that has ended access without a copy in the backup journal.
pub const UNCOPIED_HEADER: &str = "x-strongroom-uncopied";

boolean!(Allowed);
boolean!(ExcludeConsoleReads);
boolean!(IncludeOthers);
boolean!(IsAuthority);
boolean!(IsIncomplete);
boolean!(IsSelfSigned);
integer!(EventPageSize, 1..=500);
integer!(PageSize, 1..=100);
integer!(SessionCount);
integer!(StatementNumber);
text!(ActionName, 3..=128);
text!(ContextKey, 3..=2048);
text!(ContextValue, 0..=8192);
text!(EventId, 36..=36);
text!(EventMarker, 1..=65536);
text!(Marker, 1..=1024);
text!(OperationName, 1..=128);
text!(PrincipalName, 1..=2048);
text!(ResourceName, 1..=2048);
text!(SearchText, 1..=256);
text!(Text);
timestamp!(CertificateTime);
timestamp!(EventTime);
enumeration!(AccessLevel { Always = "always", Conditional = "conditional", Never = "never" });
enumeration!(CertificateState { Issued = "ISSUED", Expired = "EXPIRED", Revoked = "REVOKED" });
enumeration!(EventOutcome { Success = "success", Denied = "denied", Failed = "failed" });
enumeration!(PrincipalType { Root = "Root", User = "User", Role = "Role" });
list!(ActionList of ActionName, 1..=20);
list!(ActionResultList of ActionResult);
list!(ContextEntryList of ContextEntry, 0..=256);
list!(ContextValueList of ContextValue, 1..=256);
list!(HealthConditionList of HealthCondition);
list!(IssuedCertificateList of IssuedCertificate);
list!(OperationList of OperationName, 1..=1000);
list!(OtherPrincipalList of OtherPrincipal);
list!(PolicyList of EvaluatedPolicy);
list!(PrincipalAccessList of PrincipalAccess);
list!(StatementList of DecidingStatement);
list!(TestedKeyList of TestedKey);
list!(TextList of Text);

structure! {
    #[derive(Clone, Debug, PartialEq, Eq)]
    ContextEntry {
        key: ContextKey = "Key", required;
        values: ContextValueList = "Values", required;
    }
}

structure! {
    #[derive(Clone, Debug, PartialEq, Eq)]
    DescribeDiskListenerRequest {}
}

structure! {
    #[derive(Clone, Debug, PartialEq, Eq)]
    DescribeDiskListenerResponse {
        url: Text = "Url";
    }
}

structure! {
    #[derive(Clone, Debug, PartialEq, Eq)]
    DescribeHealthRequest {}
}

structure! {
    #[derive(Clone, Debug, PartialEq, Eq)]
    DescribeHealthResponse {
        conditions: HealthConditionList = "Conditions", required;
    }
}

structure! {
    #[derive(Clone, Debug, PartialEq, Eq)]
    HealthCondition {
        name: Text = "Name", required;
        severity: Text = "Severity", required;
        summary: Text = "Summary", required;
        cause: Text = "Cause";
        next_step: Text = "NextStep", required;
    }
}

structure! {
    #[derive(Clone, Debug, PartialEq, Eq)]
    ExplainAccessRequest {
        principal: PrincipalName = "Principal", required;
        action: ActionName = "Action", required;
        resource: ResourceName = "Resource";
        context: ContextEntryList = "Context";
    }
}

structure! {
    #[derive(Clone, Debug, PartialEq, Eq)]
    ExplainAccessResponse {
        allowed: Allowed = "Allowed", required;
        decision: Text = "Decision", required;
        principal: Text = "Principal", required;
        action: Text = "Action", required;
        resource: Text = "Resource", required;
        reason: Text = "Reason", required;
        missing_policy_type: Text = "MissingPolicyType";
        grant_id: Text = "GrantId";
        related_grant_ids: TextList = "RelatedGrantIds", required;
        statements: StatementList = "Statements", required;
        message: Text = "Message";
        policies: PolicyList = "Policies", required;
        missing_context_keys: TextList = "MissingContextKeys", required;
        notes: TextList = "Notes", required;
    }
}

structure! {
    #[derive(Clone, Debug, PartialEq, Eq)]
    DecidingStatement {
        policy_type: Text = "PolicyType", required;
        policy: Text = "Policy", required;
        number: StatementNumber = "Number", required;
        sid: Text = "Sid";
        text: Text = "Text";
        conditions: TestedKeyList = "Conditions";
    }
}

structure! {
    #[derive(Clone, Debug, PartialEq, Eq)]
    TestedKey {
        key: Text = "Key", required;
        values: TextList = "Values", required;
    }
}

structure! {
    #[derive(Clone, Debug, PartialEq, Eq)]
    ExplainDenialRequest {
        event_id: EventId = "EventId", required;
        event_time: EventTime = "EventTime", required;
    }
}

structure! {
    #[derive(Clone, Debug, PartialEq, Eq)]
    ExplainDenialResponse {
        event_name: Text = "EventName", required;
        message: Text = "Message";
        denial: RecordedDenial = "Denial";
    }
}

structure! {
    #[derive(Clone, Debug, PartialEq, Eq)]
    RecordedDenial {
        decision: Text = "Decision", required;
        principal: Text = "Principal", required;
        action: Text = "Action", required;
        resource: Text = "Resource", required;
        reason: Text = "Reason", required;
        missing_policy_type: Text = "MissingPolicyType";
        policies: TextList = "Policies", required;
        statements: StatementList = "Statements", required;
        current_decision: Text = "CurrentDecision", required;
        current_reason: Text = "CurrentReason", required;
    }
}

structure! {
    #[derive(Clone, Debug, PartialEq, Eq)]
    EvaluatedPolicy {
        policy_type: Text = "PolicyType", required;
        policy: Text = "Policy", required;
    }
}

structure! {
    #[derive(Clone, Debug, PartialEq, Eq)]
    ListAccessRequest {
        resource: ResourceName = "Resource", required;
        actions: ActionList = "Actions", required;
        include_others: IncludeOthers = "IncludeOthers";
        context: ContextEntryList = "Context";
        limit: PageSize = "Limit";
        marker: Marker = "Marker";
    }
}

structure! {
    #[derive(Clone, Debug, PartialEq, Eq)]
    ListAccessResponse {
        resource: Text = "Resource", required;
        principals: PrincipalAccessList = "Principals", required;
        others: OtherPrincipalList = "Others";
        next_marker: Marker = "NextMarker";
    }
}

structure! {
    #[derive(Clone, Debug, PartialEq, Eq)]
    OtherPrincipal {
        principal: Text = "Principal", required;
        kind: Text = "Type", required;
        actions: TextList = "Actions", required;
        depends_on: TextList = "DependsOn", required;
    }
}

structure! {
    #[derive(Clone, Debug, PartialEq, Eq)]
    PrincipalAccess {
        arn: Text = "Arn", required;
        name: Text = "Name", required;
        kind: PrincipalType = "Type", required;
        results: ActionResultList = "Results", required;
    }
}

structure! {
    #[derive(Clone, Debug, PartialEq, Eq)]
    ActionResult {
        action: Text = "Action", required;
        access: AccessLevel = "Access";
        depends_on: TextList = "DependsOn";
        allowed: Allowed = "Allowed", required;
        decision: Text = "Decision", required;
        reason: Text = "Reason", required;
        grant_id: Text = "GrantId";
        related_grant_ids: TextList = "RelatedGrantIds", required;
        missing_context_keys: TextList = "MissingContextKeys", required;
        notes: TextList = "Notes", required;
    }
}

structure! {
    #[derive(Clone, Debug, PartialEq, Eq)]
    ListIssuedCertificatesRequest {
        certificate_authority_arn: ResourceName = "CertificateAuthorityArn", required;
        name: SearchText = "Name";
        serial: SearchText = "Serial";
        state: CertificateState = "State";
        expires_after: CertificateTime = "ExpiresAfter";
        expires_before: CertificateTime = "ExpiresBefore";
        limit: PageSize = "Limit";
        marker: Marker = "Marker";
    }
}

structure! {
    #[derive(Clone, Debug, PartialEq, Eq)]
    ListIssuedCertificatesResponse {
        certificates: IssuedCertificateList = "Certificates", required;
        next_marker: Marker = "NextMarker";
    }
}

structure! {
    #[derive(Clone, Debug, PartialEq, Eq)]
    IssuedCertificate {
        certificate_arn: Text = "CertificateArn", required;
        serial: Text = "Serial", required;
        subject: Text = "Subject", required;
        subject_alternative_names: TextList = "SubjectAlternativeNames", required;
        is_authority: IsAuthority = "IsCertificateAuthority", required;
        is_self_signed: IsSelfSigned = "IsSelfSigned", required;
        state: CertificateState = "State", required;
        not_before: CertificateTime = "NotBefore", required;
        not_after: CertificateTime = "NotAfter", required;
        revoked_at: CertificateTime = "RevokedAt";
        revocation_reason: Text = "RevocationReason";
        acme_account_id: Text = "AcmeAccountId";
    }
}

structure! {
    #[derive(Clone, Debug, Default, PartialEq, Eq)]
    SearchEventsRequest {
        outcome: EventOutcome = "Outcome";
        principal: PrincipalName = "Principal";
        resource: ResourceName = "Resource";
        operations: OperationList = "Operations";
        lookup_attribute: LookupAttribute = "LookupAttribute";
        request_id: EventId = "RequestId";
        exclude_console_reads: ExcludeConsoleReads = "ExcludeConsoleReads";
        summarize: Switch = "Summarize";
        start_time: EventTime = "StartTime";
        end_time: EventTime = "EndTime";
        limit: EventPageSize = "Limit";
        marker: EventMarker = "Marker";
    }
}

structure! {
    #[derive(Clone, Debug, PartialEq, Eq)]
    SearchEventsResponse {
        events: EventsList = "Events", required;
        next_marker: EventMarker = "NextMarker";
        is_incomplete: IsIncomplete = "Incomplete";
        incomplete_reasons: TextList = "IncompleteReasons";
        notes: TextList = "Notes";
        synonyms: TextList = "Synonyms";
        replica_arns: TextList = "ReplicaArns";
        session_count: SessionCount = "SessionCount";
        history_start: EventTime = "HistoryStart";
        uses: ResourceUseList = "Uses";
        regions: TextList = "Regions";
        record_count: RecordCount = "RecordCount";
    }
}

/// The prefix of X-Amz-Target.
pub const TARGET_PREFIX: &str = "Strongroom";

/// The operations that are served.
pub const OPERATIONS: &[OperationModel] = &[
    OperationModel::new::<ApproveRequestRequest, ApprovalRequestResponse>("ApproveRequest"),
    OperationModel::new::<NamedApprovalRequest, ApprovalRequestResponse>("DeleteApprovalRequest"),
    OperationModel::new::<NamedApprovalRequest, GetApprovalRequestResponse>("GetApprovalRequest"),
    OperationModel::new::<ListApprovalRequestsRequest, ListApprovalRequestsResponse>(
        "ListApprovalRequests",
    ),
    OperationModel::new::<ListApproversRequest, ApproversResponse>("ListApprovers"),
    OperationModel::new::<ListProtectedResourcesRequest, ListProtectedResourcesResponse>(
        "ListProtectedResources",
    ),
    OperationModel::new::<ClusterProtectionRequest, ProtectionResponse>("ProtectCluster"),
    OperationModel::new::<KeyProtectionRequest, ProtectionResponse>("ProtectKey"),
    OperationModel::new::<ClusterProtectionRequest, ProtectionResponse>("UnprotectCluster"),
    OperationModel::new::<KeyProtectionRequest, ProtectionResponse>("UnprotectKey"),
    OperationModel::new::<UpdateApproversRequest, ApproversResponse>("UpdateApprovers"),
    OperationModel::new::<ConfirmKeyLossRequest, ConfirmKeyLossResponse>("ConfirmKeyLoss"),
    OperationModel::new::<DescribeClusterStatusRequest, DescribeClusterStatusResponse>(
        "DescribeClusterStatus",
    ),
    OperationModel::new::<DescribeDiskListenerRequest, DescribeDiskListenerResponse>(
        "DescribeDiskListener",
    ),
    OperationModel::new::<DescribeHealthRequest, DescribeHealthResponse>("DescribeHealth"),
    OperationModel::new::<ExplainAccessRequest, ExplainAccessResponse>("ExplainAccess"),
    OperationModel::new::<ExplainDenialRequest, ExplainDenialResponse>("ExplainDenial"),
    OperationModel::new::<GetKeyReportRequest, GetKeyReportResponse>("GetKeyReport"),
    OperationModel::new::<ListAccessRequest, ListAccessResponse>("ListAccess"),
    OperationModel::new::<ListHsmKeysRequest, ListHsmKeysResponse>("ListHsmKeys"),
    OperationModel::new::<ListIdentityProvidersRequest, ListIdentityProvidersResponse>(
        "ListIdentityProviders",
    ),
    OperationModel::new::<ListIssuedCertificatesRequest, ListIssuedCertificatesResponse>(
        "ListIssuedCertificates",
    ),
    OperationModel::new::<ListKeyDependentsRequest, ListKeyDependentsResponse>("ListKeyDependents"),
    OperationModel::new::<ReEncryptParameterRequest, ReEncryptResponse>("ReEncryptParameter"),
    OperationModel::new::<ReplaceKeyRequest, ReplaceKeyResponse>("ReplaceKey"),
    OperationModel::new::<RemoveKeyDependentRequest, RemoveKeyDependentResponse>(
        "RemoveKeyDependent",
    ),
    OperationModel::new::<SearchEventsRequest, SearchEventsResponse>("SearchEvents"),
    OperationModel::new::<SearchKeysRequest, SearchKeysResponse>("SearchKeys"),
    OperationModel::new::<GroupMemberRequest, GroupMemberResponse>("AddGroupMember"),
    OperationModel::new::<AddPrincipalRequest, AddPrincipalResponse>("AddPrincipal"),
    OperationModel::new::<AllowAccessRequest, ChangeAccessResponse>("AllowAccess"),
    OperationModel::new::<ApplyIamChangeRequest, ApplyIamChangeResponse>("ApplyIamChange"),
    OperationModel::new::<CheckPolicyRequest, CheckPolicyResponse>("CheckPolicy"),
    OperationModel::new::<DescribeOwnAccessRequest, DescribeOwnAccessResponse>("DescribeOwnAccess"),
    OperationModel::new::<ExplainOwnDenialRequest, ExplainOwnDenialResponse>("ExplainOwnDenial"),
    OperationModel::new::<ListOwnNamesRequest, ListOwnNamesResponse>("ListOwnNames"),
    OperationModel::new::<ListEffectiveAccessRequest, ListEffectiveAccessResponse>(
        "ListEffectiveAccess",
    ),
    OperationModel::new::<ListLeftBehindRequest, ListLeftBehindResponse>("ListLeftBehind"),
    OperationModel::new::<ListPrincipalsRequest, ListPrincipalsResponse>("ListPrincipals"),
    OperationModel::new::<ListResourceUsesRequest, SearchEventsResponse>("ListResourceUses"),
    OperationModel::new::<ListUnusedAccessRequest, ListUnusedAccessResponse>("ListUnusedAccess"),
    OperationModel::new::<GroupMemberRequest, GroupMemberResponse>("RemoveGroupMember"),
    OperationModel::new::<RemovePrincipalRequest, RemovePrincipalResponse>("RemovePrincipal"),
    OperationModel::new::<RevokeAccessRequest, ChangeAccessResponse>("RevokeAccess"),
    OperationModel::new::<RevokeAccessKeyRequest, RevokeAccessKeyResponse>("RevokeAccessKey"),
    OperationModel::new::<RevokeSessionsRequest, RevokeSessionsResponse>("RevokeSessions"),
];
