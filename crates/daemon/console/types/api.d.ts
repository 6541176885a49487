// The members of API responses that the console reads. JSON APIs return times as seconds since the epoch, and XML APIs
// as ISO 8601 strings.

interface Tag {
  Key: string;
  Value: string;
}

interface Key {
  MultiRegion?: boolean;
  KeyId: string;
  Arn: string;
  CreationDate: number;
  Description: string;
  KeyManager: "AWS" | "CUSTOMER";
  KeySpec: string;
  KeyState: string;
  KeyUsage: string;
  Origin: string;
  DeletionDate?: number;
  ValidTo?: number;
  CurrentKeyMaterialId?: string;
  CustomKeyStoreId?: string;
  XksKeyConfiguration?: { Id: string };
  EncryptionAlgorithms?: string[];
  SigningAlgorithms?: string[];
  MacAlgorithms?: string[];
  KeyAgreementAlgorithms?: string[];
  EncapsulationAlgorithms?: string[];
  MultiRegionConfiguration?: {
    MultiRegionKeyType: "PRIMARY" | "REPLICA";
    PrimaryKey: { Arn: string; Region: string };
    ReplicaKeys: { Arn: string; Region: string }[];
  };
}

interface Alias {
  AliasName: string;
  AliasArn: string;
  TargetKeyId?: string;
  CreationDate?: number;
}

interface Grant {
  GrantId: string;
  Name?: string;
  CreationDate: number;
  GranteePrincipal?: string;
  GranteeServicePrincipal?: string;
  Operations: string[];
  Constraints?: {
    EncryptionContextSubset?: Record<string, string>;
    EncryptionContextEquals?: Record<string, string>;
    SourceArn?: string;
  };
}

interface KeyMaterial {
  KeyMaterialId?: string;
  KeyMaterialDescription?: string;
  KeyMaterialState?: string;
  ImportState?: string;
  ValidTo?: number;
  RotationDate?: number;
  RotationType?: string;
}

interface RotationStatus {
  KeyRotationEnabled: boolean;
  RotationPeriodInDays?: number;
  NextRotationDate?: number;
}

type AssetType = "key" | "secret" | "parameter";

/** A permission from `allow`. */
interface HeldPermission {
  Type: AssetType;
  Name: string;
  Pattern: string;
  Level: string;
  Expires?: number;
  /** Such as `group/shop`. ListPrincipals omits it. */
  Holder?: string;
  /** Such as `user/lead` or `root`, or the ID of a deleted principal. */
  GivenBy?: string;
  /** The ID of the giver, if that was an owner and no administrator. */
  SharedBy?: string;
  /** Whether the caller may revoke it. Only ListEffectiveAccess has it. */
  Removable?: boolean;
  /** The end of the recovery window of a deleted secret. Only DescribeOwnAccess has it. */
  DeletionDate?: number;
}

/** The input of ExplainOwnDenial. */
interface OwnDenial {
  Type: AssetType;
  Name: string;
  Action: string;
}

interface AssetReference {
  Type: AssetType;
  Name: string;
  Level: string;
}

/** Replaces a permission with some of its parts. */
interface AccessNarrowing {
  From: AssetReference;
  To: AssetReference[];
}

interface UnusedPermission {
  Principal: string;
  Permission: string;
  Finding: string;
  /** Whether the period has a call that it allowed. */
  Used?: boolean;
  Narrowing?: AccessNarrowing;
}

interface OwnAccess {
  /** The console adds it if the call has failed. */
  error?: unknown;
  Permissions: HeldPermission[];
  OtherRegions: string[];
  DeniedActions: string[];
  Results?: { DeniedActions: string[] }[];
}

interface EffectiveAccess {
  Principal: string;
  Type: AssetType;
  Name: string;
  Arn: string;
  /** Empty in the rows that the console adds for outsiders. */
  Level: string;
  Actions: string[];
  Reason: string;
  Permissions?: HeldPermission[];
  /** The role that the principal must assume first. */
  Role?: string;
}

interface AccessChange {
  Principal: string;
  PolicyName: string;
  Policy?: string;
  Added: HeldPermission[];
  Removed: HeldPermission[];
  /** The shared permissions for which a dry run lacks a choice. */
  Orphaned?: HeldPermission[];
  Problems: string[];
  Notes: string[];
}

interface PrincipalSummary {
  Type: "user" | "group" | "role";
  Name: string;
  Arn: string;
  Groups: string[];
  Permissions: HeldPermission[];
  Statements: { Name: string; Patterns: string[] }[];
}

interface ResourceUse {
  Principal: string;
  PrincipalId: string;
  Action: string;
  Resource: string;
  Through?: string;
  Service?: string;
  Person?: string;
  Time: number;
}

interface ClusterNode {
  /** Absent on a single server. */
  Name?: string;
  Address?: string;
  Zone?: string;
  Role?: string;
  State: string;
  Version?: string;
  /** Absent for a node that has not joined yet. */
  Report?: { Conditions: HealthCondition[]; Certificates: { File: string; Usage: string; Expires: number }[] };
  /** The lines of `strongroom status`, if they were requested and the node answered. */
  Lines?: { Label: string; Text: string; Detail: boolean }[];
}

interface Trail {
  Name: string;
  TrailARN: string;
  HomeRegion: string;
  S3BucketName: string;
  S3KeyPrefix?: string;
  IsMultiRegionTrail: boolean;
}

interface HealthCondition {
  Name: string;
  Severity: "critical" | "warning";
  Summary: string;
  /** DescribeHealth omits it for the server, and DescribeClusterStatus for the resources of accounts. */
  Cause?: string;
  NextStep: string;
  /** The nodes that report it. The console adds this member. */
  Nodes?: string[];
}

interface LastUsage {
  KeyLastUsage?: { Operation?: string; Timestamp?: number };
  TrackingStartDate?: number;
}

interface KeyStore {
  CustomKeyStoreId: string;
  CustomKeyStoreName: string;
  CustomKeyStoreType?: string;
  CloudHsmClusterId?: string;
  TrustAnchorCertificate?: string;
  ConnectionState: string;
  ConnectionErrorCode?: string;
  CreationDate: number;
  XksProxyConfiguration?: { UriEndpoint?: string; UriPath?: string };
  /** Added by `keyStores`. */
  hasToken?: boolean;
}

interface AuditEvent {
  EventId: string;
  EventName: string;
  EventSource: string;
  EventTime: number;
  Username?: string;
  Resources?: { ResourceType?: string; ResourceName: string }[];
  CloudTrailEvent: string;
}

/** The content of AuditEvent.CloudTrailEvent. */
interface AuditRecord {
  eventID: string;
  eventName: string;
  eventSource: string;
  eventTime: string;
  recipientAccountId: string;
  awsRegion: string;
  readOnly?: boolean;
  requestID?: string;
  sourceIPAddress?: string;
  userAgent?: string;
  errorCode?: string;
  errorMessage?: string;
  tlsDetails?: object;
  serviceEventDetails?: { reason?: string; user?: string; label?: string; use?: string; count?: string };
  additionalEventData?: { operator?: string; operatorLogin?: string; resourceArns?: string[] };
  requestParameters?: {
    encryptionContext?: Record<string, string>;
    roleSessionName?: string;
    resources?: { type: string; name: string }[];
    resource?: { type: string; name: string } | string;
    narrowing?: { from?: { type: string; name: string } };
  } | null;
  responseElements?: { assumedRoleUser?: { arn?: string } } | null;
  resources?: { ARN?: string; ARNPrefix?: string }[];
  userIdentity: {
    type?: string;
    userName?: string;
    arn?: string;
    accountId?: string;
    accessKeyId?: string;
    invokedBy?: string;
    sessionContext?: {
      startedBy?: string;
      sessionIssuer?: { arn?: string };
      attributes?: { mfaAuthenticated?: string };
    };
  };
}

interface DependentGroup {
  Type: string;
  Title: string;
  Count: number;
  Consequence: string;
  Resources: { Name: string; Arn: string; Note?: string }[];
}

interface KeyDependents {
  Dependents: DependentGroup[];
  IncompleteReasons: string[];
  NotChecked: string;
  /** Absent if a node of version 0.7.0 has answered. */
  Use?: KeyUse;
}

interface KeyUse {
  LastUse?: { Operation?: string; Time?: number };
  StartTime?: number;
  Callers: KeyCaller[];
  IncompleteReasons: string[];
  NextMarker?: string;
}

interface KeyCaller {
  Principal: string;
  Person?: string;
  Service?: string;
  Operation: string;
  Time: number;
  Failed: boolean;
}

interface ReplacementFinding {
  Type: "note" | "step" | "access" | "failing-caller" | "obstacle" | "unmoved" | "remaining";
  Text: string;
  NextStep?: string;
}

interface Decision {
  Action: string;
  Allowed: boolean;
  Decision: "allowed" | "explicit-deny" | "implicit-deny";
  Reason: string;
  GrantId?: string;
  MissingContextKeys?: string[];
  /** Grants that would allow the action with another context, or to one role session. */
  RelatedGrantIds?: string[];
}

interface DecidingStatement {
  PolicyType: string;
  Policy: string;
  Number: number;
  Sid?: string;
  Text?: string;
  /** The condition keys that the statement tests, with the values of a recorded call. */
  Conditions?: { Key: string; Values: string[] }[];
}

interface RecordedDenial {
  Decision: "explicit-deny" | "implicit-deny";
  Principal: string;
  Action: string;
  Resource: string;
  Reason: string;
  Policies: string[];
  Statements: DecidingStatement[];
  CurrentDecision: Decision["Decision"] | "unknown";
  CurrentReason: string;
}

interface Explanation extends Decision {
  Principal: string;
  Resource: string;
  Statements: DecidingStatement[];
  Policies: { PolicyType: string; Policy: string }[];
  Notes?: string[];
}

interface ReportFinding {
  Title: string;
  Severity: "high" | "medium" | "low" | "unknown";
  Resource: string;
  Name: string;
  Detail: string;
}

interface Metric {
  Namespace: string;
  MetricName: string;
  Dimensions?: { Name: string; Value: string }[];
}

interface MetricQuery {
  Id: string;
  Label?: string;
  Expression?: string;
  MetricStat?: { Metric: Metric; Period: number; Stat: string; Unit?: string };
  ReturnData?: boolean;
}

interface Alarm extends Partial<Metric> {
  AlarmName: string;
  AlarmArn: string;
  AlarmDescription?: string;
  ActionsEnabled: boolean;
  AlarmActions?: string[];
  OKActions?: string[];
  InsufficientDataActions?: string[];
  AlarmConfigurationUpdatedTimestamp: number;
  StateValue: string;
  StateReason?: string;
  StateUpdatedTimestamp: number;
  Statistic?: string;
  ExtendedStatistic?: string;
  Period?: number;
  Unit?: string;
  EvaluationPeriods: number;
  DatapointsToAlarm?: number;
  Threshold: number;
  ComparisonOperator: string;
  TreatMissingData?: string;
  EvaluateLowSampleCountPercentile?: string;
  Metrics?: MetricQuery[];
}

interface Secret {
  ARN: string;
  Name: string;
  Description?: string;
  KmsKeyId?: string;
  RotationEnabled?: boolean;
  RotationLambdaARN?: string;
  RotationRules?: { AutomaticallyAfterDays?: number; ScheduleExpression?: string; Duration?: string };
  VersionIdsToStages?: Record<string, string[]>;
  CreatedDate?: number;
  LastAccessedDate?: number;
  LastChangedDate?: number;
  LastRotatedDate?: number;
  NextRotationDate?: number;
  DeletedDate?: number;
  /** The end of the recovery window. */
  DeletionDate?: number;
  Tags?: Tag[];
}

interface SecretValue {
  VersionId: string;
  SecretString?: string;
  SecretBinary?: string;
}

interface ParameterVersion {
  Name: string;
  Type: string;
  Tier: string;
  Version: number;
  KeyId?: string;
  Description?: string;
  AllowedPattern?: string;
  Labels?: string[];
  LastModifiedDate: number;
  LastModifiedUser: string;
}

interface Parameter extends ParameterVersion {
  ARN: string;
  /** Added by the console. */
  hasDefaultKey?: boolean;
}

interface Bucket {
  Name: string;
  CreationDate: string;
  BucketRegion?: string;
}

interface Identity {
  Arn: string;
  Path: string;
  CreateDate: string;
  PermissionsBoundary?: { PermissionsBoundaryArn: string };
  Tags?: Tag[];
}

interface User extends Identity {
  UserId: string;
  UserName: string;
}

interface Group extends Identity {
  GroupName: string;
  GroupId: string;
}

interface ManagedPolicy {
  Arn: string;
  PolicyName: string;
  Description?: string;
  DefaultVersionId: string;
  AttachmentCount: string;
  UpdateDate: string;
}

interface PolicyVersion {
  VersionId: string;
  IsDefaultVersion: string;
  CreateDate: string;
}

interface Role extends Identity {
  RoleName: string;
  RoleId: string;
  Description?: string;
  MaxSessionDuration?: string;
  RoleLastUsed?: { LastUsedDate?: string };
  AssumeRolePolicyDocument: string;
}

interface Cluster {
  ClusterId: string;
  State: string;
  StateMessage?: string;
  HsmType: string;
  Mode?: string;
  CreateTimestamp: number;
  BackupRetentionPolicy?: { Value: string };
  Hsms: { HsmId: string; AvailabilityZone: string; State: string; StateMessage?: string }[];
  TagList?: Tag[];
}

interface HsmKey {
  Reference: string;
  Label: string;
  Class: string;
  KeyType: string;
  Owner?: string;
  SharedWith: string[];
  UseQuorum: number;
  ManagementQuorum: number;
  Extractable: boolean;
  LastUse?: { Time: number; User?: string; Use: string };
  UnusedSince?: number;
}

interface HsmUseCoverage {
  RecordedSince?: number;
  CompleteUntil?: number;
  Gaps: { HsmId?: string; From?: number; Until: number; Cause: string }[];
}

interface CertificateAuthority {
  Arn: string;
  Type: string;
  Status: string;
  Serial?: string;
  UsageMode?: string;
  CreatedAt: number;
  NotBefore?: number;
  NotAfter?: number;
  CertificateAuthorityConfiguration: {
    KeyAlgorithm: string;
    SigningAlgorithm: string;
    Subject: Record<string, string | object[] | undefined>;
  };
  RevocationConfiguration?: { CrlConfiguration?: { Enabled: boolean }; OcspConfiguration?: { Enabled: boolean } };
}

interface InventoryKey {
  KeyId: string;
  Arn: string;
  Metadata?: Key;
  Aliases?: string[];
  Tags?: { TagKey: string; TagValue: string }[];
  RotationEnabled?: boolean;
  RotationPeriodInDays?: number;
  NextRotationDate?: number;
  MaterialDate?: number;
  LastUsedDate?: number;
  Denied: string[];
  Damaged?: boolean;
}

interface CertificateSummary {
  CertificateArn: string;
  DomainName?: string;
  SubjectAlternativeNameSummaries?: string[];
  Status: string;
  Type: string;
  KeyAlgorithm: string;
  NotAfter?: number;
  RenewalEligibility?: string;
}

interface ApprovalRequest {
  RequestId: string;
  Operation: string;
  Resource: string;
  Caller: string;
  Summary: string;
  ExpirationDate: number;
  ApprovedBy: string[];
  Threshold: number;
}

interface IdentityProvider {
  Issuer: string;
  Arn: string;
  Source: "Configuration" | "Added" | "Account";
  State: "Trusted" | "Rejected" | "Overridden" | "NotSetUp";
  /** Absent without iam:GetOpenIDConnectProvider. */
  Audiences?: string[];
}

interface IssuedCertificate {
  Serial: string;
  Subject: string;
  SubjectAlternativeNames: string[];
  IsCertificateAuthority: boolean;
  IsSelfSigned: boolean;
  State: "ISSUED" | "EXPIRED" | "REVOKED";
  NotAfter: number;
  RevocationReason?: string;
}

type AttachedPolicies = { AttachedPolicies: { PolicyName: string; PolicyArn: string }[] };

/** The response of each operation that the worker signs. */
interface Responses {
  "acm:ListCertificates": { CertificateSummaryList: CertificateSummary[] };
  "acm-pca:DescribeCertificateAuthority": { CertificateAuthority: CertificateAuthority; KeyObstacle?: string };
  "acm-pca:GetCertificateAuthorityCertificate": { Certificate: string; CertificateChain?: string };
  "acm-pca:ListCertificateAuthorities": { CertificateAuthorities: CertificateAuthority[] };
  "acm-pca:RevokeCertificate": object;
  "cloudhsm:DescribeBackups": {
    Backups: { BackupId: string; BackupState: string; CreateTimestamp: number; NeverExpires?: boolean }[];
  };
  "cloudhsm:DescribeClusters": { Clusters: Cluster[] };
  "cloudtrail:DescribeTrails": { trailList: Trail[] };
  "cloudtrail:GetTrailStatus": { IsLogging: boolean; LatestDeliveryTime?: number; LatestDeliveryError?: string };
  "cloudwatch:DeleteAlarms": object;
  "cloudwatch:DeleteDashboards": object;
  "cloudwatch:DescribeAlarmHistory": {
    AlarmHistoryItems: { Timestamp: number; HistoryItemType: string; HistorySummary: string }[];
  };
  "cloudwatch:DescribeAlarms": { MetricAlarms?: Alarm[] };
  "cloudwatch:DisableAlarmActions": object;
  "cloudwatch:EnableAlarmActions": object;
  "cloudwatch:GetDashboard": { DashboardBody: string };
  "cloudwatch:GetMetricData": {
    MetricDataResults: { Id: string; Label?: string; Timestamps: number[]; Values: number[] }[];
  };
  "cloudwatch:ListDashboards": { DashboardEntries: { DashboardName: string; LastModified: number }[] };
  "cloudwatch:ListMetrics": { Metrics: Metric[] };
  "cloudwatch:PutDashboard": { DashboardValidationMessages?: { DataPath?: string; Message: string }[] };
  "cloudwatch:PutMetricAlarm": object;
  "iam:AddUserToGroup": object;
  "iam:AttachGroupPolicy": object;
  "iam:AttachRolePolicy": object;
  "iam:AttachUserPolicy": object;
  "iam:CreateAccessKey": { AccessKey: { AccessKeyId: string; SecretAccessKey: string } };
  "iam:CreateGroup": object;
  "iam:CreatePolicy": { Policy: ManagedPolicy };
  "iam:CreatePolicyVersion": object;
  "iam:CreateRole": object;
  "iam:CreateUser": object;
  "iam:CreateVirtualMFADevice": {
    VirtualMFADevice: { SerialNumber: string; Base32StringSeed: string; QRCodePNG: string };
  };
  "iam:DeactivateMFADevice": object;
  "iam:DeleteAccessKey": object;
  "iam:DeleteGroupPolicy": object;
  "iam:DeletePolicy": object;
  "iam:DeletePolicyVersion": object;
  "iam:DeleteRolePolicy": object;
  "iam:DeleteUserPolicy": object;
  "iam:DeleteVirtualMFADevice": object;
  "iam:DetachGroupPolicy": object;
  "iam:DetachRolePolicy": object;
  "iam:DetachUserPolicy": object;
  "iam:EnableMFADevice": object;
  "iam:GetAccessKeyLastUsed": { AccessKeyLastUsed?: { LastUsedDate?: string } };
  "iam:GetGroup": { Group: Group; Users: User[] };
  "iam:GetGroupPolicy": { PolicyDocument: string };
  "iam:GetPolicy": { Policy: ManagedPolicy };
  "iam:GetPolicyVersion": { PolicyVersion: { Document: string } };
  "iam:GetRole": { Role: Role };
  "iam:GetRolePolicy": { PolicyDocument: string };
  "iam:GetUser": { User: User };
  "iam:GetUserPolicy": { PolicyDocument: string };
  "iam:ListAccessKeys": { AccessKeyMetadata: { AccessKeyId: string; Status: string; CreateDate: string }[] };
  "iam:ListAttachedGroupPolicies": AttachedPolicies;
  "iam:ListAttachedRolePolicies": AttachedPolicies;
  "iam:ListAttachedUserPolicies": AttachedPolicies;
  "iam:ListEntitiesForPolicy": {
    PolicyUsers: { UserName: string }[];
    PolicyGroups: { GroupName: string }[];
    PolicyRoles: { RoleName: string }[];
  };
  "iam:ListGroupPolicies": { PolicyNames: string[] };
  "iam:ListGroups": { Groups: Group[] };
  "iam:ListGroupsForUser": { Groups: { GroupName: string }[] };
  "iam:ListMFADevices": { MFADevices: { SerialNumber: string; EnableDate: string }[] };
  "iam:ListPolicies": { Policies: ManagedPolicy[] };
  "iam:ListPolicyVersions": { Versions: PolicyVersion[] };
  "iam:ListRolePolicies": { PolicyNames: string[] };
  "iam:ListRoles": { Roles: Role[] };
  "iam:ListSigningCertificates": { Certificates: { CertificateId: string; CertificateBody: string; Status: string }[] };
  "iam:ListUserPolicies": { PolicyNames: string[] };
  "iam:ListUsers": { Users: User[] };
  "iam:PutGroupPolicy": object;
  "iam:PutRolePolicy": object;
  "iam:PutUserPolicy": object;
  "iam:RemoveUserFromGroup": object;
  "iam:UpdateAccessKey": object;
  "iam:UpdateAssumeRolePolicy": object;
  "kmip:DescribeSpace": { ObjectKeyArns: string[]; Clients: { UserName: string }[] };
  "kmip:ListObjects": { Objects: { UniqueIdentifier: string; Space: string; Names: string[] }[]; NextMarker?: string };
  "kmip:ListSpaces": { Spaces: string[]; NextMarker?: string };
  "kms:CancelKeyDeletion": object;
  "kms:CreateAlias": object;
  "kms:CreateGrant": { GrantId: string };
  "kms:CreateKey": { KeyMetadata: Key };
  "kms:DeleteAlias": object;
  "kms:DeleteImportedKeyMaterial": object;
  "kms:DescribeCustomKeyStores": { CustomKeyStores: KeyStore[] };
  "kms:DescribeKey": { KeyMetadata: Key };
  "kms:DisableKey": object;
  "kms:DisableKeyRotation": object;
  "kms:EnableKey": object;
  "kms:EnableKeyRotation": object;
  "kms:Encrypt": { CiphertextBlob: string };
  "kms:GetKeyLastUsage": LastUsage;
  "kms:GetKeyPolicy": { Policy: string };
  "kms:GetKeyRotationStatus": RotationStatus;
  "kms:GetParametersForImport": { ImportToken: string; PublicKey: string; ParametersValidTo: number };
  "kms:GetPublicKey": { PublicKey: string; KeyVersion?: number };
  "kms:ImportKeyMaterial": { KeyMaterialId?: string };
  "kms:ListAliases": { Aliases: Alias[] };
  "kms:ListGrants": { Grants: Grant[] };
  "kms:ListKeyRotations": { Rotations: KeyMaterial[] };
  "kms:ListKeys": { Keys: { KeyId: string }[]; Truncated?: boolean };
  "kms:ListResourceTags": { Tags: { TagKey: string; TagValue: string }[] };
  "kms:PutKeyPolicy": object;
  "kms:ReplicateKey": object;
  "kms:RevokeGrant": object;
  "kms:RotateKeyOnDemand": object;
  "kms:ScheduleKeyDeletion": { DeletionDate?: number };
  "kms:Sign": { Signature: string };
  "kms:TagResource": object;
  "kms:UntagResource": object;
  "kms:UpdateAlias": object;
  "kms:UpdateKeyDescription": object;
  "s3:GetBucketEncryption": {
    Rule?: {
      ApplyServerSideEncryptionByDefault?: { SSEAlgorithm: string; KMSMasterKeyID?: string };
      BucketKeyEnabled?: string;
    };
  };
  "s3:GetBucketPolicy": { Policy: string };
  "s3:GetBucketPolicyStatus": { IsPublic?: string };
  "s3:GetBucketVersioning": { Status?: string };
  "s3:GetPublicAccessBlock": Record<string, string>;
  "s3:ListBuckets": { Buckets: Bucket[] };
  "secretsmanager:CancelRotateSecret": object;
  "secretsmanager:CreateSecret": Pick<Secret, "ARN" | "Name">;
  "secretsmanager:DeleteSecret": object;
  "secretsmanager:DescribeSecret": Secret;
  "secretsmanager:GetResourcePolicy": { ResourcePolicy?: string };
  "secretsmanager:GetSecretValue": SecretValue;
  "secretsmanager:ListSecretVersionIds": {
    Versions: {
      VersionId: string;
      VersionStages?: string[];
      KmsKeyIds?: string[];
      CreatedDate: number;
      LastAccessedDate?: number;
    }[];
  };
  "secretsmanager:ListSecrets": { SecretList: Secret[] };
  "secretsmanager:PutSecretValue": object;
  "secretsmanager:RestoreSecret": object;
  "secretsmanager:RotateSecret": object;
  "secretsmanager:TagResource": object;
  "secretsmanager:UntagResource": object;
  "secretsmanager:UpdateSecret": object;
  "secretsmanager:UpdateSecretVersionStage": object;
  "ssm:AddTagsToResource": object;
  "ssm:DeleteParameter": object;
  "ssm:DescribeParameters": { Parameters: Parameter[] };
  "ssm:GetParameter": { Parameter: { Version: number; LastModifiedDate: number; Value: string } };
  "ssm:GetParameterHistory": { Parameters: ParameterVersion[] };
  "ssm:LabelParameterVersion": object;
  "ssm:ListTagsForResource": { TagList: Tag[] };
  "ssm:PutParameter": object;
  "ssm:RemoveTagsFromResource": object;
  "ssm:UnlabelParameterVersion": object;
  "strongroom:AllowAccess": AccessChange;
  "strongroom:ApplyIamChange": { Orphaned?: HeldPermission[]; Notes: string[] };
  "strongroom:CheckPolicy": { Warnings: string[] };
  "strongroom:DescribeClusterStatus": { Nodes: ClusterNode[] };
  "strongroom:DescribeHealth": { Conditions: HealthCondition[] };
  "strongroom:DescribeOwnAccess": OwnAccess;
  "strongroom:ExplainAccess": Explanation;
  "strongroom:ExplainDenial": { EventName: string; Message?: string; Denial?: RecordedDenial };
  "strongroom:ExplainOwnDenial": { Explanation: string; OtherRegions: string[] };
  "strongroom:GetKeyReport": {
    Content?: string;
    Findings?: ReportFinding[];
    KeysDone: number;
    KeysTotal?: number;
    NextMarker?: string;
  };
  "strongroom:ListAccess": {
    Others?: { Principal: string; Type: string; Actions: string[]; DependsOn: string[] }[];
  };
  "strongroom:ListApprovalRequests": { Requests: ApprovalRequest[] };
  "strongroom:ListEffectiveAccess": {
    Access: EffectiveAccess[];
    /** The permissions that give nothing now. Their rows have no actions. */
    Blocked?: EffectiveAccess[];
    ResourceArns: string[];
    /** Whether the caller was answered as an owner. */
    Owner?: boolean;
    Notes: string[];
    NextMarker?: string;
  };
  "strongroom:ListHsmKeys": { Keys: HsmKey[]; Coverage: HsmUseCoverage; NextMarker?: string };
  "strongroom:ListIdentityProviders": { Providers: IdentityProvider[] };
  "strongroom:ListIssuedCertificates": { Certificates: IssuedCertificate[]; NextMarker?: string };
  "strongroom:ListKeyDependents": KeyDependents;
  "strongroom:ListLeftBehind": {
    Values: { Type: string; Name: string; Arn: string; Region: string; Time: number }[];
    ValuesExamined: string;
    Access: { What: string; Of: string; OfType?: "user" | "group" | "role"; Time: number }[];
    AccessExamined: string;
    IncompleteReasons: string[];
    Notes: string[];
  };
  "strongroom:ListOwnNames": { Names: string[]; PlannedDeletions?: { Name: string; DeletionDate: number }[] };
  "strongroom:ListPrincipals": { Principals: PrincipalSummary[]; NamesOnly?: boolean };
  "strongroom:ListResourceUses": Responses["strongroom:SearchEvents"];
  "strongroom:ListUnusedAccess": {
    RecordCount: number;
    Warnings: string[];
    NotReviewed: string[];
    Findings: UnusedPermission[];
    Undetermined: UnusedPermission[];
    NextMarker?: string;
  };
  "strongroom:RemovePrincipal": { Created: number; Holdings: string[]; Orphaned?: HeldPermission[]; Notes: string[] };
  "strongroom:ReplaceKey": {
    KeyArn: string;
    SuccessorArn?: string;
    AccessDigest?: string;
    Findings: ReplacementFinding[];
    Moved: number;
    NextMarker?: string;
  };
  "strongroom:RevokeAccess": AccessChange;
  "strongroom:RevokeAccessKey": { Notes: string[] };
  "strongroom:RevokeSessions": { Notes: string[] };
  "strongroom:SearchEvents": {
    Uses?: ResourceUse[];
    Events: AuditEvent[];
    NextMarker?: string;
    IncompleteReasons?: string[];
    Notes?: string[];
    Synonyms?: string[];
    /** The copies of the resource in other Regions, whose events are there. Only the first page has it. */
    ReplicaArns?: string[];
    SessionCount?: number;
    HistoryStart?: number;
  };
  "strongroom:SearchKeys": { Keys: InventoryKey[]; Matched?: number; Undetermined?: number };
  "sts:DecodeAuthorizationMessage": { DecodedMessage: string };
}

type Operation = keyof Responses;
