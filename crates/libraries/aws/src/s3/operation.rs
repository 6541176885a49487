//! The routing table of S3 operations. A request selects the first route that matches its method,
//! target level, query parameters and header.

/// The kind of resource that a request addresses.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Level {
    /// No bucket.
    Account,
    /// A bucket.
    Bucket,
    /// An object.
    Object,
    /// The tags of a bucket, in S3 Control.
    Control,
}

/// The process that executes an operation.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Executor {
    /// The service, which holds the bucket records.
    Service,
    /// The gateway, which holds the objects.
    Gateway,
}

/// The request pattern of an operation, and the permission that it requires.
#[derive(Debug)]
pub struct Route {
    /// The operation.
    pub operation: Operation,
    /// The HTTP method.
    pub method: &'static str,
    /// The kind of resource in the URL.
    pub level: Level,
    /// The query parameters that must be present.
    pub query: &'static [&'static str],
    /// A header that must be present.
    pub header: Option<&'static str>,
    /// The IAM action (Service Authorization Reference, "Amazon S3").
    pub action: &'static str,
    /// The IAM action for a request that names a version, if it differs.
    pub version_action: Option<&'static str>,
    /// The process that executes the operation.
    pub executor: Executor,
}

macro_rules! operations {
    ($($name:ident $method:ident $level:ident [$($query:literal),*] $($header:literal)? => $action:literal $(/ $version:literal)? by $executor:ident;)*) => {
        /// An S3 operation.
        #[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
        #[allow(missing_docs, reason = "the names are S3's")]
        pub enum Operation { $($name),* }

        impl Operation {
            /// Returns the name that CloudTrail records.
            pub fn name(self) -> &'static str {
                match self { $(Self::$name => stringify!($name)),* }
            }
        }

        /// All routes, more specific ones first.
        pub const ROUTES: &[Route] = &[$(Route {
            operation: Operation::$name,
            method: stringify!($method),
            level: Level::$level,
            query: &[$($query),*],
            header: operations!(@maybe $($header)?),
            action: $action,
            version_action: operations!(@maybe $($version)?),
            executor: Executor::$executor,
        }),*];
    };
    (@maybe) => { None };
    (@maybe $text:literal) => { Some($text) };
}

operations! {
    ListBuckets GET Account [] => "s3:ListAllMyBuckets" by Service;

    GetBucketAbac GET Bucket ["abac"] => "s3:GetBucketAbac" by Service;
    PutBucketAbac PUT Bucket ["abac"] => "s3:PutBucketAbac" by Service;
    GetBucketLocation GET Bucket ["location"] => "s3:GetBucketLocation" by Service;
    GetBucketEncryption GET Bucket ["encryption"] => "s3:GetEncryptionConfiguration" by Service;
    PutBucketEncryption PUT Bucket ["encryption"] => "s3:PutEncryptionConfiguration" by Service;
    DeleteBucketEncryption DELETE Bucket ["encryption"] => "s3:PutEncryptionConfiguration" by Service;
    GetBucketPolicy GET Bucket ["policy"] => "s3:GetBucketPolicy" by Service;
    PutBucketPolicy PUT Bucket ["policy"] => "s3:PutBucketPolicy" by Service;
    DeleteBucketPolicy DELETE Bucket ["policy"] => "s3:DeleteBucketPolicy" by Service;
    GetBucketPolicyStatus GET Bucket ["policyStatus"] => "s3:GetBucketPolicyStatus" by Service;
    GetPublicAccessBlock GET Bucket ["publicAccessBlock"] => "s3:GetBucketPublicAccessBlock" by Service;
    PutPublicAccessBlock PUT Bucket ["publicAccessBlock"] => "s3:PutBucketPublicAccessBlock" by Service;
    DeletePublicAccessBlock DELETE Bucket ["publicAccessBlock"] => "s3:PutBucketPublicAccessBlock" by Service;
    GetBucketOwnershipControls GET Bucket ["ownershipControls"] => "s3:GetBucketOwnershipControls" by Service;
    PutBucketOwnershipControls PUT Bucket ["ownershipControls"] => "s3:PutBucketOwnershipControls" by Service;
    DeleteBucketOwnershipControls DELETE Bucket ["ownershipControls"] => "s3:PutBucketOwnershipControls" by Service;
    GetBucketTagging GET Bucket ["tagging"] => "s3:GetBucketTagging" by Service;
    PutBucketTagging PUT Bucket ["tagging"] => "s3:PutBucketTagging" by Service;
    DeleteBucketTagging DELETE Bucket ["tagging"] => "s3:PutBucketTagging" by Service;
    GetBucketAcl GET Bucket ["acl"] => "s3:GetBucketAcl" by Service;
    PutBucketAcl PUT Bucket ["acl"] => "s3:PutBucketAcl" by Service;
    GetBucketVersioning GET Bucket ["versioning"] => "s3:GetBucketVersioning" by Service;
    PutBucketVersioning PUT Bucket ["versioning"] => "s3:PutBucketVersioning" by Service;
    GetBucketLifecycleConfiguration GET Bucket ["lifecycle"] => "s3:GetLifecycleConfiguration" by Service;
    GetBucketCors GET Bucket ["cors"] => "s3:GetBucketCORS" by Service;
    PutBucketCors PUT Bucket ["cors"] => "s3:PutBucketCORS" by Service;
    DeleteBucketCors DELETE Bucket ["cors"] => "s3:PutBucketCORS" by Service;
    GetBucketWebsite GET Bucket ["website"] => "s3:GetBucketWebsite" by Service;
    GetBucketReplication GET Bucket ["replication"] => "s3:GetReplicationConfiguration" by Service;
    GetObjectLockConfiguration GET Bucket ["object-lock"] => "s3:GetBucketObjectLockConfiguration" by Service;
    GetBucketLogging GET Bucket ["logging"] => "s3:GetBucketLogging" by Service;
    GetBucketNotificationConfiguration GET Bucket ["notification"] => "s3:GetBucketNotification" by Service;
    GetBucketRequestPayment GET Bucket ["requestPayment"] => "s3:GetBucketRequestPayment" by Service;
    GetBucketAccelerateConfiguration GET Bucket ["accelerate"] => "s3:GetAccelerateConfiguration" by Service;

    ListTagsForResource GET Control [] => "s3:ListTagsForResource" by Service;
    TagResource POST Control [] => "s3:TagResource" by Service;
    UntagResource DELETE Control [] => "s3:UntagResource" by Service;

    ListMultipartUploads GET Bucket ["uploads"] => "s3:ListBucketMultipartUploads" by Gateway;
    ListObjectVersions GET Bucket ["versions"] => "s3:ListBucketVersions" by Gateway;
    ListObjectsV2 GET Bucket ["list-type"] => "s3:ListBucket" by Gateway;
    DeleteObjects POST Bucket ["delete"] => "s3:DeleteObject" by Gateway;
    PostObject POST Bucket [] => "s3:PutObject" by Gateway;

    ListParts GET Object ["uploadId"] => "s3:ListMultipartUploadParts" by Gateway;
    UploadPartCopy PUT Object ["partNumber", "uploadId"] "x-amz-copy-source" => "s3:PutObject" by Gateway;
    UploadPart PUT Object ["partNumber", "uploadId"] => "s3:PutObject" by Gateway;
    CompleteMultipartUpload POST Object ["uploadId"] => "s3:PutObject" by Gateway;
    CreateMultipartUpload POST Object ["uploads"] => "s3:PutObject" by Gateway;
    AbortMultipartUpload DELETE Object ["uploadId"] => "s3:AbortMultipartUpload" by Gateway;
    GetObjectAttributes GET Object ["attributes"] => "s3:GetObject" / "s3:GetObjectVersion" by Gateway;
    GetObjectTagging GET Object ["tagging"] => "s3:GetObjectTagging" / "s3:GetObjectVersionTagging" by Gateway;
    PutObjectTagging PUT Object ["tagging"] => "s3:PutObjectTagging" / "s3:PutObjectVersionTagging" by Gateway;
    DeleteObjectTagging DELETE Object ["tagging"] => "s3:DeleteObjectTagging" / "s3:DeleteObjectVersionTagging" by Gateway;
    GetObjectAcl GET Object ["acl"] => "s3:GetObjectAcl" / "s3:GetObjectVersionAcl" by Gateway;
    PutObjectAcl PUT Object ["acl"] => "s3:PutObjectAcl" / "s3:PutObjectVersionAcl" by Gateway;
    UpdateObjectEncryption PUT Object ["encryption"] => "s3:UpdateObjectEncryption" by Gateway;
    CopyObject PUT Object [] "x-amz-copy-source" => "s3:PutObject" by Gateway;
    PutObject PUT Object [] => "s3:PutObject" by Gateway;
    GetObject GET Object [] => "s3:GetObject" / "s3:GetObjectVersion" by Gateway;
    HeadObject HEAD Object [] => "s3:GetObject" / "s3:GetObjectVersion" by Gateway;
    DeleteObject DELETE Object [] => "s3:DeleteObject" / "s3:DeleteObjectVersion" by Gateway;

    ListObjects GET Bucket [] => "s3:ListBucket" by Gateway;
    CreateBucket PUT Bucket [] => "s3:CreateBucket" by Service;
    HeadBucket HEAD Bucket [] => "s3:ListBucket" by Service;
    DeleteBucket DELETE Bucket [] => "s3:DeleteBucket" by Service;
}

impl Route {
    /// Returns whether the operation changes nothing.
    pub fn is_read_only(&self) -> bool {
        matches!(self.method, "GET" | "HEAD")
    }
}

impl Operation {
    /// Returns the first matching route. The caller must still check the remaining parameters.
    pub(super) fn find_route(
        method: &str,
        level: Level,
        has_parameter: impl Fn(&str) -> bool,
        has_header: impl Fn(&str) -> bool,
    ) -> Option<&'static Route> {
        ROUTES.iter().find(|route| {
            route.level == level
                && route.method == method
                && route.query.iter().all(|name| has_parameter(name))
                && route.header.is_none_or(&has_header)
        })
    }

    /// Returns whether the request chooses the encryption, tags and metadata of a new object.
    pub fn starts_object(self) -> bool {
        matches!(
            self,
            Self::PutObject | Self::PostObject | Self::CopyObject | Self::CreateMultipartUpload
        )
    }

    /// Returns whether the request makes a new object visible (`s3:ObjectCreationOperation`).
    pub fn creates_object(self) -> bool {
        matches!(
            self,
            Self::PutObject | Self::PostObject | Self::CopyObject | Self::CompleteMultipartUpload
        )
    }
}
