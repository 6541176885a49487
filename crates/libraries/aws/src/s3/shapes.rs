//! The shapes of bucket operations, named as in botocore's models of S3 and S3 Control.
//! Enumerations that AWS often extends, and for which S3 has specific errors, are plain strings here.

use crate::shape::{NoOutput, OperationModel};
use crate::{boolean, enumeration, integer, list, structure, text, timestamp};

text!(AccountId);
text!(AllowedHeader);
text!(AllowedMethod);
text!(AllowedOrigin);
text!(BucketCannedACL);
text!(BucketLocationConstraint);
text!(BucketName);
text!(BucketNamespace);
text!(BucketRegion);
text!(ChecksumAlgorithm);
text!(ContentMD5);
text!(DisplayName);
text!(EmailAddress);
text!(ExposeHeader);
text!(GrantFullControl);
text!(GrantRead);
text!(GrantReadACP);
text!(GrantWrite);
text!(GrantWriteACP);
text!(ID);
text!(Location);
text!(MFA);
text!(NextToken);
text!(ObjectKey);
text!(Policy);
text!(Prefix);
text!(Region);
text!(RequestPayer);
text!(S3RegionalOrS3ExpressBucketArnString);
text!(S3ResourceArn);
text!(SSEKMSKeyId);
text!(TagKeyString);
text!(Token);
text!(URI);
text!(Value);
integer!(MaxAgeSeconds, 0..);
integer!(MaxBuckets, 1..=10_000);
boolean!(AccessPointAlias);
boolean!(BucketKeyEnabled);
boolean!(ConfirmRemoveSelfBucketAccess);
boolean!(IsPublic);
boolean!(ObjectLockEnabledForBucket);
boolean!(Setting);
timestamp!(CreationDate);

enumeration!(BucketAbacStatus {
    Enabled = "Enabled",
    Disabled = "Disabled",
});
enumeration!(BucketVersioningStatus {
    Enabled = "Enabled",
    Suspended = "Suspended",
});
enumeration!(EncryptionType {
    None = "NONE",
    SseC = "SSE-C",
});
enumeration!(MFADelete {
    Enabled = "Enabled",
    Disabled = "Disabled",
});
enumeration!(MFADeleteStatus {
    Enabled = "Enabled",
    Disabled = "Disabled",
});
enumeration!(ObjectOwnership {
    BucketOwnerPreferred = "BucketOwnerPreferred",
    ObjectWriter = "ObjectWriter",
    BucketOwnerEnforced = "BucketOwnerEnforced",
});
enumeration!(Payer {
    Requester = "Requester",
    BucketOwner = "BucketOwner",
});
enumeration!(Permission {
    FullControl = "FULL_CONTROL",
    Write = "WRITE",
    WriteAcp = "WRITE_ACP",
    Read = "READ",
    ReadAcp = "READ_ACP",
});
enumeration!(ServerSideEncryption {
    Aes256 = "AES256",
    Fsx = "aws:fsx",
    Backup = "aws:backup",
    Kms = "aws:kms",
    KmsDsse = "aws:kms:dsse",
});
enumeration!(Type {
    CanonicalUser = "CanonicalUser",
    AmazonCustomerByEmail = "AmazonCustomerByEmail",
    Group = "Group",
});

list!(AllowedHeaders of AllowedHeader);
list!(AllowedMethods of AllowedMethod);
list!(AllowedOrigins of AllowedOrigin);
list!(CORSRules of CORSRule);
list!(ExposeHeaders of ExposeHeader);
list!(Buckets of Bucket);
list!(EncryptionTypeList of EncryptionType);
list!(Grants of Grant);
list!(OwnershipControlsRules of OwnershipControlsRule);
list!(ServerSideEncryptionRules of ServerSideEncryptionRule);
list!(TagKeyList of TagKeyString);
list!(TagList of Tag);
list!(TagSet of Tag);

structure! {
    #[derive(Clone, Debug, Default, PartialEq, Eq)]
    Bucket {
        name: BucketName = "Name";
        creation_date: CreationDate = "CreationDate";
        bucket_region: BucketRegion = "BucketRegion";
        bucket_arn: S3RegionalOrS3ExpressBucketArnString = "BucketArn";
    }
}

structure! {
    #[derive(Clone, Debug, Default, PartialEq, Eq)]
    Owner {
        display_name: DisplayName = "DisplayName";
        id: ID = "ID";
    }
}

structure! {
    #[derive(Clone, Debug, PartialEq, Eq)]
    Tag {
        key: ObjectKey = "Key", required;
        value: Value = "Value", required;
    }
}

structure! {
    #[derive(Clone, Debug, PartialEq, Eq)]
    Tagging {
        tag_set: TagSet = "TagSet", required;
    }
}

structure! {
    #[derive(Clone, Debug, PartialEq, Eq)]
    Grantee {
        display_name: DisplayName = "DisplayName";
        email_address: EmailAddress = "EmailAddress";
        id: ID = "ID";
        kind: Type = "Type", required;
        uri: URI = "URI";
    }
}

structure! {
    #[derive(Clone, Debug, Default, PartialEq, Eq)]
    Grant {
        grantee: Grantee = "Grantee";
        permission: Permission = "Permission";
    }
}

structure! {
    #[derive(Clone, Debug, Default, PartialEq, Eq)]
    AccessControlPolicy {
        grants: Grants = "Grants";
        owner: Owner = "Owner";
    }
}

structure! {
    #[derive(Clone, Debug, Default, PartialEq, Eq)]
    CreateBucketConfiguration {
        location_constraint: BucketLocationConstraint = "LocationConstraint";
        tags: TagSet = "Tags";
    }
}

structure! {
    #[derive(Clone, Debug, PartialEq, Eq)]
    ServerSideEncryptionByDefault {
        sse_algorithm: ServerSideEncryption = "SSEAlgorithm", required;
        kms_master_key_id: SSEKMSKeyId = "KMSMasterKeyID";
    }
}

structure! {
    #[derive(Clone, Debug, Default, PartialEq, Eq)]
    BlockedEncryptionTypes {
        encryption_type: EncryptionTypeList = "EncryptionType";
    }
}

structure! {
    #[derive(Clone, Debug, Default, PartialEq, Eq)]
    ServerSideEncryptionRule {
        apply_server_side_encryption_by_default: ServerSideEncryptionByDefault = "ApplyServerSideEncryptionByDefault";
        bucket_key_enabled: BucketKeyEnabled = "BucketKeyEnabled";
        blocked_encryption_types: BlockedEncryptionTypes = "BlockedEncryptionTypes";
    }
}

structure! {
    #[derive(Clone, Debug, PartialEq, Eq)]
    ServerSideEncryptionConfiguration {
        rules: ServerSideEncryptionRules = "Rules", required;
    }
}

structure! {
    #[derive(Clone, Debug, Default, PartialEq, Eq)]
    PublicAccessBlockConfiguration {
        block_public_acls: Setting = "BlockPublicAcls";
        ignore_public_acls: Setting = "IgnorePublicAcls";
        block_public_policy: Setting = "BlockPublicPolicy";
        restrict_public_buckets: Setting = "RestrictPublicBuckets";
    }
}

structure! {
    #[derive(Clone, Debug, PartialEq, Eq)]
    OwnershipControlsRule {
        object_ownership: ObjectOwnership = "ObjectOwnership", required;
    }
}

structure! {
    #[derive(Clone, Debug, PartialEq, Eq)]
    OwnershipControls {
        rules: OwnershipControlsRules = "Rules", required;
    }
}

structure! {
    #[derive(Clone, Debug, Default, PartialEq, Eq)]
    PolicyStatus {
        is_public: IsPublic = "IsPublic";
    }
}

structure! {
    #[derive(Clone, Debug, Default, PartialEq, Eq)]
    AbacStatus {
        status: BucketAbacStatus = "Status";
    }
}

structure! {
    #[derive(Clone, Debug, Default, PartialEq, Eq)]
    VersioningConfiguration {
        mfa_delete: MFADelete = "MFADelete";
        status: BucketVersioningStatus = "Status";
    }
}

structure! {
    #[derive(Clone, Debug, Default, PartialEq, Eq)]
    ListBucketsRequest {
        max_buckets: MaxBuckets = "MaxBuckets";
        continuation_token: Token = "ContinuationToken";
        prefix: Prefix = "Prefix";
        bucket_region: BucketRegion = "BucketRegion";
    }
}

structure! {
    #[derive(Clone, Debug, Default, PartialEq, Eq)]
    ListBucketsOutput {
        buckets: Buckets = "Buckets";
        owner: Owner = "Owner";
        continuation_token: NextToken = "ContinuationToken";
        prefix: Prefix = "Prefix";
    }
}

structure! {
    #[derive(Clone, Debug, PartialEq, Eq)]
    CreateBucketRequest {
        acl: BucketCannedACL = "ACL";
        bucket: BucketName = "Bucket", required;
        create_bucket_configuration: CreateBucketConfiguration = "CreateBucketConfiguration";
        grant_full_control: GrantFullControl = "GrantFullControl";
        grant_read: GrantRead = "GrantRead";
        grant_read_acp: GrantReadACP = "GrantReadACP";
        grant_write: GrantWrite = "GrantWrite";
        grant_write_acp: GrantWriteACP = "GrantWriteACP";
        object_lock_enabled_for_bucket: ObjectLockEnabledForBucket = "ObjectLockEnabledForBucket";
        object_ownership: ObjectOwnership = "ObjectOwnership";
        bucket_namespace: BucketNamespace = "BucketNamespace";
    }
}

structure! {
    #[derive(Clone, Debug, Default, PartialEq, Eq)]
    CreateBucketOutput {
        location: Location = "Location";
        bucket_arn: S3RegionalOrS3ExpressBucketArnString = "BucketArn";
    }
}

structure! {
    #[derive(Clone, Debug, Default, PartialEq, Eq)]
    HeadBucketOutput {
        bucket_arn: S3RegionalOrS3ExpressBucketArnString = "BucketArn";
        bucket_region: Region = "BucketRegion";
        access_point_alias: AccessPointAlias = "AccessPointAlias";
    }
}

structure! {
    #[derive(Clone, Debug, Default, PartialEq, Eq)]
    GetBucketLocationOutput {
        location_constraint: BucketLocationConstraint = "LocationConstraint";
    }
}

structure! {
    #[derive(Clone, Debug, Default, PartialEq, Eq)]
    GetBucketEncryptionOutput {
        server_side_encryption_configuration: ServerSideEncryptionConfiguration = "ServerSideEncryptionConfiguration";
    }
}

structure! {
    #[derive(Clone, Debug, Default, PartialEq, Eq)]
    GetBucketPolicyOutput {
        policy: Policy = "Policy";
    }
}

structure! {
    #[derive(Clone, Debug, Default, PartialEq, Eq)]
    GetBucketPolicyStatusOutput {
        policy_status: PolicyStatus = "PolicyStatus";
    }
}

structure! {
    #[derive(Clone, Debug, Default, PartialEq, Eq)]
    GetPublicAccessBlockOutput {
        public_access_block_configuration: PublicAccessBlockConfiguration = "PublicAccessBlockConfiguration";
    }
}

structure! {
    #[derive(Clone, Debug, Default, PartialEq, Eq)]
    GetBucketOwnershipControlsOutput {
        ownership_controls: OwnershipControls = "OwnershipControls";
    }
}

structure! {
    #[derive(Clone, Debug, PartialEq, Eq)]
    GetBucketTaggingOutput {
        tag_set: TagSet = "TagSet", required;
    }
}

structure! {
    #[derive(Clone, Debug, Default, PartialEq, Eq)]
    GetBucketAclOutput {
        owner: Owner = "Owner";
        grants: Grants = "Grants";
    }
}

structure! {
    #[derive(Clone, Debug, Default, PartialEq, Eq)]
    GetBucketAbacOutput {
        abac_status: AbacStatus = "AbacStatus";
    }
}

structure! {
    #[derive(Clone, Debug, Default, PartialEq, Eq)]
    GetBucketVersioningOutput {
        status: BucketVersioningStatus = "Status";
        mfa_delete: MFADeleteStatus = "MFADelete";
    }
}

structure! {
    #[derive(Clone, Debug, Default, PartialEq, Eq)]
    GetBucketRequestPaymentOutput {
        payer: Payer = "Payer";
    }
}

structure! {
    #[derive(Clone, Debug, PartialEq, Eq)]
    PutBucketAclRequest {
        acl: BucketCannedACL = "ACL";
        access_control_policy: AccessControlPolicy = "AccessControlPolicy";
        bucket: BucketName = "Bucket", required;
        content_md5: ContentMD5 = "ContentMD5";
        checksum_algorithm: ChecksumAlgorithm = "ChecksumAlgorithm";
        grant_full_control: GrantFullControl = "GrantFullControl";
        grant_read: GrantRead = "GrantRead";
        grant_read_acp: GrantReadACP = "GrantReadACP";
        grant_write: GrantWrite = "GrantWrite";
        grant_write_acp: GrantWriteACP = "GrantWriteACP";
        expected_bucket_owner: AccountId = "ExpectedBucketOwner";
    }
}

structure! {
    #[derive(Clone, Debug, PartialEq, Eq)]
    PutBucketEncryptionRequest {
        bucket: BucketName = "Bucket", required;
        content_md5: ContentMD5 = "ContentMD5";
        checksum_algorithm: ChecksumAlgorithm = "ChecksumAlgorithm";
        server_side_encryption_configuration: ServerSideEncryptionConfiguration = "ServerSideEncryptionConfiguration", required;
        expected_bucket_owner: AccountId = "ExpectedBucketOwner";
    }
}

structure! {
    #[derive(Clone, Debug, PartialEq, Eq)]
    PutBucketOwnershipControlsRequest {
        bucket: BucketName = "Bucket", required;
        content_md5: ContentMD5 = "ContentMD5";
        expected_bucket_owner: AccountId = "ExpectedBucketOwner";
        ownership_controls: OwnershipControls = "OwnershipControls", required;
        checksum_algorithm: ChecksumAlgorithm = "ChecksumAlgorithm";
    }
}

structure! {
    #[derive(Clone, Debug, PartialEq, Eq)]
    CORSRule {
        id: ID = "ID";
        allowed_headers: AllowedHeaders = "AllowedHeaders";
        allowed_methods: AllowedMethods = "AllowedMethods", required;
        allowed_origins: AllowedOrigins = "AllowedOrigins", required;
        expose_headers: ExposeHeaders = "ExposeHeaders";
        max_age_seconds: MaxAgeSeconds = "MaxAgeSeconds";
    }
}

structure! {
    #[derive(Clone, Debug, PartialEq, Eq)]
    CORSConfiguration {
        cors_rules: CORSRules = "CORSRules", required;
    }
}

structure! {
    #[derive(Clone, Debug, PartialEq, Eq)]
    GetBucketCorsOutput {
        cors_rules: CORSRules = "CORSRules";
    }
}

structure! {
    #[derive(Clone, Debug, PartialEq, Eq)]
    PutBucketCorsRequest {
        bucket: BucketName = "Bucket", required;
        cors_configuration: CORSConfiguration = "CORSConfiguration", required;
        content_md5: ContentMD5 = "ContentMD5";
        checksum_algorithm: ChecksumAlgorithm = "ChecksumAlgorithm";
        expected_bucket_owner: AccountId = "ExpectedBucketOwner";
    }
}

structure! {
    #[derive(Clone, Debug, PartialEq, Eq)]
    PutBucketPolicyRequest {
        bucket: BucketName = "Bucket", required;
        content_md5: ContentMD5 = "ContentMD5";
        checksum_algorithm: ChecksumAlgorithm = "ChecksumAlgorithm";
        confirm_remove_self_bucket_access: ConfirmRemoveSelfBucketAccess = "ConfirmRemoveSelfBucketAccess";
        policy: Policy = "Policy", required;
        expected_bucket_owner: AccountId = "ExpectedBucketOwner";
    }
}

structure! {
    #[derive(Clone, Debug, PartialEq, Eq)]
    PutBucketTaggingRequest {
        bucket: BucketName = "Bucket", required;
        content_md5: ContentMD5 = "ContentMD5";
        checksum_algorithm: ChecksumAlgorithm = "ChecksumAlgorithm";
        tagging: Tagging = "Tagging", required;
        expected_bucket_owner: AccountId = "ExpectedBucketOwner";
    }
}

structure! {
    #[derive(Clone, Debug, PartialEq, Eq)]
    PutBucketAbacRequest {
        bucket: BucketName = "Bucket", required;
        content_md5: ContentMD5 = "ContentMD5";
        checksum_algorithm: ChecksumAlgorithm = "ChecksumAlgorithm";
        expected_bucket_owner: AccountId = "ExpectedBucketOwner";
        abac_status: AbacStatus = "AbacStatus", required;
    }
}

structure! {
    #[derive(Clone, Debug, PartialEq, Eq)]
    PutBucketVersioningRequest {
        bucket: BucketName = "Bucket", required;
        content_md5: ContentMD5 = "ContentMD5";
        checksum_algorithm: ChecksumAlgorithm = "ChecksumAlgorithm";
        mfa: MFA = "MFA";
        versioning_configuration: VersioningConfiguration = "VersioningConfiguration", required;
        expected_bucket_owner: AccountId = "ExpectedBucketOwner";
    }
}

structure! {
    #[derive(Clone, Debug, PartialEq, Eq)]
    PutPublicAccessBlockRequest {
        bucket: BucketName = "Bucket", required;
        content_md5: ContentMD5 = "ContentMD5";
        checksum_algorithm: ChecksumAlgorithm = "ChecksumAlgorithm";
        public_access_block_configuration: PublicAccessBlockConfiguration = "PublicAccessBlockConfiguration", required;
        expected_bucket_owner: AccountId = "ExpectedBucketOwner";
    }
}

structure! {
    #[derive(Clone, Debug, PartialEq, Eq)]
    ListTagsForResourceRequest {
        account_id: AccountId = "AccountId", required;
        resource_arn: S3ResourceArn = "ResourceArn", required;
    }
}

structure! {
    #[derive(Clone, Debug, Default, PartialEq, Eq)]
    ListTagsForResourceResult {
        tags: TagList = "Tags";
    }
}

structure! {
    #[derive(Clone, Debug, PartialEq, Eq)]
    TagResourceRequest {
        account_id: AccountId = "AccountId", required;
        resource_arn: S3ResourceArn = "ResourceArn", required;
        tags: TagList = "Tags", required;
    }
}

structure! {
    #[derive(Clone, Debug, PartialEq, Eq)]
    UntagResourceRequest {
        account_id: AccountId = "AccountId", required;
        resource_arn: S3ResourceArn = "ResourceArn", required;
        tag_keys: TagKeyList = "TagKeys", required;
    }
}

/// Defines requests that consist only of a bucket name and an expected owner.
macro_rules! bucket_requests {
    ($($name:ident),* $(,)?) => {
        $(structure! {
            #[derive(Clone, Debug, PartialEq, Eq)]
            $name {
                bucket: BucketName = "Bucket", required;
                expected_bucket_owner: AccountId = "ExpectedBucketOwner";
            }
        })*

        impl_bucket_input!($($name),*);
    };
}

macro_rules! impl_bucket_input {
    ($($name:ident),* $(,)?) => {
        $(impl BucketInput for $name {
            fn bucket(&self) -> &str {
                self.bucket.as_str()
            }

            fn expected_owner(&self) -> Option<&str> {
                self.expected_bucket_owner.as_ref().map(AccountId::as_str)
            }
        })*
    };
}

/// The input of an operation on an existing bucket.
pub trait BucketInput {
    /// Returns the bucket name.
    fn bucket(&self) -> &str;

    /// Returns the account that the caller expects to own the bucket, if any.
    fn expected_owner(&self) -> Option<&str>;
}

bucket_requests!(
    DeleteBucketCorsRequest,
    DeleteBucketEncryptionRequest,
    DeleteBucketOwnershipControlsRequest,
    DeleteBucketPolicyRequest,
    DeleteBucketRequest,
    DeleteBucketTaggingRequest,
    DeletePublicAccessBlockRequest,
    GetBucketAbacRequest,
    GetBucketAccelerateConfigurationRequest,
    GetBucketAclRequest,
    GetBucketCorsRequest,
    GetBucketEncryptionRequest,
    GetBucketLifecycleConfigurationRequest,
    GetBucketLocationRequest,
    GetBucketLoggingRequest,
    GetBucketNotificationConfigurationRequest,
    GetBucketOwnershipControlsRequest,
    GetBucketPolicyRequest,
    GetBucketPolicyStatusRequest,
    GetBucketReplicationRequest,
    GetBucketRequestPaymentRequest,
    GetBucketTaggingRequest,
    GetBucketVersioningRequest,
    GetBucketWebsiteRequest,
    GetObjectLockConfigurationRequest,
    GetPublicAccessBlockRequest,
    HeadBucketRequest,
);
impl_bucket_input!(
    PutBucketAbacRequest,
    PutBucketAclRequest,
    PutBucketCorsRequest,
    PutBucketEncryptionRequest,
    PutBucketOwnershipControlsRequest,
    PutBucketPolicyRequest,
    PutBucketTaggingRequest,
    PutBucketVersioningRequest,
    PutPublicAccessBlockRequest,
);

macro_rules! operations {
    ($($name:ident $input:ident $output:ident;)*) => {
        /// The operations that the service executes. For those that always report a missing
        /// setting, only the request is modelled.
        pub const OPERATIONS: &[OperationModel] =
            &[$(OperationModel::new::<$input, $output>(stringify!($name))),*];
    };
}

operations! {
    CreateBucket CreateBucketRequest CreateBucketOutput;
    DeleteBucket DeleteBucketRequest NoOutput;
    DeleteBucketCors DeleteBucketCorsRequest NoOutput;
    DeleteBucketEncryption DeleteBucketEncryptionRequest NoOutput;
    DeleteBucketOwnershipControls DeleteBucketOwnershipControlsRequest NoOutput;
    DeleteBucketPolicy DeleteBucketPolicyRequest NoOutput;
    DeleteBucketTagging DeleteBucketTaggingRequest NoOutput;
    DeletePublicAccessBlock DeletePublicAccessBlockRequest NoOutput;
    GetBucketAbac GetBucketAbacRequest GetBucketAbacOutput;
    GetBucketAccelerateConfiguration GetBucketAccelerateConfigurationRequest NoOutput;
    GetBucketAcl GetBucketAclRequest GetBucketAclOutput;
    GetBucketCors GetBucketCorsRequest GetBucketCorsOutput;
    GetBucketEncryption GetBucketEncryptionRequest GetBucketEncryptionOutput;
    GetBucketLifecycleConfiguration GetBucketLifecycleConfigurationRequest NoOutput;
    GetBucketLocation GetBucketLocationRequest GetBucketLocationOutput;
    GetBucketLogging GetBucketLoggingRequest NoOutput;
    GetBucketNotificationConfiguration GetBucketNotificationConfigurationRequest NoOutput;
    GetBucketOwnershipControls GetBucketOwnershipControlsRequest GetBucketOwnershipControlsOutput;
    GetBucketPolicy GetBucketPolicyRequest GetBucketPolicyOutput;
    GetBucketPolicyStatus GetBucketPolicyStatusRequest GetBucketPolicyStatusOutput;
    GetBucketReplication GetBucketReplicationRequest NoOutput;
    GetBucketRequestPayment GetBucketRequestPaymentRequest GetBucketRequestPaymentOutput;
    GetBucketTagging GetBucketTaggingRequest GetBucketTaggingOutput;
    GetBucketVersioning GetBucketVersioningRequest GetBucketVersioningOutput;
    GetBucketWebsite GetBucketWebsiteRequest NoOutput;
    GetObjectLockConfiguration GetObjectLockConfigurationRequest NoOutput;
    GetPublicAccessBlock GetPublicAccessBlockRequest GetPublicAccessBlockOutput;
    HeadBucket HeadBucketRequest HeadBucketOutput;
    ListBuckets ListBucketsRequest ListBucketsOutput;
    ListTagsForResource ListTagsForResourceRequest ListTagsForResourceResult;
    PutBucketAbac PutBucketAbacRequest NoOutput;
    PutBucketAcl PutBucketAclRequest NoOutput;
    PutBucketCors PutBucketCorsRequest NoOutput;
    PutBucketEncryption PutBucketEncryptionRequest NoOutput;
    PutBucketOwnershipControls PutBucketOwnershipControlsRequest NoOutput;
    PutBucketPolicy PutBucketPolicyRequest NoOutput;
    PutBucketTagging PutBucketTaggingRequest NoOutput;
    PutBucketVersioning PutBucketVersioningRequest NoOutput;
    PutPublicAccessBlock PutPublicAccessBlockRequest NoOutput;
    TagResource TagResourceRequest NoOutput;
    UntagResource UntagResourceRequest NoOutput;
}
